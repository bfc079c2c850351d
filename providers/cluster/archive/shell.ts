/**
 * Shell code that all backup scripts share. $folder is the backup folder, $part the unfinished backup, and $work a
 * temporary folder. A script that fails prints the reason as its last line on stderr, and removes what it wrote.
 */
import type { BackupLocation } from "../../formats/backup-names.ts";
import { sh } from "../../formats/text/quote.ts";
import { cleanupOnExit, flushShell } from "../../formats/text/shell-cleanup.ts";

/** Globs for the temporary files of a killed run. They are safe to delete, because this run holds the cluster lock. */
const unfinishedFileGlobs = ["work", "part"].map(
  (extension) => `"$folder"/*-[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]-*.${extension}`,
);

/** Defines `die`, which prints an error and exits. A script must set $landed on success, or its backup is deleted. */
const preambleShell = sh`set -u; umask 077
die() { printf '%s\\n' "$*" >&2; exit 1; }
landed=`;

/** The share of its file system that a backup's copy must leave free on a host. The kubelet evicts pods below 10%. */
export const hostReserve = 0.15;

/** `space PATH` prints the total and the free KiB, and `left PATH` the latter, if known. A device's name may contain spaces. */
export const freeKibShell = String.raw`space() { df -Pk -- "$1" | sed -En '2s/.* ([0-9]+) +[0-9]+ +([0-9]+) +[0-9]+% +\/.*/\1 \2/p'; }
left() { space "$1" | cut -d ' ' -f 2; }`;

export const lowDiskProblem = `would have less than ${hostReserve * 100}% of its file system free`;

/** `spare KIB` succeeds if $folder is known to keep its reserve after that much more is written. */
const spareShell = String.raw`${freeKibShell}
spare() { set -- "$1" $(space "$folder"); [ $# = 3 ] && [ $((($3 - $1) * 100)) -ge $(($2 * ${hostReserve * 100})) ]; }`;

/** The exit status if the backup folder may be under another user's control. */
export const unsafeFolderStatus = 77;

export const rootSquashProblem =
  "is on a file system that gives root's files to another user, as NFS with root_squash does";
export const rootSquashFix = "Set openshift-masters:backup.directory to a folder on a local disk.";

/**
 * Creates $folder, or exits unless it is this user's own. A second folder tells a file system that changes the owner
 * from somebody who was there first.
 */
export const claimFolderShell = String.raw`mkdir -p -- "$folder" || die "could not create the backup folder $folder"
is_own() { [ -d "$1" ] && [ ! -L "$1" ] && [ "$(stat -c %u -- "$1")" = "$(id -u)" ]; }
is_own "$folder" || { squashed=
  ! mkdir -- "$folder.$$" 2>/dev/null || { is_own "$folder.$$" || squashed=yes; rmdir -- "$folder.$$"; }
  [ -z "$squashed" ] || die "$folder ${rootSquashProblem}. ${rootSquashFix}"
  echo "$folder is a symbolic link, is not a folder, or belongs to another user. Find out who created it, and move it away." >&2; exit ${unsafeFolderStatus}; }`;

/** Holds the temporary lists of a backup that writes nothing to the host's disks. /run is in memory. */
export const memoryDirectory = "/run/openshift-masters";

/**
 * Creates the private backup folder, and removes temporary files on exit. After SIGKILL, the next run removes them.
 * @param tempPaths additional paths to remove at the start and on exit
 */
export function beginBackupShell(place: BackupLocation, tempPaths: readonly string[] = []): string {
  return [
    preambleShell,
    sh`folder=${place.folder}; part=${place.part}; work=${place.work}
clean() { rm -rf -- ${tempPaths}; [ -n "$landed" ] || rm -rf -- "$work" "$part"; }
stamp=${place.stamp}`,
    String.raw`${claimFolderShell}
${cleanupOnExit("clean")}
sweep() { for old; do case $old in *-"$stamp".*) ;; *) rm -rf -- "$old" || return ;; esac; done; }
chmod 700 -- "$folder" && sweep ${unfinishedFileGlobs.join(" ")} && clean && mkdir -- "$work" || die "could not write to $folder"
${spareShell}
room() { has=$(left "$1"); [ "$has" -ge $(($2 * 2)) ] || die "not enough disk space in $1: $has KiB is free, but the backup needs $(($2 * 2)) KiB (twice its size). Free some space there."; }`,
  ].join("\n");
}

/** Restores the shell variables of `beginBackupShell`, so that a later script can continue the same backup. */
export const resumeBackupShell = (place: BackupLocation): string =>
  [
    preambleShell,
    sh`folder=${place.folder}; part=${place.part}; work=${place.work}`,
    `clean() { [ -n "$landed" ] || rm -rf -- "$work" "$part"; }
${cleanupOnExit("clean")}`,
  ].join("\n");

/** `sum` prints the SHA-256 of stdin. It prefers openssl, which is several times as fast on modern machines. */
export const sha256Shell = `sum() { if command -v openssl >/dev/null 2>&1; then openssl dgst -sha256 -r | cut -c 1-64; else sha256sum | cut -c 1-64; fi; }`;

