/** The reasons not to begin or continue a recovery. */
import { refuseOwnPeerUrl } from "../../actions/etcd/peer-urls.ts";
import { findHostProblems, type RefusableFinding } from "../../actions/fitness/problems.ts";
import { isOutvoted } from "../../actions/recovery/choices.ts";
import type { DataCopy } from "../../actions/recovery/copies.ts";
import type { RecoveryInput } from "../../actions/recovery/plan.ts";
import { rankSources } from "../../actions/recovery/ranking.ts";
import { hostsWithPod, type RecoveryScope } from "../../actions/recovery/scope.ts";
import {
  clustersToChooseFrom,
  controlPlanePorts,
  emptyMasters,
  hasClusterCa,
  missingHosts,
  quorumStatus,
  survivingHosts,
  survivingMembers,
  uncheckedFenceRefusal,
  type RecoverySurvey,
} from "../../actions/recovery/survey.ts";
import { etcdFoldersOf } from "../../cluster/etcd/folders.ts";
import { renewalAdvice } from "../../cluster/master/certificates.ts";
import { etcdConfReader, runsEtcd } from "../../cluster/master/facts.ts";
import type { MasterProfile } from "../../cluster/master/profile.ts";
import { apiPod, masterPaths } from "../../cluster/paths.ts";
import { requireMasterFacts } from "../../engine/model/planner.ts";
import { contestedHosts, unfinishedRecovery } from "../../engine/model/recovered-cluster.ts";
import type { HostFitness, World } from "../../engine/model/world.ts";
import { ownValue } from "../../formats/collections.ts";
import { parseInitialCluster } from "../../formats/etcd/conf.ts";
import { hasAnswered, ifKnown, isReachable, type Unknown } from "../../formats/facts.ts";
import type { NeededKey } from "../../formats/snapshot-sets.ts";
import { cliCommand, manualPathInProject } from "../../formats/text/own-command.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";
import { Refusal, orRefusal, withRefusalContext, withStaleRisks } from "../../formats/text/refusal.ts";
import { describeSpace } from "../backups.ts";
import { refusalOf } from "../finding-refusals.ts";
import { expiredEtcdCertificates } from "../etcd/members.ts";
import { fileEntries } from "../master-comparison/compare.ts";
import { staleRisksOf } from "./advice.ts";
import { refuseRevivedHosts } from "./later-runs.ts";
import { refuseEmptyMasters } from "./machines.ts";

/** Checks the request against the survey. The steps can be planned only if this returns nothing. */
export function refuseRecovery(survey: RecoverySurvey, scope: RecoveryScope): Refusal[] {
  const groups = [
    refuseUnknownNames,
    refuseWithQuorum,
    refuseUnknownPeers,
    refuseUnfenced,
    refuseEmptyMasters,
    refuseMixedClusters,
    refuseSource,
    refuseWithoutHosts,
  ];
  // A new recovery is how the user chooses between two clusters. It stops both.
  const chosen = scope.isContinued ? [] : contestedHosts(survey.world);
  const revived = refuseRevivedHosts(survey.world).filter(({ about }) => !chosen.includes(about));
  const found = [revived, ...groups.map((check) => [...check(survey, scope)])].find(({ length }) => length > 0);
  const stale = staleRisksOf(survey, scope).filter((risk) => !risk.startsWith("key-lost:"));
  return withStaleRisks(found ?? [], stale);
}

function* refuseUnknownNames({ world }: RecoverySurvey, { record: { request }, lost, leftOut }: RecoveryScope) {
  const usage = (summary: string): Refusal =>
    new Refusal("usage", {
      summary,
      fix: `Run \`${cliCommand("recover")}\` to see the hosts, and which command to run.`,
    });
  for (const name of request.gone)
    if (!Object.hasOwn(lost, name))
      yield usage(
        `${name} is named with --gone, but ${name in world.hosts ? "it answers" : "is not a master or an etcd member"}.`,
      );
  for (const name of request.leaveOut)
    if (!leftOut.includes(name)) yield usage(`${name} is named with --leave-out, but is not a reachable etcd host.`);
}

