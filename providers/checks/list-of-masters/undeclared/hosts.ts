/** Groups the references to undeclared hosts by host. References that share a name or an address are the same host. */
import { escapeControls, truncatedList } from "../../../formats/text/quote.ts";
import type { Sighting } from "./sightings.ts";

export interface UndeclaredHost {
  /** The Node name, or else the name in the inventory, in etcd or in a file. Empty if no name was found. */
  readonly name: string;
  readonly addresses: readonly string[];
  readonly sightings: readonly Sighting[];
}

export const isSeenIn = ({ sightings }: UndeclaredHost, ...places: readonly Sighting["place"][]): boolean =>
  sightings.some(({ place }) => places.includes(place));

const nameSources = ["node", "masters", "new", "server", "member", "etcd", "initial-cluster", "client-url"] as const;

/** Groups the references by host. The hosts are returned in the order of their first appearance. */
export function groupSightingsByHost(sightings: readonly Sighting[]): UndeclaredHost[] {
  let groups: Sighting[][] = [];
  for (const sighting of sightings) {
    const matchingGroups = groups.filter((group) => group.some((otherSighting) => isSameHost(sighting, otherSighting)));
    const [firstGroup] = matchingGroups;
    if (firstGroup === undefined) groups.push([sighting]);
    else {
      firstGroup.push(sighting, ...matchingGroups.slice(1).flat());
      groups = groups.filter((group) => group === firstGroup || !matchingGroups.includes(group));
    }
  }
  return groups.map((group) => ({
    name: nameSources.flatMap((place) => namesFoundIn(group, place))[0] ?? "",
    addresses: [...new Set(group.flatMap(({ address }) => address ?? []))],
    sightings: group,
  }));
}

const isSameHost = (sighting: Sighting, otherSighting: Sighting): boolean =>
  (sighting.name !== undefined && sighting.name === otherSighting.name) ||
  (sighting.address !== undefined && sighting.address === otherSighting.address);

const namesFoundIn = (group: readonly Sighting[], place: Sighting["place"]): string[] =>
  group.flatMap((sighting) => (sighting.place === place ? (sighting.name ?? []) : []));

/** Returns paragraphs that list the conflicting names and addresses of a host. Empty if there is no conflict. */
export function findContradictions({ sightings, addresses }: UndeclaredHost): string[] {
  const listAliases = (heading: string, aliases: readonly string[]): string[] =>
    aliases.length > 1 ? [heading, ...aliases.map((alias) => `- ${describeAlias(sightings, alias)}`)] : [];
  return [
    ...(["node", "masters"] as const).flatMap((place) =>
      listAliases("The same address has several names:", [...new Set(namesFoundIn(sightings, place))]),
    ),
    ...listAliases("The same name has several addresses:", addresses),
  ];
}

const describeAlias = (sightings: readonly Sighting[], alias: string): string =>
  `${alias} in ${describeSightings(sightings.filter(({ name, address }) => name === alias || address === alias))}`;

const placeTitles: Readonly<Record<Sighting["place"], string>> = {
  member: "etcd's member list",
  node: "the Node list",
  server: "the haproxy backend on",
  endpoint: "the endpoints of the kubernetes service",
  masters: "the inventory under",
  etcd: "the inventory under",
  new: "the inventory under",
  "client-url": "etcdClientInfo.urls on",
  "initial-cluster": "ETCD_INITIAL_CLUSTER on",
};

const placeDetail = ({ place, source: at, detail }: Sighting): string => {
  if (place === "member") return `(id ${detail})`;
  if (place === "masters" || place === "etcd" || place === "new") return `[${at}]`;
  if (place === "server") return `${at} (server ${detail})`;
  return place === "node" || place === "endpoint" ? "" : at;
};

/** Returns one description for each kind of place, such as `the inventory under [masters], [etcd]`. */
const sightingDescriptions = (sightings: readonly Sighting[]): string[] =>
  [...new Set(sightings.map(({ place }) => placeTitles[place]))].map((title) => {
    const details = [...new Set(sightings.filter(({ place }) => placeTitles[place] === title).map(placeDetail))];
    return escapeControls(`${title} ${truncatedList(details, 6)}`.trim());
  });

/** Lists the places in one sentence, for a note. A place may contain commas, so semicolons separate three or more. */
export function describeSightings(sightings: readonly Sighting[]): string {
  const places = sightingDescriptions(sightings);
  if (places.length === 2) return places.join(" and in ");
  return places
    .map((place, at) => (at === 0 ? place : `; ${at === places.length - 1 ? "and " : ""}in ${place}`))
    .join("");
}

/** Lists the places as list items, for an error. */
export const sightingListItems = (sightings: readonly Sighting[]): string[] =>
  sightingDescriptions(sightings).map((description) => `- ${description}`);
