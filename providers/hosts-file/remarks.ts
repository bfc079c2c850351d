/** What the plan says about entries of /etc/hosts that this run does not delete, or does not put back. */
import type { PreflightCheck } from "../change/judgement.ts";
import type { Change, World } from "../change/world.ts";
import { groupBy } from "../collections.ts";
import { returningHosts } from "../openshift/host/change-hosts.ts";
import { isReachable } from "../openshift/host/facts.ts";
import { shortNames } from "../pages/layout.ts";
import { escapeControls, firstOfList } from "../text/quote.ts";
import { findRestorations } from "./plan-in.ts";
import { judgeEntries } from "./verdicts.ts";

type Reasons = readonly (readonly [name: string, reason: string])[];

/** One sentence for each reason, with all the hosts that it applies to. */
const byReason = (reasons: Reasons, sentence: (names: string, reason: string) => string): string[] =>
  [...groupBy(reasons, ([, reason]) => reason)].map(([reason, some]) =>
    sentence(firstOfList(shortNames([...new Set(some.map(([name]) => name))]), 3), escapeControls(reason)),
  );

function cleanupNotes(world: World, change: Change): string[] {
  const { held = {}, files = {} } = world.hostsCleanup ?? {};
  const silent = Object.entries(files).flatMap(([host, facts]): Reasons => (isReachable(facts) ? [] : [[host, ""]]));
  const kept = Object.entries(judgeEntries(world, change)).flatMap(([host, { verdicts }]) =>
    verdicts.flatMap((verdict): Reasons => (verdict.kept === undefined ? [] : [[host, verdict.kept]])),
  );
  return [
    ...byReason(Object.entries(held), (names, why) => `/etc/hosts keeps ${names} for now: ${why}`),
    ...byReason(kept, (hosts, why) => `/etc/hosts on ${hosts} is not cleaned up: ${why}`),
    ...byReason(silent, (hosts) => `/etc/hosts on ${hosts} could not be checked; the next run tries again`),
  ];
}

export const checkHostsFiles: PreflightCheck = (world, change) => {
  const unrestored = Object.entries(findRestorations(world, change)).flatMap(([host, edit]): Reasons =>
    typeof edit === "string" ? [[host, edit]] : [],
  );
  const returning = Object.keys(returningHosts(change)).join(", ");
  return {
    notes: cleanupNotes(world, change),
    left: byReason(unrestored, (hosts, why) => `put ${returning} back into /etc/hosts on ${hosts} manually: ${why}`),
  };
};
