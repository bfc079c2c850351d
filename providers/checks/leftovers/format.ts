/** Formats the leftovers as a limited number of sentences. One sentence covers the same file on many hosts. */
import type { Finding, FindingOutcome } from "../../cluster/leftovers/finding.ts";
import type { World } from "../../engine/model/world.ts";
import { groupBy } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import { truncatedList } from "../../formats/text/quote.ts";

/** Returns one line for each host, file or object that could not be searched. */
export function unsearchedPlaces(world: World): string[] {
  const { leftovers } = world;
  if (leftovers === undefined) return [];
  const hosts = Object.entries(leftovers.hosts).flatMap(([name, facts]) =>
    isReachable(facts)
      ? [
          ...(facts.cut === "" ? [] : [`${name}, of which only a part was told (${facts.cut})`]),
          ...(facts.unread.length === 0 ? [] : [`${name}: ${truncatedList(facts.unread, 3)}`]),
        ]
      : [`${name} (${facts.unreachable})`],
  );
  const cluster = isReachable(leftovers.cluster)
    ? leftovers.cluster.unknown.map((why) => `the cluster: ${why}`)
    : [`the cluster's objects (${leftovers.cluster.unreachable})`];
  const all = [...hosts, ...cluster];
  return all.length <= 12 ? all : [...all.slice(0, 12), `${all.length - 12} more`];
}

const mostNamed = 20;

/** Merges the findings for a file that refers to several leaving hosts into one finding with all their lines. */
const mergeByPlace = (some: readonly Finding[], say: (outcome: FindingOutcome) => string): Finding[] =>
  [...groupBy(some, ({ on, what, outcome }) => `${on}\0${what}\0${say(outcome)}`).values()].map((same) => ({
    ...same[0],
    lines: [...new Set(same.flatMap(({ lines }) => lines))].toSorted((a, b) => a - b),
  }));

/** Returns one sentence for each place, such as `/etc/hosts:7 on master-0, master-1: delete the line …`. */
export function findingsInWords(some: readonly Finding[], say: (outcome: FindingOutcome) => string): string[] {
  const groups = new Map<string, { what: string; on: string[]; say: string }>();
  for (const finding of mergeByPlace(some, say)) {
    const what =
      finding.lines.length === 0 ? finding.what : `${finding.what}:${truncatedList(finding.lines.map(String), 5)}`;
    const key = `${what}\0${say(finding.outcome)}`;
    const group = groups.get(key) ?? { what, on: [], say: say(finding.outcome) };
    groups.set(key, { ...group, on: [...group.on, finding.on] });
  }
  const sentences = [...groups.values()].map(
    ({ what, on, say }) =>
      `${what}${on[0] === "the cluster" ? "" : ` on ${truncatedList(on, 6)}`}${say === "" ? "" : `: ${say}`}`,
  );
  return sentences.length <= mostNamed
    ? sentences
    : [...sentences.slice(0, mostNamed), `${sentences.length - mostNamed} more places`];
}
