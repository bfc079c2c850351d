/** Streams a host's output into a local file, optionally encrypted. The file gets its final name once verified. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { open, readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { LocalBackup } from "../../formats/archive-entries.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { RemoteError, failedOn } from "../../remote/host/errors.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { type EncryptionKeys, encryptBytes } from "../../remote/machine/encryption.ts";
import type { SetOwner } from "../owner.ts";
import {
  freeBytes,
  hashFile,
  makePrivateFolder,
  manifestPath,
  partPath,
  syncFolderOf,
  writeManifest,
} from "./local-archive.ts";
import { openArchive } from "./open-archive.ts";

export interface FileTransfer {
  /** The script that prints the file's content to stdout. */
  readonly script: string;
  /** What the transfer does, for error messages, such as `downloading /backup/…`. */
  readonly what: string;
  /** The size in bytes that the host reported in advance. */
  readonly announced: number;
  /** The final local path, without `.age`. Its folder gets mode 0700, and an existing file is replaced. */
  readonly into: string;
  readonly encryption?: EncryptionKeys | undefined;
  /** It is recorded in the manifest. */
  readonly owner?: SetOwner | undefined;
  readonly log: (text: string) => void;
  /** An extra stream that receives a copy of all unencrypted bytes, and is ended after the last byte. */
  readonly tap?: Writable;
}

/** A downloaded file that still has its temporary name. It gets the path `archive` once it is verified. */
export interface ReceivedFile extends Readonly<Omit<LocalBackup, "sha256">> {
  /** Returns the hash of the unencrypted bytes. For an encrypted file, it was computed during the download. */
  readonly sha256: () => Promise<string>;
  /** Opens the local file and streams its unencrypted bytes. */
  readonly open: () => Promise<Readable>;
  /** The last 64 KiB of the command's stderr. */
  readonly stderr: string;
}

/** The download size is limited, so that a host cannot fill the local disk. */
const maxAcceptedBytes = (expectedBytes: number): number => expectedBytes * 1.2 + 65_536;
/** Free disk space is checked again each time this many bytes have arrived. */
const bytesPerDiskCheck = 32 * 2 ** 20;

/**
 * Downloads a file. It gets its final name only after the command has succeeded and `verify` has returned.
 * @param verify checks the download, and returns its manifest and the result. If it throws, the file is discarded.
 * @throws RemoteError if the transfer or a local write fails; Refusal if less than twice the file's size is free
 */
export async function receiveFile<T>(
  host: RemoteHost,
  transfer: FileTransfer,
  verify: (download: ReceivedFile) => Promise<{ manifest: object; result: T }>,
): Promise<T> {
  const archive = `${transfer.into}${transfer.encryption === undefined ? "" : ".age"}`;
  const part = partPath(archive, transfer.owner);
  await makePrivateFolder(dirname(archive));
  await removePartialFiles(archive, transfer.owner);
  await requireLocalSpace(dirname(archive), transfer.into, transfer.announced);
  try {
    const { manifest, result } = await verify(await downloadToFile(host, transfer, archive, part));
    await writeManifest(archive, manifest, () => rename(part, archive), transfer.owner);
    await syncFolderOf(archive);
    return result;
  } finally {
    await rm(part, { force: true });
    await rm(partPath(manifestPath(archive), transfer.owner), { force: true });
  }
}

/** Extracts `<date>-<run>` from the name of a finished or partial backup file. Undefined for any other name. */
const backupSetIdOf = (name: string): string | undefined =>
  /^.*-(\d{8}-[a-z0-9-]+)\.(?:tar|tar\.gz|db|json\.gz)(?:\.age)?(?:\.json)?(?:\.[0-9a-f]{16})?(?:\.part)?$/.exec(
    name,
  )?.[1];

/**
 * Deletes the partial files that a killed run left in this folder. We hold the cluster's lock, so no other run of
 * this cluster is writing them. This run's other partial files are kept, because they may still be in use.
 */