function* refuseWithQuorum(survey: RecoverySurvey, scope: RecoveryScope) {
  const [{ world }, { record }] = [survey, scope];
  const [status, hasNoMaster] = [quorumStatus(survey), emptyMasters(world).length > 0];
  const buildFrom = record.isRestored ? scope.buildFrom : record.request.source;
  if (buildFrom === undefined || status === "lost" || ("set" in buildFrom && record.request.rollBack)) return;
  if ("member" in buildFrom) {
    // A member of the quorum has all data, so it is the way to end a recovery that is no longer needed,
    // and to rebuild the masters of a healthy external etcd.
    const ranking = rankSources(survey);
    const copy = ranking.copyOf(buildFrom);
    if (contestedHosts(world).includes(buildFrom.member) && !(copy && isOutvoted(copy, ranking))) return;
    const isNeeded = unfinishedRecovery(world) ?? (hasNoMaster || clustersToChooseFrom(survey).length > 0);
    if (status === "unknown" || (isNeeded && copy && !isOutvoted(copy, ranking))) return;
  }
  yield new Refusal("quorum-present", {
    summary:
      status === "present"
        ? "etcd has a quorum."
        : "etcd may have a quorum: most members are running, but do not answer.",
    details: "A recovery would discard data that the cluster still has.",
    fix: [
      (unfinishedRecovery(world) ?? hasNoMaster)
        ? `To ${hasNoMaster ? "rebuild the masters" : "end the unfinished recovery"} with the current data, pass a healthy member to --from-member.`
        : `To repair or replace a failed member, follow \`${cliCommand("doctor")}\`.`,
      "To take the whole cluster back to a backup, use --from with --roll-back.",
    ],
  });
}

/** While no member answers, only etcd.conf shows a member that is not declared, and that may still be running. */
function* refuseUnknownPeers({ world }: RecoverySurvey, { record }: RecoveryScope) {
  if (Object.values(survivingMembers(world)).some(({ etcd }) => etcd?.members.length)) return;
  for (const name of record.members) {
    const peers = orRefusal(() => {
      const facts = requireMasterFacts(world, name);
      const parse = () => parseInitialCluster(facts.files.etcdConf?.text ?? "", etcdConfReader(facts));
      return withRefusalContext(`${name}: ${masterPaths.etcdConf}`, parse);
    });
    if (peers instanceof Refusal) yield peers;
  }
}

function* refuseUnfenced(survey: RecoverySurvey, { record: { request } }: RecoveryScope) {
  const { world, ports } = survey;
  for (const [name, address] of Object.entries(missingHosts(survey))) {
    const facts = ownValue(world.hosts, name);
    const repair = facts ? `make ${name} reachable over SSH` : `add ${name} (${address}) to the stack configuration`;
    const reason =
      facts && !isReachable(facts)
        ? facts.unreachable
        : "etcd, an API server or a load balancer lists it, but the stack configuration does not.";
    const signs = signsOfLife(name, survey);
    if (signs.length > 0)
      yield new Refusal(
        "gone-host-answers",
        {
          summary: `${name} is still running, and this recovery cannot stop it.`,
          details: [reason, ...signs.slice(0, 3).map((sign) => `- ${sign}`)],
          fix: `Power the machine off, or ${repair}.`,
        },
        { about: name, remedies: ["power-off"] },
      );
    else if (!request.gone.includes(name))
      yield new Refusal(
        "gone-not-confirmed",
        {
          summary: `${name} may be part of a cluster that is still running.`,
          details: reason,
          fix: `If the machine is off, and stays off until it is wiped, add \`--gone ${name}\`. Otherwise, ${repair}.`,
        },
        { about: name },
      );
  }
  for (const [name, result] of Object.entries(ports))
    if ("unknown" in result) yield uncheckedFenceRefusal(name, result.unknown);
}

/** Describes the evidence that a missing host is running. */
export function signsOfLife(name: string, survey: RecoverySurvey): string[] {
  const own = controlPlanePorts(missingHosts(survey)[name] ?? name, survey.world);
  return [
    ...(hasAnswered(survey.world.hosts[name]) ? ["it accepts an SSH login"] : []),
    ...Object.entries(survey.ports).flatMap(([host, result]) =>
      (ifKnown(result)?.open ?? []).flatMap((port) =>
        own.includes(port) ? `${host} gets an answer from ${port}` : [],
      ),
    ),
  ];
}

