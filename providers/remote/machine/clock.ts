/** Waiting, and moments that are compared across a sleep of the machine. */
import { uptime } from "node:os";

export const waitSeconds = (seconds: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, seconds * 1000));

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
