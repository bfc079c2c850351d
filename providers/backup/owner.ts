/**
 * Decides which backup sets are a stack's own. Sets belong to one cluster if they share a key: the hash of the service
 * accounts' public key, or of etcd's CA. A recovery and a rebuild keep both, and no playbook replaces both.
 * CONTRIBUTING.md has the rule in words.
 */
import { z } from "zod";
import { isIpLiteral } from "../formats/addresses.ts";
import { groupBy, sortedKeysJson } from "../formats/collections.ts";
import type { Settings } from "../formats/settings.ts";
import { sha256Hex } from "../formats/text/sha256.ts";

const digestSchema = z.string().regex(/^[0-9a-f]{8}$/);
const stackMarkSchema = z.object({ route: digestSchema, masters: z.array(digestSchema) });

/** Lets a stack find its cluster without asking a host. The digests are short enough for an object's name. */
export type StackMark = z.infer<typeof stackMarkSchema>;

export const setOwnerSchema = z.object({
  id: z
    .string()
    .regex(/^[0-9a-f]{16}$/)
    .optional(),
  stack: stackMarkSchema.optional(),
});

/** What a set records. `id` is the key from the service accounts, unless that could not be read. */
export type SetOwner = z.infer<typeof setOwnerSchema>;

const digestOf = (value: unknown): string => sha256Hex(sortedKeysJson(value)).slice(0, 8);
const maxMarkedMasters = 15;

/** `route` tells clusters in separate networks apart, which may have the same names and addresses. */
export const stackMarkOf = ({ masters, ssh, inventory }: Settings): StackMark => ({
  route: digestOf([ssh.config, ssh.bastion, ssh.port, ssh.knownHosts, inventory.host, inventory.path]),
  masters: Object.entries(masters)
    .slice(0, maxMarkedMasters)
    .map(([name, { address }]) => digestOf([name, address])),
});

export interface SetEvidence {
  readonly name: string;
  /** The owner's ID comes first. */
  readonly keys: readonly string[];
  readonly stack?: StackMark | undefined;
  readonly hosts: readonly string[];
  /** The addresses of etcd's members, and etcd's cluster ID, if the set has a snapshot on this machine. */
  readonly addresses?: readonly string[] | undefined;
  readonly clusterId?: string | undefined;
}

/** What is known about the cluster whose sets are wanted. */
export interface OwnerClues {
  /** Undefined if there is no stack yet. */
  readonly settings?: Settings | undefined;
  /** A set that is known to be this cluster's. */
  readonly set?: string | undefined;
  /** Keys that the cluster's hosts have now. */
  readonly keys?: readonly string[] | undefined;
  /** A host of this cluster, which the stack may no longer declare. */
  readonly host?: string | undefined;
}

/** `untrusted` is for a set that may be forged, whoever it claims to belong to. The catalogue decides that. */
export type Ownership = "own" | "unclear" | "foreign" | "untrusted";

/** Sets that are linked by their traits, directly or through other sets. */
type LinkedSets = readonly SetEvidence[];

/** Leaves out the sets that have no traits. */
function linkSets(sets: readonly SetEvidence[], traitsOf: (set: SetEvidence) => readonly string[]): LinkedSets[] {
  let groups: { sets: SetEvidence[]; traits: Set<string> }[] = [];
  for (const set of sets.filter((each) => traitsOf(each).length > 0)) {
    const linked = groups.filter(({ traits }) => traitsOf(set).some((trait) => traits.has(trait)));
    const [group = { sets: [], traits: new Set<string>() }, ...merged] = linked;
    for (const each of [...merged.flatMap(({ sets: others }) => others), set]) {
      group.sets.push(each);
      for (const trait of traitsOf(each)) group.traits.add(trait);
    }
    groups = [...groups.filter((other) => !linked.includes(other)), group];
  }
  return groups.map((group) => group.sets);
}

const overlaps = (a: readonly string[] = [], b: readonly string[] = []): boolean => a.some((item) => b.includes(item));

const placesOf = ({ stack, addresses = [], clusterId }: SetEvidence): string[] =>
  [stack?.masters ?? [], addresses, clusterId ?? []].flat();

/** A cluster that was cloned onto other machines has the keys of its original, but none of its places. */
function splitClones(sets: LinkedSets): LinkedSets[] {
  const groups = linkSets(sets, placesOf);
  // Two groups are known to differ only if both have the same kind of evidence.
  const clones = (["stack", "addresses"] as const)
    .map((kind) => groups.filter((group) => group.some((set) => set[kind] !== undefined)))
    .find(({ length }) => length > 1);
  if (clones === undefined) return [sets];
  const hostsOfClones = clones.map((clone) => [...new Set(clone.flatMap(({ hosts }) => hosts))]);
  const cloneOf = ({ hosts }: SetEvidence): string =>
    hostsOfClones.flatMap((names, index) => (overlaps(hosts, names) ? index : [])).join();
  const byHosts = groupBy(sets, cloneOf);
  return clones.map((clone, index) => [...clone, ...(byHosts.get(String(index)) ?? [])]);
}

