/** What the user should know before a recovery, and what remains to do after it. */
import { startEtcdAdvice } from "../../actions/etcd/stopped-members.ts";
import { unreachableNodes } from "../../actions/plan-flannel.ts";
import type { DataCopy } from "../../actions/recovery/copies.ts";
import { planCutOff } from "../../actions/recovery/plan-cut-off.ts";
import type { RecoveryInput } from "../../actions/recovery/plan.ts";
import { rankSources, type Ranking } from "../../actions/recovery/ranking.ts";
import { hostsWithPod, type RecoveryScope } from "../../actions/recovery/scope.ts";
import {
  emptyMasters,
  majorityOf,
  quorumStatus,
  survivingHosts,
  type RecoverySurvey,
} from "../../actions/recovery/survey.ts";
import { etcdLogsCommand } from "../../cluster/commands.ts";
import { renewalAdvice } from "../../cluster/master/certificates.ts";
import { hasEtcdManifest, hasEtcdService, listensForEtcd, runsEtcd } from "../../cluster/master/facts.ts";
import { apiPod, etcdPod } from "../../cluster/paths.ts";
import { forgottenBalancerRisk } from "../../engine/ledger/shared-balancers.ts";
import { withLeaving } from "../../engine/model/change-edits.ts";
import { stayingAs, staysAs } from "../../engine/model/change-hosts.ts";
import { usesFlannel } from "../../engine/model/planner.ts";
import { outsidersOf, unfinishedRecovery } from "../../engine/model/recovered-cluster.ts";
import { formatUtcMinute } from "../../engine/pages/layout.ts";
import { formatHosts } from "../../engine/pages/outline.ts";
import { canonicalAddress } from "../../formats/addresses.ts";
import { ifReachable } from "../../formats/facts.ts";
import type { RecoveryRecord } from "../../formats/recovery-record.ts";
import { asMasters } from "../../formats/roles.ts";
import { joinSentences, verbatim } from "../../formats/text/explained-error.ts";
import { cliCommand, manualPathInProject, pulumiCli } from "../../formats/text/own-command.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { acknowledgeLine } from "../../formats/text/refusal.ts";
import { expiredEtcdCertificates } from "../etcd/members.ts";
import { findStaleRisks } from "../stale-risks.ts";

