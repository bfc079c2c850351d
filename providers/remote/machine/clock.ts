import { uptime } from "node:os";

export const waitSeconds = (seconds: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, seconds * 1000));

/** Waits for `work`, for at most `seconds`. The timer is cleared, so that it does not keep the process alive. */
export function waitAtMost<T>(seconds: number, work: Promise<T>): Promise<T | "late"> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<"late">((resolve) => (timer = setTimeout(() => resolve("late"), seconds * 1000)));
  return Promise.race([work, timeout]).finally(() => clearTimeout(timer));
}

/** A point in time on two clocks, because the wall clock can be changed and the uptime stops while a VM is paused. */
export interface Moment {
  readonly wallClockMs: number;
  readonly uptimeMs: number;
}

export const currentMoment = (): Moment => ({ wallClockMs: Date.now(), uptimeMs: uptime() * 1000 });

/** Returns the milliseconds since `start`, including time spent suspended, by whichever clock has advanced more. */
export const elapsedSince = (start: Moment): number =>
  Math.max(Date.now() - start.wallClockMs, uptime() * 1000 - start.uptimeMs);
