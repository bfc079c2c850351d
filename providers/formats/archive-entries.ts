/** What an archive holds, as its manifest lists it. */

/** One entry of an archive. */
export interface ArchiveEntry {
  /** As in the archive, relative to `/`: `etc/origin/master/ca.crt`; a name that is no UTF-8 has U+FFFD in it. */
  readonly path: string;
  readonly type: "file" | "folder" | "symlink" | "link" | "other";
  /** Four octal digits. */
  readonly mode: string;
  readonly uid: number;
  readonly gid: number;
  /** Bytes of a file, holes included. */
  readonly size: number;
  /** A file's hash, hexadecimal; missing for sparse files of more than 64 GiB. */
  readonly sha256?: string;
  /** What a link points to. */
  readonly target?: string;
}

/** Drops hard links to themselves, which tar writes when one path of a backup lies within another. */
export function withoutSelfLinks<
  T extends Pick<ArchiveEntry, "type" | "path"> & { readonly target?: string | undefined },
>(entries: readonly T[]): T[] {
  const met = new Set<string>();
  return entries.filter(({ type, path, target }) => {
    const isEcho = type === "link" && target === path && met.has(path);
    met.add(path);
    return !isEcho;
  });
}

/** Serial files of the certificate authorities. They are not secret, and show which backup has the newest state. */
export const serialFiles: readonly string[] = [
  "etc/origin/master/ca.serial.txt",
  "etc/etcd/ca/serial",
  "etc/origin/master/etc/etcd/ca/serial",
];
