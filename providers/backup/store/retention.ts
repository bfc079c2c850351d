/** Deletes expired backups, locally and on the hosts. Files that are not named like backups are never touched. */
import { rm } from "node:fs/promises";
import { posix } from "node:path";
import { listBackupsScript, removeBackupsScript } from "../../cluster/archive/shell.ts";
import { splitIntoChunks } from "../../formats/collections.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { type RemoteHost, queryHost } from "../../remote/host/host.ts";
import { type BackupCopy, type RetentionPolicy, backupSetsToKeep, expiredBackups, seriesOf } from "../retention.ts";
import { type ListedBackup, backupFilesIn, backupSetsOf, isCompleteSet } from "../sets.ts";
import type { Catalogue } from "./catalogue.ts";
import { hostCopyPath, manifestPath } from "./local-archive.ts";
import { type CheckedBackup, checkBackups } from "./stored-sets.ts";

export interface PruneOptions extends RetentionPolicy {
  readonly catalogue: Catalogue;
  /** The backup folder on the hosts. */
  readonly directory: string;
  /** Returns the connection to a host. It is called only for hosts that this run has backed up. */
  readonly host: (name: string) => RemoteHost;
  readonly log: (text: string) => void;
  readonly warn: (text: string) => void;
}

/** Deletes expired backups if this run's backup set is complete. If one host fails, the others are still pruned. */
export async function removeExpiredBackups(options: PruneOptions): Promise<void> {
  const allFiles = options.catalogue.localSets().flatMap(({ files }) => files);
  const current = (await checkBackups(allFiles.filter(({ set }) => set === options.current))).filter(
    ({ verified }) => verified,
  );
  if (!isCompleteSet({ files: current })) {
    options.log("keeping all old backups, because this run's backup set is not complete yet");
    return;
  }
  const copies = await checkBackups(filesForRetention(allFiles, current));
  warnAboutIgnored(copies, options);
  for (const { archive, hasManifestSize } of expiredBackups(copies, options)) {
    if (!hasManifestSize) continue;
    // Delete the archive before its manifest, because an archive without a manifest would never be deleted.
    for (const path of [hostCopyPath(archive), archive, manifestPath(archive)]) await rm(path, { force: true });
    options.log(`deleted the old backup ${archive}`);
  }
  const hosts = [...new Set(current.map(({ host }) => host))].map(options.host);
  const hostCopies = (await Promise.all(hosts.map((host) => listHostCopies(host, copies, options)))).flat();
  const expiredCopies = expiredBackups(hostCopies, { ...options, keptSets: backupSetsToKeep(copies, options) });
  await Promise.all(hosts.map((host) => removeHostCopies(host, expiredCopies, options)));
}

/** Excludes the old archives of retired hosts. Retention ignores them, so they do not need to be hashed. */
function filesForRetention(allFiles: readonly ListedBackup[], current: readonly ListedBackup[]): ListedBackup[] {
  const series = new Set(current.map(seriesOf));
  const snapshotSets = new Set(allFiles.filter(({ kind }) => kind === "etcd-snapshot").map(({ set }) => set));
  return allFiles.filter((file) => series.has(seriesOf(file)) || snapshotSets.has(file.set));
}

function warnAboutIgnored(copies: readonly CheckedBackup[], { current, now, catalogue, warn }: PruneOptions): void {
  for (const text of catalogue.describeUnclear()) warn(text);
  const futureSets = backupSetsOf(copies, now).flatMap(({ name, isFutureDated }) => (isFutureDated ? name : []));
  if (futureSets.length > 0)
    warn(
      `${catalogue.archive} contains backup sets that are dated in the future: ${truncatedList(futureSets, 3)}. They do not count toward \`backup.keep\`, and are not deleted automatically. ` +
        "Check this machine's clock. If the clock is correct, delete these backup sets manually, on this machine and on the hosts.",
    );
  const damagedFiles = copies.flatMap((file) => (file.verified || file.set === current ? [] : file.archive));
  if (damagedFiles.length > 0)
    warn(
      `These backup files are damaged (they do not match their .json manifests), so they do not count toward \`backup.keep\`: ${truncatedList(damagedFiles, 3)}. ` +
        "Check this machine's disk for errors, then delete these files.",
    );
}

/**
 * Lists the backups on a host. They are not hashed again, as that would load etcd's disk every night. A file counts as
 * verified unless its size has changed or its local copy is damaged.
 */
async function listHostCopies(
  host: RemoteHost,
  copies: readonly CheckedBackup[],
  { catalogue, directory, warn }: PruneOptions,
): Promise<BackupCopy[]> {
  const folder = posix.join(directory, host.name);
  const options = { what: `listing ${folder}`, deadline: 60 };
  const sizes = await queryHost(host, listBackupsScript(folder), options, parseSizes);
  if ("unreachable" in sizes) {
    warn(`Old backups on ${host.name} were not deleted. The next backup run tries again. Cause: ${sizes.unreachable}`);
    return [];
  }
  const localCopies = new Map(copies.map((file) => [posix.basename(file.archive, ".age"), file]));
  const names = [...sizes.keys()].filter((name) => !name.endsWith(".age"));
  // Hosts of two clusters can share this folder too, over NFS.
  const files = backupFilesIn(names, folder, host.name).filter(
    ({ set }) => catalogue.contentsOf(set) === undefined || catalogue.ownerOf(set) === "own",
  );
  return files.map((file) => {
    const name = posix.basename(file.archive);
    const [bytes, copy] = [sizes.get(name), localCopies.get(name)];
    return { ...file, verified: copy === undefined ? bytes !== 0 : copy.verified && copy.plainBytes === bytes };
  });
}

const parseSizes = (stdout: string): Map<string, number> =>
  new Map([...stdout.matchAll(/(?<=^|\0)(\d{1,15}) ([^\0]+)\0/g)].map(([, bytes, name = ""]) => [name, Number(bytes)]));

/** The number of paths that fit in one command. */
const removalBatchSize = 100;

async function removeHostCopies(
  host: RemoteHost,
  expiredCopies: readonly BackupCopy[],
  options: PruneOptions,
): Promise<void> {
  const paths = expiredCopies.filter((file) => file.host === host.name).map(({ archive }) => archive);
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
