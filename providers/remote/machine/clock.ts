/** Waiting, and moments that are compared across a sleep of the machine. */
import { uptime } from "node:os";

export const waitSeconds = (seconds: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, seconds * 1000));

/** Waits for the work, but no longer than this. It leaves no timer behind that would keep the process alive. */
export async function waitAtMost(seconds: number, work: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise((resolve) => (timer = setTimeout(resolve, seconds * 1000)));
  await Promise.race([work, late]).finally(() => clearTimeout(timer));
}

/**
 * By two clocks, since neither is enough: the wall clock may be set, and the time since the boot, which counts a sleep
 * too, stands still while a virtual machine is paused.
 */
export interface Moment {
  readonly wall: number;
  readonly up: number;
}

export const currentMoment = (): Moment => ({ wall: Date.now(), up: uptime() * 1000 });

/** Milliseconds since then, by the clock that shows more. */
export const elapsedSince = (then: Moment): number => Math.max(Date.now() - then.wall, uptime() * 1000 - then.up);
