/** The pace of one client of the lab's loads. */

/**
 * Requests that one client may have under way. Under a limit for all clients together the slowest server collects them
 * all, and on a busy machine its queue of handshakes then outlasts the timeout.
 */
export const mostUnderWay = 3;

/**
 * Asks at the clock's rate, as far as answers come: a timer that comes late makes up for it, and a turn that finds the
 * client busy is left out.
 * @param ask counts its own failures, and does not reject
 * @returns the end of it, which waits for what is under way
 */
export function askSteadily(milliseconds: number, ask: () => Promise<void>): () => Promise<void> {
  const begun = Date.now();
  const underWay = new Set<Promise<void>>();
  let turns = 0;
  const timer = setInterval(() => {
    for (const due = (Date.now() - begun) / milliseconds; turns < Math.round(due); turns += 1) {
      if (underWay.size === mostUnderWay) continue;
      const request: Promise<void> = ask().finally(() => underWay.delete(request));
      underWay.add(request);
    }
  }, milliseconds);
  return async () => {
    clearInterval(timer);
    await Promise.all(underWay);
  };
}
