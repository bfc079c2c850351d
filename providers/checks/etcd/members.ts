/** Checks that the etcd members match the declared hosts, and that the remaining members are healthy. */
import { snapshotEndpoint } from "../../actions/etcd/plan.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { leavingHostNames, stayingAs, stayingHosts, stayingMasters, staysAs } from "../../engine/model/change-hosts.ts";
import { type PreflightCheck, catchRefusals } from "../../engine/model/check-result.ts";
import { canHaveEtcd } from "../../engine/model/host-names.ts";
import { allEtcdHosts } from "../../engine/model/identity.ts";
import { matchingMembers, memberOfHost, stayingEtcd } from "../../engine/model/members.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { type HostIdentity, isAddressOf } from "../../formats/addresses.ts";
import { hostAndPort } from "../../formats/etcd/conf.ts";
import type { ListedMember } from "../../formats/etcd/etcdctl-output.ts";
import { type HostAddresses, ifReachable, isReachable } from "../../formats/facts.ts";
import { clientUrls } from "../../formats/master-config.ts";
import { hasSeparateEtcd } from "../../formats/roles.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { retireInsteadAdvice, memberDownAdvice } from "../broken-hosts.ts";
import { refusedMemberIds } from "../list-of-masters/undeclared-masters.ts";
import { isApiDisabled } from "../list-of-masters/undeclared/half-retired.ts";

/** Refuses if no remaining master runs etcd and no etcd host is declared. No other etcd check is possible then. */
export function refuseNoRemainingEtcd(world: World, change: Change): Refusal[] {
  const facts = stayingMasters(change).map((name) => world.hosts[name]);
  if (hasSeparateEtcd(stayingHosts(change)) || facts.length === 0 || facts.some(canHaveEtcd)) return [];
  const leavingEtcdHosts = leavingHostNames(change).filter(
    (name) => isReachable(world.hosts[name]) && canHaveEtcd(world.hosts[name]),
  );
  if (leavingEtcdHosts.length > 0)
    return [
      new Refusal(
        "no-etcd-host-left",
        `etcd runs on ${leavingEtcdHosts.join(", ")} alone: let openshift-ansible add members on hosts that stay, run \`pulumi up\`, and retire then`,
      ),
    ];
  const urls = etcdUrlsOf(facts[0]);
  return [
    new Refusal(
      "etcd-undeclared",
      `no master runs a member of etcd${urls.length === 0 ? "" : `, and theirs is at ${escapeControls(truncatedList(urls, 7))}`}: declare its hosts in openshift-masters:etcd.hosts, as masters are declared (\`etcd-0.example.com: { address: … }\`)`,
    ),
  ];
}

const etcdUrlsOf = (facts: World["hosts"][string] | undefined): string[] =>
  (isReachable(facts) && undefinedIfRefused(() => clientUrls(facts.files.masterConfig?.text ?? ""))) || [];

export const listsEtcdHost = (facts: World["hosts"][string] | undefined, host: HostIdentity): boolean =>
  etcdUrlsOf(facts).some((url) => isAddressOf(host, hostAndPort(url)?.host ?? ""));

export const describeReadiness = ({ readiness: { asked, seen } }: MasterFacts): string => `${asked}: ${seen}`;

export function* refuseUnhealthyMember(
  name: string,
  world: World,
  change: Change,
  previousMasters: HostAddresses | undefined,
): Generator<Refusal> {
  const facts = world.hosts[name];
  if (!isReachable(facts)) return;
  const { etcd, etcdOutput, files, readiness } = facts;
  const members = stayingEtcd(world, change)?.etcd.members;
  // Other checks already refuse if the whole etcd cluster is down, or if this member never started.
  const isReported = members === undefined || matchingMembers(name, change, members).some(({ started }) => !started);
  const isMaster = staysAs(name, change, "master");
  const apiNote = isMaster && !readiness.ready ? `; its API is not ready either (${describeReadiness(facts)})` : "";
  const requirementText = `every ${isMaster ? "master that stays" : "host of etcd"} must run a healthy member`;
  const etcdHostsHint =
    !hasSeparateEtcd(stayingHosts(change)) && etcd === undefined && files.etcdConf === undefined
      ? "; or, if etcd runs on hosts that are no masters too, declare those in openshift-masters:etcd.hosts"
      : "";
  const skipAdvice = files.etcdConf === undefined ? { text: "", risks: [] } : memberDownAdvice(name, world, change);
  if (etcd?.healthy !== true && !isReported)
    yield new Refusal(
      "member-unhealthy",
      `${etcd === undefined ? `etcd on ${name} cannot be asked (${etcdOutput})` : `the etcd member on ${name} is not healthy (${etcd.detail})`}${apiNote}: ${requirementText}; repair it first${retireInsteadAdvice(world, change, previousMasters)}${etcdHostsHint}${skipAdvice.text}`,
      { about: name, risks: skipAdvice.risks },
    );
  if (files.etcdConf === undefined)
    yield new Refusal(
      "etcd-conf-missing",
      `${name}: ${masterPaths.etcdConf} is not there: is this a ${isMaster ? "master of OpenShift 3.11" : "host of etcd"}?`,
      { about: name },
    );
}

