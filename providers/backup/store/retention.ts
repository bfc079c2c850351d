/** Deletes expired backups, locally and on the hosts. Files that are not named like backups are never touched. */
import { rm } from "node:fs/promises";
import { posix } from "node:path";
import {
  hostReserve,
  listBackupsScript,
  parseBackupListing,
  removeBackupsScript,
} from "../../cluster/archive/shell.ts";
import { splitIntoChunks, sumOf } from "../../formats/collections.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { type RemoteHost, queryHost } from "../../remote/host/host.ts";
import { describeLostKeys, keyFilesIn } from "../last-keys.ts";
import {
  type BackupCopy,
  type HostCopy,
  type RetentionPolicy,
  backupSetsToKeep,
  copiesWithoutRoom,
  expiredBackups,
  lastKeyHolders,
  seriesOf,
} from "../retention.ts";
import { type ListedBackup, backupFilesIn, backupSetsOf, isCompleteSet } from "../sets.ts";
import type { Catalogue } from "./catalogue.ts";
import { damageMarkOf, forgetChecks, markChecked, readCheckMarks } from "./check-marks.ts";
import { hostCopyPath, manifestPath } from "./local-archive.ts";
import { checkBackups, compareWithManifest, isIntactLocally } from "./stored-sets.ts";

export interface PruneOptions extends RetentionPolicy {
  readonly catalogue: Catalogue;
  /** The backup folder on the hosts. */
  readonly directory: string;
  /** Returns the connection to a host. It is called only for hosts that this run has backed up. */
  readonly host: (name: string) => RemoteHost;
  readonly log: (text: string) => void;
  readonly warn: (text: string) => void;
}

interface LocalCopy extends BackupCopy {
  verified: boolean;
  /** True if the file has a manifest, and the size that it lists. Other files may not come from this program. */
  readonly hasManifestSize: boolean;
  /** The unencrypted size, according to the manifest. */
  readonly plainBytes: number;
}

/** Deletes expired backups if this run's backup set is complete. If one host fails, the others are still pruned. */
export async function removeExpiredBackups(options: PruneOptions): Promise<void> {
  const allFiles = options.catalogue.localSets().flatMap(({ files }) => files);
  const current = await checkBackups(allFiles.filter(({ set }) => set === options.current));
  if (!isCompleteSet({ files: current }) || current.some(({ verified }) => !verified)) {
    options.log("keeping all old backups, because this run's backup set is not complete and verified yet");
    return;
  }
  const { copies, hashedSets } = await checkInRotation(allFiles, options);
  warnAboutIgnored(copies, options);
  for (const file of expiredBackups(copies, options)) {
    const { archive, hasManifestSize } = file;
    if (!hasManifestSize) continue;
    // Delete the archive before its manifest, because an archive without a manifest would never be deleted.
    for (const path of [hostCopyPath(archive), archive, manifestPath(archive)]) await rm(path, { force: true });
    await forgetChecks(options.catalogue.archive, file);
    options.log(`deleted the old backup ${archive}`);
  }
  const hosts = [...new Set(current.map(({ host }) => host))].map(options.host);
  const listings = await Promise.all(hosts.map((host) => listHostCopies(host, copies, options)));
  const hostCopies = listings.flatMap(({ files }) => files);
  const expired = new Set(expiredBackups(hostCopies, { ...options, keptSets: backupSetsToKeep(copies, options) }));
  await Promise.all(
    listings.map(({ host, files, missingBytes }) => {
      const [gone, left] = [files.filter((file) => expired.has(file)), files.filter((file) => !expired.has(file))];
      const stillMissing = missingBytes - sumOf(gone, ({ bytes }) => bytes);
      return removeHostCopies(host, [...gone, ...copiesWithoutRoom(left, stillMissing, options)], options);
    }),
  );
  for (const set of [...hashedSets, options.current]) await markChecked(options.catalogue.archive, set);
}

/** How many older sets a run hashes. With more than one, the rotation outruns the new sets. */
const setsHashedPerRun = 2;

/**
 * Hashes the kept sets that have waited longest, and the archives with the last copy of a key. Any other file counts if
 * it has the right size and has not been found damaged.
 */
