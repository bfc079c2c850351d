/** Downloads a backup that a host has just created, verifies the copy, and gives both files their final names. */
import { join } from "node:path";
import type { LocalBackup } from "../../formats/archive-entries.ts";
import type { BackupKind, BackupLocation } from "../../formats/backup-names.ts";
import { sh } from "../../formats/text/quote.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import type { BackupOptions } from "../apply-archive.ts";
import { type ReceivedFile, receiveFile } from "./receive.ts";
import { compareWithHost, finalizeOnHost, storedCopyOf } from "./verify-copy.ts";

export interface BackupToFetch {
  readonly kind: BackupKind;
  readonly location: BackupLocation;
  /** The file's size on the host. */
  readonly bytes: number;
  /** Replaces the calculation of the local copy's SHA-256, so that one pass over a large file can also check it. */
  readonly hash?: (localCopy: ReceivedFile) => Promise<string>;
  /** Checks the local copy once it matches the host's, and returns extra manifest fields. */
  readonly verify: (localCopy: ReceivedFile, sha256: string) => Promise<object>;
}

/**
 * Downloads a backup file. If anything throws, the local copy is discarded.
 * @throws RemoteError if the transfer fails, or if the size or hash differs; any error from `verify`
 */
export async function fetchBackup(
  host: RemoteHost,
  options: BackupOptions,
  { kind, location, bytes, hash = (localCopy) => localCopy.sha256(), verify }: BackupToFetch,
): Promise<LocalBackup & { path: string }> {
  const transfer = {
    script: sh`cat -- ${location.part}`,
    what: `downloading ${location.path}`,
    announced: bytes,
    into: join(options.archive, host.name, location.file),
    encryption: options.encryption,
    log: options.log,
  };
  let sha256 = "";
  const localCopy = await receiveFile(host, transfer, async (download) => {
    sha256 = await compareWithHost(host, { bytes: download.bytes, sha256: () => hash(download) }, location);
    const extraFields = await verify(download, sha256);
    await finalizeOnHost(host, location);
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
  return storedCopyOf(location, localCopy, sha256);
}