export const checkMembers: PreflightCheck = (world, change, previousMasters) => ({
  refusals: [...refuseMembers(world, change, previousMasters)],
});

function* refuseMembers(world: World, change: Change, previousMasters: HostAddresses | undefined): Generator<Refusal> {
  const etcdSource = stayingEtcd(world, change);
  if (etcdSource === undefined) {
    yield* refuseEtcdDown(world, change);
    return;
  }
  const hosts = allEtcdHosts(change);
  const memberList = etcdSource.etcd.members;
  const hostByMemberId = new Map(
    Object.keys(hosts).flatMap((name) =>
      matchingMembers(name, change, memberList).map((member) => [member.id, name] as const),
    ),
  );
  const refusedIds = refusedMemberIds(world, change, previousMasters);
  const stayingNames = Object.keys(stayingAs(change, "etcd"));
  for (const member of memberList)
    if (!hostByMemberId.has(member.id) && !refusedIds.has(member.id))
      yield new Refusal(
        "member-undeclared",
        `etcd has a member that is not declared: ${member.id} (${member.name || "unstarted"}, ${member.peerURLs.join(" ")}): declare its master, or its host in openshift-masters:etcd.hosts if it is none, or remove it by hand`,
        { about: member.id },
      );
  for (const member of memberList)
    if (!member.started && staysAs(hostByMemberId.get(member.id) ?? "", change, "etcd"))
      yield new Refusal(
        "member-unstarted",
        `the etcd member ${member.id} of ${hostByMemberId.get(member.id) ?? ""} has never started: start or remove it first`,
        { about: member.id },
      );
  for (const name of stayingNames)
    if (matchingMembers(name, change, memberList).length === 0)
      yield new Refusal(
        "member-missing",
        `${name} is declared and is not a member of etcd: scale up with openshift-ansible first, on an inventory without [lb] (docs/how-to/replace-a-master.md), then \`pulumi up\` adopts it; or, ${noMemberAdvice(name, world, change)}`,
        { about: name },
      );
  const idsOf = (members: readonly ListedMember[]): string[] => members.map(({ id }) => id).toSorted();
  for (const name of stayingNames)
    if (idsOf(ifReachable(world.hosts[name])?.etcd?.members ?? memberList).join() !== idsOf(memberList).join())
      yield new Refusal(
        "members-disagree",
        `${name} sees other etcd members than ${etcdSource.host} does: wait until the cluster agrees, and run this again`,
        { about: name },
      );
  for (const name of Object.keys(hosts)) yield* catchRefusals(() => memberOfHost(name, change, memberList));
}

/** Returns a single refusal for all members that do not respond. Unreachable hosts are refused separately. */
function refuseEtcdDown(world: World, change: Change): Refusal[] {
  const stayingNames = Object.keys(stayingAs(change, "etcd"));
  if (stayingNames.length === 0) {
    const text =
      "no host would be left with a member of etcd that works: keep one in openshift-masters:etcd.hosts, or a master without `etcd: false`, and repair it if it is down";
    return [new Refusal("no-etcd-host-left", text)];
  }
  const errors = stayingNames.flatMap((name) => {
    const facts = world.hosts[name];
    return isReachable(facts) ? [`${name}: ${facts.etcd?.detail ?? facts.etcdOutput}`] : [];
  });
  const text = `no master that stays could say who the etcd members are, since no member answers there (${truncatedList(errors, 7)}): repair etcd first, or restore it as docs/how-to/restore-a-cluster.md says`;
  return errors.length === 0 ? [] : [new Refusal("etcd-down", text)];
}

function noMemberAdvice(name: string, { hosts }: World, change: Change): string {
  const facts = hosts[name];
  if (isReachable(facts) && isApiDisabled(facts))
    return "as its API's manifest is in disabled/ like that of a retired master, delete its line";
  const removalAdvice = staysAs(name, change, "master") ? "write `etcd: false` into its line" : "delete its line";
  return `if its member was removed on purpose, ${removalAdvice}, and \`pulumi up\` takes out what is left of it`;
}

/** Checks that each etcd manifest points to its own host's endpoint, since the snapshot may be taken on any member. */
export const checkEtcdEndpoints: PreflightCheck = (world, change) => ({
  refusals: Object.keys(stayingAs(change, "etcd")).flatMap((name) =>
    catchRefusals(() => snapshotEndpoint(name, world, change)),
  ),
});
