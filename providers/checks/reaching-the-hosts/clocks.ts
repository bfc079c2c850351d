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
  const skewed = findWrongClocks(world, change);
  if (noHostLeaves(change)) return { notes: skewed.map(({ text }) => text) };
  const remedy = "set it right first (chronyd or ntpd): certificates, leases and the order of backups go by it";
  return {
    refusals: skewed.map(({ name, text }) => new Refusal("clock-wrong", `${text}; ${remedy}`, { about: name })),
  };
};

function findWrongClocks(world: World, change: Change): { name: string; text: string }[] {
  const hosts = allWithRole(change, "master", "etcd");
  const clocks = Object.entries(world.hosts).flatMap(([name, facts]) => {
    const clockOffset = isReachable(facts) && name in hosts ? facts.identity.clockOffset : undefined;
    return clockOffset === undefined ? [] : [{ name, clockOffset }];
  });
  const skewed = clocks.filter(
    ({ clockOffset }) => clockOffset.least > maxClockSkewSeconds || clockOffset.most < -maxClockSkewSeconds,
  );
  if (skewed.length > 0)
    return skewed.map(({ name, clockOffset }) => ({
      name,
      text: `the clock of ${name} is ${describeSkew(clockOffset)} this machine's`,
    }));
  const fastest = clocks.toSorted((a, b) => b.clockOffset.least - a.clockOffset.least)[0];
  const slowest = clocks.toSorted((a, b) => a.clockOffset.most - b.clockOffset.most)[0];
  if (fastest === undefined || slowest === undefined) return [];
  const spread = {
    least: fastest.clockOffset.least - slowest.clockOffset.most,
    most: fastest.clockOffset.most - slowest.clockOffset.least,
  };
  return spread.least > maxClockSkewSeconds
    ? [{ name: fastest.name, text: `the clock of ${fastest.name} is ${describeSkew(spread)} that of ${slowest.name}` }]
    : [];
}

function describeSkew({ least, most }: ClockDifference): string {
  const estimate = Math.round((least + most) / 2);
  const seconds = Math.abs(estimate);
  const duration = seconds >= 120 ? `${Math.round(seconds / 60)} minutes` : `${seconds} s`;
  return `${duration} ${estimate < 0 ? "behind" : "ahead of"}`;
}
