/** Answers a run's questions about its cluster's backups on this machine. */
import { basename, dirname, join } from "node:path";
import { z } from "zod";
import { type ArchivedCa, findArchivedCas } from "../../cluster/archive/archived-ca.ts";
import { extraCaFolders } from "../../cluster/paths.ts";
import type { BackupFolder, StoredSnapshot } from "../../engine/lifecycle/probes.ts";
import { sha256Schema, contentEntrySchema, type LocalBackup } from "../../formats/archive-entries.ts";
import { type BackupKind, isIncompleteArchive, parseBackupSetId } from "../../formats/backup-names.ts";
import { type MachineIdentity, isCloneOf, machineSchema } from "../../formats/machines.ts";
import type { Settings } from "../../formats/settings.ts";
import { type BackupSet, type ListedBackup, backupSetTime, isCompleteSet, newestFirst } from "../sets.ts";
import type { SnapshotRecord, TestRestore } from "../snapshot-record.ts";
import { Catalogue, archivesOfHost } from "./catalogue.ts";
import { archiveState, isUnaltered, readManifest } from "./local-archive.ts";
import { checkBackups, isIntactLocally, storedFileSchema } from "./stored-sets.ts";

export async function hasSnapshotBetween(folder: BackupFolder, from: number, to: number): Promise<boolean> {
  const snapshots = (await Catalogue.open(folder))
    .localSets()
    .flatMap(({ files }) => files)
    .filter(({ kind, set }) => kind === "etcd-snapshot" && backupSetTime(set) >= from && backupSetTime(set) <= to);
  for (const snapshot of snapshots) if (await isIntactLocally({ files: [snapshot] })) return true;
  return false;
}

const archiveSchema = storedFileSchema.extend(machineSchema.shape);

/** Returns the kinds of archive of which this host has one that matches its manifest, and that came from this machine. */
export async function verifiedArchiveKinds(
  folder: BackupFolder,
  host: string,
  machine?: MachineIdentity,
): Promise<BackupKind[]> {
  const kinds = new Set<BackupKind>();
  for (const file of (await Catalogue.open(folder, { host })).localSets("possible").flatMap(({ files }) => files)) {
    if (file.host !== host || kinds.has(file.kind)) continue;
    const { data } = archiveSchema.safeParse(await readManifest(file.archive));
    if (data === undefined || data.machineId !== (machine ?? data).machineId || isCloneOf(data, machine)) continue;
    if (await isUnaltered({ ...data, archive: file.archive })) kinds.add(file.kind);
  }
  return [...kinds];
}

