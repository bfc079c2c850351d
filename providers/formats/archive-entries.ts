/** These types describe a backup archive: the local file, and the list of the files that it contains. */
import { z } from "zod";

export const sha256Pattern = /^[0-9a-f]{64}$/;
export const sha256Schema = z.string().regex(sha256Pattern);

export const manifestEntrySchema = z.object({
  /** The path relative to `/`, e.g. `etc/origin/master/ca.crt`. Bytes that are not valid UTF-8 become U+FFFD. */
  path: z.string(),
  type: z.enum(["file", "folder", "symlink", "link", "other"]),
  /** The permission bits as four octal digits, e.g. `0644`. */
  mode: z.string(),
  uid: z.number(),
  gid: z.number(),
  /** The file's size in bytes, including the holes of a sparse file. */
  size: z.number(),
  /** The hash of the file's content, in hex. It is not computed for sparse files larger than 64 GiB. */
  sha256: z.string().exactOptional(),
  target: z.string().exactOptional(),
});
export type ArchiveEntry = Readonly<z.infer<typeof manifestEntrySchema>>;

/** What shows an entry's content, without its owner and mode. */
export const contentEntrySchema = manifestEntrySchema.omit({ mode: true, uid: true, gid: true });
export type ManifestEntry = Readonly<z.infer<typeof contentEntrySchema>>;

/** Returns the absolute paths of the files and hard links. */
export const filePathsIn = (entries: readonly { readonly path: string; readonly type: string }[]): Set<string> =>
  new Set(entries.flatMap(({ path, type }) => (type === "file" || type === "link" ? `/${path}` : [])));

/** Drops hard links that point to their own path. tar writes such a link if it is given the same file twice. */
export function withoutSelfLinks<T extends Pick<ArchiveEntry, "type" | "path" | "target">>(entries: readonly T[]): T[] {
  const seenPaths = new Set<string>();
  return entries.filter(({ type, path, target }) => {
    const isSelfLink = type === "link" && target === path && seenPaths.has(path);
    seenPaths.add(path);
    return !isSelfLink;
  });
}

/** The serial number files of the CAs. They are not secret, and show which backup has the newest copy of a CA. */
export const caSerialFiles: readonly string[] = [
  "etc/origin/master/ca.serial.txt",
  "etc/etcd/ca/serial",
  "etc/origin/master/etc/etcd/ca/serial",
];

/** A backup on this machine. `sha256` and `bytes` describe the plaintext, and `stored` the encrypted file. */
export interface LocalBackup {
  archive: string;
  sha256: string;
  bytes: number;
  stored?: { sha256: string; bytes: number };
}

export type ArchiveState = "there" | "gone" | "altered";
