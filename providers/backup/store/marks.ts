/**
 * Marks in the backup folder: the sets that a recovery keeps, and the files that were fetched without a signature, so
 * that lying in the backup folder does not vouch for them.
 */
import { appendFile, readFile, rm, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { setNamePattern } from "../../formats/recovery-record.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { hostCopyPath, listFolder, makePrivateFolder } from "./local-archive.ts";

const marksFolder = (archive: string): string => join(archive, "_off-site", "unsigned");
const markOf = (file: string): string => basename(hostCopyPath(file));

/** @param name a backup file that is unsigned, or a set whose unsigned files the user has accepted */
export async function setUnsignedMark(archive: string, name: string, isMarked = true): Promise<void> {
  const path = join(marksFolder(archive), markOf(name));
  if (!isMarked) return rm(path, { force: true });
  await makePrivateFolder(marksFolder(archive));
  await writeFile(path, "", { flush: true });
}

export async function readUnsignedMarks(archive: string): Promise<(name: string) => boolean> {
  const marks = new Set(await listFolder(marksFolder(archive)));
  return (name) => marks.has(markOf(name));
}

export const describeUnsigned = (set: string): string =>
  `The off-site set ${set} has no signature of this cluster that could be verified. It may be from an earlier release, or forged.`;

export const adviceOnUnsigned = (set: string): string =>
  `${describeUnsigned(set)} If you trust it, run \`${cliCommand("backup", "fetch", set)}\`.`;

export const keptSetsPath = (archive: string, recovery = ""): string => join(archive, "_keep", recovery);

/** Protects the backup sets of a recovery from retention. `_keep/<recovery>` lists them, until the user deletes it. */
export async function keepSets(archive: string, recovery: string, sets: readonly string[]): Promise<void> {
  await makePrivateFolder(keptSetsPath(archive));
  await appendFile(keptSetsPath(archive, recovery), sets.map((set) => `${set}\n`).join(""), { mode: 0o600 });
}

/** Returns the kept sets by the id of their recovery, oldest first. */
export async function keptSetsIn(archive: string): Promise<Map<string, string[]>> {
  const kept = new Map<string, string[]>();
  for (const id of (await listFolder(keptSetsPath(archive))).filter((name) => setNamePattern.test(name)))
    kept.set(id, (await readFile(keptSetsPath(archive, id), "utf8")).split(/\s+/).filter(Boolean));
  return kept;
}
