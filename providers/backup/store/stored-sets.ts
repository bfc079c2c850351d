/** Lists and verifies the local backups, regardless of which run created them. */
import { lstat } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { sha256Schema } from "../../formats/archive-entries.ts";
import { isHostName } from "../../formats/settings.ts";
import type { BackupCopy } from "../retention.ts";
import { backupFilesIn, isCompleteSet, type BackupSet, type ListedBackup } from "../sets.ts";
import { markDamage } from "./check-marks.ts";
import { hostCopyPath, isUnaltered, listFolder, manifestPath, readManifest } from "./local-archive.ts";

export const hostFoldersIn = async (archive: string): Promise<string[]> =>
  (await listFolder(archive)).filter(isHostName);

/**
 * Lists the backup files of all clusters, for the catalogue. A host's copy is listed as the encrypted file that it
 * stands in for. @throws Refusal if the folder exists but cannot be read
 */
export async function storedBackups(archive: string, hosts?: readonly string[]): Promise<ListedBackup[]> {
  const listings = (hosts ?? (await hostFoldersIn(archive))).map(async (host) => {
    const all = new Set(await listFolder(join(archive, host)));
    const names = Array.from(all, (name) => (all.has(manifestPath(`${name}.age`)) ? `${name}.age` : name));
    return backupFilesIn([...new Set(names)], join(archive, host), host);
  });
  return (await Promise.all(listings)).flat();
}

const hashAndSizeSchema = z.object({ sha256: sha256Schema, bytes: z.int().min(0) });

/** The fields that the manifests of all kinds of backup have in common. */
export const storedFileSchema = hashAndSizeSchema.extend({
  path: z.string(),
  takenAt: z.iso.datetime(),
  stored: hashAndSizeSchema.exactOptional(),
});

/** Compares only the size. A file or a manifest that cannot be read does not match. */
export async function compareWithManifest({ archive }: ListedBackup): Promise<{
  data: z.infer<typeof storedFileSchema> | undefined;
  bytes: number | undefined;
  hasManifestSize: boolean;
  manifest: unknown;
}> {
  const manifest = await readManifest(archive);
  const { data } = storedFileSchema.safeParse(manifest);
  const stats = await lstat(archive).catch(() => undefined);
  const hasManifestSize = data !== undefined && stats?.isFile() === true && stats.size === (data.stored ?? data).bytes;
  return { data, bytes: stats?.size, hasManifestSize, manifest };
}

/** Hashes the files one at a time, regardless of their size, and compares each with its manifest. Retention learns of damage. */
export async function checkBackups(files: readonly ListedBackup[]): Promise<BackupCopy[]> {
  const checkedBackups: BackupCopy[] = [];
  for (const file of files) {
    const { data, hasManifestSize } = await compareWithManifest(file);
    const verified = data !== undefined && hasManifestSize && (await isUnaltered({ ...data, archive: file.archive }));
    if (hasManifestSize) await markDamage(file, !verified);
    checkedBackups.push({ ...file, verified });
  }
  return checkedBackups;
}

export const isIntactLocally = async ({ files }: Pick<BackupSet, "files">): Promise<boolean> =>
  (await checkBackups(files)).every(({ verified }) => verified);

/** Returns the unencrypted copy that the user has brought from the host, if it matches the encrypted file's manifest. */
export async function intactHostCopyOf(file: ListedBackup): Promise<ListedBackup | undefined> {
  const copy = { ...file, archive: hostCopyPath(file.archive) };
  return copy.archive !== file.archive && (await isIntactLocally({ files: [copy] })) ? copy : undefined;
}

/** Returns the first set that is complete, is not dated in the future, and passes the test. */
export async function newestIntactSet<T extends BackupSet>(
  sets: readonly T[],
  isIntact: (set: T) => Promise<boolean>,
): Promise<T | undefined> {
  for (const set of sets) if (isCompleteSet(set) && !set.isFutureDated && (await isIntact(set))) return set;
  return undefined;
}
