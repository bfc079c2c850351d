/** Matches declared hosts with the members of etcd. */
import { type MemberAddress, hasSurveyResult, revisionOf } from "../../cluster/etcd/member-survey.ts";
import type { ObservedMember, MemberRemovalRequest } from "../../cluster/etcd/quorum.ts";
import { clientUrl } from "../../cluster/etcd/shell.ts";
import { type EtcdFacts, type MasterFacts, listensForEtcd, seesLeader } from "../../cluster/master/facts.ts";
import { isAddressOf } from "../../formats/addresses.ts";
import { mapValues } from "../../formats/collections.ts";
import { hostOfUrl } from "../../formats/etcd/conf.ts";
import type { EndpointStatus, ListedMember } from "../../formats/etcd/etcdctl-output.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { mastersWithoutEtcd } from "../../formats/settings.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { type KnownHosts, leavingAs, leavingMembers, membersDown, newMasters, stayingAs } from "./change-hosts.ts";
import { allEtcdHosts, stayingEtcdHosts, identityOf } from "./identity.ts";
import type { Change, World } from "./world.ts";

/** Returns the id and client URL of each started etcd member that belongs to a staying or leaving host. */
export function membersToQuery(world: World, change: Change): Record<string, MemberAddress> {
  const listedMembers = stayingEtcd(world, change)?.etcd.members ?? [];
  const hosts = { ...leavingAs(change, "etcd"), ...stayingAs(change, "etcd") };
  return mapValues(hosts, (address, name) => {
    const member = undefinedIfRefused(() => memberOfHost(name, change, listedMembers));
    return member?.started === true ? { id: member.id, url: clientUrl(address) } : undefined;
  });
}

/** Returns the first remaining host with a healthy etcd member, and the etcd facts that this host reported. */
export function stayingEtcd(world: World, change: Change): { host: string; etcd: EtcdFacts } | undefined {
  for (const host of Object.keys(stayingAs(change, "etcd"))) {
    const facts = world.hosts[host];
    if (isReachable(facts) && facts.etcd?.healthy === true) return { host, etcd: facts.etcd };
  }
  return undefined;
}

export const reachableEtcdHosts = ({ hosts }: Pick<World, "hosts">, change: Change): Record<string, MasterFacts> =>
  mapValues(allEtcdHosts(change), (_address, name) => ifReachable(hosts[name]));

/** True if some etcd hosts could be read, and none of them sees a leader. Perhaps only their etcdctl fails. */
export function isNoLeaderSeen(world: Pick<World, "hosts">, change: Change): boolean {
  const members = Object.values(reachableEtcdHosts(world, change));
  return members.length > 0 && !members.some(seesLeader);
}

/** True if two running members are in different clusters. `--force-new-cluster` keeps the ID, and drops the others. */
export function areApart(a: EtcdFacts | undefined, b: EtcdFacts | undefined): boolean {
  if (!a?.status || !b?.status || [a.status.clusterId, b.status.clusterId].includes("0")) return false;
  const entryOf = (of: EtcdFacts, { members } = of) => members.find(({ id }) => id === of.status?.memberId);
  // `snapshot restore` without options gives every host the same IDs.
  const isTwin = a.status.memberId === b.status.memberId && entryOf(a)?.name !== entryOf(b)?.name;
  const hasTwoLeaders = a.healthy && b.healthy && a.status.leaderId !== b.status.leaderId;
  return a.status.clusterId !== b.status.clusterId || isTwin || (hasTwoLeaders && !(entryOf(a, b) && entryOf(b, a)));
}

/** Groups the hosts whose etcd answers by their cluster, the largest first. Empty unless there are several clusters. */
export function separateClusters({ hosts }: Pick<World, "hosts">, names = Object.keys(hosts)): string[][] {
  const etcdOn = (name: string): EtcdFacts | undefined => ifReachable(hosts[name])?.etcd;
  const clusters: string[][] = [];
  for (const name of names.filter((each) => etcdOn(each)?.status)) {
    const own = clusters.find((others) => !others.some((other) => areApart(etcdOn(name), etcdOn(other))));
    if (own) own.push(name);
    else clusters.push([name]);
  }
  return clusters.length > 1 ? clusters.toSorted((a, b) => b.length - a.length) : [];
}

