/** Writes the plan's notes about /etc/hosts entries that this run does not delete or does not restore. */
import { returningHosts } from "../../engine/model/change-hosts.ts";
import type { PreflightCheck } from "../../engine/model/check-result.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { shortNames } from "../../engine/pages/layout.ts";
import { groupBy } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import { linesOfParagraphs } from "../../formats/text/explained-error.ts";
import { escapeAsOneLine, truncatedList } from "../../formats/text/quote.ts";
import { classifyHostsEntries, findRestorations, unreadableHostsFile } from "./verdicts.ts";

type HostReasons = readonly (readonly [name: string, reason: string])[];

const sentencesByReason = (reasons: HostReasons, formatSentence: (names: string, reason: string) => string): string[] =>
  [...groupBy(reasons, ([, reason]) => reason)].flatMap(([reason, group]) =>
    linesOfParagraphs(
      formatSentence(truncatedList(shortNames([...new Set(group.map(([name]) => name))]), 3), escapeAsOneLine(reason)),
    ),
  );

function cleanupNotes(world: World, change: Change): string[] {
  const { held = {}, files = {} } = world.hostsCleanup ?? {};
  const unreachableHosts = Object.entries(files).flatMap(([host, facts]): HostReasons =>
    isReachable(facts) ? [] : [[host, ""]],
  );
  const keepReasons = Object.entries(classifyHostsEntries(world, change)).flatMap(([host, { verdicts }]) =>
    verdicts.flatMap((verdict): HostReasons => (verdict.kept === undefined ? [] : [[host, verdict.kept]])),
  );
  return [
    ...sentencesByReason(
      Object.entries(held),
      (names, reason) =>
        `The /etc/hosts entries for ${names} are not deleted yet, because ${reason}. The next run checks again.`,
    ),
    ...sentencesByReason(
      keepReasons,
      (hosts, reason) => `Manually delete the retired host's entries from /etc/hosts on ${hosts}. ${reason}`,
    ),
    ...sentencesByReason(
      unreachableHosts,
      (hosts) => `Could not check whether /etc/hosts on ${hosts} still lists a retired host. The next run tries again.`,
    ),
  ];
}

export const checkHostsFiles: PreflightCheck = (world, change) => {
  const restoreFailures = Object.entries(findRestorations(world, change)).flatMap(([host, edit]): HostReasons =>
    typeof edit === "string" ? [[host, edit]] : [],
  );
  const returningNames = Object.entries(returningHosts(change))
    .map(([name, { address }]) => `${name} (${address})`)
    .join(", ");
  return {
    notes: cleanupNotes(world, change),
    left: sentencesByReason(restoreFailures, (hosts, reason) =>
      reason === unreadableHostsFile
        ? `Could not read /etc/hosts on ${hosts} over SSH. If that file listed ${returningNames} before the retirement and no longer does, add the entry back manually.`
        : `Add ${returningNames} back to /etc/hosts on ${hosts} manually. The file is not edited automatically, because ${reason}`,
    ),
  };
};
