/** Writes the plan's notes about /etc/hosts entries that this run does not delete or does not restore. */
import { returningHosts } from "../../engine/model/change-hosts.ts";
import type { PreflightCheck } from "../../engine/model/check-result.ts";
import type { ResourcePlans } from "../../engine/model/resource-plans.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { shortNames } from "../../engine/pages/layout.ts";
import { groupBy } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import { linesOfParagraphs } from "../../formats/text/explained-error.ts";
import { escapeAsOneLine, truncatedList } from "../../formats/text/quote.ts";
import { classifyHostsEntries, findRestorations, unreadableHostsFile } from "./verdicts.ts";

type HostReasons = readonly (readonly [name: string, reason: string])[];

const listNames = (names: readonly string[]): string => truncatedList(shortNames([...new Set(names)]), 3);

const sentencesByReason = (reasons: HostReasons, formatSentence: (names: string, reason: string) => string): string[] =>
  [...groupBy(reasons, ([, reason]) => reason)].flatMap(([reason, group]) =>
    linesOfParagraphs(formatSentence(listNames(group.map(([name]) => name)), escapeAsOneLine(reason))),
  );

function cleanupNotes(world: World, change: Change, plans: ResourcePlans): string[] {
  const { held = {}, files = {} } = world.hostsCleanup ?? {};
  const unreachableHosts = Object.entries(files).flatMap(([host, facts]): HostReasons =>
    isReachable(facts) ? [] : [[host, facts.unreachable]],
  );
  const keptEntries = Object.entries(classifyHostsEntries(world, change, plans)).flatMap(([host, { verdicts }]) =>
    verdicts.flatMap(({ retiredHost, kept }) => (kept === undefined ? [] : [{ host, retiredHost, kept }])),
  );
  return [
    ...sentencesByReason(
      Object.entries(held),
      (names, reason) =>
        `The /etc/hosts entries for ${names} are not deleted yet, because ${reason}. The next run checks again.`,
    ),
    ...[...groupBy(keptEntries, ({ kept }) => kept)].map(([kept, group]) => {
      const hosts = listNames(group.map(({ host }) => host));
      const retiredHosts = listNames(group.map(({ retiredHost }) => retiredHost));
      return `/etc/hosts on ${hosts} still has entries for ${retiredHosts} (retired). ${escapeAsOneLine(kept)}`;
    }),
    ...unreachableHosts
      .slice(0, 1)
      .map(
        ([host, reason]) =>
          `Could not check whether /etc/hosts on ${listNames(unreachableHosts.map(([name]) => name))} still lists a retired host. The next run tries again. Cause on ${listNames([host])}: ${escapeAsOneLine(reason)}`,
      ),
  ];
}

export const checkHostsFiles: PreflightCheck = (world, change, _before, plans) => {
  const restoreFailures = Object.entries(findRestorations(world, change)).flatMap(([host, edit]): HostReasons =>
    typeof edit === "string" ? [[host, edit]] : [],
  );
  const returningNames = Object.entries(returningHosts(change))
    .map(([name, { address }]) => `${name} (${address})`)
    .join(", ");
  return {
    notes: cleanupNotes(world, change, plans),
    left: sentencesByReason(restoreFailures, (hosts, reason) =>
      reason === unreadableHostsFile
        ? `Could not read /etc/hosts on ${hosts} over SSH. This run restores ${returningNames}. If the retirement deleted a restored host from that file, add the entry back manually. To find out, compare the file with its /etc/hosts.before-* copies.`
        : `Add ${returningNames} back to /etc/hosts on ${hosts} manually. The file is not edited automatically, because ${reason}`,
    ),
  };
};
