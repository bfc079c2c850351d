/**
 * Decides which backup sets are a stack's own. Sets belong to one cluster if they share a key: the hash of the service
 * accounts' public key, or of etcd's CA. A recovery and a rebuild keep both, and no playbook replaces both.
 * docs/reference/backups.md has the rule in words.
 */
import { z } from "zod";
import { isIpLiteral } from "../formats/addresses.ts";
import { sortedKeysJson } from "../formats/collections.ts";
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

export type Ownership = "own" | "unclear" | "foreign";

/** The sets of one cluster. */
interface LinkedSets {
  readonly sets: SetEvidence[];
  readonly keys: Set<string>;
}

function clustersOf(sets: readonly SetEvidence[]): LinkedSets[] {
  let clusters: LinkedSets[] = [];
  for (const set of sets.filter(({ keys }) => keys.length > 0)) {
    const linked = clusters.filter(({ keys }) => set.keys.some((key) => keys.has(key)));
    const [cluster = { sets: [], keys: new Set<string>() }, ...merged] = linked;
    for (const each of [...merged.flatMap(({ sets: others }) => others), set]) {
      cluster.sets.push(each);
      for (const key of each.keys) cluster.keys.add(key);
    }
    clusters = [...clusters.filter((other) => !linked.includes(other)), cluster];
  }
  return clusters;
}

const overlaps = (a: readonly string[] = [], b: readonly string[] = []): boolean => a.some((item) => b.includes(item));

const hostNamesOf = ({ settings, host }: OwnerClues): string[] =>
  Object.keys({ ...settings?.masters, ...settings?.etcd.hosts }).concat(host ?? []);

/** Returns the clusters that may be the stack's, and whether the evidence is enough to call a single one its own. */
function candidatesFor(
  clues: OwnerClues,
  sets: readonly SetEvidence[],
  clusters: readonly LinkedSets[],
): { candidates: readonly LinkedSets[]; isEnough: boolean } {
  const { settings } = clues;
  const mark = settings && stackMarkOf(settings);
  const hasOurMaster = ({ stack }: SetEvidence): boolean => overlaps(stack?.masters, mark?.masters);
  const proofs: ((set: SetEvidence) => boolean)[] = [
    ({ name }) => name === clues.set,
    ({ keys }) => overlaps(keys, clues.keys),
    (set) => hasOurMaster(set) && set.stack?.route === mark?.route,
  ];
  for (const isProof of proofs) {
    const [key = ""] = sets.find((set) => set.keys.length > 0 && isProof(set))?.keys ?? [];
    if (key !== "") return { candidates: clusters.filter(({ keys }) => keys.has(key)), isEnough: true };
  }
  if (settings === undefined) return { candidates: clusters, isEnough: true };

  const having = (test: (set: SetEvidence) => boolean, among = clusters) =>
    among.filter((cluster) => cluster.sets.some(test));
  const ours = Object.values({ ...settings.masters, ...settings.etcd.hosts }).map(({ address }) => address);
  const byAddress = having((set) => (set.stack ? hasOurMaster(set) : overlaps(set.addresses, ours)));
  if (byAddress.length > 0) return { candidates: byAddress, isEnough: true };
  const byName = having(({ hosts }) => overlaps(hosts, hostNamesOf(clues)));
  const elsewhere = having(
    ({ stack, addresses = [] }) => stack !== undefined || (addresses.some(isIpLiteral) && ours.some(isIpLiteral)),
    byName,
  );
  const uncontradicted = byName.filter((cluster) => !elsewhere.includes(cluster));
  return uncontradicted.length > 0
    ? { candidates: uncontradicted, isEnough: true }
    : { candidates: byName, isEnough: false };
}

export interface Judgement {
  /** Has an entry for each set's name, and for each key. */
  readonly ownership: ReadonlyMap<string, Ownership>;
  /** The keys of the stack's cluster, the newest ID first. Empty if that cluster is unknown. */
  readonly ownKeys: readonly string[];
}

/** @param sets the newest first */
export function judgeSets(sets: readonly SetEvidence[], clues: OwnerClues): Judgement {
  const clusters = clustersOf(sets);
  const { candidates, isEnough } = candidatesFor(clues, sets, clusters);
  const ofCandidates = isEnough && candidates.length === 1 ? "own" : "unclear";
  const ownership = new Map<string, Ownership>();
  // A set without keys can only be compared by these, which two clusters may have in common.
  const byTrait = new Map(hostNamesOf(clues).map((name) => [name, new Set<Ownership>(["own"])]));
  for (const cluster of clusters) {
    const verdict = candidates.includes(cluster) ? ofCandidates : "foreign";
    for (const key of cluster.keys) ownership.set(key, verdict);
    for (const { name, hosts, clusterId } of cluster.sets) {
      ownership.set(name, verdict);
      for (const trait of hosts.concat(clusterId ?? []))
        byTrait.set(trait, (byTrait.get(trait) ?? new Set<Ownership>()).add(verdict));
    }
  }
  for (const { name, hosts, clusterId } of sets.filter(({ keys }) => keys.length === 0)) {
    const traits = clusterId === undefined ? hosts : [clusterId];
    const [verdict = "unclear", other] = new Set(traits.flatMap((trait) => [...(byTrait.get(trait) ?? [])]));
    ownership.set(name, name === clues.set ? "own" : other === undefined ? verdict : "unclear");
  }
  const ownKeys = new Set(sets.flatMap(({ keys }) => keys).filter((key) => ownership.get(key) === "own"));
  return { ownership, ownKeys: [...ownKeys] };
}
