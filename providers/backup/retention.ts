/** Decides which backups have expired. The same rules apply to the local copies and to the copies on the hosts. */
import type { Step } from "../engine/model/step.ts";
import { groupBy } from "../formats/collections.ts";
import type { Settings } from "../formats/settings.ts";
import { type ListedBackup, backupSetsOf, isCompleteSet } from "./sets.ts";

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
  title: `delete all but the newest ${keep} backups on this machine and on the hosts, if this run's backup set is complete${drill ? " and has passed the drill (test boot)" : ""}`,
  ...(outOfService.length > 0 && {
    outOfService,
    notes: [
      `All old backups of ${outOfService.join(", ")} are kept. They may have the only copies of private keys that were deleted from ${outOfService.length === 1 ? "that host" : "those hosts"}.`,
    ],
  }),
});

export interface BackupCopy extends ListedBackup {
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

/** Returns the backup sets to keep in full: this run's, `keptSets`, and the newest `keep` complete and verified sets. */
export function backupSetsToKeep(
  copies: readonly BackupCopy[],
  { keep, current, now, keptSets }: RetentionPolicy,
): string[] {
  const completeSets = backupSetsOf(copies, now).filter(
    (set) => !set.isFutureDated && isCompleteSet(set) && set.files.every(({ verified }) => verified),
  );
  return [current, ...keptSets, ...completeSets.slice(0, keep).map(({ name }) => name)];
}

/**
 * Returns the expired files. A file expires once its series (see `seriesOf`) has `keep` newer verified backups, unless
 * it is in `backupSetsToKeep`. Nothing expires for a host that is out of service or was not backed up by this run.
 * Future-dated backups are ignored, as their age is unknown. The caller must check that this run's set is complete.
 */
export function expiredBackups<T extends BackupCopy>(copies: readonly T[], policy: RetentionPolicy): T[] {
  const keptSets = new Set(backupSetsToKeep(copies, policy));
  const prunableCopies = copies.filter(
    (copy) => seriesOf(copy) === "snapshot" || policy.outOfService?.includes(copy.host) !== true,
  );
  return [...groupBy(prunableCopies, seriesOf).values()].flatMap((series) => {
    const validSets = backupSetsOf(series, policy.now).filter(
      ({ isFutureDated, files }) =>
        !isFutureDated && files.every(({ verified }) => verified) && files.some(({ kind }) => kind !== "etcd-v2"),
    );
    const oldestKeptSet = validSets[policy.keep - 1];
    if (oldestKeptSet === undefined || !validSets.some(({ name }) => name === policy.current)) return [];
    return series.filter(({ set }) => set < oldestKeptSet.name && !keptSets.has(set));
  });
}
