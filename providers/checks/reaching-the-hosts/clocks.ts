/** Checks the clocks of the masters and the etcd hosts. */
import type { ClockDifference } from "../../cluster/host/facts.ts";
import { allWithRole } from "../../engine/model/change-hosts.ts";
import type { PreflightCheck } from "../../engine/model/check-result.ts";
import { noHostLeaves } from "../../engine/model/planner.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { isReachable } from "../../formats/facts.ts";
import { Refusal } from "../../formats/text/refusal.ts";

/**
 * In seconds. Synchronized clocks differ by less than a second. At five minutes, new certificates are not yet valid and
 * backups sort in the wrong order. One minute is far from both, and well above the error from a slow response.
 */
export const mostClockDifference = 60;

/** A wrong clock is refused if a host leaves, and is otherwise a note. Skew that a slow response may explain is ignored. */
export const checkClocks: PreflightCheck = (world, change) => {
  const wrong = wrongClocks(world, change);
  if (noHostLeaves(change)) return { notes: wrong.map(({ text }) => text) };
  const remedy = "set it right first (chronyd or ntpd): certificates, leases and the order of backups go by it";
  return { refusals: wrong.map(({ name, text }) => new Refusal("clock-wrong", `${text}; ${remedy}`, { about: name })) };
};

function wrongClocks(world: World, change: Change): { name: string; text: string }[] {
  const hosts = allWithRole(change, "master", "etcd");
  const clocks = Object.entries(world.hosts).flatMap(([name, facts]) => {
    const ahead = isReachable(facts) && name in hosts ? facts.identity.ahead : undefined;
    return ahead === undefined ? [] : [{ name, ahead }];
  });
  const far = clocks.filter(({ ahead }) => ahead.least > mostClockDifference || ahead.most < -mostClockDifference);
  if (far.length > 0)
    return far.map(({ name, ahead }) => ({
      name,
      text: `the clock of ${name} is ${clockInWords(ahead)} this machine's`,
    }));
  const fast = clocks.toSorted((a, b) => b.ahead.least - a.ahead.least)[0];
  const slow = clocks.toSorted((a, b) => a.ahead.most - b.ahead.most)[0];
  if (fast === undefined || slow === undefined) return [];
  const apart = { least: fast.ahead.least - slow.ahead.most, most: fast.ahead.most - slow.ahead.least };
  return apart.least > mostClockDifference
    ? [{ name: fast.name, text: `the clock of ${fast.name} is ${clockInWords(apart)} that of ${slow.name}` }]
    : [];
}

function clockInWords({ least, most }: ClockDifference): string {
  const about = Math.round((least + most) / 2);
  const seconds = Math.abs(about);
  const duration = seconds >= 120 ? `${Math.round(seconds / 60)} minutes` : `${seconds} s`;
  return `${duration} ${about < 0 ? "behind" : "ahead of"}`;
}
