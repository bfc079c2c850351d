/** `doctor` checks the retirement of every master. These probes ask once for all masters, and filter the answer. */
import type { MemberSurvey } from "../../providers/cluster/etcd/member-survey.ts";
import type { SearchTarget } from "../../providers/cluster/leftovers/host-files.ts";
import type { Probes } from "../../providers/engine/lifecycle/probes.ts";
import type { Session } from "../../providers/engine/lifecycle/session.ts";
import { nodeNamesByHost } from "../../providers/engine/model/identity.ts";
import { filterKeys } from "../../providers/formats/collections.ts";
import { isReachable } from "../../providers/formats/facts.ts";

/** True if a query failed fully or partly, so that another master may return a better result. */
function isIncomplete(result: object): boolean {
  if ("members" in result) return Object.values((result as MemberSurvey).members).some(({ status }) => !status);
  if ("unknown" in result) return !Array.isArray(result.unknown) || result.unknown.length > 0;
  return "unreachable" in result;
}

function sharedQueries({ facts }: Session) {
  const queryOnce = <T extends object>(key: string, query: () => Promise<T>) => facts.once(key, query);
  /** Caches the first master's response for all callers. If that is incomplete, queries the caller's master instead. */
  const fromCluster = async <T extends object>(key: string, master: string, query: () => Promise<T>): Promise<T> => {
    const queryThisMaster = () => queryOnce(`${key} through ${master}`, query);
    const firstResult = await queryOnce(key, queryThisMaster);
    return isIncomplete(firstResult) ? queryThisMaster() : firstResult;
  };
  return { queryOnce, fromCluster };
}

/** Returns cached probes. The cluster query always lists the pods of all `masters`, even if none is leaving. */
export function cachedFactProbes(session: Session, masters: readonly string[]): Partial<Probes> {
  const { queryOnce, fromCluster } = sharedQueries(session);
  const { probes } = session.driver;
  /** Adds the hosts whose retirement is pending, which are no longer declared. */
  const withMasters = (nodes: readonly string[]): string[] => [...new Set([...masters, ...nodes])];
  return {
    cluster: async (host, nodes, known) => {
      // The Node names are part of the cache key, so that the query is repeated if a master's Node name is corrected.
      const key = `cluster ${JSON.stringify(nodeNamesByHost(withMasters(nodes), known))}`;
      const facts = await fromCluster(key, host.name, () => probes.cluster(host, withMasters(nodes), known));
      return isReachable(facts) ? { ...facts, pods: filterKeys(facts.pods, (name) => nodes.includes(name)) } : facts;
    },
    budgets: (host, nodes, known) =>
      fromCluster("budgets", host.name, () => probes.budgets(host, withMasters(nodes), known, true)),
    capacity: (host, nodes, known) =>
      fromCluster("capacity", host.name, () => probes.capacity(host, withMasters(nodes), known)),
    storage: (host, capacity) => fromCluster("storage", host.name, () => probes.storage(host, capacity)),
    egress: (host) => fromCluster("egress", host.name, () => probes.egress(host)),
    sdn: (host) => fromCluster("sdn", host.name, () => probes.sdn(host)),
    members: (host, members) => fromCluster("members", host.name, () => probes.members(host, members)),
    fitness: (host, query) =>
      queryOnce(`fitness ${host.name} ${JSON.stringify(query)}`, () => probes.fitness(host, query)),
    profile: (context, host, query) =>
      queryOnce(`profile ${host.name} ${JSON.stringify(query)}`, () => probes.profile(context, host, query)),
    hostsFile: (host) => queryOnce(`hosts file ${host.name}`, () => probes.hostsFile(host)),
  };
}

/** Returns cached probes that search once for references to all `masters`, and filter the result for each caller. */
export function cachedSearchProbes(session: Session, masters: readonly SearchTarget[]): Partial<Probes> {
  const { queryOnce, fromCluster } = sharedQueries(session);
  const { probes } = session.driver;
  const searchedKeys = new Set(masters.map((master) => JSON.stringify(master)));
  const isCovered = (targets: readonly SearchTarget[]): boolean =>
    targets.every((host) => searchedKeys.has(JSON.stringify(host)));
  const isAboutAnyOf = (targets: readonly SearchTarget[]) => (mention: { readonly leaving: string }) =>
    targets.some(({ name }) => name === mention.leaving);
  return {
    clusterLeftovers: async (host, targets) => {
      if (!isCovered(targets)) return probes.clusterLeftovers(host, targets);
      const result = await fromCluster("leftovers", host.name, () => probes.clusterLeftovers(host, masters));
      return isReachable(result) ? { ...result, named: result.named.filter(isAboutAnyOf(targets)) } : result;
    },
    hostLeftovers: async (host, targets) => {
      if (!isCovered(targets)) return probes.hostLeftovers(host, targets);
      const result = await queryOnce(`leftovers ${host.name}`, () => probes.hostLeftovers(host, masters));
      return isReachable(result) ? { ...result, named: result.named.filter(isAboutAnyOf(targets)) } : result;
    },
    searchNode: async (host) => {
      const facts = await queryOnce(`node ${host.name}`, () => probes.searchNode(host, masters));
      if (isReachable(facts)) void queryOnce(`leftovers ${host.name}`, () => Promise.resolve(facts.search.found));
      return facts;
    },
  };
}