/** Without a state, only the CAs show that a wrong address leads to a host of another cluster. */
function* refuseMixedClusters({ world }: RecoverySurvey) {
  for (const ca of ["etcd", "openshift"] as const) {
    const [first, ...others] = Object.entries(survivingHosts(world)).filter(
      ([, facts]) => facts.trust[ca].length > 0 && (ca === "openshift" || runsEtcd(facts)),
    );
    const stranger = others.find(([, { trust }]) => !trust[ca].some((hash) => first?.[1].trust[ca].includes(hash)));
    if (first && stranger)
      yield new Refusal("recovery-other-cluster", {
        summary: `${first[0]} and ${stranger[0]} do not have the same ${ca} CA.`,
        fix: "Correct the stack configuration, so that it lists the hosts of only one cluster.",
      });
  }
}

export function whyNoSource(name: string, own: DataCopy | undefined, { world }: RecoverySurvey): string {
  if (!isReachable(ownValue(world.hosts, name))) return "it is not a reachable master or etcd host";
  return own ? (own.excluded ?? "its etcd is disabled, so its member may have been removed") : "it has no etcd data";
}

function* refuseSource(survey: RecoverySurvey, { buildFrom, record, copy }: RecoveryScope) {
  const fix = `Run \`${cliCommand("recover")}\` to see the possible sources.`;
  if (buildFrom === undefined) return;
  if ("member" in buildFrom) {
    const { member } = buildFrom;
    if (copy !== undefined && !record.request.leaveOut.includes(member)) return;
    const own = rankSources(survey).copies.find(({ name }) => name === member);
    yield new Refusal("recovery-source-unusable", {
      summary: `${member} cannot be the source: ${copy ? "it is left out" : whyNoSource(member, own, survey)}`,
      fix: [fix, (own?.excluded === undefined && own?.howToUse) || ""],
    });
    return;
  }
  const set = survey.sets.find(({ name }) => name === buildFrom.set);
  if (set === undefined)
    yield new Refusal("recovery-source-unusable", {
      summary: `${survey.change.settings.backup.archive} has no etcd snapshot with a readable manifest in the set ${buildFrom.set}.`,
      details: survey.offSiteUnknown,
      fix,
    });
  else if (record.members.length > 0 && !hasClusterCa(set, survey.world))
    yield new Refusal("recovery-other-cluster", {
      summary: `Backup set ${set.name} does not have the etcd CA of this cluster.`,
      details: `It is from another cluster, is older than the CA, or lacks its archives of ${masterPaths.etcdFolder}.`,
      fix: [fix, `If you are sure of the snapshot, see ${manualPathInProject("docs/restore-files.md#restore-etcd")}.`],
    });
}

export const noHostRefusal = (what: string): Refusal =>
  new Refusal("recovery-no-host", {
    summary: `No surviving host has ${what} enabled.`,
    details: "A recovery starts only what it has stopped itself.",
    fix: `If you stopped it, move its manifest back to ${masterPaths.pods}, or enable its service. If all such hosts are lost, reinstall at least one of those masters, and see ${manualPathInProject("docs/outage.md#every-master-is-lost")}.`,
  });

function* refuseWithoutHosts({ world }: RecoverySurvey, { record }: RecoveryScope) {
  const needed = { etcd: record.members, "the API server": hostsWithPod(record, apiPod.manifest) };
  for (const [what, hosts] of Object.entries(needed)) if (hosts.length === 0) yield noHostRefusal(what);
  for (const name of hostsWithPod(record, apiPod.manifest))
    if (requireMasterFacts(world, name).files.masterConfig === undefined)
      yield new Refusal("master-config-missing", {
        summary: `${masterPaths.masterConfig} on ${name} is missing or unreadable.`,
        fix: `Get the file back with \`${cliCommand("restore")}\`, or power ${name} off and add \`--gone ${name}\`.`,
      });
}

