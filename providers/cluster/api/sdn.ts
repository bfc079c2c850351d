/** OpenShift SDN: whether a cluster uses it, and the state of its `sdn` pods. */
import type { Unknown } from "../../formats/facts.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput } from "../host/sections.ts";
import { listFunction, listSetupShell, listUrl } from "./list-script.ts";
import { readRows } from "./rows.ts";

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

const podTemplate = `
put("name", meta.name); put("deleted", meta.deletionTimestamp); put("node", spec.nodeName)
for each in status.conditions: put("condition", each.type, each.status)`;

export const sdnProbe = (): string =>
  withFramedOutput(`${listSetupShell}
${listFunction("pods", podTemplate)}
checked sdn pods '${listUrl("pods", sdnNamespace)}?labelSelector=app=sdn'`);

export function parseSdnPods(stdout: string): SdnFacts | Unknown {
  const rows = readRows(parseFramedOutput(stdout), "sdn");
  if ("unknown" in rows) return rows;
  const parsePod = (row: URLSearchParams): SdnPod => ({
    name: row.get("name") ?? "",
    node: row.get("node") ?? "",
    ready: row.getAll("condition").includes("Ready True"),
  });
  return { pods: rows("sdn", (row) => (row.get("deleted") ? [] : [parsePod(row)])).flat() };
}
