/** Creates small fake backups, with the same names and manifests that a real run gives them. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { DrillSummary } from "../../providers/backup/drill/report.ts";
import type { CatalogueFolder } from "../../providers/backup/off-site/collect.ts";
import type { SetOwner } from "../../providers/backup/owner.ts";
import { Catalogue } from "../../providers/backup/store/catalogue.ts";
import { manifestPaths } from "../../providers/cluster/archive/master-files.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import type { BackupFolder } from "../../providers/engine/lifecycle/probes.ts";
import { type BackupKind, backupLocation } from "../../providers/formats/backup-names.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";

/** Returns the name of a set taken at 02:15 on that day of January 2026. Days beyond 31 fall in later months. */
export const setOfDay = (day: number, id = "abcdef"): string =>
  `${new Date(Date.UTC(2026, 0, day)).toISOString().slice(0, 10).replaceAll("-", "")}-021500-${id}`;

export interface StoredWhere {
  readonly archive: string;
  /** A folder that acts as the hosts' backup directory. If omitted, no copy on the host is created. */
  readonly directory?: string;
  /** The etcd cluster id, for the manifest of a snapshot. */
  readonly clusterId?: string;
  /** The contents of the service accounts' public key, and of etcd's CA. */
  readonly keys?: readonly [accounts: string, etcd: string];
  /** The address of etcd's member, for the manifest of a snapshot. */
  readonly address?: string;
  /** Earlier releases recorded none. */
  readonly owner?: SetOwner | undefined;
  /** More files of a master's archive, with their contents. Those in /srv are its encryption configuration. */
  readonly files?: Readonly<Record<string, string>> | undefined;
  readonly bytes?: number;
}

/** The folder of a stack that declares only these masters. */
export function folderOfStack(archive: string, first = "m0", ...others: readonly string[]): BackupFolder {
  const masters = [first, ...others].map((name, at) => [name, { address: `192.0.2.${at + 1}` }] as const);
  return { archive, settings: checkSettings({ masters: Object.fromEntries(masters), inventory: {} }) };
}

export const saveDrillIn = async (folder: CatalogueFolder, drill: DrillSummary): Promise<void> =>
  (await Catalogue.open(folder)).saveDrill(drill);

function entriesOf(
  kind: BackupKind,
  [accounts, etcd]: NonNullable<StoredWhere["keys"]>,
  files: StoredWhere["files"] = {},
) {
  const entry = (path: string, content = path) => ({
    path: path.slice(1),
    type: "file",
    size: content.length,
    sha256: sha256Hex(content),
  });
  const others = Object.entries(files).map(([path, content]) => entry(path, content));
  if (kind === "master")
    return [entry(masterPaths.accountKey, accounts), ...manifestPaths.map((path) => entry(path)), ...others];
  return kind === "etcd-config" || kind === "etcd-data" ? [entry(masterPaths.etcdCa, etcd)] : undefined;
}

/** @returns the backup's record, as the stack's state stores it */
export function storeBackup(
  { archive: all, directory, clusterId, keys = ["accounts", "etcd"], address, owner, files, bytes = 0 }: StoredWhere,
  kind: BackupKind,
  host: string,
  set: string,
) {
  const run = { directory: directory ?? "/backup", date: set.slice(0, 8), run: set.slice(9) };
  const { file, folder, path } = backupLocation(kind, host, run);
  const archive = join(all, host, file);
  const takenAt = set.replace(/^(....)(..)(..)-.*/, "$1-$2-$3T02:15:00.000Z");
  const content = file.padEnd(bytes);
  const common = { path, archive, sha256: sha256Hex(content), bytes: content.length, takenAt };
  const own = { revision: "1", keys: 1, liveKeys: 1, rehearsal: { rehearsed: false, why: "" }, v2: null };
  const record = kind === "etcd-snapshot" ? { ...common, ...own, member: host } : { ...common, files: 1 };
  for (const place of [join(all, host), ...(directory === undefined ? [] : [folder])]) {
    mkdirSync(place, { recursive: true });
    writeFileSync(join(place, file), content);
  }
  const members = address && [{ peerURLs: [`https://${address}:2380`] }];
  const encryptionFiles = files && Object.keys(files).filter((name) => name.startsWith("/srv/"));
  const manifest = {
    format: 1,
    kind,
    host,
    clusterId,
    members,
    ...record,
    encryptionFiles,
    entries: entriesOf(kind, keys, files),
    owner,
  };
  writeFileSync(`${archive}.json`, JSON.stringify(manifest));
  return record;
}

/** Changes the content, and keeps the size. */
export const damageFile = (path: string): void => writeFileSync(path, "x".repeat(readFileSync(path).length));
