/** How many backups stay on this machine: complete, verified ones of our own making only, the newest always. */
import { lstat, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import type { BackupKind } from "../names.ts";
import { type ListedBackup, backupsAmong } from "../sets.ts";
import { manifestPath, readManifest, syncFolderOf } from "./local-archive.ts";

const verified = z.object({
  bytes: z.number(),
  stored: z.object({ bytes: z.number() }).optional(),
});

/**
 * Removes the oldest backups of a host beyond `keep`, here. What has no manifest, another name or not the size that was
 * verified is neither counted nor touched.
 * @param kinds the first one counts; the others are parts of the same sets (an etcd snapshot's v2 store) and go with it
 */
export async function removeOldBackups(
  folder: string,
  hostName: string,
  kinds: readonly [BackupKind, ...BackupKind[]],
  keep: number,
  say: (text: string) => void,
): Promise<void> {
  const all = backupsAmong(await readdir(folder), folder, hostName).filter(({ kind }) => kinds.includes(kind));
  const whole: ListedBackup[] = [];
  for (const file of all) if (file.kind === kinds[0] && (await isVerified(file.archive))) whole.push(file);
  for (const old of whole.sort((a, b) => (a.set < b.set ? 1 : -1)).slice(keep)) {
    const parts = all.filter(({ kind, set }) => kind !== old.kind && set === old.set);
    // the archive first: a manifest alone is ignored, but an archive without its manifest would never be removed
    for (const { archive } of [old, ...parts]) {
      await rm(archive, { force: true });
      await rm(manifestPath(archive), { force: true });
      say(`${hostName}: ${keep} are kept: removed ${archive}`);
    }
  }
  await syncFolderOf(join(folder, "any"));
}

async function isVerified(archive: string): Promise<boolean> {
  const manifest = verified.safeParse(await readManifest(archive));
  const stats = await lstat(archive).catch(() => undefined);
  const bytes = manifest.data?.stored?.bytes ?? manifest.data?.bytes;
  return stats?.isFile() === true && stats.size === bytes;
}
