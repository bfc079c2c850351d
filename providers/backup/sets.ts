/** A backup set consists of the backup files that one run created. */
import { masterPaths } from "../cluster/paths.ts";
import { type BackupKind, backupNamePattern, parseBackupSetId } from "../formats/backup-names.ts";
import { groupBy } from "../formats/collections.ts";
import { cliCommand } from "../formats/text/own-command.ts";
import { escapeControls, truncatedList } from "../formats/text/quote.ts";
import { Refusal } from "../formats/text/refusal.ts";

export interface ListedBackup {
  readonly kind: BackupKind;
  readonly host: string;
  /** The name of the file's backup set, such as `20261124-213301-a1b2c3`. */
  readonly set: string;
  /** The file's path, on this machine for a local copy and on the host for a host's copy. */
  readonly archive: string;
}

export interface BackupSet<T extends ListedBackup = ListedBackup> {
  readonly name: string;
  readonly files: readonly T[];
  readonly isFutureDated: boolean;
}

const backupKinds = [
  "master",
  "etcd-config",
  "etcd-snapshot",
  "etcd-v2",
  "project",
] as const satisfies readonly BackupKind[];

/** Picks the finished backups from the file names in a host's folder. */
export const backupFilesIn = (names: readonly string[], folder: string, host: string): ListedBackup[] =>
  backupKinds.flatMap((kind) => {
    const pattern = new RegExp(`^${backupNamePattern(kind, host)}(?:\\.age)?$`);
    return names
      .filter((name) => pattern.test(name))
      .map((name) => ({ kind, host, set: parseBackupSetId(name), archive: `${folder}/${name}` }));
  });

/** Returns the time in a backup set's name (the start of its run), in milliseconds since the epoch. */
export function backupSetTime(name: string): number {
  const numberAt = (offset: number, length = 2): number => Number(name.slice(offset, offset + length));
  return Date.UTC(numberAt(0, 4), numberAt(4) - 1, numberAt(6), numberAt(9), numberAt(11), numberAt(13));
}

/** Returns the name for a second backup set of the same run. The name sorts after `set`, and ends with the same id. */
export function laterSetName(set: string, now: number): string {
  const time = new Date(Math.max(now, backupSetTime(set) + 1000)).toISOString().replaceAll(/[-:]/g, "");
  return `${time.slice(0, 8)}-${time.slice(9, 15)}${set.slice(15)}`;
}

/** Milliseconds by which the clocks of two machines that share backups may differ. */
const clockToleranceMs = 3_600_000;

export const isInFuture = (time: number, now: number): boolean => time > now + clockToleranceMs;

/** Sorts backups newest first. Backups dated in the future (by a wrong clock) come last, so they hide no real ones. */
export const newestFirst = <T>(items: readonly T[], timeOf: (item: T) => number, now: number): T[] =>
  items.toSorted(
    (a, b) => Number(isInFuture(timeOf(a), now)) - Number(isInFuture(timeOf(b), now)) || timeOf(b) - timeOf(a),
  );

/** Moves what is from the set that the user has named to the front. */
export const namedSetFirst = <T>(
  items: readonly T[],
  { namedSet }: { readonly namedSet?: string | undefined },
  setOf: (item: T) => string,
): T[] => items.toSorted((a, b) => Number(setOf(b) === namedSet) - Number(setOf(a) === namedSet));

/** Groups the files into backup sets, newest first. Sets that are dated in the future come last. */
export function backupSetsOf<T extends ListedBackup>(files: readonly T[], now: number): BackupSet<T>[] {
  const sets = [...groupBy(files, ({ set }) => set)]
    .map(([name, group]) => ({ name, files: group, isFutureDated: isInFuture(backupSetTime(name), now) }))
    .sort((a, b) => (a.name < b.name ? 1 : -1));
  return newestFirst(sets, ({ name }) => backupSetTime(name), now);
}

const requiredFiles = {
  "etcd-snapshot": "etcd snapshot",
  master: "archive of a master",
  "etcd-config": `archive of ${masterPaths.etcdFolder}`,
} as const;

/** Describes the files that a backup set would still need to start a cluster. Empty if the set is complete. */
const describeMissingFiles = ({ files }: Pick<BackupSet, "files">): string =>
  Object.entries(requiredFiles)
    .flatMap(([kind, label]) => (files.some((file) => file.kind === kind) ? [] : `no ${label}`))
    .join(" and ");

/** A backup set is complete if a cluster can be started from it. It can still lack a host that was down. */
export const isCompleteSet = (set: Pick<BackupSet, "files">): boolean => describeMissingFiles(set) === "";

/**
 * Chooses the newest complete backup set from `sets` (sorted newest first), and reports each newer set that it skipped.
 * `wantedName` selects a set by its name, its run id or one of its files. Throws a Refusal if no complete set matches.
 */
export function chooseBackupSet(
  sets: readonly BackupSet[],
  folder: string,
  wantedName?: string,
): { set: BackupSet; passedOver: string[] } {
  const hasWantedName = ({ name }: BackupSet): boolean =>
    [name, name.slice(9)].includes(parseBackupSetId(wantedName ?? "") || (wantedName ?? ""));
  const candidates = wantedName === undefined ? sets : sets.filter(hasWantedName);
  const index = candidates.findIndex(isCompleteSet);
  const gapMessages = (index < 0 ? candidates : candidates.slice(0, index)).map(
    (set) => `${set.name} has ${describeMissingFiles(set)}`,
  );
  const set = candidates[index];
  const futureSets = candidates
    .slice(index + 1)
    .flatMap(({ name, isFutureDated }) => (isFutureDated ? `${name} is dated in the future` : []));
  if (set !== undefined) return { set, passedOver: [...gapMessages, ...(set.isFutureDated ? [] : futureSets)] };
  const setNames = sets.filter(isCompleteSet).map(({ name }) => name);
  throw new Refusal("no-backup", {
    summary: `There is no complete backup set${wantedName === undefined ? "" : ` named "${escapeControls(wantedName)}"`} in ${folder}.`,
    details: gapMessages.slice(0, 1).map((gap) => `Backup set ${gap}.`),
    fix:
      setNames.length > 0
        ? `Choose one of these backup sets: ${truncatedList(setNames, 7)}.`
        : `Run \`${cliCommand("backup")}\` to create one.`,
  });
}
