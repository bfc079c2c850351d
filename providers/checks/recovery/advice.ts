/** What the user should know before a recovery, and what remains to do after it. */
import { startEtcdCommand } from "../../actions/etcd/stopped-members.ts";
import { unreachableNodes } from "../../actions/plan-flannel.ts";
import { planCutOff } from "../../actions/recovery/plan-cut-off.ts";
import type { RecoveryInput } from "../../actions/recovery/plan.ts";
import { hostsWithPod, type RecoveryScope } from "../../actions/recovery/scope.ts";
import {
  emptyMasters,
  majorityOf,
  newestSource,
  quorumStatus,
  survivingHosts,
  type RecoverySurvey,
} from "../../actions/recovery/survey.ts";
import { etcdLogsCommand } from "../../cluster/commands.ts";
import { hasEtcdManifest, hasEtcdService, listensForEtcd, runsEtcd } from "../../cluster/master/facts.ts";
import { apiPod, etcdPod } from "../../cluster/paths.ts";
import { forgottenBalancerRisk } from "../../engine/ledger/shared-balancers.ts";
import { stayingAs, staysAs } from "../../engine/model/change-hosts.ts";
import { usesFlannel } from "../../engine/model/planner.ts";
import { unfinishedRecovery } from "../../engine/model/recovered-cluster.ts";
import { formatUtcMinute } from "../../engine/pages/layout.ts";
import { canonicalAddress } from "../../formats/addresses.ts";
import { sortedKeysJson } from "../../formats/collections.ts";
import { ifKnown, ifReachable } from "../../formats/facts.ts";
import type { RecoveryRecord, RecoveryRequest } from "../../formats/recovery-record.ts";
import { cliCommand, manualPathInProject, pulumiCli } from "../../formats/text/own-command.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { expiredEtcdCertificates } from "../etcd/members.ts";

/** Lists repairs that could bring the quorum back with all data. There are none unless most members have their data. */
export function smallerRepairs({ world, disks }: RecoverySurvey): string[] {
  const hosts = Object.entries(survivingHosts(world)).filter(
    ([name]) => ifKnown(disks[name]) && !emptyMasters(world).includes(name),
  );
  if (quorumStatus(world) === "present" || unfinishedRecovery(world) || hosts.length < majorityOf(world)) return [];
  const repairs = hosts.flatMap(([name, facts]) => {
    if (!runsEtcd(facts)) return `If ${name} is still a member, start its etcd: \`${startEtcdCommand(facts)}\`.`;
    if (expiredEtcdCertificates(facts).length > 0) return `Renew the expired etcd certificates of ${name}.`;
    if (listensForEtcd(facts)) return [];
    if (hasEtcdManifest(facts) && facts.nodeService?.active === false) return `Start the node service on ${name}.`;
    const logs = etcdLogsCommand(hasEtcdService(facts));
    return `etcd does not start on ${name}. Check for a full disk with \`df -h\`, and read \`${logs}\`.`;
  });
  return [
    "Most members still have their data, so a repair may bring the quorum back without any loss.",
    ...(repairs.length > 0 ? repairs : [`Check that the members reach each other on port ${etcdPod.peerPort}.`]),
  ];
}

export const describeSource = (source: RecoveryRequest["source"]): string =>
  "set" in source ? `backup set ${source.set}` : `the data of ${source.member}`;

export function describeLosses(survey: RecoverySurvey, { buildFrom, record, data, backup }: RecoveryInput): string[] {
  if (buildFrom === undefined) return ["Nothing more. The data is already restored, and is not restored again."];
  const newest = newestSource(survey);
  const newestRevision = newest && "member" in newest ? ifKnown(survey.disks[newest.member])?.revision : undefined;
  const isNewest = sortedKeysJson(newest) === sortedKeysJson(buildFrom) || newestRevision === data.revision;
  const better =
    newest && !isNewest && !record.isRestored && quorumStatus(survey.world) !== "present"
      ? [`Less would be lost with ${describeSource(newest)}, which is newer.`]
      : [];
  if ("member" in buildFrom)
    return [
      `Every write that ${buildFrom.member} had not committed. That is usually the last second before the failure, but more if this member was behind. It has revision ${data.revision}.`,
      ...better,
    ];
  const { takenAt = "" } = survey.sets.find(({ name }) => name === buildFrom.set) ?? {};
  return [
    `Every change since ${formatUtcMinute(takenAt)} (revision ${data.revision}). Every project goes back in time, but no volume does.`,
    ...(backup?.v2 === undefined && usesFlannel(survey.world)
      ? ["flannel's keys, because the set has no v2 backup."]
      : []),
    ...better,
  ];
}

