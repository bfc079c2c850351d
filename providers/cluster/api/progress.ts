/** What is asked of the cluster for the proof, and what it answers. */
import { escapeControls } from "../../formats/text/quote.ts";
import { parseFramedOutput, withFramedOutput } from "../host/framed-output.ts";
import { parseJsonPart } from "./json.ts";
import { type Renewals, leaseListSchema, renewalsIn } from "./leases.ts";
import { clusterShell } from "./oc-environment.ts";
import { askLeases, leasesShell } from "./probe.ts";
import { parsePodIdentity, parseRowsPart, rowTemplate, rowsFormat } from "./rows.ts";

export interface NodeBeat {
  /** As the cluster calls it. */
  readonly name: string;
  readonly ready: boolean;
  /** When its kubelet was last heard, in milliseconds since the epoch by its own clock; 0: unknown. */
  readonly heard: number;
  /** What its condition says. */
  readonly message: string;
}

export interface PendingPod {
  readonly namespace: string;
  readonly name: string;
  readonly owner: string;
  readonly controller: string;
  /** Has it a Node? */
  readonly placed: boolean;
  /** The scheduler's reason, or that of its containers; empty where nobody gives one. */
  readonly reason: string;
}

export interface ProofFacts {
  readonly nodes: readonly NodeBeat[];
  readonly leases: Renewals;
  readonly pending: readonly PendingPod[];
  /** What could not be asked, one line each. */
  readonly unknown: readonly string[];
}

const { word, field, within, each, objectName, owner } = rowTemplate;

const conditionFields = (type: string, ...names: readonly string[]): string =>
  each(".conditions", `{{if eq .type "${type}"}}${names.map((name) => field(name, word(`.${name}`))).join("")}{{end}}`);

const nodeRow =
  within(".metadata", objectName) +
  within(".status", conditionFields("Ready", "status", "lastHeartbeatTime", "message"));

const pendingRow =
  within(".metadata", objectName + owner) +
  within(".status", conditionFields("PodScheduled", "status", "message")) +
  within(".status", each(".containerStatuses", within(".state .waiting .reason", field("waiting", word(".")))));

/** The API picks the Pending pods out of thousands. Later releases keep a Node's heartbeat in a lease. */
export const proofProbe = (): string =>
  withFramedOutput(`${clusterShell}
checked nodes o get nodes -o ${rowsFormat(nodeRow)}
${leasesShell}
checked beats get_leases -n kube-node-lease -o json
checked pending o get pods --all-namespaces --field-selector status.phase=Pending -o ${rowsFormat(pendingRow)}
${askLeases}`);

export function proofFacts(stdout: string): ProofFacts {
  const parts = parseFramedOutput(stdout);
  const beats = parseJsonPart(parts.get("beats"), leaseListSchema);
  const renewTimes = new Map(
    "unknown" in beats ? [] : beats.items.map(({ metadata, spec }) => [metadata.name, spec.renewTime]),
  );
  const nodes = parseRowsPart(parts.get("nodes"), (row): NodeBeat => {
    const name = row.get("name") ?? "";
    const times = [row.get("lastHeartbeatTime"), renewTimes.get(name)].map((time) => Date.parse(time ?? "") || 0);
    return {
      name,
      ready: row.get("status") === "True",
      heard: Math.max(...times),
      message: asPhrase(row.get("message")),
    };
  });
  const pending = parseRowsPart(parts.get("pending"), (row): PendingPod => {
    const placed = row.get("status") === "True";
    const reason = placed ? [...new Set(row.getAll("waiting"))].join(", ") : row.get("message");
    return { ...parsePodIdentity(row), placed, reason: asPhrase(reason) };
  });
  return {
    nodes: "unknown" in nodes ? [] : nodes,
    leases: renewalsIn(parts),
    pending: "unknown" in pending ? [] : pending,
    unknown: Object.entries({ nodes, pending }).flatMap(([name, list]) =>
      "unknown" in list ? [`${name}: ${list.unknown}`] : [],
    ),
  };
}

/** Removes the final full stop, so that the message can be part of a sentence. */
const asPhrase = (message: string | null): string =>
  escapeControls((message ?? "").replace(/[\s.]+$/, "").slice(0, 300));
