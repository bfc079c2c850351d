/** This file defines what is recorded about a backup: its local file, and the entries in its manifest. */

export interface ArchiveEntry {
  /** The path relative to `/`, e.g. `etc/origin/master/ca.crt`. Bytes that are not valid UTF-8 become U+FFFD. */
  readonly path: string;
  readonly type: "file" | "folder" | "symlink" | "link" | "other";
  /** The permission bits as four octal digits, e.g. `0644`. */
  readonly mode: string;
  readonly uid: number;
  readonly gid: number;
  /** The file's size in bytes, including the holes of a sparse file. */
  readonly size: number;
  /** The file's hash in hex. It is missing for sparse files larger than 64 GiB. */
  readonly sha256?: string;
  readonly target?: string;
}

/** Drops hard links that point to their own path. tar writes one if a file is archived twice, via overlapping paths. */
export function withoutSelfLinks<
  T extends Pick<ArchiveEntry, "type" | "path"> & { readonly target?: string | undefined },
>(entries: readonly T[]): T[] {
  const seenPaths = new Set<string>();
  return entries.filter(({ type, path, target }) => {
    const isSelfLink = type === "link" && target === path && seenPaths.has(path);
    seenPaths.add(path);
    return !isSelfLink;
  });
}

/** The serial number files of the CAs. They are not secret, and show which backup has the newest CA state. */
export const caSerialFiles: readonly string[] = [
  "etc/origin/master/ca.serial.txt",
  "etc/etcd/ca/serial",
  "etc/origin/master/etc/etcd/ca/serial",
];

/** A local backup file. `sha256` and `bytes` describe the plaintext, and `stored` describes the encrypted file. */
export interface LocalBackup {
  /** The local path of the file. */
  archive: string;
  sha256: string;
  bytes: number;
  stored?: { sha256: string; bytes: number };
}

export type ArchiveState = "there" | "gone" | "altered";