/** Finds the etcd members whose peer URL points to this host or, if there are none, that are named after the host. */
export function matchingMembers(name: string, change: KnownHosts, members: readonly ListedMember[]): ListedMember[] {
  const identity = identityOf(name, change);
  const matches = members.filter((member) => member.peerURLs.some((url) => isAddressOf(identity, hostOfUrl(url))));
  return matches.length > 0 ? matches : members.filter((member) => [name, ...identity.addresses].includes(member.name));
}

export function memberOfHost(
  name: string,
  change: KnownHosts,
  members: readonly ListedMember[],
): ListedMember | undefined {
  const candidates = matchingMembers(name, change, members);
  if (candidates.length > 1)
    throw new Refusal(
      "member-ambiguous",
      {
        summary: `${candidates.length} etcd members belong to ${name}, but a host can have only one.`,
        details: `Their ids are ${candidates.map((member) => member.id).join(", ")}.`,
        fix: "Compare them with `etcdctl member list`. Then remove the member that is no longer in use with `etcdctl member remove`.",
      },
      { about: name },
    );
  return candidates[0];
}

/** Checks whether etcd lists a member for the host. Returns undefined if etcd could not be queried. */
export function hasMember(name: string, world: World, change: Change): boolean | undefined {
  const healthyHost = stayingEtcd(world, change);
  return healthyHost && matchingMembers(name, change, healthyHost.etcd.members).length > 0;
}

export function stayingMembers(world: World, change: Change): Record<string, { id: string; peerURL: string }> {
  const members = stayingEtcd(world, change)?.etcd.members ?? [];
  return mapValues(stayingEtcdHosts(change), (_address, name) => {
    const member = memberOfHost(name, change, members);
    return member && { id: member.id, peerURL: member.peerURLs[0] ?? "" };
  });
}

/** Returns every etcd member with its health. A member is named after its declared host, if it has one. */
export function observedMembers(world: World, change: Change, etcd: EtcdFacts): ObservedMember[] {
  const hosts = allEtcdHosts(change);
  const nameById = new Map(
    Object.keys(hosts).flatMap((name) => {
      const member = memberOfHost(name, change, etcd.members);
      return member === undefined ? [] : [[member.id, name] as const];
    }),
  );
  return etcd.members.map((member) => {
    const name = nameById.get(member.id) ?? (member.name || member.id);
    const facts = world.hosts[name];
    const surveyEntry = hasSurveyResult(world.survey) ? world.survey.members[name] : undefined;
    const status = surveyEntry?.id === member.id ? surveyEntry.status : undefined;
    return {
      name,
      id: member.id,
      started: member.started,
      healthy: isReachable(facts) && facts.etcd?.healthy === true && !areApart(etcd, facts.etcd),
      ...(isReachable(facts) && facts.etcd === undefined && listensForEtcd(facts) && { isUnknown: true }),
      ...(membersDown(change).includes(name) && { down: true }),
      leader: etcd.status?.leaderId === member.id,
      learner: member.learner,
      alarms: etcd.alarms.filter((alarm) => alarm.memberId === member.id).map((alarm) => alarm.alarm),
      version: versionOf(status ?? (isReachable(facts) ? facts.etcd?.status : undefined)),
      // Use only revisions from the simultaneous query of all members, because a busy cluster's revision keeps rising.
      revision: revisionOf(status),
    };
  });
}

/** Returns undefined if no remaining member is healthy, or if a host matches several members. */
export function currentEtcdMembers(world: World, change: Change): readonly ObservedMember[] | undefined {
  const healthyHost = stayingEtcd(world, change);
  return healthyHost && undefinedIfRefused(() => observedMembers(world, change, healthyHost.etcd));
}

/** A move leaves as many members as there were, so an even number of them is no new risk. */
export function acceptedCountRisks(change: Change): readonly string[] {
  const added = newMasters(change).filter((name) => name in stayingAs(change, "etcd"));
  const isMove = added.length > 0 && added.length === Object.keys(leavingAs(change, "etcd")).length;
  return [...change.settings.acknowledge, ...(isMove ? ["even-members"] : [])];
}

export const memberRemovalInput = (members: readonly ObservedMember[], change: Change): MemberRemovalRequest => ({
  members,
  leaving: Object.keys(leavingAs(change, "etcd")),
  acknowledge: acceptedCountRisks(change),
  hostNoun:
    leavingMembers(change).length > 0 || mastersWithoutEtcd(change.settings).length > 0 ? "etcd member" : "master",
});

const versionOf = (status: EndpointStatus | undefined): string =>
  /^\d+\.\d+[\w.+-]{0,40}$/.test(status?.version ?? "") ? (status?.version ?? "") : "";
