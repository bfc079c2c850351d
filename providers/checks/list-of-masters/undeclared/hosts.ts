/** Groups the references to undeclared hosts by host. References that share a name or an address are the same host. */
import { escapeControls, truncatedList } from "../../../formats/text/quote.ts";
import type { Sighting } from "./sightings.ts";

export interface UndeclaredHost {
  /** The Node name, or else the name in the inventory, in etcd or in a file. Empty if no name was found. */
  readonly name: string;
  readonly addresses: readonly string[];
  readonly sightings: readonly Sighting[];
}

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

export function findContradictions({ sightings, addresses }: UndeclaredHost): string[] {
  const nameConflicts = (["node", "masters"] as const).flatMap((place) => {
    const names = [...new Set(namesFoundIn(sightings, place))];
    return names.length > 1
      ? [`The same address has several names: ${names.map((name) => describeAlias(sightings, name)).join("; ")}.`]
      : [];
  });
  return [
    ...nameConflicts,
    ...(addresses.length > 1
      ? [
          `The same name has several addresses: ${addresses.map((address) => describeAlias(sightings, address)).join("; ")}.`,
        ]
      : []),
  ];
}

const describeAlias = (sightings: readonly Sighting[], alias: string): string =>
  `${alias} in ${describeSightings(sightings.filter(({ name, address }) => name === alias || address === alias))}`;

const placeTitles: Readonly<Record<Sighting["place"], string>> = {
  member: "etcd",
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
  if (place === "member") return `(member ${detail})`;
  if (place === "masters" || place === "etcd" || place === "new") return `[${at}]`;
  if (place === "server") return `${at} (server ${detail})`;
  return place === "node" || place === "endpoint" ? "" : at;
};

/** Example output: `etcd (member 1f), the Node list, the inventory under [masters], [etcd]`. */
export function describeSightings(sightings: readonly Sighting[]): string {
  const descriptions = [...new Set(sightings.map(({ place }) => placeTitles[place]))].map((title) => {
    const details = [...new Set(sightings.filter(({ place }) => placeTitles[place] === title).map(placeDetail))];
    return `${title} ${truncatedList(details, 6)}`.trim();
  });
  return escapeControls(descriptions.join(", "));
}
