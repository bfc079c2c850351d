/** Streams a host's output into a file of this machine, encrypted if so configured, and names it once proved. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { open, readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { RemoteError } from "../../remote/host/errors.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { type Encryption, encryptBytes } from "../../remote/machine/encryption.ts";
import { freeBytes, hashFile, makePrivateFolder, manifestPath, syncFolderOf, writeManifest } from "./local-archive.ts";
import { openArchive } from "./open-archive.ts";

export interface FileDelivery {
  /** Its standard output is the file. */
  readonly script: string;
  /** As a participle for messages: `copying /backup/…`. */
  readonly what: string;
  /** Bytes that the host announced. */
  readonly announced: number;
  /** Final name on this machine, without `.age`; its folder is made 0700. What had the name is replaced. */
  readonly into: string;
  readonly encryption?: Encryption | undefined;
  readonly say: (text: string) => void;
  /** Gets every plain byte too, and is ended with the last. */
  readonly tap?: Writable;
}

/** A file that arrived and has no final name yet. */
export interface ReceivedFile {
  /** Size of the plain bytes, as on the host. */
  readonly bytes: number;
  /** Their hash, hexadecimal: read back from the disk, or computed on the way if the file is encrypted. */
  readonly sha256: () => Promise<string>;
  /** Final name on this machine. */
  readonly archive: string;
  /** Size and hash of the encrypted file, if it is encrypted. */
  readonly stored?: { readonly bytes: number; readonly sha256: string };
  /** The plain bytes of the file as it lies here. */
  readonly open: () => Promise<Readable>;
  /** What the command said on standard error, its last 64 KiB. */
  readonly said: string;
}

/** How much more than announced is accepted: a host must not be able to fill this machine's disk. */
const toleratedBytes = (announced: number): number => announced * 1.2 + 65_536;
/** Bytes that stay free on this machine whatever is announced. */
const reservedBytes = 64 * 2 ** 20;
/** Bytes after which the free space is looked at again. */
const stride = 32 * 2 ** 20;

/**
 * The file gets its final name only when the command has succeeded and `seal` has returned.
 * @param seal proves what arrived, and returns its manifest; when it throws, the file is discarded
 * @throws RemoteError when the transfer broke, was cut off, or this machine could not write; Refusal when this machine
 *   lacks twice the room; what `seal` throws
 */
export async function receiveFile(
  host: RemoteHost,
  delivery: FileDelivery,
  seal: (arrival: ReceivedFile) => Promise<object>,
): Promise<ReceivedFile> {
  const archive = `${delivery.into}${delivery.encryption === undefined ? "" : ".age"}`;
  const part = `${archive}.part`;
  await makePrivateFolder(dirname(archive));
  await removeOldParts(archive);
  await checkRoomHere(dirname(archive), delivery);
  try {
    const arrival = await copy(host, delivery, archive, part);
    const manifest = await seal(arrival);
    await writeManifest(archive, manifest, () => rename(part, archive));
    await syncFolderOf(archive);
    return arrival;
  } finally {
    await rm(part, { force: true });
    await rm(`${manifestPath(archive)}.part`, { force: true });
  }
}

/** `<date>-<run>` of a backup's file, whole or not; undefined for any other name. */
const stampIn = (name: string): string | undefined =>
  /^.*-(\d{8}-[a-z0-9-]+)\.(?:tar|tar\.gz|db)(?:\.age)?(?:\.json)?(?:\.part)?$/.exec(name)?.[1];

/**
 * What a killed run left beside this archive. We hold the cluster's lock, so no other run is still writing these files;
 * this one may be writing others than the archive's own.
 */
async function removeOldParts(archive: string): Promise<void> {
  const [folder, own] = [dirname(archive), basename(archive)];
  const isOld = (name: string): boolean => name.startsWith(own) || ![undefined, stampIn(own)].includes(stampIn(name));
  const left = (await readdir(folder)).filter((name) => name.endsWith(".part") && isOld(name));
  await Promise.all(left.map((name) => rm(join(folder, name), { force: true })));
}

