/** Downloads a backup that a host has just created, verifies the copy, and gives both files their final names. */
import { join } from "node:path";
import type { LocalBackup } from "../../formats/archive-entries.ts";
import type { BackupKind, BackupLocation } from "../../formats/backup-names.ts";
import { sh } from "../../formats/text/quote.ts";
import { RemoteError } from "../../remote/host/errors.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import type { BackupOptions } from "../apply-archive.ts";
import { type ReceivedFile, receiveFile } from "./receive.ts";
import { finalizeOnHost, storedCopyOf } from "./verify-copy.ts";

/**
 * Downloads a backup file. `expected` is its size and hash on the host. `verify` checks the local copy and returns
 * extra manifest fields. If it throws, the copy is discarded.
 * @throws RemoteError if the transfer fails, or if the size or hash differs; any error from `verify`
 */
export async function fetchBackup(
  host: RemoteHost,
  options: BackupOptions,
  kind: BackupKind,
  location: BackupLocation,
  expected: { bytes: number; sha256: string },
  verify: (localCopy: ReceivedFile) => Promise<object>,
): Promise<LocalBackup & { path: string }> {
  const what = `downloading ${location.path}`;
  const transfer = {
    script: sh`cat -- ${location.part}`,
    what,
    announced: expected.bytes,
    into: join(options.archive, host.name, location.file),
    encryption: options.encryption,
    log: options.log,
  };
  const localCopy = await receiveFile(host, transfer, async (download) => {
    const [bytes, sha256] = [download.bytes, await download.sha256()];
    if (bytes !== expected.bytes || sha256 !== expected.sha256)
      throw new RemoteError({
        host: host.name,
        what,
        outcome: "failed",
        seen: `received ${bytes} bytes with SHA-256 ${sha256}, but expected ${expected.bytes} bytes with SHA-256 ${expected.sha256}`,
        remedy: `Run the same command again. If the error repeats, check the disk of ${host.name} and the local disk that holds ${options.archive}.`,
      });
    const extraFields = await verify(download);
    await finalizeOnHost(host, download, location);
    const encryptionFields =
      options.encryption === undefined ? {} : { encrypted: { recipient: options.encryption.recipient } };
    const takenAt = new Date().toISOString();
    return {
      format: 1,
      kind,
      host: host.name,
      run: options.run,
      ...storedCopyOf(location, download, sha256),
      takenAt,
      ...encryptionFields,
      ...extraFields,
    };
  });
  return storedCopyOf(location, localCopy, expected.sha256);
}
