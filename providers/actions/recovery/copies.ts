/** Lists every copy of etcd's data, with what is known about its history, and how a recovery can use it. */
import { etcdFoldersOf, type EtcdFolders } from "../../cluster/etcd/folders.ts";
import { runsEtcd, seesLeader, type MasterFacts } from "../../cluster/master/facts.ts";
import {
  foldersOfCopy,
  snapshotPathPattern,
  upgradeBackupPattern,
  type MemberDisk,
} from "../../cluster/recovery/survey-scripts.ts";
import { matchingMembers } from "../../engine/model/members.ts";
import {
  contestedHosts,
  knownRecoveries,
  recoveryOfData,
  revivedHosts,
  rivalRecoveryOn,
  unfinishedRecovery,
} from "../../engine/model/recovered-cluster.ts";
import { parseBackupSetId } from "../../formats/backup-names.ts";
import { ownValue } from "../../formats/collections.ts";
import { ifKnown, type Unknown } from "../../formats/facts.ts";
import type { DataPosition, PastRecovery, RecoveryRequest } from "../../formats/recovery-record.ts";
import { mastersWithoutEtcd } from "../../formats/settings.ts";
import type { SnapshotSet } from "../../formats/snapshot-sets.ts";
import { manualPathInProject } from "../../formats/text/own-command.ts";
import { sh } from "../../formats/text/quote.ts";
import { startEtcdAdvice } from "../etcd/stopped-members.ts";
import { clustersToChooseFrom, hasClusterCa, survivingHosts, survivingMembers, type RecoverySurvey } from "./survey.ts";

export interface DataCopy {
  readonly kind: "member" | "set" | "other";
  /** The name of the host or the set, or else a path. */
  readonly name: string;
  readonly host?: string;
  readonly label: string;
  readonly revision?: string | undefined;
  /** Undefined if nothing shows the copy's history. */
  readonly position?: DataPosition | undefined;
  /** The member has a quorum, so it has every write of its history. */
  readonly isCurrent?: boolean;
  /** A manual restore has given the data the cluster ID of the data that it replaced. */
  readonly hasReusedId?: boolean;
  /** Set if a recovery can start from the copy as it is. Otherwise, see `howToUse`. */
  readonly source?: RecoveryRequest["source"] | undefined;
  readonly disk?: { readonly folders: EtcdFolders; readonly bytes: number };
  readonly howToUse?: string;
  /** Why the copy is never recommended. */
  readonly excluded?: string | undefined;
}

export const describeSource = (source: RecoveryRequest["source"]): string =>
  "set" in source ? `backup set ${source.set}` : `the data of ${source.member}`;

/** The name says which history the folder has, so that a recovery that is called off can go back to it. */
export const replacedDataSuffix = (set: string, after: string | undefined): string =>
  `.before-recovery-${set}-after-${after ?? "none"}`;

const goingBack = `To use it, see ${manualPathInProject("docs/outage.md#undo-a-recovery")}.`;