/** Compares the Nodes in the snapshot with the declared hosts. The API cannot be asked for the current Nodes. */
export function describeNodeChanges({ world, change }: RecoverySurvey, nodes: readonly string[]): string[] {
  const declared = Object.keys(stayingAs(change, "master", "node")).map((name) => {
    const { hostname = name } = ifReachable(world.hosts[name] ?? world.nodes[name])?.identity ?? {};
    return {
      name,
      aliases: [name, hostname].flatMap((each) => [each, each.replace(/\..*/, "")]).map(canonicalAddress),
    };
  });
  const [inSnapshot, known] = [new Set(nodes), new Set(declared.flatMap(({ aliases }) => aliases))];
  const extra = nodes.filter((node) => !known.has(node));
  const absent = declared.flatMap(({ name, aliases }) => (aliases.some((alias) => inSnapshot.has(alias)) ? [] : name));
  return [
    extra.length > 0 &&
      `The snapshot has Nodes that are not declared: ${truncatedList(extra, 10)}. Delete those that were retired since, with \`oc delete node\`.`,
    absent.length > 0 &&
      `The snapshot has no Node for ${truncatedList(absent, 10)}. A restarted node service registers again, but without the labels and taints that you added.`,
  ].filter((text) => text !== false);
}

export function manualRecoverySteps(input: RecoveryInput): string[] {
  const lost = Object.keys(input.lost);
  const nodes = Object.keys(unreachableNodes(input.world)).filter((name) => !lost.includes(name));
  return [
    lost.length > 0 &&
      `Keep the old ${lost.length === 1 ? "machine" : "machines"} of ${lost.join(", ")} off until wiped, because certificates cannot be revoked. Update DNS, and any load balancer that is not declared.`,
    ...planCutOff(input).manual,
    nodes.length > 0 &&
      `Restart the node service and any flanneld on the unreachable nodes: ${truncatedList(nodes, 10)}.`,
    "Afterwards, restart the pods that watch the API (SDN, routers, operators), and the node service on undeclared nodes.",
  ].filter((text) => text !== false);
}

const sizeRisks = (record: RecoveryRecord): string[] => [
  ...(Math.min(record.members.length, hostsWithPod(record, apiPod.manifest).length) < 3 ? ["below-three-masters"] : []),
  ...(record.members.length % 2 === 0 ? ["even-members"] : []),
];

/** Returns the order in which `up` brings the cluster back to its full size. */
export function stepsAfterRecovery({ change }: RecoverySurvey, { lost, leftOut, record }: RecoveryScope): string[] {
  const up = `\`${pulumiCli("up")}\``;
  const isMaster = (name: string): boolean => name in change.settings.masters;
  const withoutMember = leftOut.filter((name) => staysAs(name, change, "etcd"));
  const [retired, paused] = [
    [...Object.keys(lost), ...withoutMember.filter((name) => !isMaster(name))],
    withoutMember.filter(isMaster),
  ];
  const balancers = Object.keys(lost).filter((name) => name in change.settings.loadBalancers);
  const risks = [
    ...Object.keys(lost).map((name) => `host-gone:${name}`),
    ...balancers.map(forgottenBalancerRisk),
    ...(retired.some(isMaster) ? sizeRisks(record) : []),
  ];
  const sentence = (names: readonly string[], text: (list: string) => string): string[] =>
    names.length === 0 ? [] : [text(names.join(", "))];
  return [
    [
      ...sentence(retired, (list) => `Delete the entries of ${list} from the stack configuration.`),
      ...sentence(paused, (list) => `Set \`etcd: false\` for ${list}.`),
      ...sentence(risks, (list) => `Add ${list} to \`openshift-masters:acknowledge\`.`),
      `Run ${up}, which also records the recovery ${record.id} in the stack.`,
      ...sentence(retired.filter(isMaster), () =>
        hostsWithPod(record, apiPod.manifest).length === 1
          ? "That run restarts the only API server, so the API is briefly down again. To postpone the restart, set `restart: later`."
          : "That run restarts the API servers, one at a time.",
      ),
      ...sentence(risks, () => `Then remove those risks, and run \`${cliCommand("report")}\`.`),
      ...sentence(
        record.rebuilt,
        () => `Finally, remove the machine-changed risks, and run \`${cliCommand("backup")}\`.`,
      ),
    ].join(" "),
    ...sentence(paused, (list) => `Repair ${list}. Remove \`etcd: false\` from one entry at a time, and run ${up}.`),
    ...sentence(
      retired.filter(isMaster),
      (list) =>
        `When you have machines for ${list}, reinstall them. Put one entry back at a time, and run ${up}. See ${manualPathInProject("docs/how-to/replace-a-master.md")}.`,
    ),
    ...sentence(
      retired.filter((name) => name in change.settings.etcd.hosts),
      (list) => `Replace ${list} with openshift-ansible's etcd scale-up, and declare the new hosts.`,
    ),
  ];
}
