/**
 * Probes for `doctor`, which asks the same questions about the retirement of each master. Every question is sent once,
 * for all masters, and each gets its part of the answer.
 */
import type { MemberSurvey } from "../../cluster/etcd/member-survey.ts";
import type { SearchedHost } from "../../cluster/leftovers/host-files.ts";
import { filterKeys } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import { nodeNames } from "../model/identity.ts";
import type { Probes } from "./probes.ts";

/** Another master may give a better answer. */
function isIncomplete(answer: object): boolean {
  if ("members" in answer) return Object.values((answer as MemberSurvey).members).some(({ status }) => !status);
  if ("unknown" in answer) return !Array.isArray(answer.unknown) || answer.unknown.length > 0;
  return "unreachable" in answer;
}

function sharedAnswers() {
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
  return { once, fromCluster };
}

/** The probes of the cluster and its hosts. Even a look in which nobody leaves lists the pods of all `masters`. */
export function sharedFactProbes(probes: Probes, masters: readonly string[]): Partial<Probes> {
  const { once, fromCluster } = sharedAnswers();
  return {
    cluster: async (host, nodes, known) => {
      // a look that finds other names for the Nodes repeats its query with those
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

/** The searches for leftovers. @param masters with the patterns that find them, which an earlier look has to supply */
export function sharedSearchProbes(probes: Probes, masters: readonly SearchedHost[]): Partial<Probes> {
  const { once, fromCluster } = sharedAnswers();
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
