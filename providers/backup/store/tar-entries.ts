/** Lists a tar archive in one pass, without extracting it: names, types, owners, modes and each file's SHA-256. */
import { createHash } from "node:crypto";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setImmediate } from "node:timers/promises";
import tar from "tar-stream";
import type { ArchiveEntry } from "../../formats/archive-entries.ts";
import { sumOf } from "../../formats/collections.ts";
import { Refusal } from "../../formats/text/refusal.ts";

/** No real master has this many files. The limit keeps a malicious archive from exhausting local memory. */
const maxEntries = 1_000_000;
/** Sparse files up to this size in bytes, including holes, are hashed. Larger ones are listed without a hash. */
const maxSparseBytes = 2 ** 36;
const defaultCaptureBytes = 4096;

export interface EntryListener {
  /** Called for each entry, in archive order. */
  readonly each: (entry: ArchiveEntry) => void;
  /** Selects the files whose content is passed to `captured`. */
  readonly capture?: (path: string) => boolean;
  /** The maximum bytes to capture from each file, by default 4 KiB. */
  readonly most?: number;
  readonly captured?: (path: string, text: string) => void;
}

/**
 * Reads an uncompressed tar stream to its end. In file names, bytes that are not valid UTF-8 appear as U+FFFD.
 * @throws tar-stream's Error if the stream is truncated or is not a tar; Refusal for more than a million entries
 */
export async function readEntries(plain: Readable, listener: EntryListener): Promise<void> {
  const extract = tar.extract();
  const reading = (async () => {
    let count = 0;
    for await (const entry of extract) {
      if ((count += 1) > maxEntries)
        throw new Refusal("backup-altered", `the archive holds more than ${maxEntries} entries`);
      listener.each(await readTarEntry(entry.header, entry as AsyncIterable<Buffer>, listener));
    }
  })();
  await Promise.all([pipeline(plain, extract), reading]);
}

const entryTypes: Readonly<Record<string, ArchiveEntry["type"]>> = {
  file: "file",
  "contiguous-file": "file",
  directory: "folder",
  symlink: "symlink",
  link: "link",
};

async function readTarEntry(
  header: tar.Header,
  body: AsyncIterable<Buffer>,
  listener: EntryListener,
): Promise<ArchiveEntry> {
  const pax = header.pax as Readonly<Record<string, string>> | null | undefined;
  const path = (pax?.["GNU.sparse.name"] ?? header.name).replace(/\/+$/, "");
  const type = entryTypes[header.type] ?? "other";
  const sparseSize = pax?.["GNU.sparse.realsize"] === undefined ? undefined : Number(pax["GNU.sparse.realsize"]);
  const hash = createHash("sha256");
  const text: Buffer[] = [];
  const isCaptured = type === "file" && listener.capture?.(path) === true;
  const { most = defaultCaptureBytes } = listener;
  let bytesSeen = 0;
  const onChunk = (chunk: Buffer) => {
    hash.update(chunk);
    if (isCaptured && bytesSeen < most) text.push(chunk.subarray(0, most - bytesSeen));
    bytesSeen += chunk.length;
  };
  const isFullyRead =
    sparseSize === undefined ? await readPlainBody(body, onChunk) : await readSparseBody(body, sparseSize, onChunk);
  if (isCaptured) listener.captured?.(path, Buffer.concat(text).toString("latin1"));
  return {
    path,
    type,
    mode: (header.mode & 0o7777).toString(8).padStart(4, "0"),
    uid: header.uid,
    gid: header.gid,
    size: type === "file" ? (sparseSize ?? header.size) : 0,
    ...(type === "file" && isFullyRead ? { sha256: hash.digest("hex") } : {}),
    ...(type === "symlink" || type === "link" ? { target: header.linkname } : {}),
  };
}

async function readPlainBody(body: AsyncIterable<Buffer>, onChunk: (chunk: Buffer) => void): Promise<boolean> {
  for await (const chunk of body) onChunk(chunk);
  return true;
}

/**
 * Reads a file in GNU tar's sparse format 1.0: a block-padded map (the piece count, then each offset and size, one per
 * line), and then the pieces. Returns whether the whole file, with holes as zeros, was passed to `onChunk`.
 */
async function readSparseBody(
  body: AsyncIterable<Buffer>,
  realSize: number,
  onChunk: (chunk: Buffer) => void,
): Promise<boolean> {
  let map: number[] | undefined;
  let mapBytes = Buffer.alloc(0);
  let piece = 0;
  let position = 0;
  let leftInPiece = 0;
  const isHashable = realSize <= maxSparseBytes;
  const emitZeros = async (upTo: number) => {
    while (isHashable && position < upTo) {
      const length = Math.min(zeroBlock.length, upTo - position);
      onChunk(zeroBlock.subarray(0, length));
      position += length;
      await setImmediate();
    }
  };
  const emitData = async (bytes: Buffer) => {
    for (let rest = bytes; rest.length > 0;) {
      if (leftInPiece === 0) {
        const [offset, size] = [map?.[1 + 2 * piece], map?.[2 + 2 * piece]];
        if (offset === undefined || size === undefined) return;
        await emitZeros(Math.min(offset, realSize));
        piece += 1;
        leftInPiece = size;
        if (size === 0) continue;
      }
      const part = rest.subarray(0, leftInPiece);
      if (isHashable) onChunk(part);
      position += part.length;
      leftInPiece -= part.length;
      rest = rest.subarray(part.length);
    }
  };
  for await (const chunk of body) {
    if (map !== undefined) {
      await emitData(chunk);
      continue;
    }
    mapBytes = Buffer.concat([mapBytes, chunk]);
    const parsed = parseSparseMap(mapBytes);
    if (parsed === undefined) continue;
    map = parsed.map;
    await emitData(mapBytes.subarray(parsed.end));
  }
  await emitZeros(realSize);
  return isHashable;
}
const zeroBlock = Buffer.alloc(1 << 22);

/** Parses a sparse file's map of offsets and sizes, and finds where its data starts. Undefined if the map is cut off. */
function parseSparseMap(mapBytes: Buffer): { map: number[]; end: number } | undefined {
  const lines = mapBytes.toString("latin1").split("\n");
  const pieces = Number(lines[0]);
  if (lines.length < 2 * pieces + 2 || lines.length < 2) return undefined;
  const map = lines.slice(0, 1 + 2 * pieces).map(Number);
  const length = sumOf(lines.slice(0, 1 + 2 * pieces), (line) => line.length + 1);
  const end = Math.ceil(length / 512) * 512;
  return mapBytes.length < end ? undefined : { map, end };
}
