/** Optional profiling: writes one JSON line with the duration of each step, remote command and fact collection. */
import { appendFileSync } from "node:fs";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";

/** The environment variable that holds the path of the timings file. */
export const timingsEnvVar = "OPENSHIFT_MASTERS_TIMINGS";

export interface Timing {
  readonly of: "look" | "step" | "command";
  readonly what: string;
  /** The start time, in milliseconds since the epoch. */
  readonly from: number;
  readonly until: number;
}

export async function withTiming<T>(of: Timing["of"], what: string, work: () => Promise<T>): Promise<T> {
  const path = process.env[timingsEnvVar];
  if (path === undefined) return work();
  const from = Date.now();
  try {
    return await work();
  } finally {
    const timing: Timing = { of, what, from, until: Date.now() };
    // A step must not fail because its timing could not be written.
    tryOrUndefined(() => appendFileSync(path, `${JSON.stringify(timing)}\n`, { mode: 0o600 }));
  }
}
