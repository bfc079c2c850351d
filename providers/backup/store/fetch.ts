/** Downloads a backup that a host has just created, verifies the copy, and gives both files their final names. */
import { join } from "node:path";
import { downloadBackupScript } from "../../cluster/archive/shell.ts";
import type { BackupKind, BackupLocation } from "../../formats/backup-names.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import type { BackupOptions } from "../apply-archive.ts";
import type { StoredCopy } from "../snapshot-record.ts";
import { type ReceivedFile, receiveFile } from "./receive.ts";
import { type ComparedCopies, compareWithHost, finalizeOnHost, storedCopyOf } from "./verify-copy.ts";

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
): Promise<StoredCopy> {
  const transfer = {
    script: downloadBackupScript(location),
    what: `downloading ${location.path}`,
    announced: bytes,
    into: join(options.archive, host.name, location.file),
    encryption: options.encryption,
    owner: options.owner,
    log: options.log,
  };
  let result: ComparedCopies = { sha256: "" };
  const localCopy = await receiveFile(host, transfer, async (download) => {
    let comparison: Promise<ComparedCopies> | undefined;
    const compare: CompareCopies = async (sha256 = download.sha256) => {
      result = await (comparison ??= compareWithHost(host, { bytes: download.bytes, sha256 }, location));
      return result.sha256;
    };
    const extraFields = await verify(download, compare);
    await compare();
    await finalizeOnHost(host, location, result);
    const encryptionFields =
      options.encryption === undefined ? {} : { encrypted: { recipient: options.encryption.recipient } };
    const takenAt = new Date().toISOString();
    return {
      format: 1,
      kind,
      host: host.name,
      run: options.run,
      ...storedCopyOf(location, download, result),
      takenAt,
      ...encryptionFields,
      ...extraFields,
    };
  });
  return storedCopyOf(location, localCopy, result);
}
