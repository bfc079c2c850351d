/** Measures CPU time, for speed tests that must also pass on a busy machine. */

/**
 * Returns the CPU time in milliseconds of the first run below the limit, or of the fastest of 60 runs. Other processes
 * can only slow a run down, so one run below the limit shows that the work is fast enough.
 */
export function cpuMilliseconds(limit: number, work: () => unknown): number {
  let fastest = Infinity;
  for (let runs = 0; runs < 60 && fastest >= limit; runs += 1) {
    const from = process.cpuUsage();
    work();
    const { user, system } = process.cpuUsage(from);
    fastest = Math.min(fastest, (user + system) / 1000);
  }
  return fastest;
}
