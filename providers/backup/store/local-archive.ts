/** Archives on this machine: hashed, counted, with the manifest beside them. Everything is 0600 in 0700. */
import { createHash } from "node:crypto";
import { chmod, lstat, mkdir, open, readFile, readdir, rename, rm, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { ArchiveState, StoredFile } from "../../engine/lifecycle/probes.ts";

/** Archives up to so many bytes are hashed to detect a change; larger ones are compared by size. */
const hashedUpTo = 256 * 1024 * 1024;

/**
 * Whether an archive is still what was recorded (sha256 up to 256 MiB, above that the size).
 * @throws what the file system says when it cannot be read for another reason than its absence
 */
export async function archiveState(record: StoredFile): Promise<ArchiveState> {
  const { sha256, bytes } = record.stored ?? record;
  const stats = await lstat(record.archive).catch((error: unknown) => {
    if (error instanceof Error && "code" in error && ["ENOENT", "ENOTDIR"].includes(String(error.code)))
      return undefined;
    throw error;
  });
  if (stats === undefined) return "gone";
  if (!stats.isFile() || stats.size !== bytes) return "altered";
  return bytes > hashedUpTo || (await hashFile(record.archive)) === sha256 ? "there" : "altered";
}

/** What was hashed once in this process is not hashed again as long as size, time and inode are the same. */
const knownHashes = new Map<string, string>();

/** The stored file, encrypted or not, still has the size and hash that its manifest gives. */
export async function isUnaltered(candidate: Readonly<StoredFile>, trusting = true): Promise<boolean> {
  const wanted = candidate.stored ?? candidate;
  const stats = await lstat(candidate.archive, { bigint: true }).catch(() => undefined);
  if (stats?.isFile() !== true || stats.size !== BigInt(wanted.bytes)) return false;
  const key = [candidate.archive, stats.ino, stats.size, stats.mtimeNs, stats.ctimeNs].join(" ");
  const known = trusting ? knownHashes.get(key) : undefined;
  const hash = known ?? (await hashFile(candidate.archive).catch(() => ""));
  knownHashes.set(key, hash);
  return hash === wanted.sha256;
}

/** The recorded files that are gone or altered, one line each. */
export async function lostBackups(
  records: readonly StoredFile[],
  remedy: string,
  probes: { archiveState: typeof archiveState },
): Promise<string[]> {
  const states = await Promise.all(
    records.map(async (record) => ({ record, state: await probes.archiveState(record) })),
  );
  return states
    .filter(({ state }) => state !== "there")
    .map(({ record, state }) => `${record.archive} is ${state}: ${remedy}`);
}

/** A file's sha256, hexadecimal. One buffer is reused: a stream would leave as much garbage as the file is long. */
export async function hashFile(path: string): Promise<string> {
  const hash = createHash("sha256");
  const buffer = Buffer.allocUnsafe(1 << 20);
  const file = await open(path);
  try {
    for (;;) {
      const { bytesRead } = await file.read(buffer, 0, buffer.length);
      if (bytesRead === 0) return hash.digest("hex");
      hash.update(buffer.subarray(0, bytesRead));
    }
  } finally {
    await file.close();
  }
}

/** A folder that only its owner enters, made with those above it if need be. */
export async function makePrivateFolder(path: string): Promise<void> {
  await mkdir(path, { recursive: true, mode: 0o700 });
  await chmod(path, 0o700);
}

/** Bytes free below a folder. @throws what the file system says when it is not there */
export async function freeBytes(folder: string): Promise<number> {
  const { bavail, bsize } = await statfs(folder);
  return bavail * bsize;
}

/** The same for a folder that may not be there yet; undefined when the file system does not tell. */
export async function freeBytesFor(folder: string): Promise<number | undefined> {
  try {
    return await freeBytes(folder);
  } catch {
    return dirname(folder) === folder ? undefined : freeBytesFor(dirname(folder));
  }
}

/** The manifest's place: beside its archive. */
export function manifestPath(archive: string): string {
  return `${archive}.json`;
}

/**
 * Writes it whole or not at all.
 * @param before what must happen before the manifest gets its name: it says that its archive is complete
 */
export async function writeManifest(archive: string, content: object, before: () => Promise<void>): Promise<void> {
  const path = manifestPath(archive);
  const part = `${path}.part`;
  await rm(part, { force: true });
  const file = await open(part, "wx", 0o600);
  try {
    await file.writeFile(inLines(content));
    await file.sync();
  } finally {
    await file.close();
  }
  await before();
  await rename(part, path);
}

/** A value that is JSON text already. */
export class RawJson {
  readonly json: string;
  constructor(json: string) {
    this.json = json;
  }
}
const jsonOf = (value: unknown): string => (value instanceof RawJson ? value.json : JSON.stringify(value));

/** JSON for people, in pieces: one line a key, and one line an element where there are many. */
function* inLines(content: object): Iterable<string> {
  const shown = Object.entries(content).filter(([, value]) => value !== undefined);
  for (const [at, [key, value]] of shown.entries()) {
    yield `${at === 0 ? "{" : ","}\n  ${JSON.stringify(key)}: `;
    if (!Array.isArray(value) || value.length === 0) yield jsonOf(value);
    else {
      // a thousand at a time: a write for each of 20 000 entries would take longer than the copy
      for (let n = 0; n < value.length; n += 1000)
        yield `${n === 0 ? "[" : ","}\n    ${value
          .slice(n, n + 1000)
          .map(jsonOf)
          .join(",\n    ")}`;
      yield "\n  ]";
    }
  }
  yield "\n}\n";
}

/** Bytes; a master's manifest lists some ten thousand files. */
const largestManifest = 256 * 1024 * 1024;

/** The manifest's content; undefined when it is missing, no JSON, or too large. */
export async function readManifest(archive: string): Promise<unknown> {
  try {
    if ((await lstat(manifestPath(archive))).size > largestManifest) return undefined;
    return JSON.parse(await readFile(manifestPath(archive), "utf8"));
  } catch {
    return undefined;
  }
}

/** Makes a rename outlive a power failure. Not every file system can. */
export async function syncFolderOf(path: string): Promise<void> {
  const folder = await open(dirname(path)).catch(() => undefined);
  await folder?.sync().catch(() => undefined);
  await folder?.close();
}

/** Full paths of the tar archives in a host's folder that have a manifest; none where it cannot be read. */
export async function tarArchivesIn(folder: string): Promise<string[]> {
  const files = await readdir(folder).catch(() => []);
  return files
    .filter((file) => /\.tar(\.gz)?(\.age)?\.json$/.test(file))
    .map((file) => join(folder, file.replace(/\.json$/, "")));
}
