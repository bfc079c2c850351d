/**
 * The schema of tests/grid/faults.json, which records the faults that `npm run test:all` injected and how each
 * retirement recovered. docs/concepts/figures.md summarizes it.
 */
import { z } from "zod";
import { median } from "../../providers/formats/collections.ts";
import { faultKinds } from "../../providers/remote/fault-injection/faults.ts";

const count = z.int().nonnegative();

const faultRow = z.strictObject({
  step: z.string(),
  phase: z.enum(["before", "in", "after"]),
  kind: z.enum(faultKinds),
  seen: z.string(),
  converged: z.string(),
  /** The recovery time in seconds, or null if manual intervention was needed. */
  recovery: z.number().nullable(),
});

const faultRecord = z.strictObject({
  at: z.iso.date(),
  /** A description of the faults that were requested. */
  asked: z.string(),
  runs: count,
  decommissions: count,
  /** The number of writes that etcd acknowledged. `lostWrites` counts those that were lost. */
  acknowledged: count,
  lostWrites: count,
  /** How often no remaining member responded for more than 10 s. `longestGap` is the longest gap in seconds. */
  quorumLost: count,
  longestGap: z.number(),
  /** How often controllers exited on their own and were restarted by the kubelet. Our program does not cause this. */
  endedControllers: count,
  /** The effects that happened twice. */
  duplicates: z.array(z.string()),
  /** The steps at which some kinds of faults were never injected. */
  unmet: z.record(z.string(), z.string()),
  faults: z.array(faultRow),
});

export type FaultRow = z.infer<typeof faultRow>;
export type FaultRecord = z.infer<typeof faultRecord>;

/** @throws Error if the text is not a complete record */
export const readFaultRecord = (text: string): FaultRecord => faultRecord.parse(JSON.parse(text));

export const writeFaultRecord = (record: FaultRecord): string => `${JSON.stringify(record, null, 1)}\n`;

/** Formats the figures as they appear in docs/concepts/figures.md. */
export function faultSummary({ faults, runs, decommissions, acknowledged, lostWrites }: FaultRecord): string[] {
  const times = faults.flatMap(({ recovery }) => recovery ?? []);
  const number = (value: number): string => value.toLocaleString("en");
  return [
    `${faults.length} faults in ${runs} runs of ${decommissions} retirements`,
    `${times.length} resumed by a plain \`pulumi up\``,
    `median ${(median(times) ?? 0).toFixed(0)} s, longest ${Math.max(0, ...times).toFixed(0)} s`,
    `${number(lostWrites)} of ${number(acknowledged)} acknowledged writes lost`,
  ];
}
