/**
 * tests/grid/faults.json records the faults that `npm run test:all` injected, and how each operation recovered.
 * docs/figures.md summarizes it.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { median, sumOf } from "../../providers/formats/collections.ts";
import { faultKinds } from "../../providers/remote/fault-injection/faults.ts";

const count = z.int().nonnegative();

const faultRow = z.strictObject({
  step: z.string(),
  phase: z.enum(["before", "in", "after"]),
  kind: z.enum(faultKinds),
  seen: z.string(),
  converged: z.string(),
  /** The seconds until the run that recovered met its own first fault, or finished. */
  recovery: z.number(),
});

const operationRecord = z.strictObject({
  at: z.iso.date(),
  /** The number of times that `up` was started. */
  runs: count,
  /** The number of runs that failed although no fault was injected into them. The next run went on each time. */
  repeatedRuns: count,
  /** The number of requests through the load balancers. None may fail. */
  requests: count,
  /** The number of writes that etcd acknowledged. None may be lost. */
  acknowledged: count,
  /** The longest time in seconds in which no remaining member responded. */
  longestGap: z.number(),
  /** How often controllers exited on their own and were restarted by the kubelet. */
  endedControllers: count,
  faults: z.array(faultRow),
});

const faultRecord = z.record(z.string(), operationRecord);

export type FaultRow = z.infer<typeof faultRow>;
export type OperationRecord = z.infer<typeof operationRecord>;
export type FaultRecord = z.infer<typeof faultRecord>;

const recordFile = join(import.meta.dirname, "faults.json");

export const readFaultRecord = (): FaultRecord => faultRecord.parse(JSON.parse(readFileSync(recordFile, "utf8")));

/** Replaces the record of one operation. */
export function saveOperationRecord(operation: string, record: OperationRecord): void {
  writeFileSync(recordFile, `${JSON.stringify({ ...readFaultRecord(), [operation]: record }, null, 1)}\n`);
}

/** Formats the figures as they appear in docs/figures.md. */
export function faultSummary(record: FaultRecord): string[] {
  const operations = Object.values(record);
  const times = operations.flatMap(({ faults }) => faults.map(({ recovery }) => recovery));
  const total = (key: "runs" | "requests" | "acknowledged"): string =>
    sumOf(operations, (operation) => operation[key]).toLocaleString("en");
  return [
    `${times.length} faults into ${total("runs")} runs`,
    `median ${(median(times) ?? 0).toFixed(0)} s, longest ${Math.max(0, ...times).toFixed(0)} s`,
    `none of ${total("requests")} requests`,
    `none of ${total("acknowledged")} acknowledged writes`,
    `at most ${Math.max(0, ...operations.map(({ longestGap }) => longestGap)).toFixed(1)} s`,
  ];
}
