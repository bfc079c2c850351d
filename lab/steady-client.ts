/** Paces the requests of one client of the lab's load generators. */

/**
 * The limit on requests in flight for each client. With one shared limit, all requests would pile up at the slowest
 * server, and on a busy machine its queue of handshakes would exceed the timeout.
 */
export const maxInFlight = 3;

/**
 * Sends requests at a fixed rate. A late timer catches up, and a request is skipped if the client is at its limit.
 * @param send counts its own failures, and never rejects
 * @returns a function that stops the client and waits for the requests in flight
 */
export function sendAtFixedRate(milliseconds: number, send: () => Promise<void>): () => Promise<void> {
  const begun = Date.now();
  const inFlight = new Set<Promise<void>>();
  let turns = 0;
  const timer = setInterval(() => {
    for (const due = (Date.now() - begun) / milliseconds; turns < Math.round(due); turns += 1) {
      if (inFlight.size === maxInFlight) continue;
      const request: Promise<void> = send().finally(() => inFlight.delete(request));
      inFlight.add(request);
    }
  }, milliseconds);
  return async () => {
    clearInterval(timer);
    await Promise.all(inFlight);
  };
}
