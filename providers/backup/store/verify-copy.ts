/** Compares the local copy of a backup with the host's copy, and gives the host's copy its final name. */
import { type ArchiveCounts, groupLinesByKey, parseSizeAndHash } from "../../cluster/archive/script.ts";
import { discardBackupScript, finalizeBackupScript, verifyBackupScript } from "../../cluster/archive/shell.ts";
import type { BackupLocation } from "../../formats/backup-names.ts";
import { Refusal, orRefusal } from "../../formats/text/refusal.ts";
import { failedOn } from "../../remote/host/errors.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import type { StoredCopy } from "../snapshot-record.ts";
import type { ReceivedFile } from "./receive.ts";

export type ComparedCopies = Pick<StoredCopy, "sha256" | "noHostCopy">;

/**
 * Hashes both copies at the same time. The host then deletes its copy, unless its disk keeps its reserve.
 * @throws RemoteError if the local copy differs
 */
export async function compareWithHost(
  host: RemoteHost,
  download: Pick<ReceivedFile, "bytes" | "sha256">,
  place: BackupLocation,
): Promise<ComparedCopies> {
  const what = `verifying ${place.path}`;
  // The timeout assumes that the host flushes and hashes 5 MB/s or more, and is never less than two minutes.
  const deadline = Math.max(120, Math.ceil(download.bytes / 5e6));
  const [local, hashResult] = await Promise.all([
    download.sha256(),
    host.run(verifyBackupScript(place), { what, deadline }),
  ]);
  const remote = parseHostOutput(host, what, () => parseSizeAndHash(hashResult.stdout));
  if (remote.bytes !== download.bytes || remote.sha256 !== local) {
    const seen = `the local copy (${download.bytes} bytes, SHA-256 ${local}) differs from the file on the host (${remote.bytes} bytes, SHA-256 ${remote.sha256})`;
    const remedy = `Run the same command again. If the error repeats, check the disks of ${host.name} and of this machine.`;
    throw failedOn(host, what, seen, { remedy });
  }
  const [noHostCopy] = groupLinesByKey(hashResult.stdout).get("dropped") ?? [];
  return { sha256: local, ...(noHostCopy !== undefined && { noHostCopy }) };
}

/** Gives the host's copy, if any, its final name. Returns what the Pulumi state and the manifest say about the backup. */
export async function finalizeBackup(
  host: RemoteHost,
  place: BackupLocation,
  { archive, stored, bytes }: ReceivedFile,
  comparison: ComparedCopies,
): Promise<StoredCopy> {
  const hasHostCopy = comparison.noHostCopy === undefined;
  const options = { what: `renaming the finished backup to ${place.path}`, deadline: 60 };
  if (hasHostCopy) await host.run(finalizeBackupScript(place), options);
  return { path: hasHostCopy ? place.path : "", archive, ...comparison, bytes, ...(stored && { stored }) };
}

/** Returns the SHA-256 of an archive that the host did not store. @throws RemoteError if the host sent other bytes */
export async function verifyStreamed(host: RemoteHost, download: ReceivedFile): Promise<string> {
  const local = await download.sha256();
  if (groupLinesByKey(download.stderr).get("sha256")?.[0] === local) return local;
  const seen = "the local copy does not have the SHA-256 hash that the host reported";
  const remedy = `Run the same command again. If the error repeats, check the network connection to ${host.name}.`;
  throw failedOn(host, `verifying ${download.archive}`, seen, { remedy });
}

/** Checks that the local archive has as many entries as were counted on the host. @throws RemoteError */
export function checkCounts(
  host: RemoteHost,
  place: BackupLocation,
  local: Pick<ArchiveCounts, "entries" | "files">,
  remote: ArchiveCounts,
): void {
  if (local.entries === remote.entries && local.files === remote.files) return;
  const seen = `the downloaded archive has ${local.entries} entries (${local.files} files), but the original has ${remote.entries} entries (${remote.files} files)`;
  const remedy = `Run the same command again. If the error repeats, check ${host.name} for disk or network problems.`;
  throw failedOn(host, `verifying ${place.path}`, seen, { remedy });
}

/** Runs `work`. If it fails, deletes the unfinished backup from the host, provided that the host is reachable. */
export async function discardOnFailure<T>(host: RemoteHost, place: BackupLocation, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    await host
      .run(discardBackupScript(place), { what: `removing ${place.part}`, deadline: 30, ok: "any" })
      .catch(() => undefined);
    throw error;
  }
}

/** Runs `parse`, and converts a Refusal to a RemoteError that identifies the host and the action. */
export function parseHostOutput<T>(host: Pick<RemoteHost, "name">, what: string, parse: () => T, remedy?: string): T {
  const result = orRefusal(parse);
  if (result instanceof Refusal) throw failedOn(host, what, result.message, { remedy, cause: result });
  return result;
}