/** Lists repairs that could bring the quorum back with all data. There are none unless most members have their data. */
export function smallerRepairs(survey: RecoverySurvey): string[] {
  const { world } = survey;
  const withData = rankSources(survey).copies.flatMap(({ kind, name, excluded }) =>
    kind === "member" && !excluded ? name : [],
  );
  const hosts = Object.entries(survivingHosts(world)).filter(
    ([name]) => withData.includes(name) && !emptyMasters(world).includes(name),
  );
  if (quorumStatus(survey) === "present" || unfinishedRecovery(world) || hosts.length < majorityOf(survey)) return [];
  const repairs = hosts.flatMap(([name, facts]) => {
    if (!runsEtcd(facts)) return startEtcdAdvice(name, facts);
    const expired = expiredEtcdCertificates(facts);
    if (expired.length > 0) return `The etcd certificates of ${name} have expired. ${renewalAdvice(expired)[0] ?? ""}`;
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

function whyUnrelated({ position, hasReusedId, isCurrent }: DataCopy, other: DataCopy): string {
  if (isCurrent && other.isCurrent) return "they run as separate clusters";
  if (!position || !other.position) return "nothing shows whether they have the same history";
  if (position.recovery !== other.position.recovery) return "they have been through different recoveries";
  if (
    position.recovery &&
    position.clusterId &&
    position.clusterId === other.position.clusterId &&
    !(hasReusedId ?? other.hasReusedId)
  )
    return "their recovery was finished without one of them";
  const isKnown = hasReusedId ?? other.hasReusedId ?? (position.clusterId && other.position.clusterId);
  return isKnown ? "one of them was restored from a snapshot" : "etcd's cluster ID is not recorded for both";
}

/** Says which other copies have writes that this one lacks, or may have some. */
export function describeNewerCopies(copy: DataCopy, ranking: Ranking): string[] {
  const { ahead, unrelated } = ranking.gapsOf(copy);
  const [sources, others] = [unrelated.filter(({ source }) => source), unrelated.filter(({ source }) => !source)];
  const likely = [...sources, ...others.filter(({ revision }) => Number(revision) > Number(copy.revision))].slice(0, 2);
  // Every host's data is named. Old releases left any number of sets without a cluster ID, so those come last.
  const placeOf = ({ kind, position }: DataCopy): number => (kind !== "set" ? 0 : position?.clusterId ? 1 : 2);
  const ordered = [...sources.toSorted((a, b) => placeOf(a) - placeOf(b)), ...others];
  const rest = ordered.flatMap((other) => (likely.includes(other) ? [] : other.label));
  const named = sources.filter(({ kind }) => kind !== "set").length + 3;
  const [rival] = sources.filter(({ kind }) => kind === "set");
  return [
    ...ahead.map(({ label, revision = "", howToUse }) =>
      joinSentences([`Less would be lost with ${label}, which has revision ${revision}.`, howToUse ?? ""]),
    ),
    ...likely.map((other) =>
      joinSentences([
        `It cannot be compared with ${other.label} (revision ${other.revision ?? ""}), because ${whyUnrelated(copy, other)}. Either may be newer.`,
        other.howToUse ?? "",
      ]),
    ),
    ...(rest.length > 0 ? [`Nothing shows that it has every write of ${truncatedList(rest, named)}.`] : []),
    ...(copy.kind === "set" && Number(copy.revision) > Number(rival?.revision)
      ? ["The source has the highest revision of these sets, but it is unproved that its data is the newest."]
      : []),
  ];
}

export const describeMissedRecoveries = ({ later }: Ranking): string[] =>
  later.map(
    ({ label, position }) =>
      `No reachable host records the end of the recovery ${position?.recovery ?? ""}, but ${label} was taken after it. If that recovery cut these hosts off, their data is old.`,
  );

export function describeLosses(survey: RecoverySurvey, { record, data, backup }: RecoveryInput): string[] {
  const { source, rollBack } = record.request;
  const ranking = rankSources(survey);
  const copy = ranking.copyOf(record.isRestored ? { member: record.members[0] ?? "" } : source);
  const newer = copy && !rollBack ? describeNewerCopies(copy, ranking) : [];
  if (record.isRestored)
    return [
      "Nothing more. The data is already restored, and is not restored again.",
      ...describeMissedRecoveries(ranking),
      ...newer,
    ];
  const remarks = [
    ...(copy?.excluded === undefined ? [] : [`This source is not recommended, because ${copy.excluded}.`]),
    ...newer,
  ];
  if ("member" in source)
    return [
      `Every write that ${source.member} had not committed. That is usually the last second before the failure, but more if this member was behind. ${copy?.kind === "other" ? `Its data is in ${copy.name}, and` : "It"} has revision ${copy?.revision ?? data.revision}.`,
      ...remarks,
    ];
  const { takenAt = "", revision = "" } = survey.sets.find(({ name }) => name === source.set) ?? {};
  return [
    `Every change since ${takenAt && formatUtcMinute(takenAt)} (revision ${revision}). Every project goes back in time, but no volume does.`,
    ...(backup && backup.v2 === undefined && usesFlannel(survey.world)
      ? ["flannel's keys, because the set has no v2 backup."]
      : []),
    ...remarks,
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

/** What the recovery cannot do on the hosts. If any host is lost, the first step is to keep its machine off. */
export function manualRecoverySteps(input: RecoveryInput): string[] {
  const lost = Object.keys(input.lost);
  const returned = hostsWithPod(input.record, apiPod.manifest).filter((name) => name in outsidersOf(input.world));
  const nodes = Object.keys(unreachableNodes(input.world)).filter((name) => !lost.includes(name));
  return [
    lost.length > 0 &&
      `Keep ${formatHosts(lost, input.change)} off until wiped, because certificates cannot be revoked. Update DNS, and any load balancer that is not declared.`,
    ...planCutOff(input).manual,
    returned.length > 0 &&
      `An earlier recovery may have removed ${returned.join(", ")} from the pools. Put those server lines back, from the \`.before-*\` copy of haproxy's configuration.`,
    nodes.length > 0 &&
      `Restart the node service and any flanneld on the unreachable nodes: ${truncatedList(nodes, 10)}.`,
  ].filter((text) => text !== false);
}

const sizeRisks = (record: RecoveryRecord): string[] => [
  ...(Math.min(record.members.length, hostsWithPod(record, apiPod.manifest).length) < 3 ? ["below-three-masters"] : []),
  ...(record.members.length % 2 === 0 ? ["even-members"] : []),
];

/** Returns the acknowledged risks that neither the rebuilt masters nor the retirement of the lost hosts need. */
export function staleRisksOf({ world }: RecoverySurvey, { change, lost, record }: RecoveryScope): string[] {
  const stale = findStaleRisks({ world, change: withLeaving(change, asMasters(lost)) });
  return stale.filter((risk) => !record.rebuilt.some((name) => risk.startsWith(`machine-changed:${name}:`)));
}

/** Returns the actions that bring the cluster back to its full size, in order. Each has its text, then lines to paste. */
export function stepsAfterRecovery(survey: RecoverySurvey, scope: RecoveryScope): string[][] {
  const [{ change, world }, { lost, leftOut, record }] = [survey, scope];
  const up = `\`${pulumiCli("up")}\``;
  const isMaster = (name: string): boolean => name in change.settings.masters;
  const withoutMember = leftOut.filter((name) => staysAs(name, change, "etcd"));
  const retired = [...Object.keys(lost), ...withoutMember.filter((name) => !isMaster(name))];
  const paused = withoutMember.filter(isMaster);
  const balancers = Object.keys(lost).filter((name) => name in change.settings.loadBalancers);
  const risks = [
    ...Object.keys(lost).map((name) => `host-gone:${name}`),
    ...balancers.map(forgottenBalancerRisk),
    ...(retired.some(isMaster) ? sizeRisks(record) : []),
  ];
  const ifAny = (names: readonly string[], text: (list: string) => string, ...lines: string[]): string[] =>
    names.length === 0 ? [] : [text(formatHosts(names, change)), ...lines];
  const edit = verbatim("oc edit daemonset apiserver -n kube-service-catalog");
  const outOfEtcd = ifAny([...Object.keys(lost), ...leftOut], (list) => `remove ${list} from --etcd-servers`, edit);
  const restart =
    hostsWithPod(record, apiPod.manifest).length === 1
      ? "It restarts the only API server, so the API is briefly down again. To postpone that, set `restart: later`."
      : "It restarts the API servers, one at a time.";
  const line = acknowledgeLine(change.settings.acknowledge, staleRisksOf(survey, scope), risks);
  return [
    [
      "Restart the node service on undeclared nodes. Restart your operators, and the other pods that watch the API:",
      ...(usesFlannel(world) ? [] : [verbatim("oc delete pod -n openshift-sdn -l app=sdn")]),
      verbatim("oc rollout latest dc/router -n default"),
    ],
    [
      `With a service catalog, ${outOfEtcd[0] ?? "restart its pods"}:`,
      ...outOfEtcd.slice(1),
      verbatim("oc delete pod --all -n kube-service-catalog"),
    ],
    ifAny(retired, (list) => `Delete the entries of ${list}, and set \`acknowledge\`:`, line),
    ifAny(paused, (list) => `Set \`etcd: false\` for ${list}.`),
    [`Run ${up}. ${retired.some(isMaster) ? restart : "It records the recovery in the stack."}`],
    ifAny(risks, () => `Remove those risks, and run \`${cliCommand("report")}\`.`),
    ifAny(record.rebuilt, () => `Remove the machine-changed risks, and run \`${cliCommand("backup")}\`.`),
    ifAny(paused, (list) => `Repair ${list}. Remove \`etcd: false\` from one entry at a time, and run ${up}.`),
    ifAny(
      retired.filter(isMaster),
      (list) =>
        `Replace ${list}, one at a time. See ${manualPathInProject("docs/add-or-bring-back.md#replace-a-lost-master")}`,
    ),
    ifAny(
      retired.filter((name) => name in change.settings.etcd.hosts),
      (list) => `Replace ${list} with openshift-ansible's etcd scale-up, and declare the new hosts.`,
    ),
  ].filter(({ length }) => length > 0);
}
