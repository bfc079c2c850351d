/**
 * Remembers what hashing has shown, in empty files below `_checks/`, which even a full disk usually takes. `<set>` is
 * as old as retention's last check of that set, and `<file>.damaged` exists while that file fails its checks.
 */
import { statSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { isInFuture, type ListedBackup } from "../sets.ts";
import { listFolder, makePrivateFolder } from "./local-archive.ts";

const marksFolder = (archive: string): string => join(archive, "_checks");

export const damageMarkOf = ({ archive }: ListedBackup): string => `${basename(archive)}.damaged`;

/** A monitor may not write here, so a failure is ignored. Retention then finds the damage in its turn. */
export async function markDamage(file: ListedBackup, isDamaged: boolean): Promise<void> {
  const path = join(marksFolder(join(file.archive, "../..")), damageMarkOf(file));
  await (isDamaged ? writeFile(path, "") : rm(path, { force: true })).catch(() => undefined);
}

/** Returns the time of each mark by its name. A time in the future counts as long ago. */
export async function readCheckMarks(archive: string): Promise<Map<string, number>> {
  await makePrivateFolder(marksFolder(archive));
  const marks = new Map<string, number>();
  for (const name of await listFolder(marksFolder(archive))) {
    const time = statSync(join(marksFolder(archive), name), { throwIfNoEntry: false })?.mtimeMs ?? 0;
    marks.set(name, isInFuture(time, Date.now()) ? 0 : time);
  }
  return marks;
}

export const markChecked = (archive: string, set: string): Promise<void> =>
  writeFile(join(marksFolder(archive), set), "");

/** If part of the set is kept, that is checked next. */
export async function forgetChecks(archive: string, file: ListedBackup): Promise<void> {
  for (const name of [file.set, damageMarkOf(file)]) await rm(join(marksFolder(archive), name), { force: true });
}
