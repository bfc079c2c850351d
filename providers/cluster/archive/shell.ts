/**
 * The pieces of shell that all backup scripts share, with the variables $folder, $part and $work. A script that fails
 * says why in its last line on stderr, and removes what it wrote. A backup gets its final name only in `sealScript`,
 * when the copies here and on the host are verified.
 */
import type { BackupPlace } from "../../formats/backup-names.ts";
import { sh } from "../../formats/text/quote.ts";
import { cleanupOnExit, flushShell } from "../../formats/text/shell-cleanup.ts";

/** Files of a killed run. We hold the cluster's lock, so no other run is still writing them; this one may be. */
const unfinishedFiles = ["work", "part"].map(
  (ending) => `"$folder"/*-[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]-*.${ending}`,
);

/** `die` says why, and ends the script. `landed` is set when $part has to stay, for the copy. */
const preamble = sh`set -u; umask 077
die() { printf '%s\\n' "$*" >&2; exit 1; }
landed=`;

/**
 * Private folder, private files, everything temporary removed however it ends (KILL excepted: the next run removes it
 * then).
 * @param scratch other paths to remove at the beginning and at the end
 */
export function beginShell(place: BackupPlace, scratch: readonly string[] = []): string {
  return [
    preamble,
    sh`folder=${place.folder}; part=${place.part}; work=${place.work}
clean() { rm -rf -- ${scratch}; [ -n "$landed" ] || rm -rf -- "$work" "$part"; }
stamp=${place.stamp}`,
    String.raw`mkdir -p -- "$folder" || die "the folder cannot be made"
[ -d "$folder" ] && [ ! -L "$folder" ] && [ "$(stat -c %u -- "$folder")" = "$(id -u)" ] || die "$folder is not our own folder; see who made it and move it away"
${cleanupOnExit("clean")}
sweep() { for old; do case $old in *-"$stamp".*) ;; *) rm -rf -- "$old" || return ;; esac; done; }
chmod 700 -- "$folder" && sweep ${unfinishedFiles.join(" ")} && clean && mkdir -- "$work" || die "$folder cannot be written"
left() { df -Pk -- "$1" | { read -r _; read -r _ _ _ k _; echo "$k"; }; }
room() { has=$(left "$1"); [ "$has" -ge $(($2 * 2)) ] || die "$1 has $has KiB free, twice the need of $2 KiB is wanted; free some, or name another backup directory"; }`,
  ].join("\n");
}

/** The same variables for a later script of the same run. */
export const resumeShell = (place: BackupPlace): string =>
  [
    preamble,
    sh`folder=${place.folder}; part=${place.part}; work=${place.work}`,
    `clean() { [ -n "$landed" ] || rm -rf -- "$work" "$part"; }
${cleanupOnExit("clean")}`,
  ].join("\n");

/** sha256 of standard input; openssl's is several times as fast as coreutils' on machines of the last ten years. */
const sumShell = `sum() { if command -v openssl >/dev/null 2>&1; then openssl dgst -sha256 -r | cut -c 1-64; else sha256sum | cut -c 1-64; fi; }`;

/** Tries which attributes this tar can keep: RHEL 7's 1.26 knows all three, other builds do not. */
export const tarAttributesShell = String.raw`kept=
for option in --xattrs --acls --selinux; do tar $option -cf /dev/null -T /dev/null 2>/dev/null && kept="$kept $option"; done`;

/**
 * `pack <tar arguments>`: into $part, then read back whole. Sets $entries, $files (entries that are no folders), $code
 * (1 = tar saw files change).
 */
export const packShell = String.raw`${tarAttributesShell}
pack() {
  { tar $kept --numeric-owner --sparse -cf - "$@" 2>"$work/said"; echo $? >"$work/code"; } | gzip -1 >"$part" || die "writing $part failed; is its disk full?"
  code=$(cat "$work/code")
  [ "$code" -le 1 ] || { tail -n 6 "$work/said" >&2; die "tar gave up with exit $code"; }
  tar -tzf "$part" >"$work/list" || die "the archive just written cannot be read back"
  entries=$(wc -l <"$work/list"); files=$(grep -vc '/$' "$work/list")
}`;

/** Brings $part to disk, and prints its size and hash. It stays there for the copy. */
export const hashShell = String.raw`${sumShell}
${flushShell}
chmod 600 -- "$part" && flush "$part" || die "$part cannot be brought to disk"
bytes=$(stat -c %s -- "$part") && hash=$(sum <"$part") && [ -n "$hash" ] || die "$part cannot be read back"
printf 'bytes %s\nsha256 %s\n' "$bytes" "$hash"
landed=yes`;

/** The archive's numbers, and what tar had to say (sockets, files that changed), at most 40 lines of it. */
export const countsShell = String.raw`printf 'entries %s\nfiles %s\n' "$entries" "$files"
head -n 40 "$work/said" | cut -c 1-300 | sed 's/^/note /'`;

/** Brings $part to the host's disk and reads it back: prints its `bytes` and `sha256`. */
export const verifyScript = (place: BackupPlace): string =>
  [resumeShell(place), sh`[ -f "$part" ] && [ ! -L "$part" ] || die "$part is not there any more"`, hashShell].join(
    "\n",
  );

/** Gives $part its final name, after `verifyScript` has shown that it is what was copied. */
export const sealScript = (place: BackupPlace): string =>
  [
    resumeShell(place),
    flushShell,
    sh`mv -fT -- "$part" ${place.path} || die "$part cannot be renamed"
landed=yes; rm -rf -- "$work"
flush "$folder" "$folder/.."`,
  ].join("\n");

/** Prints the size and name of each file in a host's backup folder, with a NUL after each. */
export const listBackupsScript = (folder: string): string =>
  sh`find ${folder} -mindepth 1 -maxdepth 1 -type f -printf '%s %f\\0'`;

export const removeBackupsScript = (paths: readonly string[]): string => sh`rm -f -- ${paths}`;

/** Removes what is there of a backup that was not finished. */
export const discardScript = (place: BackupPlace): string => sh`rm -rf -- ${place.work} ${place.part}`;