const hostNamesOf = ({ settings, host }: OwnerClues): string[] =>
  Object.keys({ ...settings?.masters, ...settings?.etcd.hosts }).concat(host ?? []);

/** Returns the clusters that may be the stack's, and whether the evidence is enough to call a single one its own. */
function candidatesFor(
  clues: OwnerClues,
  sets: readonly SetEvidence[],
  all: readonly LinkedSets[],
): { candidates: readonly LinkedSets[]; isEnough: boolean } {
  const having = (among: readonly LinkedSets[], test: (set: SetEvidence) => boolean) =>
    among.filter((cluster) => cluster.some(test));
  const known = [having(all, ({ name }) => name === clues.set), having(all, ({ keys }) => overlaps(keys, clues.keys))];
  const proven = known.find(({ length }) => length > 0);
  const [{ settings }, clusters] = [clues, proven ?? all];
  if (settings === undefined || proven?.length === 1) return { candidates: clusters, isEnough: true };

  const mark = stackMarkOf(settings);
  const hasOurMaster = ({ stack }: SetEvidence): boolean => overlaps(stack?.masters, mark.masters);
  for (const set of sets.filter((each) => hasOurMaster(each) && each.stack?.route === mark.route)) {
    const candidates = clusters.filter((cluster) => cluster.includes(set));
    if (candidates.length > 0) return { candidates, isEnough: true };
  }
  const ours = Object.values({ ...settings.masters, ...settings.etcd.hosts }).map(({ address }) => address);
  const byAddress = having(clusters, (set) => (set.stack ? hasOurMaster(set) : overlaps(set.addresses, ours)));
  if (byAddress.length > 0) return { candidates: byAddress, isEnough: true };
  const byName = having(clusters, ({ hosts }) => overlaps(hosts, hostNamesOf(clues)));
  const elsewhere = having(
    byName,
    ({ stack, addresses = [] }) => stack !== undefined || (addresses.some(isIpLiteral) && ours.some(isIpLiteral)),
  );
  const uncontradicted = byName.filter((cluster) => !elsewhere.includes(cluster));
  return uncontradicted.length > 0
    ? { candidates: uncontradicted, isEnough: true }
    : { candidates: byName, isEnough: false };
}

export interface Judgement {
  /** By the name of the set. */
  readonly ownership: ReadonlyMap<string, Ownership>;
  /** The keys of the stack's cluster, the newest ID first. Empty if that cluster is unknown. */
  readonly ownKeys: readonly string[];
}

/** @param sets the newest first */
export function judgeSets(sets: readonly SetEvidence[], clues: OwnerClues): Judgement {
  const families = linkSets(sets, ({ keys }) => keys).map((family) => ({ family, clusters: splitClones(family) }));
  const { candidates, isEnough } = candidatesFor(
    clues,
    sets,
    families.flatMap(({ clusters }) => clusters),
  );
  const own = new Set(isEnough && candidates.length === 1 ? candidates.flat() : []);
  const ownership = new Map<string, Ownership>();
  // A set without keys can only be compared by these, which two clusters may have in common.
  const byTrait = new Map(hostNamesOf(clues).map((name) => [name, new Set<Ownership>(["own"])]));
  for (const { family, clusters } of families) {
    // What looks like a clone may be this cluster before all of its masters were replaced.
    const otherwise = clusters.some((cluster) => candidates.includes(cluster)) ? "unclear" : "foreign";
    for (const set of family) {
      const verdict = own.has(set) ? "own" : otherwise;
      ownership.set(set.name, verdict);
      for (const trait of set.hosts.concat(set.clusterId ?? []))
        byTrait.set(trait, (byTrait.get(trait) ?? new Set<Ownership>()).add(verdict));
    }
  }
  for (const { name, hosts, clusterId } of sets.filter(({ keys }) => keys.length === 0)) {
    const traits = clusterId === undefined ? hosts : [clusterId];
    const [verdict = "unclear", other] = new Set(traits.flatMap((trait) => [...(byTrait.get(trait) ?? [])]));
    ownership.set(name, name === clues.set ? "own" : other === undefined ? verdict : "unclear");
  }
  const ownKeys = new Set(sets.flatMap((set) => (own.has(set) ? set.keys : [])));
  return { ownership, ownKeys: [...ownKeys] };
}
