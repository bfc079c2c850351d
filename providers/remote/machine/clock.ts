/** Timers, and timestamps that stay comparable when the machine is suspended. */
import { uptime } from "node:os";

export const waitSeconds = (seconds: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, seconds * 1000));

/** Waits for `work`, for at most `seconds`. The timer is cleared, so that it does not keep the process alive. */
export async function waitAtMost(seconds: number, work: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise((resolve) => (timer = setTimeout(resolve, seconds * 1000)));
  await Promise.race([work, timeout]).finally(() => clearTimeout(timer));
}

/**
 * A point in time on two clocks, because neither is reliable alone. The wall clock can be changed. The uptime includes
 * time spent suspended, but stops while a virtual machine is paused.
 */
export interface Moment {
  readonly wallClockMs: number;
  readonly up: number;
}

export const currentMoment = (): Moment => ({ wallClockMs: Date.now(), up: uptime() * 1000 });

/** Returns the milliseconds since `then`, by the wall clock or by the uptime, whichever has advanced more. */
export const elapsedSince = (then: Moment): number =>
  Math.max(Date.now() - then.wallClockMs, uptime() * 1000 - then.up);
