/** Verifies a downloaded snapshot: by the host's hash, by its own checksum, and by a test restore. */
import { createHash } from "node:crypto";
import type { TestRestore } from "../../backup/snapshot-record.ts";
import type { CompareCopies } from "../../backup/store/fetch.ts";
import { streamFromAsync } from "../../backup/store/open-archive.ts";
import type { ReceivedFile } from "../../backup/store/receive.ts";
import type { BackupLocation } from "../../formats/backup-names.ts";
import { RemoteError, failedOn } from "../../remote/host/errors.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { deferred } from "../../remote/ssh/deferred.ts";
import { type TestRestoreOptions, testRestore } from "./apply-test-restore.ts";

/**
 * Each check takes tens of seconds for a large snapshot, so they overlap. This process first sends the file to the test
 * restore, and hashes it while etcdctl works.
 * @throws RemoteError if a check fails. A difference from the host's copy explains the other failures, so it is first.
 */
export async function verifyAndRestore(
  host: RemoteHost,
  location: BackupLocation,
  localCopy: Pick<ReceivedFile, "bytes" | "open">,
  compare: CompareCopies,
  options: Omit<TestRestoreOptions, "open" | "bytes">,
): Promise<TestRestore> {
  const sending = deferred<undefined>();
  const endSending = (): void => sending.resolve(undefined);
  const open = () => streamFromAsync(localCopy.open).once("close", endSending);
  const restore = testRestore({ ...options, open, bytes: localCopy.bytes }).finally(endSending);
  const inspection = sending.promise.then(async () =>
    inspectSnapshot((await localCopy.open()) as AsyncIterable<Buffer>),
  );
  const comparison = compare(async () => (await inspection).sha256);
  await Promise.allSettled([comparison, inspection, restore]);
  await comparison;
  const { problem } = await inspection;
  if (problem !== undefined) throw damagedSnapshotError(host, location.path, problem);
  return restore;
}

const trailerBytes = 32;

/** Returns the file's SHA-256, and what is wrong with it. A valid snapshot has whole database pages, then their hash. */
export async function inspectSnapshot(bytes: AsyncIterable<Buffer>): Promise<{ sha256: string; problem?: string }> {
  const hash = createHash("sha256");
  let size = 0;
  let trailer = Buffer.alloc(0);
  for await (const chunk of bytes) {
    size += chunk.length;
    const unhashedBytes = Buffer.concat([trailer, chunk]);
    trailer = unhashedBytes.subarray(-trailerBytes);
    hash.update(unhashedBytes.subarray(0, unhashedBytes.length - trailer.length));
  }
  const [storedHash, computedHash] = [trailer.toString("hex"), hash.copy().digest("hex")];
  const sha256 = hash.update(trailer).digest("hex");
  if (size < 1024 || size % 512 !== trailerBytes)
    return { sha256, problem: `The file has ${size} bytes, which is not a possible size for a complete snapshot.` };
  if (storedHash === computedHash) return { sha256 };
  const problem = `The checksum at the end of the file is ${storedHash}, but the SHA-256 of its content is ${computedHash}.`;
  return { sha256, problem };
}

const damagedSnapshotError = (host: RemoteHost, path: string, problem: string): RemoteError =>
  failedOn(host, `verifying the snapshot ${path}`, "the file on that host is damaged", {
    details: problem,
    remedy: `Run the same command again to take a new snapshot. If the error repeats, check the disk of ${host.name}.`,
  });
