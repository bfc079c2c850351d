/** Cached probes for `doctor`, which checks the retirement of every master but sends each query only once. */
import type { MemberSurvey } from "../../cluster/etcd/member-survey.ts";
import type { SearchedHost } from "../../cluster/leftovers/host-files.ts";
import { filterKeys } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import { nodeNames } from "../model/identity.ts";
import type { Probes } from "./probes.ts";

/** True if a query failed fully or partly, so that another master may return a better result. */
function isIncomplete(result: object): boolean {
  if ("members" in result) return Object.values((result as MemberSurvey).members).some(({ status }) => !status);
  if ("unknown" in result) return !Array.isArray(result.unknown) || result.unknown.length > 0;
  return "unreachable" in result;
}

function createQueryCache() {
  const results = new Map<string, Promise<object>>();
  const once = <T extends object>(key: string, query: () => Promise<T>): Promise<T> => {
    if (!results.has(key)) results.set(key, query());
    return results.get(key) as Promise<T>;
  };
  /** Shares the result of the first master that is queried. If it is incomplete, each master is queried separately. */
  const fromCluster = async <T extends object>(key: string, through: string, query: () => Promise<T>): Promise<T> => {
    const own = () => once(`${key} through ${through}`, query);
    const first = await once(key, own);
    return isIncomplete(first) ? own() : first;
  };
  return { once, fromCluster };
}

/** Returns cached probes. The cluster query always lists the pods of all `masters`, even if none is leaving. */
export function sharedFactProbes(probes: Probes, masters: readonly string[]): Partial<Probes> {
  const { once, fromCluster } = createQueryCache();
  return {
    cluster: async (host, nodes, known) => {
      // The Node names are in the cache key, so that the query is repeated if other names are discovered.
      const key = `cluster ${JSON.stringify(nodeNames(masters, known))}`;
      const facts = await fromCluster(key, host.name, () => probes.cluster(host, masters, known));
      return isReachable(facts) ? { ...facts, pods: filterKeys(facts.pods, (name) => nodes.includes(name)) } : facts;
    },
    budgets: (host, _nodes, known) =>
      fromCluster("budgets", host.name, () => probes.budgets(host, masters, known, true)),
    capacity: (host) => fromCluster("capacity", host.name, () => probes.capacity(host)),
    storage: (host, room) => fromCluster("storage", host.name, () => probes.storage(host, room)),
    egress: (host) => fromCluster("egress", host.name, () => probes.egress(host)),
    sdn: (host) => fromCluster("sdn", host.name, () => probes.sdn(host)),
    members: (host, members) => fromCluster("members", host.name, () => probes.members(host, members)),
    hostsFile: (host) => once(`hosts file ${host.name}`, () => probes.hostsFile(host)),
  };
}

/** Returns cached probes that search once for references to all `masters`, and filter the result for each caller. */
export function sharedSearchProbes(probes: Probes, masters: readonly SearchedHost[]): Partial<Probes> {
  const { once, fromCluster } = createQueryCache();
  const searched = new Set(masters.map((master) => JSON.stringify(master)));
  const isShared = (retiring: readonly SearchedHost[]): boolean =>
    retiring.every((host) => searched.has(JSON.stringify(host)));
  const about = (retiring: readonly SearchedHost[]) => (mention: { readonly leaving: string }) =>
    retiring.some(({ name }) => name === mention.leaving);
  return {
    clusterLeftovers: async (host, retiring) => {
      if (!isShared(retiring)) return probes.clusterLeftovers(host, retiring);
      const found = await fromCluster("leftovers", host.name, () => probes.clusterLeftovers(host, masters));
      return isReachable(found) ? { ...found, named: found.named.filter(about(retiring)) } : found;
    },
    hostLeftovers: async (host, retiring) => {
      if (!isShared(retiring)) return probes.hostLeftovers(host, retiring);
      const found = await once(`leftovers ${host.name}`, () => probes.hostLeftovers(host, masters));
      return isReachable(found) ? { ...found, named: found.named.filter(about(retiring)) } : found;
    },
    searchedNode: async (host) => {
      const facts = await once(`node ${host.name}`, () => probes.searchedNode(host, masters));
      if (isReachable(facts)) void once(`leftovers ${host.name}`, () => Promise.resolve(facts.search.found));
      return facts;
    },
  };
}