/** Sets $kept to the tar options for extended attributes, ACLs and SELinux, if supported. RHEL 7 has all three. */
export const tarAttributesShell = String.raw`kept=
for option in --xattrs --acls --selinux; do tar $option -cf /dev/null -T /dev/null 2>/dev/null && kept="$kept $option"; done`;

/**
 * `pack <tar arguments>` writes an archive to $part, and verifies it by reading it back. It sets $entries, $files (the
 * entries that are not folders) and $code (1 if files changed while tar read them).
 */
export const packShell = String.raw`${tarAttributesShell}
pack() {
  { tar $kept --numeric-owner --sparse -cf - "$@" 2>"$work/said"; echo $? >"$work/code"; } | gzip -1 >"$part" || die "could not write $part. Check whether the disk is full."
  code=$(cat "$work/code")
  [ "$code" -le 1 ] || { tail -n 6 "$work/said" >&2; die "tar failed with exit status $code"; }
  tar -tzf "$part" >"$work/list" || die "could not read back the new archive"
  entries=$(wc -l <"$work/list"); files=$(grep -vc '/$' "$work/list")
}`;

/** Prints the size of the backup file ($part), and keeps the file for the download. */
export const keepForDownloadShell = String.raw`chmod 600 -- "$part" && bytes=$(stat -c %s -- "$part") || die "could not read back $part"
printf 'bytes %s\n' "$bytes"
landed=yes`;

/** Prints the entry counts, and up to 40 lines of tar's warnings (skipped sockets, changed files). */
export const printCountsShell = String.raw`printf 'entries %s\nfiles %s\n' "$entries" "$files"
head -n 40 "$work/said" | cut -c 1-300 | sed 's/^/note /'`;

/** Prints the unfinished backup file. If the reader goes away, as when its run is killed, the file is deleted. */
export const downloadBackupScript = (place: BackupLocation): string =>
  `${resumeBackupShell(place)}\ncat -- "$part" && landed=yes`;

/**
 * Flushes the downloaded backup file to the host's disk, reads it back, and prints its size and hash. If the disk is
 * below its reserve, it then deletes the file and prints `dropped` with the reason.
 */
export const verifyBackupScript = (place: BackupLocation): string =>
  [
    resumeBackupShell(place),
    sh`[ -f "$part" ] && [ ! -L "$part" ] || die "the unfinished backup $part no longer exists"`,
    sha256Shell,
    flushShell,
    String.raw`flush "$part" || die "could not flush $part to disk"
hash=$(sum <"$part") && [ -n "$hash" ] || die "could not read back $part"
printf 'sha256 %s\n' "$hash"`,
    keepForDownloadShell,
    spareShell,
    `spare 0 || { landed=; echo "dropped $folder ${lowDiskProblem}"; }`,
  ].join("\n");

/** Gives the backup file its final name. First confirm with `verifyBackupScript` that it matches the local copy. */
export const finalizeBackupScript = (place: BackupLocation): string =>
  [
    resumeBackupShell(place),
    flushShell,
    sh`mv -fT -- "$part" ${place.path} || die "could not rename $part"
landed=yes; rm -rf -- "$work"
flush "$folder" "$folder/.."`,
  ].join("\n");

/** Prints the disk's total and free KiB, then the size and name of each file in a host's backup folder, with a NUL after each. */
export const listBackupsScript = (folder: string): string =>
  [
    freeKibShell,
    sh`[ -d ${folder} ] || exit 0
printf 'disk %s\\0' "$(space ${folder})"
find ${folder} -mindepth 1 -maxdepth 1 -type f -printf '%s %f\\0'`,
  ].join("\n");

export interface BackupListing {
  /** The size of each file in bytes, by name. */
  readonly sizes: Map<string, number>;
  /** Missing if the folder does not exist, or if df did not answer. */
  readonly disk?: { readonly freeBytes: number; readonly totalBytes: number };
}

export function parseBackupListing(stdout: string): BackupListing {
  const files = [...stdout.matchAll(/(?<=^|\0)(\d{1,15}) ([^\0]+)\0/g)];
  const sizes = new Map(files.map(([, bytes, name = ""]) => [name, Number(bytes)]));
  const [, total, free] = /^disk ([1-9]\d{0,14}) (\d{1,15})\0/.exec(stdout) ?? [];
  return {
    sizes,
    ...(free !== undefined && { disk: { freeBytes: Number(free) * 1024, totalBytes: Number(total) * 1024 } }),
  };
}

export const removeBackupsScript = (paths: readonly string[]): string => sh`rm -f -- ${paths}`;

export const discardBackupScript = (place: BackupLocation): string =>
  // An aborted backup's script may still create its last few files, and `rm` then finds the folder not empty.
  sh`for _ in 1 2 3 4 5; do rm -rf -- ${place.work} ${place.part} && break; done`;