/** Returns, for each master, the time (epoch milliseconds) of its newest complete and verified backup set. */
export async function lastCompleteBackups(
  sets: readonly BackupSet[],
  masters: readonly string[],
): Promise<Record<string, number>> {
  const times = new Map<string, number>();
  const isWanted = ({ kind, host }: ListedBackup): boolean =>
    kind === "master" && masters.includes(host) && !times.has(host);
  for (const set of sets) {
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
 * @param recordedFiles the recorded backup, and its other files, which must be intact too
 */
async function findReplacement<T extends z.infer<typeof storedFileSchema>>(
  settings: Settings,
  recordedFiles: readonly [LocalBackup, ...LocalBackup[]],
  kind: BackupKind,
  schema: z.ZodType<T>,
): Promise<(T & { archive: string }) | undefined> {
  if ((await Promise.all(recordedFiles.map(archiveState))).every((state) => state === "there")) return undefined;
  const [{ archive: original }] = recordedFiles;
  const [host, set] = [basename(dirname(original)), parseBackupSetId(original)];
  const later = (await Catalogue.open({ archive: join(original, "../.."), settings }, { host }))
    .localSets()
    .flatMap(({ files }) => files)
    .filter((file) => file.kind === kind && file.set > set && (kind === "etcd-snapshot" || file.host === host));
  for (const { archive } of later) {
    const { data } = schema.safeParse(await readManifest(archive));
    if (data !== undefined && (await archiveState({ ...data, archive })) === "there") return { ...data, archive };
  }
  return undefined;
}

const laterArchiveSchema = storedFileSchema.extend({ files: z.number(), noHostCopy: z.string().exactOptional() });

export const intactOrLaterArchive = async (
  settings: Settings,
  record: LocalBackup,
  kind: BackupKind,
): Promise<LocalBackup> => (await findReplacement(settings, [record], kind, laterArchiveSchema)) ?? record;

const snapshotSchema = storedFileSchema.extend({
  revision: z.string(),
  keys: z.number(),
  liveKeys: z.number(),
  rehearsal: z.custom<TestRestore>((value) => typeof value === "object" && value !== null),
  v2: storedFileSchema.omit({ takenAt: true }).extend({ archive: z.string() }).nullable(),
});

export async function intactOrNewerSnapshot(
  settings: Settings,
  record: StoredSnapshot,
): Promise<StoredSnapshot | SnapshotRecord> {
  const files = [record, ...(record.v2 ? [record.v2] : [])] as const;
  const later = await findReplacement(settings, files, "etcd-snapshot", snapshotSchema);
  return later === undefined ? record : { ...later, member: basename(dirname(later.archive)) };
}

/** The manifest of a host's archive. An encrypted archive can be checked only if it has `stored`. */
export const verifiableManifestSchema = z.object({
  host: z.string(),
  sha256: sha256Schema,
  takenAt: z.iso.datetime(),
  encrypted: z.object({}).optional(),
  stored: z.object({ sha256: sha256Schema }).optional(),
});

const manifestSchema = verifiableManifestSchema.extend({
  bytes: z.number(),
  entries: z.array(contentEntrySchema),
  serials: z.record(z.string(), z.string()).default({}),
  unreadable: z.array(z.string()).default([]),
  stored: z.object({ sha256: sha256Schema, bytes: z.number() }).optional(),
});

/** Returns the host's intact archives that contain a CA, newest first. Stops as soon as each CA has been found. */
export async function findCaArchives(folder: BackupFolder, host: string): Promise<ArchivedCa[]> {
  const archives = await archivesOfHost(folder, host);
  const results = await Promise.all(archives.map((archive) => readCaArchive(archive, host)));
  const candidates = newestFirst(
    results.filter((candidate) => candidate !== undefined),
    ({ takenAt }) => Date.parse(takenAt),
    Date.now(),
  );
  const casToFind = new Set(candidates.flatMap(({ places: caCopies }) => caCopies.map(({ path }) => path)));
  const intactArchives: ArchivedCa[] = [];
  for (const candidate of candidates) {
    if (casToFind.size === 0) break;
    if (!(await isUnaltered(candidate))) continue;
    intactArchives.push(candidate);
    // An older archive may have the CAs that this one lacks.
    if (isIncompleteArchive(candidate.archive)) continue;
    for (const { path } of candidate.places) casToFind.delete(path);
  }
  return intactArchives;
}

/** What a CA needs beside its serial file in order to sign. */
const signingFiles = ["ca.crt", "ca.key", "openssl.cnf", "index.txt", "certs"];

/** Finds the CAs in an archive's manifest. Returns undefined if there are none, or if the archive is another host's. */
export async function readCaArchive(archive: string, host: string): Promise<ArchivedCa | undefined> {
  const { data } = manifestSchema.safeParse(await readManifest(archive));
  if (data?.host !== host) return undefined;
  if (data.encrypted !== undefined && data.stored === undefined) return undefined;
  const caCopies = findArchivedCas(data.entries, data.serials).filter(
    ({ path }) => !signingFiles.some((name) => data.unreadable.includes(`${dirname(path)}/${name}`)),
  );
  if (caCopies.length === 0) return undefined;
  const { sha256, bytes, takenAt, stored } = data;
  const signers = extraCaFolders.filter(
    (folder) =>
      data.entries.some(({ path }) => path === folder.slice(1)) &&
      !data.unreadable.some((path) => path.startsWith(`${folder}/`)),
  );
  return { archive, sha256, bytes, takenAt, ...(stored && { stored }), places: caCopies, signers };
}