export function listCopies(survey: RecoverySurvey): DataCopy[] {
  const hosts = Object.entries(survivingHosts(survey.world));
  const onHosts = hosts.flatMap(([name, facts]) => copiesOn(name, facts, survey));
  const reusedIds = onHosts.flatMap(({ kind, host, revision = "", position }) => {
    const moved = Object.entries(ifKnown(survey.copies[host ?? ""])?.byPath ?? {});
    const isBehind = ([path, data]: (typeof moved)[number]): boolean =>
      !/\.(?:before-recovery|removed)-/.test(path) &&
      ifKnown(data)?.clusterId === position?.clusterId &&
      BigInt(ifKnown(data)?.revision ?? 0) > BigInt(revision);
    return kind === "member" && position?.clusterId && moved.some(isBehind) ? position.clusterId : [];
  });
  // An ID that two clusters share shows no history. Once a recovery has stopped them, only its base still says so.
  const ids = clustersToChooseFrom(survey).map(([name = ""]) => ifKnown(survey.disks[name])?.clusterId);
  const { id, base, request } = unfinishedRecovery(survey.world) ?? {};
  const isShared = new Set(ids).size < ids.length;
  const wasShared = base && !base.clusterId && request && "member" in request.source;
  const abandoned = knownRecoveries(survey.world).filter((past) => past.id !== id && past.state !== "finished");
  const isUnclear = ({ recovery }: DataPosition): boolean =>
    isShared ||
    (wasShared === true && recovery !== id) ||
    abandoned.some((past) => past.base && !past.base.clusterId && past.base.recovery === recovery);
  const withHistory = (copy: DataCopy): DataCopy => {
    const { kind, position } = copy;
    if (kind === "member" && reusedIds.includes(position?.clusterId ?? "") && !isShared)
      return { ...copy, hasReusedId: true };
    return position && isUnclear(position) ? { ...copy, position: { ...position, clusterId: undefined } } : copy;
  };
  const archives = survey.memberArchives.map(({ archive, position }): DataCopy => ({
    kind: "other",
    name: archive,
    label: archive,
    revision: position?.revision,
    position,
    howToUse: goingBack,
  }));
  return [...onHosts.map(withHistory), ...survey.sets.map((set) => setCopy(set, survey)), ...archives.map(withHistory)];
}

function setCopy(set: SnapshotSet, { world }: RecoverySurvey): DataCopy {
  const { name, revision, recovery, clusterId } = set;
  const reasons = [
    set.owner === "foreign" && "it is from another cluster",
    set.owner === "untrusted" && "no signature shows that it is from this cluster",
    set.owner === "unclear" && "it is not known to be from this cluster",
    !hasClusterCa(set, world) && "it lacks the current etcd CA",
    set.offSite === "damaged" && "it is damaged",
    set.drill === "failed" && "it failed its drill",
  ];
  const [source, excluded] = [{ set: name }, reasons.find((reason) => reason !== false)];
  const position = { revision, recovery, clusterId };
  return { kind: "set", name, label: describeSource(source), revision, position, source, excluded };
}

/** A host offers one source: its member's data, or else the data that an unfinished recovery has renamed. */
function copiesOn(host: string, facts: MasterFacts, survey: RecoverySurvey): DataCopy[] {
  const disk = ownValue(survey.disks, host);
  const own = disk ? [memberCopy(host, facts, disk, survey)] : [];
  const others = Object.entries(ifKnown(survey.copies[host])?.byPath ?? {})
    .filter(([path]) => !path.includes("/recovery-work-"))
    .map(([path, data]) => otherCopy(host, facts, path, data, survey));
  const renamed = others.filter(({ disk: folder, excluded }) => folder && !excluded);
  const [source] = [
    ...own.filter(({ excluded }) => !excluded),
    ...renamed.toSorted((a, b) => Number(b.revision) - Number(a.revision)),
  ];
  const isMember = host in survivingMembers(survey.world);
  return [...own, ...others].map((copy) =>
    copy === source && isMember ? { ...copy, source: { member: host }, howToUse: "" } : copy,
  );
}

/** Until its point of no return, a recovery's new data has no write that its source lacks. A set shows that it got there. */
function excludeUnused(recovery: string | undefined, { world, sets }: RecoverySurvey): string | undefined {
  const isBegun = knownRecoveries(world).some(({ id, state }) => id === recovery && state === "begun");
  const isUnused = isBegun && sets.every((set) => set.recovery !== recovery);
  return isUnused ? `the recovery ${recovery ?? ""} restored it from a backup, and never started it` : undefined;
}

