/** What is asked of the cluster for the proof, and what it answers. */
import { escapeControls, quote } from "../../formats/text/quote.ts";
import { summarizePart, partLines } from "../host/facts.ts";
import { parseFramedOutput, withFramedOutput } from "../host/framed-output.ts";
import { renewalsIn } from "./facts.ts";
import type { Renewals } from "./leases.ts";
import { clusterShell } from "./oc-environment.ts";
import { askLeases, leasesShell } from "./probe.ts";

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

const conditionField = (type: string, field: string): string =>
  `{.status.conditions[?(@.type=="${type}")].${field}}{"|"}`;
const ownerField = (field: string): string => `{.metadata.ownerReferences[?(@.controller)].${field}}{"|"}`;
const itemRows = (fields: string): string => quote(`jsonpath={range .items[*]}${fields}{"\\n"}{end}`);

/** The API picks the Pending pods out of thousands. Later releases keep a Node's heartbeat in a lease. */
export const proofProbe = (): string =>
  withFramedOutput(`${clusterShell}
checked nodes o get nodes -o ${itemRows(`{.metadata.name}{"|"}${conditionField("Ready", "status")}${conditionField("Ready", "lastHeartbeatTime")}${conditionField("Ready", "message")}`)}
${leasesShell}
checked beats get_leases -n kube-node-lease -o ${itemRows('{.metadata.name}{"|"}{.spec.renewTime}')}
checked pending o get pods --all-namespaces --field-selector status.phase=Pending -o ${itemRows(
    `{.metadata.namespace}{"|"}{.metadata.name}{"|"}${ownerField("kind")}${ownerField("name")}${conditionField("PodScheduled", "status")}{.status.containerStatuses[*].state.waiting.reason}{"|"}${conditionField("PodScheduled", "message")}`,
  )}
${askLeases}`);

export function proofFacts(stdout: string): ProofFacts {
  const parts = parseFramedOutput(stdout);
  const rowsOf = (name: string) => (parts.get(name)?.state === 0 ? partLines(parts.get(name)) : []);
  const beats = new Map(rowsOf("beats").map((line) => line.split("|") as [string, string]));
  return {
    nodes: rowsOf("nodes").map((line) => {
      const [name = "", status, heartbeat = "", ...message] = line.split("|");
      const heard = Math.max(Date.parse(heartbeat) || 0, Date.parse(beats.get(name) ?? "") || 0);
      return { name, ready: status === "True", heard, message: asPhrase(message) };
    }),
    leases: renewalsIn(parts),
    pending: rowsOf("pending").map((line) => {
      const [namespace = "", name = "", kind = "", controller = "", scheduled = "", waiting = "", ...why] =
        line.split("|");
      const placed = scheduled === "True";
      const reason = placed ? asPhrase([[...new Set(waiting.split(" "))].join(", ")]) : asPhrase(why);
      return { namespace, name, owner: kind, controller, placed, reason };
    }),
    unknown: ["nodes", "pending"]
      .filter((name) => parts.get(name)?.state !== 0)
      .map((name) => `${name}: ${summarizePart(parts.get(name))}`),
  };
}

/** A message as part of a sentence: without a full stop or a field separator at its end. */
const asPhrase = (message: readonly string[]): string =>
  escapeControls(
    message
      .join("|")
      .replace(/[\s.|]+$/, "")
      .slice(0, 300),
  );
