/** Measures processor time, for tests that guard speed on busy machines. */

/**
 * Milliseconds of processor time of the first run that costs less than the limit, or of the cheapest of sixty:
 * neighbours make a run dearer, and never cheaper, so that one below the limit proves what the work takes.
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
