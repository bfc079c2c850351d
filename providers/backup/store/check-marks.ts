/**
 * Remembers what hashing has shown, in empty files below `_checks/`, which even a full disk usually takes. `<set>` is
 * as old as retention's last check of that set, and `<file>.damaged` exists while that file fails its checks.
 */
import { rm, stat, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { parseBackupSetId } from "../../formats/backup-names.ts";
import type { ListedBackup } from "../sets.ts";
import { listFolder, makePrivateFolder } from "./local-archive.ts";

const marksFolder = (archive: string): string => join(archive, "_checks");

export const damageMarkOf = ({ archive }: ListedBackup): string => `${basename(archive)}.damaged`;

/** A monitor may not write here, so a failure is ignored. Retention then finds the damage in its turn. */
export async function markDamage(file: ListedBackup, isDamaged: boolean): Promise<void> {
  const path = join(marksFolder(join(file.archive, "../..")), damageMarkOf(file));
  await (isDamaged ? writeFile(path, "") : rm(path, { force: true })).catch(() => undefined);
}

/** Returns the time of each mark by its name, and deletes the marks of sets that are gone. */
export async function readCheckMarks(archive: string, sets: ReadonlySet<string>): Promise<Map<string, number>> {
  await makePrivateFolder(marksFolder(archive));
  const marks = new Map<string, number>();
  for (const name of await listFolder(marksFolder(archive))) {
    const path = join(marksFolder(archive), name);
    if (sets.has(parseBackupSetId(name) || name)) marks.set(name, (await stat(path)).mtimeMs);
    else await rm(path, { force: true });
  }
  return marks;
}

export const markChecked = (archive: string, set: string): Promise<void> =>
  writeFile(join(marksFolder(archive), set), "");
