/** Sets of backups: the files that one run has left on this machine. */
import { groupBy } from "../collections.ts";
import { escapeControls, firstOfList } from "../text/quote.ts";
import { Refusal } from "../text/refusal.ts";
import { type BackupKind, backupRunIn, namePattern } from "./names.ts";

export interface ListedBackup {
  readonly kind: BackupKind;
  readonly host: string;
  /** `20261124-213301-a1b2c3`. */
  readonly set: string;
  /** Its path on this machine. */
  readonly archive: string;
}

export interface BackupSet {
  readonly name: string;
  readonly files: readonly ListedBackup[];
}

const backupKinds = ["master", "etcd-config", "etcd-snapshot", "etcd-v2"] as const satisfies readonly BackupKind[];

/** The finished backups among the names in a host's folder. */
export const backupsAmong = (names: readonly string[], folder: string, host: string): ListedBackup[] =>
  backupKinds.flatMap((kind) => {
    const pattern = new RegExp(`^${namePattern(kind, host)}(?:\\.age)?$`);
    return names
      .filter((name) => pattern.test(name))
      .map((name) => ({ kind, host, set: backupRunIn(name), archive: `${folder}/${name}` }));
  });

/** The newest first. */
export const backupSetsOf = (files: readonly ListedBackup[]): BackupSet[] =>
  [...groupBy(files, ({ set }) => set)]
    .map(([name, some]) => ({ name, files: some }))
    .sort((a, b) => (a.name < b.name ? 1 : -1));

const neededToBoot = {
  "etcd-snapshot": "snapshot of etcd",
  master: "archive of a master",
  "etcd-config": "archive of a member's /etc/etcd",
} as const;

/** What a set lacks to be booted, in words; empty for a complete one. */
const gapsIn = ({ files }: BackupSet): string =>
  Object.entries(neededToBoot)
    .flatMap(([kind, words]) => (files.some((file) => file.kind === kind) ? [] : `no ${words}`))
    .join(", ");

/**
 * The newest complete set, or the named one.
 * @param sets the newest first
 * @param named a set's name, its run id, or one of its files
 * @returns the set, and a sentence for each newer one that is not complete
 * @throws Refusal when there is none
 */
export function chooseBackupSet(
  sets: readonly BackupSet[],
  folder: string,
  named?: string,
): { set: BackupSet; passedOver: string[] } {
  const isNamed = ({ name }: BackupSet): boolean =>
    [name, name.slice(9)].includes(backupRunIn(named ?? "") || (named ?? ""));
  const candidates = named === undefined ? sets : sets.filter(isNamed);
  const at = candidates.findIndex((set) => gapsIn(set) === "");
  const incomplete = (at < 0 ? candidates : candidates.slice(0, at)).map((set) => `${set.name} has ${gapsIn(set)}`);
  const set = candidates[at];
  if (set !== undefined) return { set, passedOver: incomplete };
  const complete = sets.filter((other) => gapsIn(other) === "").map(({ name }) => name);
  const wanted = named === undefined ? "complete set of backups" : `complete set "${escapeControls(named)}"`;
  const seen = incomplete[0] === undefined ? "" : ` (${incomplete[0]})`;
  const remedy =
    complete.length > 0 ? `name one of ${firstOfList(complete, 7)}` : "take one with `openshift-masters backup`";
  throw new Refusal("no-backup", `there is no ${wanted} in ${folder}${seen}: ${remedy}`);
}
