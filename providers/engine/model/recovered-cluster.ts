/** What the record of the last `recover` means for later runs. */
import { etcdConfReader, runsEtcd, type MasterFacts } from "../../cluster/master/facts.ts";
import { apiPod } from "../../cluster/paths.ts";
import { isAddressOf } from "../../formats/addresses.ts";
import { filterKeys, mapValues, ownValue } from "../../formats/collections.ts";
import { hostOfUrl, parseInitialCluster, type InitialMember } from "../../formats/etcd/conf.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { clientUrls } from "../../formats/master-config.ts";
import type { PastRecovery, RecoveryRecord, SetHistory } from "../../formats/recovery-record.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import type { World } from "./world.ts";

type ObservedHosts = Pick<World, "hosts">;

const follows = ({ earlier = [] }: RecoveryRecord, other: Pick<RecoveryRecord, "id">): boolean =>
  earlier.some(({ id }) => id === other.id);

const recordsOn = ({ hosts }: ObservedHosts): RecoveryRecord[] =>
  Object.values(hosts).flatMap((facts) => ifReachable(facts)?.recovery ?? []);

/** True if the report shows that a recovery has gone on since it was seen in this state. */
const hasGoneOn = (report: Pick<PastRecovery, "id" | "sequence">, { id, sequence = Infinity }: PastRecovery): boolean =>
  report.id === id && (report.sequence ?? 0) > sequence;

export function lastRecovery(world: ObservedHosts): RecoveryRecord | undefined {
  const records = recordsOn(world);
  const isResumedAfter = (record: RecoveryRecord, other: RecoveryRecord): boolean =>
    follows(record, other) && (other.earlier ?? []).some((seen) => hasGoneOn(record, seen));
  const rank = (record: RecoveryRecord): number =>
    records.some((other) => follows(other, record) && !isResumedAfter(record, other)) ? 0 : 1;
  return records.toSorted((a, b) => rank(b) - rank(a) || b.sequence - a.sequence)[0];
}

function recoveriesUpTo(record: RecoveryRecord | undefined): PastRecovery[] {
  if (record === undefined) return [];
  const { id, base, clusterId, sequence, phase, isRestored, earlier = [] } = record;
  const state = phase === "finished" ? phase : isRestored ? "restored" : "begun";
  return [...earlier, { id, base: isRestored ? base : undefined, clusterId, sequence, state }];
}

export const lastFinished = (recoveries: readonly PastRecovery[]): PastRecovery | undefined =>
  recoveries.findLast(({ state }) => state === "finished");

/** Lists the recoveries that the hosts know, the oldest first. */
export function knownRecoveries(world: ObservedHosts): PastRecovery[] {
  const [last, records] = [lastRecovery(world), recordsOn(world)];
  // A recovery may have gone on while the hosts of the last one were off.
  const reports = records.flatMap(recoveriesUpTo).toSorted((a, b) => (b.sequence ?? 0) - (a.sequence ?? 0));
  const furthest = (seen: PastRecovery): PastRecovery => reports.find((report) => hasGoneOn(report, seen)) ?? seen;
  const known = recoveriesUpTo(last).map(furthest);
  if (last?.phase === "finished") return known;
  // A recovery that began without the hosts of the earlier ones knows those only by name. If such a host is back with a
  // finished recovery that follows all others, its record gives their order and their results.
  const others = records.filter(({ id }) => known.some((seen) => seen.id === id && seen.sequence === undefined));
  const before = [...others, ...known.slice(0, -1).filter(({ sequence }) => sequence !== undefined)];
  const latest = others.find(
    (record) =>
      record.phase === "finished" && before.every((other) => other.id === record.id || follows(record, other)),
  );
  const first = recoveriesUpTo(latest).filter((seen) => !known.some((later) => hasGoneOn(later, seen)));
  return [...first.map(furthest), ...known.filter(({ id }) => !first.some((other) => other.id === id))];
}

/** Returns the last recovery that the data in a host's member folder has been through. */
export function recoveryOfData(name: string, world: ObservedHosts): string | undefined {
  const own = ifReachable(world.hosts[name])?.recovery;
  if (own === undefined) {
    const outsider = ownValue(outsidersOf(world), name);
    if (outsider && (outsider.isSettled || !unfinishedRecovery(world))) return undefined;
    // The last record lists the hosts that were lost only for the recoveries whose end it has seen.
    const finished = lastFinished(recoveriesUpTo(lastRecovery(world)))?.id;
    // Nothing shows whether a lost host without a record has joined since that recovery, or was cut off by it.
    return finished && outsider ? branchOf(finished) : finished;
  }
  const { id, isRestored, phase, members, dataAfter = {} } = own;
  const replaced = phase === "built" ? members.slice(0, 1) : phase === "begun" ? [] : members;
  const before = ownValue(dataAfter, name);
  if (!isRestored || (before !== undefined && !replaced.includes(name))) return before || undefined;
  return contestedHosts(world).includes(name) && id === lastRecovery(world)?.id ? branchOf(id, name) : id;
}

export function historyOfData(name: string, world: ObservedHosts): SetHistory {
  const recovery = recoveryOfData(name, world);
  const earlierRecoveries = knownRecoveries(world).flatMap(({ id }) => (id === recovery ? [] : id));
  const isLast = recovery !== undefined && recovery === lastRecovery(world)?.id;
  return { ...(recovery && { recovery }), ...(isLast && earlierRecoveries.length > 0 && { earlierRecoveries }) };
}

/** A recovery that loses a new member forces its first one again. The lost member's data is then a history of its own. */
export const branchOf = (id: string, name = ""): string => id.slice(0, -6) + sha256Hex(id + name).slice(0, 6);

