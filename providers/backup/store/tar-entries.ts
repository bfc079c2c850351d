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
  readonly captured?: (path: string, content: Buffer) => void;
}

/**
 * Reads an uncompressed tar stream to its end. In file names, bytes that are not valid UTF-8 appear as U+FFFD.
 * @throws tar-stream's Error if the stream is truncated or is not a tar; Refusal for more than a million entries
 */
export async function readEntries(tarStream: Readable, listener: EntryListener): Promise<void> {
  const extractor = tar.extract();
  const readPromise = (async () => {
    let count = 0;
    for await (const entry of extractor) {
      if ((count += 1) > maxEntries)
        throw new Refusal("backup-altered", {
          summary: `The backup archive exceeds the limit of ${maxEntries} files and folders.`,
          details: "A normal master has far fewer files. The limit cannot be raised.",
          fix: "If you are taking a backup, remove unneeded files from the folders that are backed up. Otherwise, use another archive.",
        });
      listener.each(await readTarEntry(entry.header, entry as AsyncIterable<Buffer>, listener));
    }
  })();
  await Promise.all([pipeline(tarStream, extractor), readPromise]);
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
  const capturedChunks: Buffer[] = [];
  const isCaptured = type === "file" && listener.capture?.(path) === true;
  const { most: captureLimit = defaultCaptureBytes } = listener;
  let bytesSeen = 0;
  const onChunk = (chunk: Buffer) => {
    hash.update(chunk);
    if (isCaptured && bytesSeen < captureLimit) capturedChunks.push(chunk.subarray(0, captureLimit - bytesSeen));
    bytesSeen += chunk.length;
  };
  let isFullyRead = true;
  if (sparseSize === undefined) for await (const chunk of body) onChunk(chunk);
  else isFullyRead = await readSparseBody(body, sparseSize, onChunk);
  if (isCaptured) listener.captured?.(path, Buffer.concat(capturedChunks));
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

/**
 * Reads a file in GNU tar's sparse format 1.0: a block-padded map (the piece count, then each offset and size, one per
 * line), and then the pieces. Returns whether the whole file, with holes as zeros, was passed to `onChunk`.
 */
async function readSparseBody(
  body: AsyncIterable<Buffer>,
  realSize: number,
  onChunk: (chunk: Buffer) => void,
): Promise<boolean> {
  let sparseMap: number[] | undefined;
  let mapBytes = Buffer.alloc(0);
  let pieceIndex = 0;
  let position = 0;
  let pieceBytesLeft = 0;
  const isHashable = realSize <= maxSparseBytes;
  const emitZeros = async (endOffset: number) => {
    while (isHashable && position < endOffset) {
      const length = Math.min(zeroBlock.length, endOffset - position);
      onChunk(zeroBlock.subarray(0, length));
      position += length;
      await setImmediate();
    }
  };
  const emitData = async (bytes: Buffer) => {
    for (let unreadBytes = bytes; unreadBytes.length > 0;) {
      if (pieceBytesLeft === 0) {
        const [offset, size] = [sparseMap?.[1 + 2 * pieceIndex], sparseMap?.[2 + 2 * pieceIndex]];
        if (offset === undefined || size === undefined) return;
        await emitZeros(Math.min(offset, realSize));
        pieceIndex += 1;
        pieceBytesLeft = size;
        if (size === 0) continue;
      }
      const part = unreadBytes.subarray(0, pieceBytesLeft);
      if (isHashable) onChunk(part);
      position += part.length;
      pieceBytesLeft -= part.length;
      unreadBytes = unreadBytes.subarray(part.length);
    }
  };
  for await (const chunk of body) {
    if (sparseMap !== undefined) {
      await emitData(chunk);
      continue;
    }
    mapBytes = Buffer.concat([mapBytes, chunk]);
    const parsedMap = parseSparseMap(mapBytes);
    if (parsedMap === undefined) continue;
    sparseMap = parsedMap.map;
    await emitData(mapBytes.subarray(parsedMap.end));
  }
  await emitZeros(realSize);
  return isHashable;
}
const zeroBlock = Buffer.alloc(1 << 22);

/** Parses a sparse file's map of offsets and sizes, and finds where its data starts. Undefined if the map is cut off. */
function parseSparseMap(mapBytes: Buffer): { map: number[]; end: number } | undefined {
  const lines = mapBytes.toString("latin1").split("\n");
  const pieceCount = Number(lines[0]);
  if (lines.length < 2 * pieceCount + 2 || lines.length < 2) return undefined;
  const sparseMap = lines.slice(0, 1 + 2 * pieceCount).map(Number);
  const length = sumOf(lines.slice(0, 1 + 2 * pieceCount), (line) => line.length + 1);
  const dataOffset = Math.ceil(length / 512) * 512;
  return mapBytes.length < dataOffset ? undefined : { map: sparseMap, end: dataOffset };
}
