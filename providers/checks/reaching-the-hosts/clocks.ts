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
export const maxClockDifference = 60;

/** Refuses a wrong clock if a host leaves, and otherwise adds a note. Skew within the measuring error is ignored. */
export const checkClocks: PreflightCheck = (world, change) => {
  const wrong = findWrongClocks(world, change);
  if (noHostLeaves(change)) return { notes: wrong.map(({ text }) => text) };
  const remedy = "set it right first (chronyd or ntpd): certificates, leases and the order of backups go by it";
  return { refusals: wrong.map(({ name, text }) => new Refusal("clock-wrong", `${text}; ${remedy}`, { about: name })) };
};

function findWrongClocks(world: World, change: Change): { name: string; text: string }[] {
  const hosts = allWithRole(change, "master", "etcd");
  const clocks = Object.entries(world.hosts).flatMap(([name, facts]) => {
    const ahead = isReachable(facts) && name in hosts ? facts.identity.ahead : undefined;
    return ahead === undefined ? [] : [{ name, ahead }];
  });
  const skewed = clocks.filter(({ ahead }) => ahead.least > maxClockDifference || ahead.most < -maxClockDifference);
  if (skewed.length > 0)
    return skewed.map(({ name, ahead }) => ({
      name,
      text: `the clock of ${name} is ${describeSkew(ahead)} this machine's`,
    }));
  const fast = clocks.toSorted((a, b) => b.ahead.least - a.ahead.least)[0];
  const slow = clocks.toSorted((a, b) => a.ahead.most - b.ahead.most)[0];
  if (fast === undefined || slow === undefined) return [];
  const spread = { least: fast.ahead.least - slow.ahead.most, most: fast.ahead.most - slow.ahead.least };
  return spread.least > maxClockDifference
    ? [{ name: fast.name, text: `the clock of ${fast.name} is ${describeSkew(spread)} that of ${slow.name}` }]
    : [];
}

function describeSkew({ least, most }: ClockDifference): string {
  const estimate = Math.round((least + most) / 2);
  const seconds = Math.abs(estimate);
  const duration = seconds >= 120 ? `${Math.round(seconds / 60)} minutes` : `${seconds} s`;
  return `${duration} ${estimate < 0 ? "behind" : "ahead of"}`;
}
