/** OpenShift SDN: whether a cluster uses it, and the state of its `sdn` pods. */
import type { Unknown } from "../../formats/facts.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { ocSetupShell } from "./oc-environment.ts";
import { readRows, rowTemplate, rowsFormat } from "./rows.ts";

export const sdnNamespace = "openshift-sdn";

export interface SdnPod {
  readonly name: string;
  readonly node: string;
  /** Whether the pod is Ready. It has no readiness probe, so this only means that its container is running. */
  readonly ready: boolean;
}

export interface SdnFacts {
  /** The `sdn` pods, except those that are terminating. */
  readonly pods: readonly SdnPod[];
}

export const usesOpenShiftSdn = (masterConfigText: string): boolean =>
  /^[^#\n]*\bnetworkPluginName["']?:[ \t]*["']?redhat\/openshift-ovs-/im.test(masterConfigText);

const { word, field, within, each } = rowTemplate;

const podTemplate =
  within(".metadata", field("name", word(".name")) + field("deleted", word(".deletionTimestamp"))) +
  within(".spec", field("node", word(".nodeName"))) +
  within(".status", each(".conditions", field("condition", word(".type"), word(".status"))));

export const sdnProbe = (): string =>
  withFramedOutput(`${ocSetupShell}
checked sdn o get pods -n ${sdnNamespace} -l app=sdn -o ${rowsFormat(podTemplate)}`);

export function parseSdnPods(stdout: string): SdnFacts | Unknown {
  const rows = readRows(stdout, "sdn");
  if ("unknown" in rows) return rows;
  const parsePod = (row: URLSearchParams): SdnPod => ({
    name: row.get("name") ?? "",
    node: row.get("node") ?? "",
    ready: row.getAll("condition").includes("Ready True"),
  });
  return { pods: rows("sdn", (row) => (row.get("deleted") ? [] : [parsePod(row)])).flat() };
}
