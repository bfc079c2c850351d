/** Downloads a backup that a host has just created, verifies the copy, and gives both files their final names. */
import { join } from "node:path";
import type { LocalBackup } from "../../formats/archive-entries.ts";
import type { BackupKind, BackupLocation } from "../../formats/backup-names.ts";
import { sh } from "../../formats/text/quote.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import type { BackupOptions } from "../apply-archive.ts";
import { type ReceivedFile, receiveFile } from "./receive.ts";
import { compareWithHost, finalizeOnHost, storedCopyOf } from "./verify-copy.ts";

/**
 * Compares the local copy with the host's, once, and returns their SHA-256.
 * @param hashLocalCopy replaces the calculation of the local hash, so that one pass over a large file can also check it
 */
export type CompareCopies = (hashLocalCopy?: () => Promise<string>) => Promise<string>;

export interface BackupToFetch {
  readonly kind: BackupKind;
  readonly location: BackupLocation;
  /** The file's size on the host. */
  readonly bytes: number;
  /** Checks the local copy, and returns extra manifest fields. It may call `compare`, which otherwise runs afterwards. */
  readonly verify: (localCopy: ReceivedFile, compare: CompareCopies) => Promise<object>;
}

/**
 * Downloads a backup file. If anything throws, the local copy is discarded.
 * @throws RemoteError if the transfer fails, or if the size or hash differs; any error from `verify`
 */
export async function fetchBackup(
  host: RemoteHost,
  options: BackupOptions,
  { kind, location, bytes, verify }: BackupToFetch,
): Promise<LocalBackup & { path: string }> {
  const transfer = {
    script: sh`cat -- ${location.part}`,
    what: `downloading ${location.path}`,
    announced: bytes,
    into: join(options.archive, host.name, location.file),
    encryption: options.encryption,
    owner: options.owner,
    log: options.log,
  };
  let sha256 = "";
  const localCopy = await receiveFile(host, transfer, async (download) => {
    let comparison: Promise<string> | undefined;
    const compare: CompareCopies = (hashLocalCopy = download.sha256) =>
      (comparison ??= compareWithHost(host, { bytes: download.bytes, sha256: hashLocalCopy }, location));
    const extraFields = await verify(download, compare);
    sha256 = await compare();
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
