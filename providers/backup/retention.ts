/** Which backups are old enough to be removed. The same rules apply on this machine and on the hosts. */
import type { Step } from "../engine/model/step.ts";
import { groupBy } from "../formats/collections.ts";
import type { Settings } from "../formats/settings.ts";
import { type ListedBackup, backupSetsOf, isCompleteSet } from "./sets.ts";

declare module "../engine/model/step.ts" {
  interface Steps {
    prune: {
      /** @see RetentionPolicy.outOfService */
      readonly outOfService?: readonly string[];
    };
  }
}

/** MasterBackup and EtcdSnapshot run side by side and both end with this step: the later one finds the set complete. */
export const pruneStep = (
  { keep, drill }: Settings["backup"],
  outOfService: readonly string[] = [],
): Step<"prune"> => ({
  do: "prune",
  host: "this machine",
  title: `remove backups beyond the newest ${keep}, here and on the hosts, if this run's set is complete${drill ? " and has booted" : ""}`,
  ...(outOfService.length > 0 && {
    outOfService,
    notes: [`no archive of ${outOfService.join(", ")} is removed: out of service, so a new one may lack keys`],
  }),
});

export interface BackupCopy extends ListedBackup {
  readonly verified: boolean;
}

export interface RetentionPolicy {
  readonly keep: number;
  /** The name of this run's set. */
  readonly current: string;
  /** Milliseconds since the epoch. */
  readonly now: number;
  /** Sets that stay whole, however old they are. */
  readonly spared: readonly string[];
  /** Hosts whose archives all stay: those of this run may lack keys that older ones have. */
  readonly outOfService?: readonly string[] | undefined;
}

/** Files that replace each other: one host's archives of one kind, or all snapshots with their v2 stores. */
export const seriesOf = ({ kind, host }: ListedBackup): string =>
  kind === "etcd-snapshot" || kind === "etcd-v2" ? "snapshot" : `${kind} ${host}`;

/** The sets of which no file may be removed. They include the newest `keep` that are complete and verified. */
export function sparedSets(copies: readonly BackupCopy[], { keep, current, now, spared }: RetentionPolicy): string[] {
  const restorable = backupSetsOf(copies, now).filter(
    (set) => !set.isAhead && isCompleteSet(set) && set.files.every(({ verified }) => verified),
  );
  return [current, ...spared, ...restorable.slice(0, keep).map(({ name }) => name)];
}

/**
 * A file expires when its series has `keep` newer verified entries, and its set is not spared.
 *
 * - A series without a file of this run loses nothing: its host is retired or down.
 * - Nor does the series of a host that is out of service.
 * - A set that is dated in the future neither counts nor expires, since its real age is unknown.
 *
 * The caller checks that this run's set is complete.
 */
export function expiredBackups<T extends BackupCopy>(copies: readonly T[], policy: RetentionPolicy): T[] {
  const spared = new Set(sparedSets(copies, policy));
  const replaceable = copies.filter(
    (copy) => seriesOf(copy) === "snapshot" || policy.outOfService?.includes(copy.host) !== true,
  );
  return [...groupBy(replaceable, seriesOf).values()].flatMap((series) => {
    const counted = backupSetsOf(series, policy.now).filter(
      ({ isAhead, files }) =>
        !isAhead && files.every(({ verified }) => verified) && files.some(({ kind }) => kind !== "etcd-v2"),
    );
    const oldestKept = counted[policy.keep - 1];
    if (oldestKept === undefined || !counted.some(({ name }) => name === policy.current)) return [];
    return series.filter(({ set }) => set < oldestKept.name && !spared.has(set));
  });
}