async function removePartialFiles(archive: string, owner: SetOwner | undefined): Promise<void> {
  const [folder, ownName] = [dirname(archive), basename(archive)];
  const isLeftover = (name: string): boolean =>
    name.startsWith(ownName) || ![undefined, backupSetIdOf(ownName)].includes(backupSetIdOf(name));
  const isOwnPart = (name: string): boolean =>
    name.endsWith(".part") && [undefined, owner?.id].includes(/\.([0-9a-f]{16})\.part$/.exec(name)?.[1]);
  const leftoverFiles = (await readdir(folder)).filter((name) => isOwnPart(name) && isLeftover(name));
  await Promise.all(leftoverFiles.map((name) => rm(join(folder, name), { force: true })));
}

async function downloadToFile(
  host: RemoteHost,
  transfer: FileTransfer,
  archive: string,
  part: string,
): Promise<ReceivedFile> {
  const transferError = (problem: string, remedy: string, cause?: unknown) =>
    failedOn(host, transfer.what, problem, { remedy, cause });
  // The timeout assumes at least 1 MB/s, and is never less than ten minutes.
  const options = { what: transfer.what, deadline: Math.max(600, Math.ceil(transfer.announced / 1e6)), idle: 120 };
  const { stdout, done } = await host.stream(transfer.script, options);
  const { encryption } = transfer;
  // An unencrypted file is hashed from disk later. If it is encrypted, its content must be hashed during the download.
  const plainCounter = byteCounter(encryption !== undefined);
  const diskCounter = byteCounter(true);
  const reportProgress = progressReporter(transfer, host.name);
  let bytesAtDiskCheck = 0;
  async function* checkedChunks(): AsyncIterable<Uint8Array> {
    for await (const chunk of plainCounter.through(stdout)) {
      reportProgress(plainCounter.bytes());
      if (plainCounter.bytes() > maxAcceptedBytes(transfer.announced))
        throw transferError(
          `${host.name} sent over 20% more data than the expected ${transfer.announced} bytes, so the download was stopped`,
          `Run the same command again. If the error repeats, check whether a process on ${host.name} keeps writing to the data being backed up.`,
        );
      if (plainCounter.bytes() - bytesAtDiskCheck > bytesPerDiskCheck) {
        bytesAtDiskCheck = plainCounter.bytes();
        if ((await freeBytes(dirname(part))) < localReserveBytes)
          throw transferError(
            `less than ${formatMB(localReserveBytes)} of disk space is left in ${dirname(part)} on the local machine`,
            freeSpaceAdvice,
          );
      }
      if (transfer.tap !== undefined) await writeToTap(transfer.tap, chunk);
      yield chunk;
    }
    transfer.tap?.end();
  }
  const stream =
    encryption === undefined ? checkedChunks() : diskCounter.through(encryptBytes(checkedChunks(), encryption));
  const writePromise = writeChunks(part, stream).finally(() => stdout.destroy());
  // Wait for both results. A failed local write also makes the host's command fail, so it is the error to report.
  const [writeResult, exitResult] = await Promise.allSettled([writePromise, done]);
  if (writeResult.status === "rejected" || exitResult.status === "rejected" || exitResult.value.code !== 0)
    transfer.tap?.destroy(new Error("the download was interrupted"));
  // The host's exit status is more useful than a write error that only says that the stream ended.
  if (exitResult.status === "fulfilled" && exitResult.value.code !== 0 && hasNoLocalWriteError(writeResult))
    throw failedOn(host, transfer.what, `exit code ${exitResult.value.code}`, {
      exit: exitResult.value.code,
      output: exitResult.value.stderr,
      remedy: `Fix the problem on ${host.name}, then run the same command again.`,
    });
  if (writeResult.status === "rejected") {
    const reason: unknown = writeResult.reason;
    if (reason instanceof RemoteError || reason instanceof Refusal) throw reason;
    if (exitResult.status === "rejected" && hasNoLocalWriteError(writeResult)) throw exitResult.reason;
    const problem = reason instanceof Error ? escapeControls(reason.message) : String(reason);
    throw transferError(
      problem,
      `Check that ${dirname(part)} on the local machine is writable and has enough disk space.`,
      reason,
    );
  }
  if (exitResult.status === "rejected") throw exitResult.reason;
  const stored =
    encryption === undefined ? {} : { stored: { bytes: diskCounter.bytes(), sha256: diskCounter.sha256() } };
  const openCopy = () => openArchive(part, { identity: encryption?.runSecretKey, encrypted: encryption !== undefined });
  let hash: Promise<string> | undefined;
  const sha256 = () => (hash ??= encryption === undefined ? hashFile(part) : Promise.resolve(plainCounter.sha256()));
  return { bytes: plainCounter.bytes(), sha256, archive, ...stored, open: openCopy, stderr: exitResult.value.stderr };
}

