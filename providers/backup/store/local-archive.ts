/** Reads, hashes and writes local archives and their manifests. Files have mode 0600, and folders 0700. */
import { createHash } from "node:crypto";
import { chmod, lstat, mkdir, open, readFile, readdir, rename, rm, statfs, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { ArchiveState, LocalBackup } from "../../formats/archive-entries.ts";
import { filterKeys } from "../../formats/collections.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { errorCode } from "../../remote/host/errors.ts";
import type { SetOwner } from "../owner.ts";

/** Archives up to this size in bytes are hashed to detect changes. Larger ones are compared only by size. */
const maxHashedBytes = 256 * 1024 * 1024;

/** Checks that an archive exists with its recorded size and hash. Throws on any file system error but a missing file. */
export async function archiveState(record: LocalBackup): Promise<ArchiveState> {
  const { sha256, bytes } = record.stored ?? record;
  const stats = await lstat(record.archive).catch((error: unknown) => {
    if (["ENOENT", "ENOTDIR"].includes(errorCode(error))) return undefined;
    throw error;
  });
  if (stats === undefined) return "gone";
  if (!stats.isFile() || stats.size !== bytes) return "altered";
  return bytes > maxHashedBytes || (await hashFile(record.archive)) === sha256 ? "there" : "altered";
}

/** Caches hashes, so that a file is not hashed again while its size, timestamps and inode are unchanged. */
const hashCache = new Map<string, string>();

/** Checks that a local backup file, encrypted or not, still has the size and hash that its manifest lists. */
export async function isUnaltered(candidate: Readonly<LocalBackup>, useCache = true): Promise<boolean> {
  const expectedFile = candidate.stored ?? candidate;
  const stats = await lstat(candidate.archive, { bigint: true }).catch(() => undefined);
  if (stats?.isFile() !== true || stats.size !== BigInt(expectedFile.bytes)) return false;
  const key = [candidate.archive, stats.ino, stats.size, stats.mtimeNs, stats.ctimeNs].join(" ");
  const cachedHash = useCache ? hashCache.get(key) : undefined;
  const hash = cachedHash ?? (await hashFile(candidate.archive).catch(() => ""));
  hashCache.set(key, hash);
  return hash === expectedFile.sha256;
}

/** Returns a file's SHA-256 in hex. It reuses one buffer, as a stream would allocate as much as the file's size. */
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

/** Creates a folder, and any missing parents, that only its owner can access. */
export async function makePrivateFolder(path: string): Promise<void> {
  await mkdir(path, { recursive: true, mode: 0o700 });
  await chmod(path, 0o700);
}

export async function freeBytes(folder: string): Promise<number> {
  const { bavail, bsize } = await statfs(folder);
  return bavail * bsize;
}

/** Like `freeBytes`, for a folder that may not exist yet. Returns undefined if the space cannot be determined. */
export async function freeBytesFor(folder: string): Promise<number | undefined> {
  try {
    return await freeBytes(folder);
  } catch {
    return dirname(folder) === folder ? undefined : freeBytesFor(dirname(folder));
  }
}

export function manifestPath(archive: string): string {
  return `${archive}.json`;
}

/** A temporary name has its cluster's ID, so that a run deletes no file that another cluster's run is writing. */
export const partPath = (path: string, owner?: SetOwner): string => `${path}${owner?.id ? `.${owner.id}` : ""}.part`;

/** Writes a manifest atomically. `onWritten` runs before the rename, as the manifest marks its archive as complete. */
export async function writeManifest(
  archive: string,
  content: object,
  onWritten: () => Promise<void>,
  owner?: SetOwner,
): Promise<void> {
  const path = manifestPath(archive);
  const tempPath = partPath(path, owner);
  await rm(tempPath, { force: true });
  await writeFile(tempPath, formatJsonLines({ ...content, owner }), { flag: "wx", mode: 0o600, flush: true });
  await onWritten();
  await rename(tempPath, path);
}

export class RawJson {
  readonly json: string;
  constructor(json: string) {
    this.json = json;
  }
}
const jsonOf = (value: unknown): string => (value instanceof RawJson ? value.json : JSON.stringify(value));

/** Yields readable JSON in chunks, with one line per key and one line per array element. */
function* formatJsonLines(content: object): Iterable<string> {
  const fields = Object.entries(content).filter(([, value]) => value !== undefined);
  for (const [fieldIndex, [key, value]] of fields.entries()) {
    yield `${fieldIndex === 0 ? "{" : ","}\n  ${JSON.stringify(key)}: `;
    if (!Array.isArray(value) || value.length === 0) yield jsonOf(value);
    else {
      // Yield 1,000 entries at a time, because 20,000 separate writes would take longer than downloading the archive.
      for (let offset = 0; offset < value.length; offset += 1000)
        yield `${offset === 0 ? "[" : ","}\n    ${value
          .slice(offset, offset + 1000)
          .map(jsonOf)
          .join(",\n    ")}`;
      yield "\n  ]";
    }
  }
  yield "\n}\n";
}

/** The limit is high because a master's manifest lists roughly ten thousand files. */
const maxManifestBytes = 256 * 1024 * 1024;

async function readJson(path: string): Promise<unknown> {
  try {
    if ((await lstat(path)).size > maxManifestBytes) return undefined;
    return JSON.parse(await readFile(path, "utf8"));
  } catch {
    return undefined;
  }
}

/** Where the host's unencrypted copy of a backup is looked for: beside the local file, under its name on the host. */
export const hostCopyPath = (archive: string): string => archive.replace(/\.age$/, "");

/**
 * Returns the parsed manifest, or undefined if it is missing, is not JSON, or is too large. A host's copy has that of
 * the encrypted file, without the fields about the encryption.
 */
export async function readManifest(archive: string): Promise<unknown> {
  const own = await readJson(manifestPath(archive));
  if (own !== undefined) return own;
  const other = await readJson(manifestPath(`${archive}.age`));
  if (typeof other !== "object" || other === null) return undefined;
  return filterKeys({ ...other }, (key) => key !== "stored" && key !== "encrypted");
}

/** Makes a rename survive a power failure. Errors are ignored, because not every file system supports this. */
export async function syncFolderOf(path: string): Promise<void> {
  const folder = await open(dirname(path)).catch(() => undefined);
  await folder?.sync().catch(() => undefined);
  await folder?.close();
}

/** Returns the sorted names. @throws Refusal if the folder exists but cannot be read */
export const listFolder = (folder: string): Promise<string[]> =>
  readdir(folder).then(
    (names) => names.sort(),
    (error: unknown) => {
      if (["ENOENT", "ENOTDIR"].includes(errorCode(error))) return [];
      throw new Refusal("no-backup", {
        summary: `Could not read the backup folder ${folder}.`,
        details: messageOf(error),
        fix: "Run the command as the user who owns that folder.",
      });
    },
  );

/**
 * Lists the full paths of the tar archives that have a manifest. A host's copy comes before its encrypted file.
 * @throws Refusal as `listFolder` does
 */
export async function tarArchivesIn(folder: string): Promise<string[]> {
  const all = new Set(await listFolder(folder));
  const names = [...all].flatMap((file) => /^(.+\.tar(?:\.gz)?(?:\.age)?)\.json$/.exec(file)?.[1] ?? []);
  const withCopies = names.flatMap((name) => (all.has(hostCopyPath(name)) ? [hostCopyPath(name), name] : name));
  return [...new Set(withCopies)].map((name) => join(folder, name));
}
