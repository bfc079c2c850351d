/** The scripts that back up etcd's v3 and v2 data on a member's host. They leave no files in etcd's folder. */
import type { BackupLocation } from "../../formats/backup-names.ts";
import { manualPathInProject } from "../../formats/text/own-command.ts";
import { sh } from "../../formats/text/quote.ts";
import { beginBackupShell, printCountsShell, keepForDownloadShell, packShell } from "../archive/shell.ts";
import { type EtcdctlVia, etcdctlCommand } from "./command.ts";
import { type EtcdFolders, memberFolders } from "./folders.ts";

/** How etcdctl reaches the member to back up. */
export interface MemberAccess {
  readonly via: EtcdctlVia;
  /** The name of the etcd pod. Only set if `via` is `oc-exec`. */
  readonly pod?: string | undefined;
  /** The client URL of the one member to back up, such as `https://ip:2379`. */
  readonly endpoint: string;
  /** Backups are first written to the data folder, because the etcd pod shares no other writable one with the host. */
  readonly folders: EtcdFolders;
}

export interface SnapshotSource extends MemberAccess {
  readonly run: string;
}

const foldersForEtcdctl = ({ via, folders }: Pick<SnapshotSource, "via" | "folders">): EtcdFolders["inPod"] =>
  via === "host" ? folders : folders.inPod;

/** Checks the disk space, after deleting temporary files older than an hour. Newer ones may still be in use. */
const prepareDiskShell = (folders: EtcdFolders): string => sh`data=${folders.data}
[ -d "$data/member" ] || die "no etcd data was found in $data/member. Check that ETCD_DATA_DIR in etcd.conf is the folder that etcd uses."
find "$data/" -xdev -mindepth 1 -maxdepth 1 -name 'openshift-masters-*' -mmin +60 -exec rm -rf -- {} +
need=$(du -skxcD -- ${memberFolders(folders)} | tail -n 1 | cut -f 1) && [ -n "$need" ] || die "could not measure $data"
room "$data" "$need"; room "$folder" "$need"`;

/**
 * Saves the snapshot, reads its status while the container can still see it, and then moves it out of etcd's folder.
 * The temporary file is created first, because old etcdctl versions in a container would make it world-readable.
 */
export function snapshotScript(location: BackupLocation, source: SnapshotSource): string {
  const name = `openshift-masters-${source.run}.db`;
  const [tempPath, target] = [`${source.folders.data}/${name}`, `${foldersForEtcdctl(source).data}/${name}`];
  const saveCommand = etcdctlCommand(source.via, 3, ["snapshot", "save", target], source);
  const statusCommand = etcdctlCommand(source.via, 3, ["snapshot", "status", "-w", "json", target], {
    pod: source.pod,
  });
  return [
    beginBackupShell(location, [tempPath, `${tempPath}.part`]),
    prepareDiskShell(source.folders),
    sh`: >${tempPath}.part`,
    `${saveCommand} >"$work/said" 2>&1; code=$?`,
    sh`grep -q 'Snapshot saved' "$work/said" && [ -f ${tempPath} ] && [ ! -L ${tempPath} ] || {
  tail -n 6 "$work/said" >&2; die "etcdctl did not report a saved snapshot, or the snapshot file is missing (exit status $code)"; }`,
    `status=$(${statusCommand} 2>"$work/said") && [ -n "$status" ] || { tail -n 6 "$work/said" >&2; die "etcdctl snapshot status could not read the new snapshot"; }`,
    sh`mv -fT -- ${tempPath} "$part" || die "could not move the snapshot out of $data"`,
    keepForDownloadShell,
    String.raw`printf 'status %s\n' "$(printf %s "$status" | tr -d '\r\n')"`,
  ].join("\n");
}

/**
 * The v2 `backup` command rewrites the ids, so etcd starts from the backup as a new single-member cluster. etcd 3.2
 * backs up only the v2 data. To start from it, add the database of a snapshot that is at least as recent.
 */
export function v2BackupScript(location: BackupLocation, source: Omit<SnapshotSource, "endpoint">): string {
  const name = `openshift-masters-${source.run}-v2`;
  const tempPath = `${source.folders.data}/${name}`;
  const { data, wal } = foldersForEtcdctl(source);
  const args = ["backup", "--data-dir", data, ...(wal ? ["--wal-dir", wal] : []), "--backup-dir", `${data}/${name}`];
  const backupCommand = etcdctlCommand(source.via, 2, args, { pod: source.pod });
  return [
    beginBackupShell(location, [tempPath]),
    packShell,
    prepareDiskShell(source.folders),
    sh`mkdir -- ${tempPath} || die "could not create a folder in $data"`,
    `{ ${backupCommand}; echo "exit $?"; } 2>&1 | tail -n 6 >"$work/backup"`,
    sh`grep -qx 'exit 0' "$work/backup" && [ -d ${tempPath}/member/snap ] && [ -n "$(find ${tempPath}/member/wal -name '*.wal' -size +0)" ] || {
  cat "$work/backup" >&2; die "etcdctl backup failed, or did not create a member folder with a write-ahead log"; }
pack -C ${tempPath} member`,
    keepForDownloadShell,
    printCountsShell,
  ].join("\n");
}

/** Returns the restore instructions for a snapshot's manifest. The procedure has too many steps to repeat it there. */
export const snapshotRestoreCommands = (sha256: string): string[] => [
  `sha256sum <file>   # must print ${sha256}`,
  `# Then follow ${manualPathInProject("docs/restore-files.md#restore-etcd")}.`,
];