async function checkInRotation(
  files: readonly ListedBackup[],
  options: PruneOptions,
): Promise<{ copies: LocalCopy[]; hashedSets: string[] }> {
  const { catalogue, current, now } = options;
  const marks = await readCheckMarks(catalogue.archive);
  const copies: LocalCopy[] = [];
  for (const file of files) {
    const { data, hasManifestSize, manifest } = await compareWithManifest(file);
    const verified = hasManifestSize && !marks.has(damageMarkOf(file));
    copies.push({ ...file, verified, hasManifestSize, plainBytes: data?.bytes ?? 0, keys: keyFilesIn(manifest) });
  }
  const hashed = new Set(copies.filter(({ set }) => set === current));
  const hash = async (some: readonly LocalCopy[]): Promise<void> => {
    for (const copy of some) {
      copy.verified = await isIntactLocally({ files: [copy] });
      hashed.add(copy);
    }
  };
  const expiring = new Set(expiredBackups(copies, options));
  const due = backupSetsOf(
    copies.filter((copy) => !expiring.has(copy) && !hashed.has(copy)),
    now,
  )
    .toReversed()
    .sort((a, b) => (marks.get(a.name) ?? 0) - (marks.get(b.name) ?? 0))
    .slice(0, setsHashedPerRun);
  await hash(due.flatMap((set) => set.files));
  // If the last holder of a key turns out to be damaged, an older one takes its place.
  const unprovenHolders = (): LocalCopy[] => [...lastKeyHolders(copies, now)].filter((copy) => !hashed.has(copy));
  while (unprovenHolders().length > 0) await hash(unprovenHolders());
  return { copies, hashedSets: due.map(({ name }) => name) };
}

function warnAboutIgnored(copies: readonly LocalCopy[], { now, catalogue, warn }: PruneOptions): void {
  for (const text of catalogue.describeUnclear()) warn(text);
  for (const text of describeLostKeys(copies)) warn(text);
  const futureSets = backupSetsOf(copies, now).flatMap(({ name, isFutureDated }) => (isFutureDated ? name : []));
  if (futureSets.length > 0)
    warn(
      `${catalogue.archive} contains backup sets that are dated in the future: ${truncatedList(futureSets, 3)}. They do not count toward \`backup.keep\`, and are not deleted automatically. ` +
        "Check this machine's clock. If the clock is correct, delete these backup sets manually, on this machine and on the hosts.",
    );
  const damagedFiles = copies.flatMap((file) => (file.verified ? [] : file.archive));
  if (damagedFiles.length > 0)
    warn(
      `These backup files are damaged (they do not match their .json manifests), so they do not count toward \`backup.keep\`: ${truncatedList(damagedFiles, 3)}. ` +
        "Check this machine's disk for errors, then delete these files.",
    );
}

/**
 * Lists the backups on a host. They are not hashed again, as that would load etcd's disk every night. A file counts as
 * verified unless its size has changed or its local copy is damaged.
 * @returns also the space that the host lacks in order to keep its reserve after the next backup
 */
async function listHostCopies(
  host: RemoteHost,
  copies: readonly LocalCopy[],
  { catalogue, current, directory, warn }: PruneOptions,
): Promise<{ host: RemoteHost; files: HostCopy[]; missingBytes: number }> {
  const folder = posix.join(directory, host.name);
  const options = { what: `listing ${folder}`, deadline: 60 };
  const listing = await queryHost(host, listBackupsScript(folder), options, parseBackupListing);
  if ("unreachable" in listing) {
    warn(
      `Old backups on ${host.name} were not deleted. The next backup run tries again. Cause: ${listing.unreachable}`,
    );
    return { host, files: [], missingBytes: 0 };
  }
  const { sizes, disk } = listing;
  const localCopies = new Map(copies.map((file) => [posix.basename(file.archive, ".age"), file]));
  const names = [...sizes.keys()].filter((name) => !name.endsWith(".age"));
  // Hosts of two clusters can share this folder too, over NFS.
  const files = backupFilesIn(names, folder, host.name)
    .filter(({ set }) => catalogue.contentsOf(set) === undefined || catalogue.ownerOf(set) === "own")
    .map((file): HostCopy => {
      const name = posix.basename(file.archive);
      const [bytes = 0, copy] = [sizes.get(name), localCopies.get(name)];
      const verified = copy === undefined ? bytes !== 0 : copy.verified && copy.plainBytes === bytes;
      return { ...file, bytes, verified, keys: copy?.keys, isSecondCopy: copy?.verified === true };
    });
  // Any member may take the next snapshot.
  const newest = copies.filter(({ set }) => set === current);
  const isMember = newest.some((file) => file.host === host.name && file.kind === "etcd-config");
  const next = newest.filter((file) => file.host === host.name || (isMember && seriesOf(file) === "snapshot"));
  const needed = sumOf(next, ({ plainBytes }) => plainBytes);
  return { host, files, missingBytes: disk ? disk.totalBytes * hostReserve + needed - disk.freeBytes : 0 };
}

/** The number of paths that fit in one command. */
const removalBatchSize = 100;

async function removeHostCopies(
  host: RemoteHost,
  copies: readonly ListedBackup[],
  options: PruneOptions,
): Promise<void> {
  const paths = copies.map(({ archive }) => archive);
  try {
    for (const batch of splitIntoChunks(paths, removalBatchSize)) {
      await host.run(removeBackupsScript(batch), { what: "deleting old backups", deadline: 300 });
      for (const path of batch) options.log(`${host.name}: deleted the old backup ${path}`);
    }
  } catch (error) {
    options.warn(
      `Old backups on ${host.name} were not deleted. The next backup run tries again. Cause: ${messageOf(error)}`,
    );
  }
}
