/** Measures CPU time, for speed tests that must also pass on a busy machine. */

/**
 * Returns the CPU time in milliseconds of the first run below the limit, or of the fastest of 60 runs. Other processes
 * can only slow a run down, so one run below the limit shows that the work is fast enough.
 */
export function effort(limit: number, work: () => unknown): number {
  let least = Infinity;
  for (let runs = 0; runs < 60 && least >= limit; runs += 1) {
    const from = process.cpuUsage();
    work();
    const { user, system } = process.cpuUsage(from);
    least = Math.min(least, (user + system) / 1000);
  }
  return least;
}
