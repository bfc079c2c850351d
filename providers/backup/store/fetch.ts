/** Downloads a backup that a host has just created, verifies the copy, and gives both files their final names. */
import { join } from "node:path";
import { downloadBackupScript } from "../../cluster/archive/shell.ts";
import type { BackupKind, BackupLocation } from "../../formats/backup-names.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import type { BackupOptions } from "../apply-archive.ts";
import type { StoredCopy } from "../snapshot-record.ts";
import { type ReceivedFile, receiveFile } from "./receive.ts";
import { type ComparedCopies, compareWithHost, finalizeBackup } from "./verify-copy.ts";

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
    ...options,
    script: downloadBackupScript(location),
    what: `downloading ${location.path}`,
    announced: bytes,
    into: join(options.archive, host.name, location.file),
  };
  return receiveFile(host, transfer, async (download) => {
    let comparison: Promise<ComparedCopies> | undefined;
    const compareOnce = (sha256 = download.sha256): Promise<ComparedCopies> =>
      (comparison ??= compareWithHost(host, { bytes: download.bytes, sha256 }, location));
    const extraFields = await verify(download, async (hashLocalCopy) => (await compareOnce(hashLocalCopy)).sha256);
    const copy = await finalizeBackup(host, location, download, await compareOnce());
    const manifest = {
      format: 1,
      kind,
      host: host.name,
      run: options.run,
      ...copy,
      takenAt: new Date().toISOString(),
      encrypted: options.encryption && { recipient: options.encryption.recipient },
      ...extraFields,
    };
    return { manifest, result: copy };
  });
}
