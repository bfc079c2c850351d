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
  const placeOf = ({ what, lines }: Finding): string =>
    lines.length === 0 ? what : `${what}:${truncatedList(lines.map(String), 5)}`;
  const groups = groupBy(mergeByPlace(some, say), (finding) => `${placeOf(finding)}\0${say(finding.outcome)}`);
  const sentences = [...groups.values()].map((same) => {
    const [hosts, advice] = [same.map(({ on }) => on), say(same[0].outcome)];
    const where = hosts[0] === "the cluster" ? "" : ` on ${truncatedList(hosts, 6)}`;
    return `${placeOf(same[0])}${where}${advice === "" ? "" : `: ${advice}`}`;
  });
  return sentences.length <= mostNamed
    ? sentences
    : [...sentences.slice(0, mostNamed), `${sentences.length - mostNamed} more places`];
}
