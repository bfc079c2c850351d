/** Lists and verifies the local backups, regardless of which run created them. */
import { lstat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { z } from "zod";
import type { StoredSnapshot } from "../../engine/lifecycle/probes.ts";
import type { LocalBackup } from "../../formats/archive-entries.ts";
import { type BackupKind, parseBackupSetId } from "../../formats/backup-names.ts";
import { type MachineIdentity, isCloneOf, machineSchema } from "../../formats/machines.ts";
import { isHostName } from "../../formats/settings.ts";
import {
  backupFilesIn,
  backupSetsOf,
  backupSetTime,
  isCompleteSet,
  newestFirst,
  type BackupSet,
  type ListedBackup,
} from "../sets.ts";
import type { SnapshotRecord, TestRestore } from "../snapshot-record.ts";
import { archiveState, isUnaltered, listFolder, readManifest } from "./local-archive.ts";

/** Lists the backup files in the local backup folder. @throws Refusal if the folder exists but cannot be read */
export async function storedBackups(archive: string): Promise<ListedBackup[]> {
  const hosts = (await listFolder(archive)).filter(isHostName);
  const listings = hosts.map(async (host) =>
    backupFilesIn(await listFolder(join(archive, host)), join(archive, host), host),
  );
  return (await Promise.all(listings)).flat();
}

const hashAndSizeSchema = z.object({ sha256: z.string().regex(/^[0-9a-f]{64}$/), bytes: z.int().min(0) });

/** The fields that the manifests of all kinds of backup have in common. */
export const storedFileSchema = hashAndSizeSchema.extend({
  path: z.string(),
  takenAt: z.iso.datetime(),
  stored: hashAndSizeSchema.exactOptional(),
});

export interface CheckedBackup extends ListedBackup {
  /** True if the backup file's hash matches the hash in its manifest. */
  readonly verified: boolean;
  /** True if the file has a manifest, and the size that it lists. Other files may not come from this program. */
  readonly hasManifestSize: boolean;
  /** The unencrypted size, according to the manifest. */
  readonly plainBytes: number | undefined;
}

/** Compares only the size. A file or a manifest that cannot be read does not match. */
export async function compareWithManifest({ archive }: ListedBackup): Promise<{
  data: z.infer<typeof storedFileSchema> | undefined;
  bytes: number | undefined;
  hasManifestSize: boolean;
}> {
  const { data } = storedFileSchema.safeParse(await readManifest(archive));
  const stats = await lstat(archive).catch(() => undefined);
  const hasManifestSize = data !== undefined && stats?.isFile() === true && stats.size === (data.stored ?? data).bytes;
  return { data, bytes: stats?.size, hasManifestSize };
}

/** Hashes the files one at a time, regardless of their size, and compares each with its manifest. */
export async function checkBackups(files: readonly ListedBackup[]): Promise<CheckedBackup[]> {
  const checkedBackups: CheckedBackup[] = [];
  for (const file of files) {
    const { data, hasManifestSize } = await compareWithManifest(file);
    const verified = data !== undefined && hasManifestSize && (await isUnaltered({ ...data, archive: file.archive }));
    checkedBackups.push({ ...file, verified, hasManifestSize, plainBytes: data?.bytes });
  }
  return checkedBackups;
}

export const isIntactLocally = async ({ files }: Pick<BackupSet, "files">): Promise<boolean> =>
  (await checkBackups(files)).every(({ verified }) => verified);

/** Returns the first set that is complete, is not dated in the future, and passes the test. */
export async function newestIntactSet<T extends BackupSet>(
  sets: readonly T[],
  isIntact: (set: T) => Promise<boolean>,
): Promise<T | undefined> {
  for (const set of sets) if (isCompleteSet(set) && !set.isFutureDated && (await isIntact(set))) return set;
  return undefined;
}

export async function hasSnapshotBetween(
  archive: string,
  hosts: readonly string[],
  from: number,
  to: number,
): Promise<boolean> {
  const snapshots = (await storedBackups(archive)).filter(
    ({ kind, host, set }) =>
      kind === "etcd-snapshot" && hosts.includes(host) && backupSetTime(set) >= from && backupSetTime(set) <= to,
  );
  for (const snapshot of snapshots) if ((await checkBackups([snapshot]))[0]?.verified) return true;
  return false;
}

const archiveSchema = storedFileSchema.extend(machineSchema.shape);

/** Returns the kinds of archive of which this host has one that matches its manifest, and that came from this machine. */
export async function verifiedArchiveKinds(
  archive: string,
  host: string,
  machine?: MachineIdentity,
): Promise<BackupKind[]> {
  const folder = join(archive, host);
  const kinds = new Set<BackupKind>();
  for (const file of backupFilesIn(await listFolder(folder), folder, host).toReversed()) {
    if (kinds.has(file.kind)) continue;
    const { data } = archiveSchema.safeParse(await readManifest(file.archive));
    if (data === undefined || data.machineId !== (machine ?? data).machineId || isCloneOf(data, machine)) continue;
    if (await isUnaltered({ ...data, archive: file.archive })) kinds.add(file.kind);
  }
  return [...kinds];
}

/** Returns, for each master, the time (epoch milliseconds) of its newest complete and verified backup set. */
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
    if (isCompleteSet({ files }))
      for (const { host } of files.filter(isWanted)) times.set(host, backupSetTime(set.name));
  }
  return Object.fromEntries(times);
}

/**
 * If a backup is missing or altered, finds the newest intact backup that was taken later. It must come from the same
 * host, unless it is an etcd snapshot. `schema` selects the fields to read from that backup's manifest.
 * @param extraFiles other files of the recorded backup, which must be intact too
 */
export async function findReplacement<T extends z.infer<typeof storedFileSchema>>(
  original: LocalBackup,
  kind: BackupKind,
  schema: z.ZodType<T>,
  extraFiles: readonly LocalBackup[] = [],
): Promise<(T & { archive: string }) | undefined> {
  if ((await Promise.all([original, ...extraFiles].map(archiveState))).every((state) => state === "there"))
    return undefined;
  const folder = dirname(original.archive);
  const later = (await storedBackups(dirname(folder))).filter(
    (file) =>
      file.kind === kind &&
      file.set > parseBackupSetId(original.archive) &&
      (kind === "etcd-snapshot" || file.host === basename(folder)),
  );
  for (const { archive } of newestFirst(later, ({ set }) => backupSetTime(set), Date.now())) {
    const { data } = schema.safeParse(await readManifest(archive));
    if (data !== undefined && (await archiveState({ ...data, archive })) === "there") return { ...data, archive };
  }
  return undefined;
}

const snapshotSchema = storedFileSchema.extend({
  revision: z.string(),
  keys: z.number(),
  liveKeys: z.number(),
  rehearsal: z.custom<TestRestore>((value) => typeof value === "object" && value !== null),
  v2: storedFileSchema.omit({ takenAt: true }).extend({ archive: z.string() }).nullable(),
});

export async function intactOrNewerSnapshot(record: StoredSnapshot): Promise<StoredSnapshot | SnapshotRecord> {
  const later = await findReplacement(record, "etcd-snapshot", snapshotSchema, record.v2 ? [record.v2] : []);
  return later === undefined ? record : { ...later, member: basename(dirname(later.archive)) };
}
