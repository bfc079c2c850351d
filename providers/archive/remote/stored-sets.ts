/** The backups that lie on this machine, whoever took them. */
import { readdir, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { z } from "zod";
import { errorCode } from "../../remote/host/errors.ts";
import { isHostName } from "../../settings.ts";
import { messageOf, Refusal } from "../../text/refusal.ts";
import { type BackupKind, backupRunIn } from "../names.ts";
import { type ListedBackup, backupsAmong } from "../sets.ts";
import { type StoredFile, archiveState, readManifest } from "./local-archive.ts";

const namesIn = (folder: string): Promise<string[]> =>
  readdir(folder).then(
    (names) => names.sort(),
    (error: unknown) => {
      if (["ENOENT", "ENOTDIR"].includes(errorCode(error))) return [];
      throw new Refusal("no-backup", `${folder} cannot be read (${messageOf(error)}): do it as the user who owns it`);
    },
  );

/** @param archive the folder of all backups @throws Refusal when it is there and cannot be read */
export async function storedBackups(archive: string): Promise<ListedBackup[]> {
  const hosts = (await namesIn(archive)).filter(isHostName);
  const each = hosts.map(async (host) => backupsAmong(await namesIn(join(archive, host)), join(archive, host), host));
  return (await Promise.all(each)).flat();
}

/** When each master's newest archive was written: host → milliseconds since the epoch. */
export async function newestMasterArchives(archive: string): Promise<Record<string, number>> {
  const newest = new Map<string, number>();
  for (const { kind, host, archive: path } of await storedBackups(archive)) {
    // a backup that runs meanwhile removes old ones
    const file = kind === "master" ? await stat(path).catch(() => undefined) : undefined;
    if (file !== undefined) newest.set(host, Math.max(file.mtimeMs, newest.get(host) ?? 0));
  }
  return Object.fromEntries(newest);
}

const hashAndSize = z.object({ sha256: z.string().regex(/^[0-9a-f]{64}$/), bytes: z.int().min(0) });

/** What the manifest of every kind of backup has. */
export const storedFileSchema = hashAndSize.extend({
  path: z.string(),
  takenAt: z.iso.datetime(),
  stored: hashAndSize.exactOptional(),
});

/**
 * What stands for a recorded backup that is gone or altered: the newest later one that is as its manifest says.
 * @param kind a snapshot may be of any member; the others are of the same host
 * @param schema the fields that are wanted of its manifest
 * @param parts further files that belong to the recorded one
 */
export async function successorOfLost<T extends z.infer<typeof storedFileSchema>>(
  recorded: StoredFile,
  kind: BackupKind,
  schema: z.ZodType<T>,
  parts: readonly StoredFile[] = [],
): Promise<(T & { archive: string }) | undefined> {
  if ((await Promise.all([recorded, ...parts].map(archiveState))).every((state) => state === "there")) return undefined;
  const folder = dirname(recorded.archive);
  const later = (await storedBackups(dirname(folder))).filter(
    (file) =>
      file.kind === kind &&
      file.set > backupRunIn(recorded.archive) &&
      (kind === "etcd-snapshot" || file.host === basename(folder)),
  );
  for (const { archive } of later.sort((a, b) => (a.set < b.set ? 1 : -1))) {
    const { data } = schema.safeParse(await readManifest(archive));
    if (data !== undefined && (await archiveState({ ...data, archive })) === "there") return { ...data, archive };
  }
  return undefined;
}
