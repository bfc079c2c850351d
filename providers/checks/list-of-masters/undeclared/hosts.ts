/** Groups sightings into hosts: those that share a name or an address are the same host. */
import { escapeControls, truncatedList } from "../../../formats/text/quote.ts";
import type { Sighting } from "./sightings.ts";

/** A host that the cluster names and nobody declares. */
export interface UndeclaredHost {
  /** Its Node's name, or else the name in the inventory, in etcd or in files; empty if it has none. */
  readonly name: string;
  /** Every address that it is seen with. */
  readonly addresses: readonly string[];
  readonly sightings: readonly Sighting[];
}

const namePreference = ["node", "masters", "new", "server", "member", "etcd", "initial-cluster", "client-url"] as const;

/** In the order in which they are seen first. */
export function hostsBehindSightings(sightings: readonly Sighting[]): UndeclaredHost[] {
  let sets: Sighting[][] = [];
  for (const sighting of sightings) {
    const its = sets.filter((set) => set.some((other) => isSameHost(sighting, other)));
    const [first] = its;
    if (first === undefined) sets.push([sighting]);
    else {
      first.push(sighting, ...its.slice(1).flat());
      sets = sets.filter((set) => set === first || !its.includes(set));
    }
  }
  return sets.map((set) => ({
    name: namePreference.flatMap((place) => namesAt(set, place))[0] ?? "",
    addresses: [...new Set(set.flatMap(({ address }) => address ?? []))],
    sightings: set,
  }));
}

const isSameHost = (sighting: Sighting, other: Sighting): boolean =>
  (sighting.name !== undefined && sighting.name === other.name) ||
  (sighting.address !== undefined && sighting.address === other.address);

const namesAt = (set: readonly Sighting[], place: Sighting["place"]): string[] =>
  set.flatMap((sighting) => (sighting.place === place ? (sighting.name ?? []) : []));

/** Why it cannot be told which host it is; empty: it can. */
export function contradictions({ sightings, addresses }: UndeclaredHost): string[] {
  const several = (["node", "masters"] as const).flatMap((place) => {
    const names = [...new Set(namesAt(sightings, place))];
    return names.length > 1
      ? [`one address has several names (${names.map((name) => wordWithPlaces(sightings, name)).join("; ")})`]
      : [];
  });
  return [
    ...several,
    ...(addresses.length > 1
      ? [
          `one name has several addresses (${addresses.map((address) => wordWithPlaces(sightings, address)).join("; ")})`,
        ]
      : []),
  ];
}

/** `192.168.55.21 in etcd and the cluster`. */
const wordWithPlaces = (sightings: readonly Sighting[], word: string): string =>
  `${word} in ${sightingsInWords(sightings.filter(({ name, address }) => name === word || address === word))}`;

const placeTitles: Readonly<Record<Sighting["place"], string>> = {
  member: "etcd",
  node: "the Nodes",
  server: "the pool of",
  endpoint: "the kubernetes service",
  masters: "the inventory's",
  etcd: "the inventory's",
  new: "the inventory's",
  "client-url": "etcdClientInfo.urls of",
  "initial-cluster": "ETCD_INITIAL_CLUSTER of",
};

const placeDetail = ({ place, at, detail }: Sighting): string => {
  if (place === "member") return `(member ${detail})`;
  if (place === "masters" || place === "etcd" || place === "new") return `[${at}]`;
  if (place === "server") return `${at} (${detail})`;
  return place === "node" || place === "endpoint" ? "" : at;
};

/** `etcd (member 1f), the pool of lb-0 (master3, line 26), lb-1 (…), the inventory's [masters], [etcd]`. */
export function sightingsInWords(sightings: readonly Sighting[]): string {
  const all = [...new Set(sightings.map(({ place }) => placeTitles[place]))].map((title) => {
    const details = [...new Set(sightings.filter(({ place }) => placeTitles[place] === title).map(placeDetail))];
    return `${title} ${truncatedList(details, 6)}`.trim();
  });
  return escapeControls(all.join(", "));
}
