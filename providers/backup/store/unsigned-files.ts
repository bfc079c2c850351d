/** Remembers which files were fetched without a signature, so that lying in the backup folder does not vouch for them. */
import { rm, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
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