async function checkRoomHere(folder: string, delivery: FileDelivery): Promise<void> {
  const free = await freeBytes(folder);
  if (free < 2 * delivery.announced + reservedBytes)
    throw new Refusal(
      "no-room",
      `refusing to copy ${basename(delivery.into)} to ${folder}: ${megabytes(free)} free, twice its ${megabytes(delivery.announced)} and a reserve of ${megabytes(reservedBytes)} wanted; free some, or name another backup.archive`,
    );
}

async function copy(host: RemoteHost, delivery: FileDelivery, archive: string, part: string): Promise<ReceivedFile> {
  const fail = (seen: string, remedy: string, cause?: unknown) =>
    new RemoteError({ host: host.name, what: delivery.what, outcome: "failed", seen, remedy, cause });
  // At least 1 MB/s, and never less than ten minutes.
  const options = { what: delivery.what, deadline: Math.max(600, Math.ceil(delivery.announced / 1e6)), idle: 120 };
  const { stdout, done } = await host.stream(delivery.script, options);
  const { encryption } = delivery;
  // a plain copy is hashed from the disk later; an encrypted one has to be hashed on the way
  const plain = meter(encryption !== undefined);
  const kept = meter(true);
  const progress = everyFewSeconds(delivery, host.name);
  const sweepMemory = memorySweeper();
  let checkedAt = 0;
  async function* watched(): AsyncIterable<Uint8Array> {
    for await (const chunk of stdout as AsyncIterable<Buffer>) {
      plain.take(chunk);
      progress(plain.bytes());
      if (plain.bytes() > toleratedBytes(delivery.announced))
        throw fail(`more than 1.2 times the announced ${delivery.announced} bytes came`, "look at that host");
      if (plain.bytes() - checkedAt > stride) {
        checkedAt = plain.bytes();
        if ((await freeBytes(dirname(part))) < reservedBytes)
          throw fail(
            `this machine's disk is filling up: less than ${megabytes(reservedBytes)} are left below ${dirname(part)}`,
            "free some, or name another backup.archive",
          );
      }
      if (delivery.tap !== undefined && !isTaken(delivery.tap, chunk)) await roomIn(delivery.tap);
      sweepMemory(chunk.length);
      yield chunk;
    }
    delivery.tap?.end();
  }
  const stream = encryption === undefined ? watched() : kept.through(encryptBytes(watched(), encryption));
  const writing = writeFile(part, stream).finally(() => stdout.destroy());
  // The writer's error counts first: when writing fails, the host's command fails only because nobody reads on.
  const [written, ending] = await Promise.allSettled([writing, done]);
  if (written.status === "rejected" || ending.status === "rejected" || ending.value.code !== 0)
    delivery.tap?.destroy(new Error("the transfer broke"));
  // but what the host says of its own failure says more than that the stream ended
  if (ending.status === "fulfilled" && ending.value.code !== 0 && isHostsEnd(written))
    throw new RemoteError({
      host: host.name,
      what: delivery.what,
      outcome: "failed",
      seen: `exit ${ending.value.code}`,
      exit: ending.value.code,
      output: ending.value.stderr,
    });
  if (written.status === "rejected") {
    const reason: unknown = written.reason;
    if (reason instanceof RemoteError || reason instanceof Refusal) throw reason;
    if (ending.status === "rejected" && isHostsEnd(written)) throw ending.reason;
    const seen = reason instanceof Error ? escapeControls(reason.message) : String(reason);
    throw fail(seen, "see that this machine can write there, and has room", reason);
  }
  if (ending.status === "rejected") throw ending.reason;
  const stored = encryption === undefined ? {} : { stored: { bytes: kept.bytes(), sha256: kept.sha256() } };
  const opened = () => openArchive(part, { identity: encryption?.ownIdentity, encrypted: encryption !== undefined });
  let hash: Promise<string> | undefined;
  const sha256 = () => (hash ??= encryption === undefined ? hashFile(part) : Promise.resolve(plain.sha256()));
  return { bytes: plain.bytes(), sha256, archive, ...stored, open: opened, said: ending.value.stderr };
}

/** Writing did not fail, or only because its source ended. */
const isHostsEnd = (written: PromiseSettledResult<void>): boolean =>
  written.status === "fulfilled" ||
  written.reason instanceof RemoteError ||
  (written.reason as { code?: unknown }).code === "ERR_STREAM_PREMATURE_CLOSE";

