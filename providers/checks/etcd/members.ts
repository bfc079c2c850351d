/** Checks that the etcd members match the declared hosts, and that the remaining members are healthy. */
import { snapshotEndpoint } from "../../actions/etcd/plan.ts";
import { etcdDownRefusal } from "../../actions/etcd/stopped-members.ts";
import { etcdCertificatePaths } from "../../cluster/master/certificates.ts";
import { type MasterFacts, expiredCertificatePaths } from "../../cluster/master/facts.ts";
import { leavingHostNames, stayingAs, stayingHosts, stayingMasters, staysAs } from "../../engine/model/change-hosts.ts";
import { type PreflightCheck, catchRefusals } from "../../engine/model/check-result.ts";
import { missingMemberFault } from "../../engine/model/health/health.ts";
import { canHaveEtcd } from "../../engine/model/host-names.ts";
import { allEtcdHosts } from "../../engine/model/identity.ts";
import { matchingMembers, memberOfHost, stayingEtcd } from "../../engine/model/members.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { type HostIdentity, isAddressOf } from "../../formats/addresses.ts";
import { hostOfUrl } from "../../formats/etcd/conf.ts";
import type { ListedMember } from "../../formats/etcd/etcdctl-output.ts";
import { type HostAddresses, ifReachable, isReachable } from "../../formats/facts.ts";
import { clientUrls } from "../../formats/master-config.ts";
import { hasSeparateEtcd } from "../../formats/roles.ts";
import { verbatim } from "../../formats/text/explained-error.ts";
import { cliCommand, pulumiCli } from "../../formats/text/own-command.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";
import { Refusal, type Remedy, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { refusalOf } from "../finding-refusals.ts";
import { refusedMemberIds } from "../list-of-masters/undeclared-masters.ts";
import { describeLostQuorum, recoverAdvice } from "./lost-quorum.ts";
import { refuseSeparateClusters } from "./separate-clusters.ts";

/** Refuses if no remaining master runs etcd and no etcd host is declared. No other etcd check is possible then. */
export function refuseNoRemainingEtcd(world: World, change: Change): Refusal[] {
  const facts = stayingMasters(change).map((name) => world.hosts[name]);
  if (hasSeparateEtcd(stayingHosts(change)) || facts.length === 0 || facts.some(canHaveEtcd)) return [];
  const leavingEtcdHosts = leavingHostNames(change).filter(
    (name) => isReachable(world.hosts[name]) && canHaveEtcd(world.hosts[name]),
  );
  const explanation = {
    summary: "This change would retire every host that runs etcd.",
    details: `etcd runs only on ${leavingEtcdHosts.join(", ")}.`,
    fix: `Put the deleted entries back into the stack configuration. Add etcd members on remaining hosts with openshift-ansible, and run \`${pulumiCli("up")}\`. Then retire the old hosts.`,
  };
  const remedies = [{ do: "undo-edit", hosts: leavingEtcdHosts }] as const;
  if (leavingEtcdHosts.length > 0) return [new Refusal("no-etcd-host-left", explanation, { remedies })];
  const urls = etcdUrlsOf(facts[0]);
  return [
    new Refusal("etcd-undeclared", {
      summary: "No master runs etcd, and no etcd hosts are configured.",
      details: urls.length === 0 ? undefined : `The masters use etcd at ${escapeControls(truncatedList(urls, 7))}.`,
      fix: [
        "List the etcd hosts in `openshift-masters:etcd.hosts`, in the same format as the masters:",
        verbatim("etcd-0.example.com: { address: … }"),
      ],
    }),
  ];
}

const etcdUrlsOf = (facts: World["hosts"][string] | undefined): string[] =>
  (isReachable(facts) && undefinedIfRefused(() => clientUrls(facts.files.masterConfig?.text ?? ""))) || [];

export const listsEtcdHost = (facts: World["hosts"][string] | undefined, host: HostIdentity): boolean =>
  etcdUrlsOf(facts).some((url) => isAddressOf(host, hostOfUrl(url)));

export const expiredEtcdCertificates = (facts: MasterFacts): string[] =>
  expiredCertificatePaths(facts).filter((path) => etcdCertificatePaths.includes(path));

export const checkMembers: PreflightCheck = (world, change, before) => ({
  refusals: stayingEtcd(world, change) ? [...refuseWrongMembers(world, change, before)] : refuseEtcdDown(world, change),
});

const declareMemberHost = (host: string): Remedy[] =>
  (["masters", "etcd.hosts"] as const).map((list) => ({ do: "declare", host, list }));

/** Finds the differences between etcd's members and the declared hosts. */
export function* refuseWrongMembers(world: World, change: Change, previousMasters?: HostAddresses): Generator<Refusal> {
  const etcdSource = stayingEtcd(world, change);
  const split = refuseSeparateClusters(world, change);
  if (etcdSource === undefined || split.length > 0) return yield* split;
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
        {
          summary: `The etcd member ${member.id} is not in the stack configuration.`,
          details: `This member ${member.name ? `is named ${member.name}` : "has never started"}, and its peer URL is ${member.peerURLs.join(" ")}.`,
          fix: [
            "Do one of the following:",
            "- If the member runs on a master, add the master to `openshift-masters:masters`.",
            "- If the member runs on another host, add the host to `openshift-masters:etcd.hosts`.",
            "- If the member is no longer needed, remove it with `etcdctl member remove`.",
          ],
        },
        {
          about: member.id,
          host: "",
          remedies: [...(member.name ? declareMemberHost(member.name) : []), { do: "manual" }],
        },
      );
  for (const member of memberList)
    if (!member.started && staysAs(hostByMemberId.get(member.id) ?? "", change, "etcd"))
      yield new Refusal(
        "member-unstarted",
        {
          summary: `The etcd member of ${hostByMemberId.get(member.id) ?? ""} was added but has never started.`,
          fix: `Start etcd on that host, or remove the member ${member.id} from etcd.`,
        },
        { about: member.id, host: hostByMemberId.get(member.id) ?? "" },
      );
  for (const name of stayingNames)
    if (matchingMembers(name, change, memberList).length === 0)
      yield refusalOf(missingMemberFault(name, world, change), { code: "member-missing" });
  const idsOf = (members: readonly ListedMember[]): string[] => members.map(({ id }) => id).toSorted();
  for (const name of stayingNames)
    if (idsOf(ifReachable(world.hosts[name])?.etcd?.members ?? memberList).join() !== idsOf(memberList).join())
      yield new Refusal(
        "members-disagree",
        {
          summary: `${name} and ${etcdSource.host} report different lists of etcd members.`,
          fix: "Wait until all etcd members report the same list, then try again.",
        },
        { about: name },
      );
  for (const name of Object.keys(hosts)) yield* catchRefusals(() => memberOfHost(name, change, memberList));
}

