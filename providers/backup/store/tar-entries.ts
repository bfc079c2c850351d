/** Lists a tar archive in one pass, without extracting it: names, types, owners, modes and each file's SHA-256. */
import { createHash } from "node:crypto";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setImmediate } from "node:timers/promises";
import tar from "tar-stream";
import type { ArchiveEntry } from "../../formats/archive-entries.ts";
import { sumOf } from "../../formats/collections.ts";
import { Refusal } from "../../formats/text/refusal.ts";

/** No master has this many files. The limit keeps a malicious archive from exhausting local memory. */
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
  const read = (async () => {
    let count = 0;
    for await (const entry of extract) {
      if ((count += 1) > maxEntries)
        throw new Refusal("backup-altered", `the archive holds more than ${maxEntries} entries`);
      listener.each(await archiveEntry(entry.header, entry as AsyncIterable<Buffer>, listener));
    }
  })();
  await Promise.all([pipeline(plain, extract), read]);
}

const entryTypes: Readonly<Record<string, ArchiveEntry["type"]>> = {
  file: "file",
  "contiguous-file": "file",
  directory: "folder",
  symlink: "symlink",
  link: "link",
};

async function archiveEntry(
  header: tar.Header,
  body: AsyncIterable<Buffer>,
  listener: EntryListener,
): Promise<ArchiveEntry> {
  const pax = header.pax as Readonly<Record<string, string>> | null | undefined;
  const path = (pax?.["GNU.sparse.name"] ?? header.name).replace(/\/+$/, "");
  const type = entryTypes[header.type] ?? "other";
  const sparse = pax?.["GNU.sparse.realsize"] === undefined ? undefined : Number(pax["GNU.sparse.realsize"]);
  const hash = createHash("sha256");
  const text: Buffer[] = [];
  const wanted = type === "file" && listener.capture?.(path) === true;
  const { most = defaultCaptureBytes } = listener;
  let kept = 0;
  const take = (chunk: Buffer) => {
    hash.update(chunk);
    if (wanted && kept < most) text.push(chunk.subarray(0, most - kept));
    kept += chunk.length;
  };
  const whole = sparse === undefined ? await plainBody(body, take) : await sparseBody(body, sparse, take);
  if (wanted) listener.captured?.(path, Buffer.concat(text).toString("latin1"));
  return {
    path,
    type,
    mode: (header.mode & 0o7777).toString(8).padStart(4, "0"),
    uid: header.uid,
    gid: header.gid,
    size: type === "file" ? (sparse ?? header.size) : 0,
    ...(type === "file" && whole ? { sha256: hash.digest("hex") } : {}),
    ...(type === "symlink" || type === "link" ? { target: header.linkname } : {}),
  };
}

async function plainBody(body: AsyncIterable<Buffer>, take: (chunk: Buffer) => void): Promise<boolean> {
  for await (const chunk of body) take(chunk);
  return true;
}

/**
 * Reads GNU tar's sparse format 1.0: a map of decimal lines (the number of pieces, then each offset and size), padded
 * to whole blocks, and then the pieces. Returns whether the whole file, with holes as zeros, was passed to `take`.
 */
async function sparseBody(
  body: AsyncIterable<Buffer>,
  realSize: number,
  take: (chunk: Buffer) => void,
): Promise<boolean> {
  let map: number[] | undefined;
  let head = Buffer.alloc(0);
  let piece = 0;
  let at = 0;
  let left = 0;
  const fits = realSize <= maxSparseBytes;
  const zeros = async (upTo: number) => {
    while (fits && at < upTo) {
      const length = Math.min(zeroBlock.length, upTo - at);
      take(zeroBlock.subarray(0, length));
      at += length;
      await setImmediate();
    }
  };
  const data = async (bytes: Buffer) => {
    for (let rest = bytes; rest.length > 0;) {
      if (left === 0) {
        const [offset, size] = [map?.[1 + 2 * piece], map?.[2 + 2 * piece]];
        if (offset === undefined || size === undefined) return;
        await zeros(Math.min(offset, realSize));
        piece += 1;
        left = size;
        if (size === 0) continue;
      }
      const part = rest.subarray(0, left);
      if (fits) take(part);
      at += part.length;
      left -= part.length;
      rest = rest.subarray(part.length);
    }
  };
  for await (const chunk of body) {
    if (map !== undefined) {
      await data(chunk);
      continue;
    }
    head = Buffer.concat([head, chunk]);
    const parsed = sparseMap(head);
    if (parsed === undefined) continue;
    map = parsed.map;
    await data(head.subarray(parsed.end));
  }
  await zeros(realSize);
  return fits;
}
const zeroBlock = Buffer.alloc(1 << 22);

/** Parses the sparse map and the offset at which the data starts. Returns undefined until the map is complete. */
function sparseMap(head: Buffer): { map: number[]; end: number } | undefined {
  const lines = head.toString("latin1").split("\n");
  const pieces = Number(lines[0]);
  if (lines.length < 2 * pieces + 2 || lines.length < 2) return undefined;
  const map = lines.slice(0, 1 + 2 * pieces).map(Number);
  const length = sumOf(lines.slice(0, 1 + 2 * pieces), (line) => line.length + 1);
  const end = Math.ceil(length / 512) * 512;
  return head.length < end ? undefined : { map, end };
}
