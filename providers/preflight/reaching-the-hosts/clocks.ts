/** Clocks of masters and hosts of etcd that are wrong. */
import { type PreflightCheck, hostNamesIn } from "../../change/judgement.ts";
import type { Change, World } from "../../change/world.ts";
import { type ClockDifference, isReachable, typedEntries } from "../../openshift/host/facts.ts";
import { allWithRole } from "../../openshift/host/roles.ts";
import { Refusal } from "../../text/refusal.ts";

/**
 * Seconds that a master's clock may differ from the others' and from this machine's. Hosts that keep time are within one; from five minutes on certificates that were just
 * signed are not valid yet, and backups sort in the wrong order. A minute is far from both, and from what a slow answer makes uncertain.
 */
export const mostClockDifference = 60;

/** A removal is refused; without one it is told. What a slow answer leaves uncertain counts in the host's favour. */
export const checkClocks: PreflightCheck = (world, change) => {
  const told = wrongClocks(world, change);
  return hostNamesIn(change.leaves).length > 0
    ? {
        refusals: told.map(
          ({ name, text }) =>
            new Refusal(
              "clock-wrong",
              `${text}; set it right first (chronyd or ntpd): certificates, leases and the order of backups go by it`,
              { about: name },
            ),
        ),
      }
    : { notes: told.map(({ text }) => text) };
};

function wrongClocks(world: World, change: Change): { name: string; text: string }[] {
  const hosts = allWithRole(change, "master", "etcd");
  const seen = typedEntries(world.hosts).flatMap(([name, facts]) => {
    const ahead = isReachable(facts) && name in hosts ? facts.identity.ahead : undefined;
    return ahead === undefined ? [] : [{ name, ahead }];
  });
  const far = seen.filter(({ ahead }) => ahead.least > mostClockDifference || ahead.most < -mostClockDifference);
  if (far.length > 0)
    return far.map(({ name, ahead }) => ({
      name,
      text: `the clock of ${name} is ${clockInWords(ahead)} this machine's`,
    }));
  const fast = seen.toSorted((a, b) => b.ahead.least - a.ahead.least)[0];
  const slow = seen.toSorted((a, b) => a.ahead.most - b.ahead.most)[0];
  if (fast === undefined || slow === undefined) return [];
  const apart = { least: fast.ahead.least - slow.ahead.most, most: fast.ahead.most - slow.ahead.least };
  return apart.least > mostClockDifference
    ? [{ name: fast.name, text: `the clock of ${fast.name} is ${clockInWords(apart)} that of ${slow.name}` }]
    : [];
}

function clockInWords({ least, most }: ClockDifference): string {
  const about = Math.round((least + most) / 2);
  const seconds = Math.abs(about);
  const told = seconds >= 120 ? `${Math.round(seconds / 60)} minutes` : `${seconds} s`;
  return `${told} ${about < 0 ? "behind" : "ahead of"}`;
}
