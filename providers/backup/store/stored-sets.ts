/** The backups that lie on this machine, whoever took them. */
import { lstat, readdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { z } from "zod";
import type { StoredFile, StoredSnapshot } from "../../engine/lifecycle/probes.ts";
import { type BackupKind, backupRunIn } from "../../formats/backup-names.ts";
import { isHostName } from "../../formats/settings.ts";
import { Refusal, messageOf } from "../../formats/text/refusal.ts";
import { errorCode } from "../../remote/host/errors.ts";
import { type ListedBackup, backupSetsOf, backupsAmong, isCompleteSet, newestFirst, timeOfSet } from "../sets.ts";
import type { Rehearsal, SnapshotRecord } from "../snapshot-record.ts";
import { archiveState, isUnaltered, readManifest } from "./local-archive.ts";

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

const hashAndSize = z.object({ sha256: z.string().regex(/^[0-9a-f]{64}$/), bytes: z.int().min(0) });

/** What the manifest of every kind of backup has. */
export const storedFileSchema = hashAndSize.extend({
  path: z.string(),
  takenAt: z.iso.datetime(),
  stored: hashAndSize.exactOptional(),
});

export interface CheckedBackup extends ListedBackup {
  /** Its hash is the one in its manifest. */
  readonly verified: boolean;
  /** False for a file that has no manifest or another size: somebody else may have put it there. */
  readonly hasManifestSize: boolean;
  /** Its size without encryption, according to its manifest. */
  readonly plainBytes: number | undefined;
}

/** Reads the files one after the other, whatever their size, and compares each with its manifest. */
export async function checkBackups(files: readonly ListedBackup[]): Promise<CheckedBackup[]> {
  const checked: CheckedBackup[] = [];
  for (const file of files) {
    const { data } = storedFileSchema.safeParse(await readManifest(file.archive));
    const stats = await lstat(file.archive).catch(() => undefined);
    const hasManifestSize =
      data !== undefined && stats?.isFile() === true && stats.size === (data.stored ?? data).bytes;
    const verified = hasManifestSize && (await isUnaltered({ ...data, archive: file.archive }));
    checked.push({ ...file, verified, hasManifestSize, plainBytes: data?.bytes });
  }
  return checked;
}

/**
 * For each of these masters, the time of the newest complete set that contains it. Only verified files count.
 * @returns host → milliseconds since the epoch
 */
export async function lastCompleteBackups(
  archive: string,
  masters: readonly string[],
  now: number,
): Promise<Record<string, number>> {
  const times = new Map<string, number>();
  const isWanted = ({ kind, host }: ListedBackup): boolean =>
    kind === "master" && masters.includes(host) && !times.has(host);
  for (const set of backupSetsOf(await storedBackups(archive), now)) {
    if (!isCompleteSet(set) || !set.files.some(isWanted)) continue;
    const files = (await checkBackups(set.files)).filter(({ verified }) => verified);
    if (isCompleteSet({ files })) for (const { host } of files.filter(isWanted)) times.set(host, timeOfSet(set.name));
  }
  return Object.fromEntries(times);
}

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
  for (const { archive } of newestFirst(later, ({ set }) => timeOfSet(set), Date.now())) {
    const { data } = schema.safeParse(await readManifest(archive));
    if (data !== undefined && (await archiveState({ ...data, archive })) === "there") return { ...data, archive };
  }
  return undefined;
}

const snapshotManifest = storedFileSchema.extend({
  revision: z.string(),
  keys: z.number(),
  liveKeys: z.number(),
  rehearsal: z.custom<Rehearsal>((value) => typeof value === "object" && value !== null),
  v2: storedFileSchema.omit({ takenAt: true }).extend({ archive: z.string() }).nullable(),
});

export async function orLaterSnapshot(record: StoredSnapshot): Promise<StoredSnapshot | SnapshotRecord> {
  const later = await successorOfLost(record, "etcd-snapshot", snapshotManifest, record.v2 ? [record.v2] : []);
  return later === undefined ? record : { ...later, member: basename(dirname(later.archive)) };
}
