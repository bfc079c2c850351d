/** Breaks down the duration of one pulumi run. */
import { readFileSync } from "node:fs";
import { groupBy } from "../providers/formats/collections.ts";
import type { Timing } from "../providers/remote/machine/timings.ts";

export interface SecondsSpent {
  /** Seconds in which a step was running. */
  readonly steps: number;
  /** Seconds spent collecting facts from the hosts while no step was running. */
  readonly looks: number;
  /** All remaining seconds: pulumi's startup and state handling, the program, and planning. */
  readonly engine: number;
  /** For each kind of step, the seconds in which at least one such step was running. */
  readonly byStep: ReadonlyMap<string, number>;
}

/** Returns the seconds covered by at least one of the intervals. */
function secondsCovered(timings: readonly Timing[]): number {
  let [covered, reached] = [0, 0];
  for (const { from, until } of timings.toSorted((a, b) => a.from - b.from)) {
    covered += Math.max(0, until - Math.max(from, reached));
    reached = Math.max(reached, until);
  }
  return covered / 1000;
}

/** @param path the file that the run wrote its timings to (see `timingsEnvVar`) */
export function secondsSpentIn(path: string, total: number): SecondsSpent {
  const lines = readFileSync(path, "utf8").trim().split("\n");
  const timings = lines.map((line) => JSON.parse(line) as Timing);
  const ofSteps = timings.filter(({ of }) => of === "step");
  const [steps, atHosts] = [secondsCovered(ofSteps), secondsCovered(timings)];
  const byStep = new Map(
    [...groupBy(ofSteps, ({ what }) => what)].map(([what, group]) => [what, secondsCovered(group)]),
  );
  return { steps, looks: atHosts - steps, engine: total - atHosts, byStep };
}
