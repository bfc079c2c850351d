/** Queries Node heartbeats, leases and Pending pods, to verify the cluster at the end of a run. */
import { escapeControls } from "../../formats/text/quote.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput } from "../host/sections.ts";
import type { PodFacts } from "./facts.ts";
import { parseJsonPart } from "./json.ts";
import { type LeaseRenewals, leaseListSchema, parseRenewals } from "./leases.ts";
import { commonFields, listFunction, listSetupShell, listUrl, podCountShell, podsWhere } from "./list-script.ts";
import { leaseQueriesShell } from "./probe.ts";
import { parsePodIdentity, parseRowsPart } from "./rows.ts";

export interface NodeHeartbeat {
  /** The Node's name in the cluster, which may differ from the name in the configuration. */
  readonly name: string;
  readonly ready: boolean;
  /** The kubelet's last heartbeat, in milliseconds since the epoch by the Node's clock, or 0 if unknown. */
  readonly lastHeard: number;
  /** The message of the Ready condition. */
  readonly message: string;
}

export interface PendingPod extends Pick<PodFacts, "namespace" | "name" | "owner" | "controller"> {
  readonly isScheduled: boolean;
  /** Why the pod is Pending, according to the scheduler or its containers' status. It may be empty. */
  readonly reason: string;
}

export interface VerificationFacts {
  readonly nodes: readonly NodeHeartbeat[];
  readonly leases: LeaseRenewals;
  readonly pending: readonly PendingPod[];
  /** An error message for each query that failed. */
  readonly unknown: readonly string[];
}

const conditionFields = (type: string): string => `
for each in status.conditions:
  if each.type == "${type}": put("status", each.status); put("message", each.message); put("lastHeartbeatTime", each.lastHeartbeatTime)`;

const pendingPodTemplate = `${commonFields.name}${commonFields.owner}${conditionFields("PodScheduled")}
for each in status.containerStatuses:
  if each.state.waiting.reason: put("waiting", each.state.waiting.reason)`;

/** Lists Nodes, Pending pods and leases. Releases after 3.11 store Node heartbeats in Leases, so these are read too. */
export const verificationProbe = (): string =>
  withFramedOutput(`${listSetupShell}
${listFunction("nodes", commonFields.name + conditionFields("Ready"))}
checked nodes nodes ${listUrl("nodes")}
${podCountShell}
${listFunction("pods", pendingPodTemplate)}
checked pending pods '${podsWhere("status.phase", "Pending")}'
${leaseQueriesShell}
checked beats get_leases -n kube-node-lease -o json`);

export function parseVerificationFacts(stdout: string): VerificationFacts {
  const sections = parseFramedOutput(stdout);
  const nodeLeases = parseJsonPart(sections.get("beats"), leaseListSchema);
  const renewTimes = new Map(
    "unknown" in nodeLeases ? [] : nodeLeases.items.map(({ metadata, spec }) => [metadata.name, spec.renewTime]),
  );
  const nodes = parseRowsPart(sections.get("nodes"), (row): NodeHeartbeat => {
    const name = row.get("name") ?? "";
    const times = [row.get("lastHeartbeatTime"), renewTimes.get(name)].map((time) => Date.parse(time ?? "") || 0);
    return {
      name,
      ready: row.get("status") === "True",
      lastHeard: Math.max(...times),
      message: trimMessage(row.get("message")),
    };
  });
  const pendingPods = parseRowsPart(sections.get("pending"), (row): PendingPod => {
    const isScheduled = row.get("status") === "True";
    const reason = isScheduled ? [...new Set(row.getAll("waiting"))].join(", ") : row.get("message");
    return { ...parsePodIdentity(row), isScheduled, reason: trimMessage(reason) };
  });
  return {
    nodes: "unknown" in nodes ? [] : nodes,
    leases: parseRenewals(sections),
    pending: "unknown" in pendingPods ? [] : pendingPods,
    unknown: Object.entries({ nodes, "pending pods": pendingPods }).flatMap(([name, list]) =>
      "unknown" in list ? [`${name}: ${list.unknown}`] : [],
    ),
  };
}

/** Removes the final full stop, so that the message can be part of a sentence. */
const trimMessage = (message: string | null): string =>
  escapeControls((message ?? "").replace(/[\s.]+$/, "").slice(0, 300));
