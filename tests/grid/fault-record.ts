/**
 * tests/grid/faults.json: what `npm run test:all` did to retirements, and how each got over it. docs/figures.md sums it
 * up.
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
  /** Seconds; null: somebody had to do something by hand. */
  recovery: z.number().nullable(),
});

const faultRecord = z.strictObject({
  at: z.iso.date(),
  /** What the runs were told to do, in words. */
  asked: z.string(),
  runs: count,
  decommissions: count,
  /** Writes that etcd acknowledged, and how many of them were lost. */
  acknowledged: count,
  lostWrites: count,
  /** How often no member that stays answered for more than 10 s; the longest such time, in seconds. */
  quorumLost: count,
  longestGap: z.number(),
  /** How often controllers ended by themselves, and were started by the kubelet: no effect of ours. */
  endedControllers: count,
  /** What was done twice. */
  duplicates: z.array(z.string()),
  /** Steps at which some kinds of faults were not met. */
  unmet: z.record(z.string(), z.string()),
  faults: z.array(faultRow),
});

export type FaultRow = z.infer<typeof faultRow>;
export type FaultRecord = z.infer<typeof faultRecord>;

/** @throws Error for a text that is no whole record */
export const readFaultRecord = (text: string): FaultRecord => faultRecord.parse(JSON.parse(text));

export const writeFaultRecord = (record: FaultRecord): string => `${JSON.stringify(record, null, 1)}\n`;

/** The figures, as docs/figures.md has them. */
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
