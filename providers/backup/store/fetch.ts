/** Downloads a backup that a host has just created, verifies the copy, and gives both files their final names. */
import { join } from "node:path";
import type { StoredFile } from "../../formats/archive-entries.ts";
import type { BackupKind, BackupLocation } from "../../formats/backup-names.ts";
import { sh } from "../../formats/text/quote.ts";
import { RemoteError } from "../../remote/host/errors.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import type { BackupOptions } from "../apply-archive.ts";
import { type ReceivedFile, receiveFile } from "./receive.ts";
import { finalizeOnHost, storedBackup } from "./verify-copy.ts";

/**
 * Downloads a backup file whose size and hash on the host are given in `onHost`.
 * @param verify checks the copy and returns extra fields for its manifest. If it throws, the copy is discarded.
 * @throws RemoteError as `receiveFile` does, or if the size or hash differs; any error from `verify`
 */
export async function fetchBackup(
  host: RemoteHost,
  options: BackupOptions,
  kind: BackupKind,
  place: BackupLocation,
  onHost: { bytes: number; sha256: string },
  verify: (received: ReceivedFile) => Promise<object>,
): Promise<StoredFile & { path: string }> {
  const what = `copying ${place.path} to ${join(options.archive, host.name)}`;
  const delivery = {
    script: sh`cat -- ${place.part}`,
    what,
    announced: onHost.bytes,
    into: join(options.archive, host.name, place.file),
    encryption: options.encryption,
    log: options.log,
  };
  const received = await receiveFile(host, delivery, async (arrived) => {
    const [bytes, sha256] = [arrived.bytes, await arrived.sha256()];
    if (bytes !== onHost.bytes || sha256 !== onHost.sha256)
      throw new RemoteError({
        host: host.name,
        what,
        outcome: "failed",
        seen: `${bytes} bytes of sha256 ${sha256} came, announced were ${onHost.bytes} of ${onHost.sha256}`,
        remedy: "try again; if it happens again, look at that host's disk",
      });
    const extraFields = await verify(arrived);
    await finalizeOnHost(host, arrived, place);
    const encrypted =
      options.encryption === undefined ? {} : { encrypted: { recipient: options.encryption.recipient } };
    const takenAt = new Date().toISOString();
    return {
      format: 1,
      kind,
      host: host.name,
      run: options.run,
      ...storedBackup(place, arrived, sha256),
      takenAt,
      ...encrypted,
      ...extraFields,
    };
  });
  return storedBackup(place, received, onHost.sha256);
}
