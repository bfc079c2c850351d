/** Estimates the duration of a step from earlier runs on this cluster, or else from measurements with the binaries of 3.11. */
import { groupBy, median } from "../../formats/collections.ts";
import { parseRecordEntry } from "../../remote/record/read.ts";
import type { Step } from "../model/step.ts";
import { readTranscriptTail } from "./transcript-end.ts";

/** Typical duration of each kind of step; the default is 1 s. `leases` is the failover time of the controllers. */
const measuredSeconds: Partial<Record<Step["do"] | "leases", number>> = {
  backup: 4,
  snapshot: 6,
  drill: 20,
  prune: 0,
  "hand-over": 4,
  balance: 7,
  "put-back": 3,
  "delete-finished": 2,
  drain: 5,
  "drain-node": 12,
  scale: 4,
  leases: 18,
  "disable-manifest": 3,
  "stop-leader": 10,
  "remove-member": 6,
  "start-member": 20,
  "join-member": 10,
  "restore-credentials": 3,
  "restore-master": 8,
  "copy-master": 8,
  "issue-certificates": 6,
  "verify-tls": 6,
  "take-out": 4,
  "remove-lost-member": 8,
  "enable-manifest": 10,
  "restore-node": 5,
  "restart-master": 36,
  "restart-flannel": 1,
  "await-endpoints": 5,
  "delete-node": 2,
  "prove-cluster": 4,
  "record-cleanup": 0,
  "record-end": 0,
};

export async function loadStepEstimator(archive: string): Promise<(step: Step) => number> {
  const lines = (await readTranscriptTail(archive).catch(() => "")).split("\n");
  const doneByKind = groupBy(lines.flatMap(parseDoneStep), ({ kind }) => kind);
  return (step) => {
    const kind = step.do === "disable-manifest" && step.lease ? "leases" : step.do;
    return median(doneByKind.get(kind)?.map(({ seconds }) => seconds) ?? []) ?? measuredSeconds[kind] ?? 1;
  };
}

function parseDoneStep(line: string): { kind: string; seconds: number }[] {
  if (!line.includes('"kind":"step"') || !line.includes('"result":"done"')) return [];
  const entry = parseRecordEntry(line);
  if (entry?.kind !== "step" || entry.state !== "end") return [];
  const kind = entry.resource === "Controllers" && entry.does === "disable-manifest" ? "leases" : entry.does;
  return [{ kind, seconds: entry.seconds }];
}