/**
 * Writes a new file, 0600, to the disk, from two blocks in turn: while one is written, the other is filled. So the
 * pieces that SSH brings, 32 KiB each, can be freed at once by a minor garbage collection.
 */
async function writeFile(path: string, pieces: AsyncIterable<Uint8Array>): Promise<void> {
  const file = await open(path, "wx", 0o600);
  let [block, other] = [Buffer.allocUnsafe(blockSize), Buffer.allocUnsafe(blockSize)];
  let filled = 0;
  let last: Promise<unknown> = Promise.resolve();
  const flush = async () => {
    await last;
    last = file.appendFile(block.subarray(0, filled));
    // handled here too, in case that nothing awaits it any more
    last.catch(() => undefined);
    [block, other] = [other, block];
    filled = 0;
  };
  try {
    for await (const piece of pieces)
      for (let at = 0; at < piece.length;) {
        const part = piece.subarray(at, at + blockSize - filled);
        block.set(part, filled);
        filled += part.length;
        at += part.length;
        if (filled === blockSize) await flush();
      }
    await flush();
    await last;
    await file.sync();
  } finally {
    await last.catch(() => undefined);
    await file.close();
  }
}
const blockSize = 1 << 20;

/** Whether the reader of the tap is ready for more. */
function isTaken(tap: Writable, chunk: Uint8Array): boolean {
  if (tap.destroyed) throw tap.errored ?? new Error("nobody reads the archive any more");
  return tap.write(chunk);
}

/** Waits until the tap's reader is ready for more. @throws when the reader has given up */
async function roomIn(tap: Writable): Promise<void> {
  const over = new AbortController();
  try {
    await Promise.race([
      once(tap, "drain", { signal: over.signal }),
      once(tap, "close", { signal: over.signal }).then(() => {
        throw tap.errored ?? new Error("nobody reads the archive any more");
      }),
    ]);
  } finally {
    over.abort();
  }
}

/** Counts, and hashes where that is wanted. */
function meter(hashing: boolean) {
  const hash = createHash("sha256");
  let bytes = 0;
  const take = (chunk: Uint8Array) => {
    bytes += chunk.length;
    if (hashing) hash.update(chunk);
  };
  async function* through(source: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
    for await (const chunk of source) {
      take(chunk);
      yield chunk;
    }
  }
  return { take, through, bytes: () => bytes, sha256: () => hash.digest("hex") };
}

/** Says how far it is, every five seconds at most. */
function everyFewSeconds(delivery: FileDelivery, hostName: string): (size: number) => void {
  let last = performance.now();
  return (size) => {
    if (performance.now() - last < 5000) return;
    last = performance.now();
    const percent = Math.min(100, Math.floor((100 * size) / Math.max(1, delivery.announced)));
    delivery.say(
      `${hostName}: ${basename(delivery.into)}: ${megabytes(size)} of ${megabytes(delivery.announced)} copied (${percent} %)`,
    );
  };
}

/** As one reads sizes: `0.3 MB`, `120 MB`. */
export function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(bytes < 9.95e6 ? 1 : 0)} MB`;
}

/**
 * The buffers of ssh2 lie outside V8's heap, and V8 lets 64 MiB of them gather before it frees any: more than a copy
 * may take. A minor garbage collection now and then, of about a millisecond, keeps that low. Node has no public call
 * for it; where the flag does not work, nothing happens.
 */
type Collector = (options: { type: "minor" }) => void;

function collector(): Collector {
  try {
    setFlagsFromString("--expose-gc");
    const collect: unknown = runInNewContext("globalThis.gc");
    return typeof collect === "function" ? (collect as Collector) : () => undefined;
  } catch {
    return () => undefined;
  } finally {
    setFlagsFromString("--no-expose-gc");
  }
}
const collectGarbage = collector();

/** Bytes between two collections. */
const bytesBetween = 4 * 2 ** 20;

/** Call the result with the size of each buffer that was used. */
function memorySweeper(): (bytes: number) => void {
  let passed = 0;
  return (bytes) => {
    passed += bytes;
    if (passed < bytesBetween) return;
    passed = 0;
    collectGarbage({ type: "minor" });
  };
}
