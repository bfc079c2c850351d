/** Checks that the etcd members match the declared hosts, and that the remaining members are healthy. */
import { renewalAdvice } from "../../actions/etcd/health.ts";
import { snapshotEndpoint } from "../../actions/etcd/plan.ts";
import { etcdDownRefusal } from "../../actions/etcd/stopped-members.ts";
import { etcdLogsCommand } from "../../cluster/commands.ts";
import { etcdCertificatePaths } from "../../cluster/master/certificates.ts";
import {
  type MasterFacts,
  expiredCertificatePaths,
  hasEtcdService,
  listensForEtcd,
  runsEtcd,
} from "../../cluster/master/facts.ts";
import { etcdPod, masterPaths } from "../../cluster/paths.ts";
import { leavingHostNames, stayingAs, stayingHosts, stayingMasters, staysAs } from "../../engine/model/change-hosts.ts";
import { type PreflightCheck, type PreflightResult, catchRefusals } from "../../engine/model/check-result.ts";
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
import { linesOfParagraphs, verbatim } from "../../formats/text/explained-error.ts";
import { cliCommand, manualPathInProject, pulumiCli } from "../../formats/text/own-command.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";
import { Refusal, type Remedy, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { memberDownAdvice, noAdvice, retireInsteadAdvice } from "../broken-hosts.ts";
import { refusedMemberIds } from "../list-of-masters/undeclared-masters.ts";
import { isApiDisabled } from "../list-of-masters/undeclared/half-retired.ts";
import { describeLostQuorum, recoverAdvice } from "./lost-quorum.ts";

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
  const apiNotes =
    isMaster && !readiness.ready ? [`The API server on ${name} is not ready either: ${describeReadiness(facts)}`] : [];
  const requirementText = `By default, every remaining ${isMaster ? "master" : "etcd host"} must run a healthy etcd member.`;
  const etcdHostsHints =
    !hasSeparateEtcd(stayingHosts(change)) && etcd === undefined && files.etcdConf === undefined
      ? [`If ${name} is not meant to run etcd, list the hosts that do in \`openshift-masters:etcd.hosts\` instead.`]
      : [];
  const skip = files.etcdConf === undefined ? noAdvice : memberDownAdvice(name, world, change);
  if (etcd?.healthy !== true && !isReported) {
    const retirement = retireInsteadAdvice(world, change, previousMasters);
    yield new Refusal(
      "member-unhealthy",
      {
        summary: etcd === undefined ? `Could not query etcd on ${name}.` : `The etcd member on ${name} is not healthy.`,
        details: [
          `The health check failed: ${etcd === undefined ? etcdOutput : etcd.detail}`,
          ...likelyCauses(name, facts),
          ...apiNotes,
          requirementText,
        ],
        fix: [
          etcd === undefined ? `Make sure that etcd on ${name} runs and can be queried.` : `Repair etcd on ${name}.`,
          ...listAlternatives([retirement.text, skip.text]),
          ...etcdHostsHints,
        ],
      },
      { about: name, risks: skip.risks ?? [], remedies: ["repair-etcd", ...retirement.remedies, ...skip.remedies] },
    );
  }
  if (files.etcdConf === undefined)
    yield new Refusal(
      "etcd-conf-missing",
      {
        summary: `${masterPaths.etcdConf} does not exist on ${name}.`,
        fix: `Check that ${name} really is ${isMaster ? "an OpenShift 3.11 master" : "an etcd host"}, and that its address in the stack configuration is correct.`,
      },
      { about: name },
    );
}

export const expiredEtcdCertificates = (facts: MasterFacts): string[] =>
  expiredCertificatePaths(facts).filter((path) => etcdCertificatePaths.includes(path));

/** etcdctl reports most faults as the same timeout. These apply while the other members have a quorum. */
export function likelyCauses(name: string, facts: MasterFacts): string[] {
  const expired = expiredEtcdCertificates(facts);
  if (expired.length > 0) return [`These certificates have expired: ${expired.join(", ")}. ${renewalAdvice("etcd")}`];
  if (facts.etcd?.status?.leaderId === "0")
    return [
      `The member sees no leader, although the others have one. ${name} may be cut off from their port ${etcdPod.peerPort}.`,
    ];
  if (!runsEtcd(facts) || listensForEtcd(facts)) return [];
  const logs = etcdLogsCommand(hasEtcdService(facts));
  return [`etcd is enabled but does not run. It may be crash-looping, for example on damaged data: see \`${logs}\`.`];
}

function listAlternatives(advice: readonly string[]): string[] {
  const options = linesOfParagraphs(advice);
  return options.length < 2
    ? options
    : ["If you cannot, choose one of these options:", ...options.map((option) => `- ${option}`)];
}

export const checkMembers = (
  world: World,
  change: Change,
  previousMasters?: HostAddresses,
): Partial<PreflightResult> => ({
  refusals: [...refuseMembers(world, change, previousMasters)],
});

const declareMemberHost = (host: string): Remedy[] =>
  (["masters", "etcd.hosts"] as const).map((list) => ({ do: "declare", host, list }));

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
        { about: member.id, remedies: [...(member.name ? declareMemberHost(member.name) : []), { do: "manual" }] },
      );
  for (const member of memberList)
    if (!member.started && staysAs(hostByMemberId.get(member.id) ?? "", change, "etcd"))
      yield new Refusal(
        "member-unstarted",
        {
          summary: `The etcd member of ${hostByMemberId.get(member.id) ?? ""} was added but has never started.`,
          fix: `Start etcd on that host, or remove the member ${member.id} from etcd.`,
        },
        { about: member.id },
      );
  for (const name of stayingNames)
    if (matchingMembers(name, change, memberList).length === 0) {
      const [action, advice] = noMemberAdvice(name, world, change);
      yield new Refusal(
        "member-missing",
        {
          summary: `${name} is in the stack configuration, but is not an etcd member.`,
          fix: [
            advice,
            `Otherwise, add ${name} to etcd with these steps (see ${manualPathInProject("docs/how-to/replace-a-master.md")}):`,
            "- Make a copy of your inventory without the [lb] group. This protects haproxy.cfg from being overwritten.",
            "- Run openshift-ansible's playbooks/openshift-etcd/scaleup.yml with that copy.",
            `- Run \`${pulumiCli("up")}\` again.`,
          ],
        },
        { about: name, remedies: [action, { do: "manual" }] },
      );
    }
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

function noMemberAdvice(name: string, { hosts }: World, change: Change): ["delete-entry" | "leave-etcd", string] {
  const facts = hosts[name];
  const retiredText = `${name} looks like a retired master, because its API server manifest is in ${masterPaths.disabled}. If the master was retired on purpose, delete its entry from the stack configuration.`;
  if (isReachable(facts) && isApiDisabled(facts)) return ["delete-entry", retiredText];
  const removalAdvice = staysAs(name, change, "master")
    ? `add \`etcd: false\` to the entry of ${name} in \`openshift-masters:masters\``
    : `delete the entry of ${name} from \`openshift-masters:etcd.hosts\``;
  const text = `If the member was removed on purpose, ${removalAdvice}. The next run then removes the remaining references to the member.`;
  return [staysAs(name, change, "master") ? "leave-etcd" : "delete-entry", text];
}

/** Checks that each etcd manifest points to its own host's endpoint, since the snapshot may be taken on any member. */
export const checkEtcdEndpoints: PreflightCheck = (world, change) => ({
  refusals: Object.keys(stayingAs(change, "etcd")).flatMap((name) =>
    catchRefusals(() => snapshotEndpoint(name, world, change)),
  ),
});
