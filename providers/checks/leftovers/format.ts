/** Formats the references to leaving hosts as a short list. The same file on many hosts is reported only once. */
import type { Leftover, FindingOutcome } from "../../cluster/leftovers/finding.ts";
import type { World } from "../../engine/model/world.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { groupBy } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import { truncatedList } from "../../formats/text/quote.ts";

export function unsearchedPlaces(world: World): string[] {
  const { leftovers } = world;
  if (leftovers === undefined) return [];
  const hosts = Object.entries(leftovers.hosts).flatMap(([name, facts]) =>
    isReachable(facts)
      ? [
          ...(facts.cut === "" ? [] : [`some files on ${name}. Cause: ${facts.cut}`]),
          ...(facts.unread.length === 0 ? [] : [`some files on ${name}. Cause: ${truncatedList(facts.unread, 3)}`]),
          ...(facts.notChecked ?? []).map((what) => `${name} for ${what}`),
        ]
      : [`${name}. Cause: ${facts.unreachable}`],
  );
  const cluster = isReachable(leftovers.cluster)
    ? leftovers.cluster.unknown.map(
        (reason) => `some API objects, such as Endpoints and ConfigMaps. This query failed: ${reason}`,
      )
    : [`the API objects, such as Endpoints and ConfigMaps. Cause: ${leftovers.cluster.unreachable}`];
  return limitList([...hosts, ...cluster], 12);
}

const maxSentences = 20;

const limitList = (items: string[], maxItems: number): string[] =>
  items.length <= maxItems ? items : [...items.slice(0, maxItems), pluralize(items.length - maxItems, "more place")];

const mergeByPlace = (findings: readonly Leftover[], describe: (outcome: FindingOutcome) => string): Leftover[] =>
  [...groupBy(findings, ({ on, what, outcome }) => `${on}\0${what}\0${describe(outcome)}`).values()].map((group) => ({
    ...group[0],
    lines: [...new Set(group.flatMap(({ lines }) => lines))].toSorted((a, b) => a - b),
  }));

/** Returns the text that follows a place to name its hosts. A DNS name is used by hosts, but is not stored on them. */
export function describeHostsOf({ isDnsName = false }: Leftover, hosts: readonly string[], maxHosts: number): string {
  if (hosts[0] === "the cluster") return "";
  const names = truncatedList(hosts, maxHosts);
  return isDnsName ? ` (used by ${names})` : ` on ${names}`;
}

/** Returns one line for each place, such as `/etc/hosts (line 7) on master-0, master-1: <advice>`. */
export function describeFindings(
  findings: readonly Leftover[],
  describe: (outcome: FindingOutcome) => string,
): string[] {
  const placeOf = ({ what, lines }: Leftover): string =>
    lines.length === 0 ? what : `${what} (line ${truncatedList(lines.map(String), 5)})`;
  const groups = groupBy(
    mergeByPlace(findings, describe),
    (finding) => `${placeOf(finding)}\0${describe(finding.outcome)}`,
  );
  const sentences = [...groups.values()].map((group) => {
    const [hosts, advice] = [group.map(({ on }) => on), describe(group[0].outcome)];
    const hostsText = describeHostsOf(group[0], hosts, 6);
    return `${placeOf(group[0])}${hostsText}${advice === "" ? "" : `: ${advice}`}`;
  });
  return limitList(sentences, maxSentences);
}
