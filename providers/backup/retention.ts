/** Decides which backups have expired. The same rules apply to the local copies and to the copies on the hosts. */
import type { Step } from "../engine/model/step.ts";
import { groupBy, sumOf } from "../formats/collections.ts";
import type { Settings } from "../formats/settings.ts";
import { type BackupWithKeys, lastHolders } from "./last-keys.ts";
import { type BackupSet, type ListedBackup, backupSetsOf, isCompleteSet } from "./sets.ts";

declare module "../engine/model/step.ts" {
  interface Steps {
    prune: {
      /** Hosts whose old archives are all kept, because their new archives may lack keys. */
      readonly outOfService?: readonly string[];
    };
  }
}

/** MasterBackup and EtcdSnapshot both end with this step. It prunes only after both have made their backups. */
export const pruneStep = (
  { keep, drill }: Settings["backup"],
  outOfService: readonly string[] = [],
): Step<"prune"> => ({
  do: "prune",
  host: "this machine",
  title: `delete old backups on this machine and on the hosts, except the newest ${keep} and the first of each of the last ${keep} days, if this run's backup set is complete${drill ? " and has passed the drill (test boot)" : ""}`,
  ...(outOfService.length > 0 && {
    outOfService,
    notes: [
      `All old backups of ${outOfService.join(", ")} are kept. They may have the only copies of private keys that were deleted from ${outOfService.length === 1 ? "that host" : "those hosts"}.`,
    ],
  }),
});

export interface BackupCopy extends BackupWithKeys {
  /** False if the file is known to be damaged. */
  readonly verified: boolean;
}

export interface RetentionPolicy {
  readonly keep: number;
  /** The name of this run's backup set. */
  readonly current: string;
  /** The current time, in milliseconds since the epoch. */
  readonly now: number;
  /** The names of backup sets that are kept in full, regardless of their age. */
  readonly keptSets: readonly string[];
  /** Hosts whose archives are all kept, because this run's archives may lack keys that older ones have. */
  readonly outOfService?: readonly string[] | undefined;
}

/** The files of a series supersede each other: one host's archives of one kind, all etcd backups, or all projects. */
export const seriesOf = ({ kind, host }: ListedBackup): string =>
  kind === "etcd-snapshot" || kind === "etcd-v2" ? "snapshot" : kind === "project" ? kind : `${kind} ${host}`;

/**
 * Returns a test for expiry that spares the newest `keep` sets, and the first set of each of the last `keep` days (in
 * UTC) that have one. A set that does not count may be all that is left of its day, so it stays as long as those days.
 * @param countedSets the newest first
 */
export function expiryAmong(countedSets: readonly { readonly name: string }[], keep: number): (set: string) => boolean {
  const names = countedSets.map(({ name }) => name);
  const daily = [...new Map(names.map((name) => [name.slice(0, 8), name])).values()];
  const [counted, kept] = [new Set(names), new Set([...names.slice(0, keep), ...daily.slice(0, keep)])];
  return (set) => (counted.has(set) ? !kept.has(set) : set < (daily[keep - 1] ?? ""));
}

/** Returns the backup sets to keep in full: this run's, `keptSets`, and the recent and daily ones that are intact. */
export function backupSetsToKeep(
  copies: readonly BackupCopy[],
  { keep, current, now, keptSets }: RetentionPolicy,
): string[] {
  const completeSets = backupSetsOf(copies, now).filter(
    (set) => !set.isFutureDated && isCompleteSet(set) && set.files.every(({ verified }) => verified),
  );
  const isExpired = expiryAmong(completeSets, keep);
  return [current, ...keptSets, ...completeSets.flatMap(({ name }) => (isExpired(name) ? [] : name))];
}

/** Returns the archives that have the last copy of a key. */
export const lastKeyHolders = <T extends BackupCopy>(copies: readonly T[], now: number): Set<T> =>
  lastHolders(
    backupSetsOf(copies, now).flatMap(({ files }) => files),
    ({ keys = [] }) => keys.map(({ id }) => id),
    ({ verified }) => verified,
  );

/** Lists the series from which files may be deleted, with the sets that count in each, the newest first. */
function prunableSeries<T extends BackupCopy>(
  copies: readonly T[],
  { now, outOfService }: RetentionPolicy,
): { files: T[]; validSets: BackupSet<T>[] }[] {
  const holders = lastKeyHolders(copies, now);
  const prunable = copies.filter((copy) => seriesOf(copy) === "snapshot" || outOfService?.includes(copy.host) !== true);
  return [...groupBy(prunable, seriesOf).values()].map((series) => ({
    files: series.filter((file) => !holders.has(file)),
    validSets: backupSetsOf(series, now).filter(
      ({ isFutureDated, files }) =>
        !isFutureDated && files.every(({ verified }) => verified) && files.some(({ kind }) => kind !== "etcd-v2"),
    ),
  }));
}

/**
 * Returns the files that have expired within their series (see `seriesOf`), unless they are in `backupSetsToKeep` or have
 * the last copy of a key. Nothing expires for a host that is out of service or was not backed up by this run.
 * Future-dated backups are ignored, as their age is unknown. The caller must check that this run's set is complete.
 */
export function expiredBackups<T extends BackupCopy>(copies: readonly T[], policy: RetentionPolicy): T[] {
  const keptSets = new Set(backupSetsToKeep(copies, policy));
  return prunableSeries(copies, policy).flatMap(({ files, validSets }) => {
    if (!validSets.some(({ name }) => name === policy.current)) return [];
    const isExpired = expiryAmong(validSets, policy.keep);
    return files.filter(({ set }) => isExpired(set) && !keptSets.has(set));
  });
}

export interface HostCopy extends BackupCopy {
  readonly bytes: number;
  /** True if this machine has the file too, and knows of no damage. */
  readonly isSecondCopy: boolean;
}

/**
 * Returns the copies to delete from a host that lacks `bytes` of free space, the oldest first. A copy that this machine
 * lacks goes only if the host has `keep` newer ones. This run's set, `keptSets` and the last copy of a key always stay.
 */
export function copiesWithoutRoom(copies: readonly HostCopy[], bytes: number, policy: RetentionPolicy): HostCopy[] {
  const spare = prunableSeries(copies, policy).flatMap(({ files, validSets }) =>
    files.filter(
      ({ set, isSecondCopy, verified }) =>
        set < policy.current &&
        !policy.keptSets.includes(set) &&
        (isSecondCopy || (verified && set < (validSets[policy.keep - 1]?.name ?? ""))),
    ),
  );
  let freed = 0;
  return backupSetsOf(spare, policy.now)
    .toReversed()
    .flatMap(({ files }) => {
      if (freed >= bytes) return [];
      freed += sumOf(files, (file) => file.bytes);
      return files;
    });
}
