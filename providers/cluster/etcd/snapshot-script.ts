/** The scripts that back up etcd's v3 and v2 data on a member's host. They leave no files behind in /var/lib/etcd. */
import type { BackupLocation } from "../../formats/backup-names.ts";
import { sh } from "../../formats/text/quote.ts";
import { beginBackupShell, printCountsShell, flushAndHashShell, packShell } from "../archive/shell.ts";
import { masterPaths } from "../paths.ts";
import { type EtcdctlVia, etcdctlCommand } from "./command.ts";

/** Backups are written here first, because it is the only writable folder that the etcd pod shares with the host. */
const etcdDataDir = masterPaths.etcdHome;

export interface SnapshotSource {
  readonly via: EtcdctlVia;
  readonly pod?: string | undefined;
  /** The client URL of the one member to back up, such as `https://ip:2379`. */
  readonly endpoint: string;
  readonly run: string;
}

/** Checks the disk space, after deleting temporary files older than an hour. Newer ones may still be in use. */
const prepareDiskShell = sh`find ${etcdDataDir} -xdev -mindepth 1 -maxdepth 1 -name 'openshift-masters-*' -mmin +60 -exec rm -rf -- {} +
need=$(du -skx -- ${etcdDataDir}/member | cut -f 1) && [ -n "$need" ] || die "no etcd data was found in ${etcdDataDir}/member"
room ${etcdDataDir} "$need"; room "$folder" "$need"`;

/**
 * Saves the snapshot, reads its status while the container can still see it, and then moves it out of etcd's folder.
 * The temporary file is created first, because old etcdctl versions in a container would make it world-readable.
 */
export function snapshotScript(location: BackupLocation, source: SnapshotSource): string {
  const tempPath = `${etcdDataDir}/openshift-masters-${source.run}.db`;
  const saveCommand = etcdctlCommand(source.via, 3, ["snapshot", "save", tempPath], source);
  const statusCommand = etcdctlCommand(source.via, 3, ["snapshot", "status", "-w", "json", tempPath], {
    pod: source.pod,
  });
  return [
    beginBackupShell(location, [tempPath, `${tempPath}.part`]),
    prepareDiskShell,
    sh`: >${tempPath}.part`,
    `${saveCommand} >"$work/said" 2>&1; code=$?`,
    sh`grep -q 'Snapshot saved' "$work/said" && [ -f ${tempPath} ] && [ ! -L ${tempPath} ] || {
  tail -n 6 "$work/said" >&2; die "etcdctl did not report a saved snapshot, or the snapshot file is missing (exit status $code)"; }`,
    `status=$(${statusCommand} 2>"$work/said") && [ -n "$status" ] || { tail -n 6 "$work/said" >&2; die "etcdctl snapshot status could not read the new snapshot"; }`,
    sh`mv -fT -- ${tempPath} "$part" || die "could not move the snapshot out of ${etcdDataDir}"`,
    flushAndHashShell,
    String.raw`printf 'status %s\n' "$(printf %s "$status" | tr -d '\r\n')"`,
  ].join("\n");
}

/**
 * The v2 `backup` command rewrites the ids, so etcd starts from the backup as a new single-member cluster. etcd 3.2
 * backs up only the v2 data. To start from it, add the database of a snapshot that is at least as recent.
 */
export function v2BackupScript(location: BackupLocation, source: Omit<SnapshotSource, "endpoint">): string {
  const tempPath = `${etcdDataDir}/openshift-masters-${source.run}-v2`;
  const args = ["backup", "--data-dir", etcdDataDir, "--backup-dir", tempPath];
  const backupCommand = etcdctlCommand(source.via, 2, args, { pod: source.pod });
  return [
    beginBackupShell(location, [tempPath]),
    packShell,
    prepareDiskShell,
    sh`mkdir -- ${tempPath} || die "could not create ${tempPath}"`,
    `{ ${backupCommand}; echo "exit $?"; } 2>&1 | tail -n 6 >"$work/backup"`,
    sh`grep -qx 'exit 0' "$work/backup" && [ -d ${tempPath}/member/snap ] && [ -n "$(find ${tempPath}/member/wal -name '*.wal' -size +0)" ] || {
  cat "$work/backup" >&2; die "etcdctl backup failed, or did not create a member folder with a write-ahead log"; }
pack -C ${tempPath} member`,
    flushAndHashShell,
    printCountsShell,
  ].join("\n");
}

/** Returns the commands for a manual restore: start one etcd member from the snapshot, and then add the others. */
export function snapshotRestoreCommands(sha256: string): string[] {
  return [
    "# First stop etcd on every member, by moving its static pod manifest out of the pods folder.",
    "# Choose one member. Run the next three commands only on the host of the chosen member.",
    `sha256sum <file>   # must print ${sha256}`,
    "mv /var/lib/etcd /var/lib/etcd.old   # keeps the old data",
    "ETCDCTL_API=3 etcdctl snapshot restore <file> --data-dir /var/lib/etcd --name <member> --initial-cluster <member>=https://<ip>:2380 --initial-advertise-peer-urls https://<ip>:2380",
    "# On the same host, list only the chosen member in ETCD_INITIAL_CLUSTER in /etc/etcd/etcd.conf. Then move the static pod manifest back.",
    "# Add the other members one at a time with `etcdctl member add`. Each must start with an empty /var/lib/etcd.",
  ];
}
