/** Where the seconds of one run of pulumi went. */
import { readFileSync } from "node:fs";
import { groupBy } from "../providers/formats/collections.ts";
import type { Timing } from "../providers/remote/machine/timings.ts";

export interface SecondsSpent {
  /** While a step was under way. */
  readonly steps: number;
  /** While the hosts were looked at, and no step was under way. */
  readonly looks: number;
  /** All else: pulumi, its start and its state, the program, and the plans. */
  readonly engine: number;
  /** Kind of step → the seconds in which one was under way. */
  readonly byStep: ReadonlyMap<string, number>;
}

/** Seconds in which at least one of them was under way. */
function secondsCovered(timings: readonly Timing[]): number {
  let [covered, reached] = [0, 0];
  for (const { from, until } of timings.toSorted((a, b) => a.from - b.from)) {
    covered += Math.max(0, until - Math.max(from, reached));
    reached = Math.max(reached, until);
  }
  return covered / 1000;
}

/** @param path what the run wrote for `timingsVariable` */
export function secondsSpentIn(path: string, total: number): SecondsSpent {
  const lines = readFileSync(path, "utf8").trim().split("\n");
  const timings = lines.map((line) => JSON.parse(line) as Timing);
  const ofSteps = timings.filter(({ of }) => of === "step");
  const [steps, atHosts] = [secondsCovered(ofSteps), secondsCovered(timings)];
  const byStep = new Map([...groupBy(ofSteps, ({ what }) => what)].map(([what, some]) => [what, secondsCovered(some)]));
  return { steps, looks: atHosts - steps, engine: total - atHosts, byStep };
}
