/** Checks the clocks of the masters and the etcd hosts. */
import type { ClockDifference } from "../../cluster/host/facts.ts";
import { allWithRole } from "../../engine/model/change-hosts.ts";
import type { PreflightCheck } from "../../engine/model/check-result.ts";
import { noHostLeaves } from "../../engine/model/planner.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { isReachable } from "../../formats/facts.ts";
import { Refusal } from "../../formats/text/refusal.ts";

/**
 * The largest accepted clock skew, in seconds. Synchronized clocks differ by less than a second, and measuring adds
 * little. At five minutes, new certificates would not yet be valid and backups would sort in the wrong order.
 */
export const maxClockSkewSeconds = 60;

/** Refuses a wrong clock if a host leaves, and otherwise adds a note. Skew within the measuring error is ignored. */
export const checkClocks: PreflightCheck = (world, change) => {
  const skewedClocks = findWrongClocks(world, change);
  const fix = "Synchronize the clocks with chronyd or ntpd.";
  if (noHostLeaves(change)) return { notes: skewedClocks.map(({ text }) => `${text} ${fix}`) };
  const details = "Certificates, leases and the order of backups all depend on correct clocks.";
  return {
    refusals: skewedClocks.map(
      ({ name, text }) => new Refusal("clock-wrong", { summary: text, details, fix }, { about: name }),
    ),
  };
};

function findWrongClocks(world: World, change: Change): { name: string; text: string }[] {
  const hosts = allWithRole(change, "master", "etcd");
  const clocks = Object.entries(world.hosts).flatMap(([name, facts]) => {
    const clockOffset = isReachable(facts) && name in hosts ? facts.identity.clockOffset : undefined;
    return clockOffset === undefined ? [] : [{ name, clockOffset }];
  });
  const skewedClocks = clocks.filter(
    ({ clockOffset }) => clockOffset.least > maxClockSkewSeconds || clockOffset.most < -maxClockSkewSeconds,
  );
  if (skewedClocks.length > 0)
    return skewedClocks.map(({ name, clockOffset }) => ({
      name,
      text: `The clock on ${name} is ${describeSkew(clockOffset)} the local machine's clock.`,
    }));
  const fastestClock = clocks.toSorted((a, b) => b.clockOffset.least - a.clockOffset.least)[0];
  const slowestClock = clocks.toSorted((a, b) => a.clockOffset.most - b.clockOffset.most)[0];
  if (fastestClock === undefined || slowestClock === undefined) return [];
  const clockSpread = {
    least: fastestClock.clockOffset.least - slowestClock.clockOffset.most,
    most: fastestClock.clockOffset.most - slowestClock.clockOffset.least,
  };
  const text = `The clock on ${fastestClock.name} is ${describeSkew(clockSpread)} the clock on ${slowestClock.name}.`;
  return clockSpread.least > maxClockSkewSeconds ? [{ name: fastestClock.name, text }] : [];
}

function describeSkew({ least, most }: ClockDifference): string {
  const skewSeconds = Math.round((least + most) / 2);
  const seconds = Math.abs(skewSeconds);
  const duration = seconds >= 120 ? `${Math.round(seconds / 60)} minutes` : `${seconds} seconds`;
  return `${duration} ${skewSeconds < 0 ? "behind" : "ahead of"}`;
}
