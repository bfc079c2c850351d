/** Small files in the place of backups, with the names and manifests that a run gives them. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type BackupKind, backupPlace } from "../../providers/formats/backup-names.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";

/** The name of a set that was taken at 02:15 on that day of January 2026; later days run on into the next months. */
export const setOfDay = (day: number, id = "abcdef"): string =>
  `${new Date(Date.UTC(2026, 0, day)).toISOString().slice(0, 10).replaceAll("-", "")}-021500-${id}`;

export interface StoredWhere {
  readonly archive: string;
  /** Stands for the hosts' backup directory. Without it there is no copy on the host. */
  readonly directory?: string;
  /** etcd's, for the manifest of a snapshot. */
  readonly clusterId?: string;
}

/** @returns its record, as a state has it */
export function storeBackup(
  { archive: all, directory, clusterId }: StoredWhere,
  kind: BackupKind,
  host: string,
  set: string,
) {
  const run = { directory: directory ?? "/backup", date: set.slice(0, 8), run: set.slice(9) };
  const { file, folder, path } = backupPlace(kind, host, run);
  const archive = join(all, host, file);
  const takenAt = set.replace(/^(....)(..)(..)-.*/, "$1-$2-$3T02:15:00.000Z");
  const common = { path, archive, sha256: sha256Hex(file), bytes: file.length, takenAt };
  const own = { revision: "1", keys: 1, liveKeys: 1, rehearsal: { rehearsed: false, why: "" }, v2: null };
  const record = kind === "etcd-snapshot" ? { ...common, ...own, member: host } : { ...common, files: 1 };
  for (const place of [join(all, host), ...(directory === undefined ? [] : [folder])]) {
    mkdirSync(place, { recursive: true });
    writeFileSync(join(place, file), file);
  }
  writeFileSync(`${archive}.json`, JSON.stringify({ format: 1, kind, host, clusterId, ...record }));
  return record;
}

/** Changes the content, and keeps the size. */
export const damageFile = (path: string): void => writeFileSync(path, "x".repeat(readFileSync(path).length));
