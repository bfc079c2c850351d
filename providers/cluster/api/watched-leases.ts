/** Watches the controllers' leases without trusting the hosts' clocks: a lease that changes is being renewed. */
import type { Renewals } from "./leases.ts";

/** A lease as several answers showed it. */
interface WatchedLease {
  /** Empty: nobody holds it any more. */
  readonly holder: string;
  readonly renewed: string;
  /** When that was first seen, in seconds by the clock of whoever asks. */
  readonly since: number;
  /** It has changed since an earlier answer. */
  readonly moved: boolean;
}

export type WatchedLeases = Readonly<Record<string, WatchedLease>>;

/** Seconds without a renewal after which a holder ends: it renews every 2 s. */
const renewalDue = 10;

/** @param at when `now` was answered, in seconds by the clock of whoever asks */
export function watchLeases(before: WatchedLeases, now: Renewals, at: number): WatchedLeases {
  // one answer without any lease tells nothing of those that were seen
  if (Object.keys(now).length === 0) return before;
  return Object.fromEntries(
    Object.keys({ ...before, ...now }).map((name): [string, WatchedLease] => {
      const { holder = "", renewed = "" } = now[name] ?? {};
      const old = before[name];
      if (old?.holder === holder && old.renewed === renewed) return [name, old];
      return [name, { holder, renewed, since: at, moved: old !== undefined }];
    }),
  );
}

/** Leases that nobody is seen to renew, one sentence each; empty: the controllers are led. */
export function unrenewedLeases(leases: WatchedLeases, at: number): string[] {
  if (Object.keys(leases).length === 0) return ["who leads the controllers cannot be asked"];
  return Object.entries(leases).flatMap(([name, { holder, since, moved }]) => {
    if (holder === "") return [`nobody holds the lease ${name}`];
    if (moved && at - since <= renewalDue) return [];
    return [`the lease ${name} is with ${holder}, which did not renew it for ${Math.round(at - since)} s`];
  });
}