function memberCopy(host: string, facts: MasterFacts, disk: MemberDisk | Unknown, survey: RecoverySurvey): DataCopy {
  const copy = { kind: "member", name: host, host, label: describeSource({ member: host }) } as const;
  if ("unknown" in disk) return { ...copy, excluded: disk.unknown };
  const { world } = survey;
  const { revision, clusterId, bytes } = disk;
  const recovery = restoringRecoveryOn(host, survey) ?? recoveryOfData(host, world);
  const reasons = [
    revivedHosts(world).includes(host) &&
      !contestedHosts(world).includes(host) &&
      (rivalRecoveryOn(host, world) ? "it was recovered separately" : "a finished recovery discarded it"),
    isRemoved(host, facts, survey) && "its member was removed from etcd",
    !runsEtcd(facts) && excludeUnused(recovery, survey),
  ];
  return {
    ...copy,
    revision,
    position: { revision, clusterId, recovery },
    isCurrent: seesLeader(facts),
    disk: { folders: etcdFoldersOf(facts), bytes },
    howToUse: startEtcdAdvice(host, facts),
    excluded: reasons.find((reason) => typeof reason === "string"),
  };
}

/** Returns the unfinished recovery, if it has moved a restored backup into the host's member folder. */
function restoringRecoveryOn(host: string, { world, copies }: RecoverySurvey): string | undefined {
  const record = unfinishedRecovery(world);
  const paths = ifKnown(copies[host])?.byPath;
  if (record?.phase !== "built" || record.members[0] !== host || !("set" in record.request.source)) return undefined;
  return paths && !Object.keys(paths).some((path) => path.endsWith(`${record.id}/ready`)) ? record.id : undefined;
}

function isRemoved(host: string, facts: MasterFacts, { world, change }: RecoverySurvey): boolean {
  const members = unfinishedRecovery(world) ? [] : Object.values(survivingMembers(world));
  const lists = members.flatMap(({ etcd }) => (etcd ? [etcd.members] : []));
  if (lists.length > 0) return lists.every((list) => matchingMembers(host, change, list).length === 0);
  return !(host in survivingMembers(world)) && !runsEtcd(facts) && mastersWithoutEtcd(change.settings).includes(host);
}

function otherCopy(
  host: string,
  facts: MasterFacts,
  path: string,
  data: MemberDisk | Unknown,
  survey: RecoverySurvey,
): DataCopy {
  const { world } = survey;
  const copy = { kind: "other", name: path, host, label: `${path} on ${host}`, howToUse: goingBack } as const;
  if ("unknown" in data) return { ...copy, excluded: data.unknown };
  const { revision, clusterId, bytes } = data;
  if (snapshotPathPattern.test(path)) {
    const set = parseBackupSetId(path);
    const manually = manualPathInProject("docs/restore-files.md#restore-etcd");
    const copying = set && `copy the set ${set} from the machine that took it to \`backup.archive\`, or `;
    return { ...copy, revision, howToUse: `To use it, ${copying}follow ${manually}.` };
  }
  if (upgradeBackupPattern.test(path)) return { ...copy, revision };
  if (path.includes(".removed-")) return { ...copy, revision, excluded: "its member was removed from etcd" };
  if (path.includes(".before-recovery-") && !unfinishedRecovery(world))
    return { ...copy, revision, excluded: "a finished recovery replaced it" };
  const folders = etcdFoldersOf(facts);
  const after = /\.before-recovery-.*-after-(.*)$/.exec(path)?.[1];
  if (after === undefined) {
    const position = knownRecoveries(world).length === 0 ? { revision, clusterId } : undefined;
    const moving = `To use it, run \`${sh`mkdir -p ${folders.data} && mv -fT ${path} ${folders.member}`}\` on ${host}.`;
    return { ...copy, revision, position, ...(!facts.etcdData && clusterId && { howToUse: moving }) };
  }
  const position = { revision, clusterId, recovery: after === "none" ? undefined : after };
  const isReplaced = isBeforeLastRecovery(position, knownRecoveries(world)) && "a finished recovery replaced it";
  const disk = { folders: foldersOfCopy(folders, path), bytes };
  return { ...copy, revision, position, disk, excluded: isReplaced || excludeUnused(after, survey) };
}

/** Only a finished recovery counts. One that the hosts do not know may be later. */
export function isBeforeLastRecovery({ recovery }: DataPosition, recoveries: readonly PastRecovery[]): boolean {
  const last = recoveries.findLastIndex(({ state }) => state === "finished");
  return last >= 0 && (recovery === undefined || recoveries.slice(0, last).some(({ id }) => id === recovery));
}