export function unfinishedRecovery(world: ObservedHosts): RecoveryRecord | undefined {
  const record = lastRecovery(world);
  return record?.phase === "finished" ? undefined : record;
}

const urlsOfApi = ({ pods, readiness, files }: MasterFacts): string[] =>
  pods.includes(apiPod.manifest) || readiness.ready
    ? (undefinedIfRefused(() => clientUrls(files.masterConfig?.text ?? "")) ?? [])
    : [];

export const configuredPeers = (facts: MasterFacts): InitialMember[] =>
  undefinedIfRefused(() => parseInitialCluster(facts.files.etcdConf?.text ?? "", etcdConfReader(facts))) ?? [];

/** The files still list the members while etcd does not answer. */
const memberUrlsOn = (facts: MasterFacts): string[] => [
  ...(facts.etcd?.members ?? []).flatMap(({ peerURLs }) => peerURLs),
  ...(runsEtcd(facts) ? configuredPeers(facts).map(({ url }) => url) : []),
  ...urlsOfApi(facts),
];

const isListedIn = (urls: readonly string[], name: string, address: string): boolean =>
  urls.some((url) => isAddressOf({ name, addresses: [address] }, hostOfUrl(url)));

const factsExcept = ({ hosts }: ObservedHosts, excluded: object): MasterFacts[] =>
  Object.entries(hosts).flatMap(([name, facts]) => (isReachable(facts) && !Object.hasOwn(excluded, name) ? facts : []));

/** Returns the hosts that a finished recovery has cut off, and that have not joined etcd since. */
export const settledHosts = (world: ObservedHosts): RecoveryRecord["lost"] =>
  mapValues(outsidersOf(world), (host) => ({ ...host, isSettled: true }));

export function lostHosts(world: ObservedHosts): RecoveryRecord["lost"] {
  const last = lastRecovery(world);
  if (last === undefined) return {};
  // A host that has come back has a copy of the record in which it is not lost.
  const lost = filterKeys(last.lost, (name) => {
    const own = ifReachable(world.hosts[name])?.recovery;
    return !(own?.phase === "finished" && own.id === last.id && !(name in own.lost));
  });
  // If the last recovery began without the hosts of a finished one, only those know whom that one cut off.
  const [seen, known] = [recoveriesUpTo(last), knownRecoveries(world)].map(lastFinished);
  const others = { hosts: filterKeys(world.hosts, (_name, facts) => ifReachable(facts)?.recovery?.id !== last.id) };
  const { id, phase } = lastRecovery(others) ?? {};
  if (seen?.id === known?.id || id !== known?.id || phase !== "finished") return lost;
  const tookPart = (name: string): boolean => name in last.pods || (name in world.hosts && !(name in others.hosts));
  return { ...lost, ...filterKeys(settledHosts(others), (name) => !tookPart(name)) };
}

/** Returns the lost hosts that have not joined etcd since. A host that has joined is trusted to list the others. */
export function outsidersOf(world: ObservedHosts, lost = lostHosts(world)): RecoveryRecord["lost"] {
  const count = Object.keys(lost).length;
  const urls = count === 0 ? [] : factsExcept(world, lost).flatMap(memberUrlsOn);
  const { gone = [] } = unfinishedRecovery(world)?.request ?? {};
  const rest = filterKeys(lost, (name, { address }) => gone.includes(name) || !isListedIn(urls, name, address));
  return Object.keys(rest).length === count ? rest : outsidersOf(world, rest);
}

/** Finds the hosts that a recovery cut off, and that now run etcd with its old data, or an API server that may use it. */
export function revivedHosts(world: ObservedHosts): string[] {
  const [lost, outsiders] = [lostHosts(world), outsidersOf(world)];
  const members = factsExcept(world, lost).flatMap(({ etcd }) => (etcd?.healthy ? etcd.members : []));
  return Object.entries(lost)
    .toSorted(([a], [b]) => a.localeCompare(b))
    .flatMap(([name, { since }]) => {
      const facts = ifReachable(world.hosts[name]);
      if (facts === undefined) return [];
      const { memberId } = facts.etcd?.status ?? {};
      if (memberId !== undefined && members.length > 0) return members.some(({ id }) => id === memberId) ? [] : name;
      const hasOldApi =
        facts.configChanged <= since &&
        Object.entries(outsiders).some(([other, { address }]) => isListedIn(urlsOfApi(facts), other, address));
      return name in outsiders && ((facts.etcdData && runsEtcd(facts)) || hasOldApi) ? name : [];
    });
}

/** Finds the revived hosts whose data no finished recovery has discarded. The user must choose between two clusters. */
export function contestedHosts(world: ObservedHosts): string[] {
  const lost = unfinishedRecovery(world) && lostHosts(world);
  return lost ? revivedHosts(world).filter((name) => lost[name]?.isSettled !== true) : [];
}

/**
 * Returns a recovery that a revived host has been through, and that the last one did not find on any host. Either may
 * be the later one. What cut the host off then says nothing about the data that it has now.
 */
export function rivalRecoveryOn(name: string, world: ObservedHosts): PastRecovery | undefined {
  const known = recoveriesUpTo(lastRecovery(world));
  return recoveriesUpTo(ifReachable(world.hosts[name])?.recovery).findLast(
    ({ id, sequence = 0, state }) =>
      state !== "begun" && sequence > (known.find((seen) => seen.id === id)?.sequence ?? 0),
  );
}

/** True if a recovery has cut this host off, and it has not been put back into service since. */
export const isCutOff = (name: string, world: ObservedHosts): boolean =>
  Object.hasOwn(outsidersOf(world), name) && ifReachable(world.hosts[name])?.readiness.ready !== true;