/** A recovery restores no master's files, so each API server must already have the snapshot's keys. */
export function refuseMissingKeys(
  { record: { request }, change }: RecoveryScope,
  keys: readonly NeededKey[],
  profiles: Readonly<Record<string, MasterProfile | Unknown>>,
): Refusal[] {
  const risk = `key-lost:${"set" in request.source ? request.source.set : ""}`;
  if (change.settings.acknowledge.includes(risk)) return [];
  const giveUp = `To go on without the objects that need it, add ${risk} to \`openshift-masters:acknowledge\`.`;
  return Object.entries(profiles).flatMap(([name, profile]) => {
    if ("unknown" in profile) {
      const summary = `Could not check whether ${name} has the encryption keys of the snapshot.`;
      return new Refusal("key-query-failed", { summary, details: profile.unknown, fix: `Fix this error on ${name}.` });
    }
    const own = fileEntries("encryption-config", profile);
    const isPresent = ({ name: key, saved }: NeededKey): boolean =>
      own.some((entry) => (saved ? entry.value === saved.value : entry.name === key));
    const [first, ...others] = keys.filter((key) => !isPresent(key));
    if (first === undefined) return [];
    const names = escapeControls(truncatedList([...new Set([first, ...others].map((key) => key.name))], 5));
    return new Refusal("encryption-key-lost", {
      summary: `The snapshot's Secrets need an encryption key that ${name} does not have: ${names}.`,
      details: first.saved
        ? `${first.saved.archive} has it, in ${escapeControls(first.saved.path)}.`
        : "No master's archive of that set could be read. An older archive may have the key.",
      fix: [
        `Add that key to the encryption configuration of ${name}, after the current ones. The archive's .json manifest says how to unpack it. The recovery restarts the API server.`,
        giveUp,
      ],
    });
  });
}

/** etcd allocates two log files of 64 MB in advance. */
const logBytes = 2 ** 27;

/** The source member's data is copied only after everything has stopped, so its space is checked beforehand. */
export function refuseFullArchive({ world, change, buildFrom, data }: RecoveryInput): Refusal[] {
  const [{ freeBackupBytes = Infinity }, needed] = [world.local, 2 * (data.bytes + logBytes)];
  if (buildFrom === undefined || "set" in buildFrom || freeBackupBytes >= needed) return [];
  const explanation = {
    summary: `This machine has too little space for a copy of the data of ${buildFrom.member}.`,
    details: describeSpace(change.settings.backup.archive, freeBackupBytes, needed),
    fix: "Free up disk space, or set `openshift-masters:backup.archive` to another folder.",
  };
  return [new Refusal("disk-space", explanation)];
}

/** Checks that each host can do its steps. */
export function refuseUnfitHosts(input: RecoveryInput, fitness: NonNullable<World["fitness"]>): Refusal[] {
  const { world, record } = input;
  return Object.entries(fitness).flatMap(([name, host]) => {
    const isNeeded = record.members[0] === name && (record.members.length === 1 || "member" in record.request.source);
    const refuse = (text: string) => (problem: RefusableFinding) =>
      refusalOf(problem, { code: problem.code, ways: isNeeded ? [] : [{ text }] });
    return [
      ...findHostProblems(name, host, requireMasterFacts(world, name))
        // No member is expected to answer yet.
        .filter(({ code }) => code !== "host-cut-off")
        .map(refuse(`Or power ${name} off, and add \`--gone ${name}\`.`)),
      ...(record.members.includes(name) ? [...memberProblems(name, host, input)] : []).map(
        refuse(`Or recover without this member: add \`--leave-out ${name}\`.`),
      ),
    ];
  });
}

function* memberProblems(
  name: string,
  fitness: HostFitness,
  { world, change, record, data, buildFrom }: RecoveryInput,
): Generator<RefusableFinding> {
  const facts = requireMasterFacts(world, name);
  const folder = etcdFoldersOf(facts).data;
  const free = ifKnown(fitness.facts)?.space[folder];
  // The first member also holds the uploaded snapshot, and a defragmented copy.
  const needed = (name === record.members[0] ? 3 : 1) * (data.bytes + logBytes);
  if (buildFrom !== undefined && typeof free === "object" && free.bytes < needed)
    yield {
      code: "disk-full",
      host: name,
      explanation: {
        summary: `${name} has too little space for a second copy of etcd's data.`,
        details: describeSpace(folder, free.bytes, needed),
        fix: "Free space on that disk.",
      },
    };
  if (record.members.length > 1) yield* refuseOwnPeerUrl(name, world, change);
  const expired = expiredEtcdCertificates(facts);
  const summary = `The etcd certificates of ${name} have expired.`;
  const explanation = { summary, details: expired.join(", "), fix: renewalAdvice(expired) };
  if (expired.length > 0) yield { code: "member-unhealthy", host: name, explanation };
}
