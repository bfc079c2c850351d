/**
 * Probes for `doctor`, which asks the same questions about the retirement of each master. Every question is sent once,
 * for all masters, and each gets its part of the answer.
 */
import { filterKeys } from "../collections.ts";
import type { MemberSurvey } from "../openshift/etcd/member-survey.ts";
import type { KnownHosts } from "../openshift/host/change-hosts.ts";
import { isReachable } from "../openshift/host/facts.ts";
import type { Probes, SearchedHost } from "./probes.ts";

/** Another master may give a better answer. */
function isIncomplete(answer: object): boolean {
  if ("members" in answer) return Object.values((answer as MemberSurvey).members).some(({ status }) => !status);
  if ("unknown" in answer) return !Array.isArray(answer.unknown) || answer.unknown.length > 0;
  return "unreachable" in answer;
}

/**
 * @param masters with the patterns that find them
 * @param names has the names of their Nodes
 */
export function sharedProbes(probes: Probes, masters: readonly SearchedHost[], names: KnownHosts): Partial<Probes> {
  const answers = new Map<string, Promise<object>>();
  const once = <T extends object>(key: string, ask: () => Promise<T>): Promise<T> => {
    if (!answers.has(key)) answers.set(key, ask());
    return answers.get(key) as Promise<T>;
  };
  /** Any master may answer for the cluster. If the first one fails, each is asked for itself. */
  const fromCluster = async <T extends object>(key: string, through: string, ask: () => Promise<T>): Promise<T> => {
    const own = () => once(`${key} through ${through}`, ask);
    const first = await once(key, own);
    return isIncomplete(first) ? own() : first;
  };
  const all = masters.map(({ name }) => name);
  const searched = new Set(masters.map((master) => JSON.stringify(master)));
  const isShared = (retiring: readonly SearchedHost[]): boolean =>
    retiring.every((host) => searched.has(JSON.stringify(host)));
  const about = (retiring: readonly SearchedHost[]) => (mention: { readonly leaving: string }) =>
    retiring.some(({ name }) => name === mention.leaving);
  return {
    cluster: async (host, nodes) => {
      const facts = await fromCluster("cluster", host.name, () => probes.cluster(host, all, names));
      return isReachable(facts) ? { ...facts, pods: filterKeys(facts.pods, (name) => nodes.includes(name)) } : facts;
    },
    budgets: (host) => fromCluster("budgets", host.name, () => probes.budgets(host, all, names, true)),
    capacity: (host) => fromCluster("capacity", host.name, () => probes.capacity(host)),
    storage: (host, room) => fromCluster("storage", host.name, () => probes.storage(host, room)),
    egress: (host) => fromCluster("egress", host.name, () => probes.egress(host)),
    sdn: (host) => fromCluster("sdn", host.name, () => probes.sdn(host)),
    members: (host, members) => fromCluster("members", host.name, () => probes.members(host, members)),
    hostsFile: (host) => once(`hosts file ${host.name}`, () => probes.hostsFile(host)),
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