/** Checks that the local write succeeded, or failed only because the host's stream ended. */
const hasNoLocalWriteError = (writeResult: PromiseSettledResult<void>): boolean =>
  writeResult.status === "fulfilled" ||
  writeResult.reason instanceof RemoteError ||
  (writeResult.reason as { code?: unknown }).code === "ERR_STREAM_PREMATURE_CLOSE";

const tapClosedError = (): Error =>
  new Error("the local machine stopped processing the archive in the middle of the download");

async function writeToTap(tap: Writable, chunk: Uint8Array): Promise<void> {
  if (tap.destroyed) throw tap.errored ?? tapClosedError();
  if (tap.write(chunk)) return;
  const abortController = new AbortController();
  try {
    await Promise.race([
      once(tap, "drain", { signal: abortController.signal }),
      once(tap, "close", { signal: abortController.signal }).then(() => {
        throw tap.errored ?? tapClosedError();
      }),
    ]);
  } finally {
    abortController.abort();
  }
}

/** Counts, and if needed hashes, the chunks that pass `through` it. */
export function byteCounter(needsHash: boolean) {
  const hash = createHash("sha256");
  let bytes = 0;
  async function* through(source: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
    for await (const chunk of source) {
      bytes += chunk.length;
      if (needsHash) hash.update(chunk);
      yield chunk;
    }
  }
  return { through, bytes: () => bytes, sha256: () => hash.digest("hex") };
}

/** Returns a function that reports progress, at most once every five seconds. */
function progressReporter(transfer: FileTransfer, hostName: string): (size: number) => void {
  let last = performance.now();
  return (size) => {
    if (performance.now() - last < 5000) return;
    last = performance.now();
    const percent = Math.min(100, Math.floor((100 * size) / Math.max(1, transfer.announced)));
    transfer.log(
      `${hostName}: downloading ${basename(transfer.into)}, ${formatMB(size)} of ${formatMB(transfer.announced)} (${percent}%)`,
    );
  };
}

const localReserveBytes = 64 * 2 ** 20;
const freeSpaceAdvice = "Free some disk space, or set `backup.archive` to a folder on another disk.";

export async function requireLocalSpace(
  folder: string,
  file: string,
  bytes: number,
  action = "Downloading",
): Promise<void> {
  const availableBytes = await freeBytes(folder);
  if (availableBytes < 2 * bytes + localReserveBytes)
    throw new Refusal("disk-space", {
      summary: `There is not enough disk space in ${folder} on this machine.`,
      details: `${action} ${basename(file)} (${formatMB(bytes)}) needs twice its size plus a reserve of ${formatMB(localReserveBytes)}. Only ${formatMB(availableBytes)} is free.`,
      fix: freeSpaceAdvice,
    });
}

/** Writes a new file (mode 0600) with bounded memory, and flushes it to the disk. */
export async function writeChunks(path: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  const file = await open(path, "wx", 0o600);
  await pipeline(chunks, file.createWriteStream({ flush: true, highWaterMark: 2 ** 20 }));
}

export function formatMB(bytes: number): string {
  return `${(bytes / 1e6).toFixed(bytes < 9.95e6 ? 1 : 0)} MB`;
}
