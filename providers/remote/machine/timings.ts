/** Where the seconds of a run go, for whoever asks: one line of JSON for each look, step and remote command. */
import { appendFileSync } from "node:fs";

/** Names the file that the lines are added to. */
export const timingsVariable = "OPENSHIFT_MASTERS_TIMINGS";

export interface Timing {
  readonly of: "look" | "step" | "command";
  readonly what: string;
  /** Milliseconds since the epoch. */
  readonly from: number;
  readonly until: number;
}

/** Does the work. A file that cannot be written costs the line, and never the work's result. */
export async function withTiming<T>(of: Timing["of"], what: string, work: () => Promise<T>): Promise<T> {
  const path = process.env[timingsVariable];
  if (path === undefined) return work();
  const from = Date.now();
  try {
    return await work();
  } finally {
    addTiming(path, { of, what, from, until: Date.now() });
  }
}

function addTiming(path: string, timing: Timing): void {
  try {
    appendFileSync(path, `${JSON.stringify(timing)}\n`, { mode: 0o600 });
  } catch {
    // a step must not fail for its measurement
  }
}