/** Returns a single refusal for all members that do not respond. Unreachable hosts are refused separately. */
function refuseEtcdDown(world: World, change: Change): Refusal[] {
  const stayingNames = Object.keys(stayingAs(change, "etcd"));
  if (stayingNames.length === 0) {
    const explanation = {
      summary: "This change would leave no working etcd member.",
      fix: "Edit the stack configuration so that at least one host keeps running etcd. List that host in `openshift-masters:etcd.hosts`, or as a master without `etcd: false`. If etcd is down on that host, repair etcd first.",
    };
    return [new Refusal("no-etcd-host-left", explanation)];
  }
  const errors = stayingNames.flatMap((name) => {
    const facts = world.hosts[name];
    return isReachable(facts) ? [`${name}: ${facts.etcd?.detail ?? facts.etcdOutput}`] : [];
  });
  const lostQuorum = describeLostQuorum(world, change);
  const explanation = {
    summary: lostQuorum ?? "etcd does not respond on any remaining host.",
    details: [
      "The list of etcd members could not be read:",
      ...errors.slice(0, 7).map((error) => `- ${error}`),
      ...(errors.length > 7 ? [`- and ${errors.length - 7} more`] : []),
    ],
  };
  const lastResort = lostQuorum
    ? recoverAdvice()
    : `Repair etcd first. If that is not possible, run \`${cliCommand("recover")}\`, which shows what has survived.`;
  return errors.length === 0 ? [] : [etcdDownRefusal(world, change, explanation, lastResort)];
}

/** Checks that each etcd manifest points to its own host's endpoint, since the snapshot may be taken on any member. */
export const checkEtcdEndpoints: PreflightCheck = (world, change) => ({
  refusals: Object.keys(stayingAs(change, "etcd")).flatMap((name) =>
    catchRefusals(() => snapshotEndpoint(name, world, change)),
  ),
});
