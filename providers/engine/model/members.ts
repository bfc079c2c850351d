/** Who is who in etcd: declared hosts and live members. */
import { type MemberAddress, isSurvey, revisionOf } from "../../cluster/etcd/member-survey.ts";
import type { ObservedMember, RemovalQuestion } from "../../cluster/etcd/quorum.ts";
import { clientUrl } from "../../cluster/etcd/shell.ts";
import type { EtcdFacts } from "../../cluster/master/facts.ts";
import { isAddressOf } from "../../formats/addresses.ts";
import { mapValues } from "../../formats/collections.ts";
import { hostAndPort } from "../../formats/etcd/conf.ts";
import type { EndpointStatus, ListedMember } from "../../formats/etcd/etcdctl-output.ts";
import { isReachable } from "../../formats/facts.ts";
import { mastersWithoutEtcd } from "../../formats/settings.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { type KnownHosts, leavingAs, leavingMembers, membersDown, stayingAs } from "./change-hosts.ts";
import { hostsOfMembers, hostsOfStayingMembers, identityOf } from "./identity.ts";
import type { Change, World } from "./world.ts";

/** Whom to ask: every declared host whose member is listed and has started. */
export function membersToSurvey(world: World, change: Change): Record<string, MemberAddress> {
  const listed = stayingEtcd(world, change)?.etcd.members ?? [];
  const hosts = { ...leavingAs(change, "etcd"), ...stayingAs(change, "etcd") };
  return mapValues(hosts, (address, name) => {
    const member = undefinedIfRefused(() => memberOfHost(name, change, listed));
    return member?.started === true ? { id: member.id, url: clientUrl(address) } : undefined;
  });
}

/** The etcd facts of the first staying host whose member is healthy, in the declared order. */
export function stayingEtcd(world: World, change: Change): { host: string; etcd: EtcdFacts } | undefined {
  for (const host of Object.keys(stayingAs(change, "etcd"))) {
    const facts = world.hosts[host];
    if (isReachable(facts) && facts.etcd?.healthy === true) return { host, etcd: facts.etcd };
  }
  return undefined;
}

/** Every member that fits a host: by the exact host of its peer URL first, then by name. */
export function matchingMembers(name: string, change: KnownHosts, members: readonly ListedMember[]): ListedMember[] {
  const identity = identityOf(name, change);
  const byUrl = members.filter((member) =>
    member.peerURLs.some((url) => isAddressOf(identity, hostAndPort(url)?.host ?? "")),
  );
  return byUrl.length > 0 ? byUrl : members.filter((member) => [name, ...identity.addresses].includes(member.name));
}

/** The member of a host. @throws Refusal when two members fit */
export function memberOfHost(
  name: string,
  change: KnownHosts,
  members: readonly ListedMember[],
): ListedMember | undefined {
  const fitting = matchingMembers(name, change, members);
  if (fitting.length > 1)
    throw new Refusal(
      "member-ambiguous",
      `refusing to choose: ${fitting.length} etcd members fit ${name}: ${fitting.map((member) => member.id).join(", ")}; remove the wrong one by hand first`,
      { about: name },
    );
  return fitting[0];
}

/** Whether etcd lists a member of the host. @returns undefined when etcd cannot be asked */
export function hasMember(name: string, world: World, change: Change): boolean | undefined {
  const view = stayingEtcd(world, change);
  return view && matchingMembers(name, change, view.etcd.members).length > 0;
}

/** The members of the staying hosts, by host name. */
export function stayingMembers(world: World, change: Change): Record<string, { id: string; peerURL: string }> {
  const members = stayingEtcd(world, change)?.etcd.members ?? [];
  return mapValues(hostsOfStayingMembers(change), (_address, name) => {
    const member = memberOfHost(name, change, members);
    return member && { id: member.id, peerURL: member.peerURLs[0] ?? "" };
  });
}

/** Every member under its host's declared name, or else its own, with the health that its host reports. */
export function observedMembers(world: World, change: Change, etcd: EtcdFacts): ObservedMember[] {
  const hosts = hostsOfMembers(change);
  const nameOf = new Map(
    Object.keys(hosts).flatMap((name) => {
      const member = memberOfHost(name, change, etcd.members);
      return member === undefined ? [] : [[member.id, name] as const];
    }),
  );
  return etcd.members.map((member) => {
    const name = nameOf.get(member.id) ?? (member.name || member.id);
    const facts = world.hosts[name];
    const counted = isSurvey(world.survey) ? world.survey.members[name] : undefined;
    const status = counted?.id === member.id ? counted.status : undefined;
    return {
      name,
      id: member.id,
      started: member.started,
      healthy: isReachable(facts) && facts.etcd?.healthy === true,
      ...(membersDown(change).includes(name) && { down: true }),
      leader: etcd.status?.leaderId === member.id,
      learner: member.learner,
      alarms: etcd.alarms.filter((alarm) => alarm.memberId === member.id).map((alarm) => alarm.alarm),
      version: versionOf(status ?? (isReachable(facts) ? facts.etcd?.status : undefined)),
      // only the survey asks all members at one moment; on a busy cluster other revisions cannot be compared
      revision: revisionOf(status),
    };
  });
}

/** What a change asks of these members. */
export const removalQuestion = (members: readonly ObservedMember[], change: Change): RemovalQuestion => ({
  members,
  leaving: Object.keys(leavingAs(change, "etcd")),
  acknowledge: change.settings.acknowledge,
  counted: leavingMembers(change).length > 0 || hasMemberOut(change) ? "etcd member" : "master",
});

const hasMemberOut = ({ settings }: Change): boolean => mastersWithoutEtcd(settings).length > 0;

/** Empty when it is no version. */
const versionOf = (status: EndpointStatus | undefined): string =>
  /^\d+\.\d+[\w.+-]{0,40}$/.test(status?.version ?? "") ? (status?.version ?? "") : "";
