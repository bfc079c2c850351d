/** The scripts that restore files on a host. File names are passed NUL-terminated on stdin, never inside a script. */
import { claimFolderShell, freeKibShell, tarAttributesShell } from "../../cluster/archive/shell.ts";
import { parseMachineLine } from "../../cluster/host/facts.ts";
import { machineLineShell } from "../../cluster/host/probe.ts";
import type { ArchiveEntry } from "../../formats/archive-entries.ts";
import type { MachineIdentity } from "../../formats/machines.ts";
import { sh } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { cleanupOnExit } from "../../formats/text/shell-cleanup.ts";
import { type FileDifference, type FileOnHost, restoreFileNames } from "./compare.ts";

/** A prefix for every path, with links resolved and no trailing slash. It is empty on a real host. */
export type RestoreRoot = string;

/**
 * Runs the script in `$variable` on the entries from stdin, 20 per shell, as one shell per entry would take a minute.
 * With `-x`, xargs fails instead of splitting an entry's fields. The size limit allows five names of 4 KiB per entry.
 */
const xargsLoop = (fieldCount: number, variable: string): string =>
  `xargs -0rx -s 1000000 -n ${fieldCount * 20} sh -c "$${variable}" restore`;

/**
 * Defines two shell functions. `through FOLDER` tests whether the path contains a link (`echo .` keeps `$( )` from
 * dropping a trailing newline). `sum FILE` uses sha256sum, which is faster than openssl on many small files.
 */
const shellHelpers = `sound=
through() { [ "$1" != "$sound" ] || return 1; [ "$(readlink -mn -- "$1"; echo .)" != "$1." ] || { sound=$1; return 1; }; }
sum() { hash_of=$(sha256sum <"$1") && printf %s "\${hash_of%% *}"; }`;

const statLoopShell = `set -u
${shellHelpers}
look() {
  if through "$root/$3"; then echo "$1 through"
  elif [ -L "$root/$2" ]; then echo "$1 link"
  elif [ -d "$root/$2" ]; then echo "$1 folder $(stat -c "%a %u %g" -- "$root/$2")"
  elif [ -f "$root/$2" ]; then echo "$1 file $(stat -c "%a %u %g" -- "$root/$2") $(sum "$root/$2")"
  elif [ -e "$root/$2" ]; then echo "$1 special"
  else echo "$1 absent"; fi
}
while [ $# -gt 0 ]; do look "$1" "$2" "$3"; shift 3; done`;

/** Prints the type, mode, owner and hash of each path in `statInput` (read from stdin), for `parseFileStats`. */
export const statFilesScript = (root: RestoreRoot): string =>
  [
    sh`root=${root}; export root
each=${statLoopShell}`,
    machineLineShell('"$root"'),
    xargsLoop(3, "each"),
  ].join("\n");

export const statInput = (entries: readonly ArchiveEntry[]): Buffer =>
  nulTerminated(entries.map(({ path }, n) => [String(n), path, restoreFileNames(path, "").folder]));

const nulTerminated = (rows: readonly (readonly string[])[]): Buffer =>
  Buffer.from(rows.map((row) => row.map((field) => `${field}\0`).join("")).join(""));

/** Parses the output of `statFilesScript`. @throws Refusal if the output has fewer than `count` entries */
export function parseFileStats(stdout: string, count: number): { machine: MachineIdentity; seen: FileOnHost[] } {
  const lines = stdout.split("\n");
  const answers = new Map(lines.map((line) => [line.slice(0, line.indexOf(" ")), line.slice(line.indexOf(" ") + 1)]));
  const hostState = Array.from({ length: count }, (_, n) => parseFileOnHost(answers.get(String(n)) ?? ""));
  return { machine: parseMachineLine(stdout), seen: hostState };
}

function parseFileOnHost(answer: string): FileOnHost {
  const [, fileType = "", mode = "", uid, gid, sha256 = ""] =
    /^(folder|file) ([0-7]{1,4}) (\d{1,10}) (\d{1,10})(?: ([0-9a-f]{64}))?$/.exec(answer) ?? [];
  const modeAndOwner = { mode, uid: Number(uid), gid: Number(gid) };
  if (answer === "absent") return { is: "absent" };
  if (answer === "through") return { is: "other", what: "has a parent folder that is a symbolic link" };
  if (answer === "link") return { is: "other", what: "is a symbolic link" };
  if (answer === "special") return { is: "other", what: "is a special file, such as a device or a pipe" };
  if (fileType === "folder" && sha256 === "") return { is: fileType, ...modeAndOwner };
  if (fileType === "file" && sha256 !== "") return { is: fileType, ...modeAndOwner, sha256 };
  throw new Refusal("output-unparsable", {
    summary: "The host did not report the state of every file.",
    fix: "Run the same command again.",
  });
}

export interface RestoreLocation {
  readonly root: RestoreRoot;
  /** The host's backup folder, in which the scratch folder is created. */
  readonly folder: string;
  /** The run id (`YYYYMMDD-HHMMSS-` and six hex digits). Replaced files are saved under names that contain it. */
  readonly run: string;
}

export interface RestoreInput extends RestoreLocation {
  /** The archive entries that are missing on the host or differ from the host's files. */
  readonly changes: readonly FileDifference[];
  /** Whether the archive, which follows the file list on stdin, is gzipped. */
  readonly compressed: boolean;
}

/** The fields are type, path, parent folder, staging path, saved path, mode, uid, gid, sha256 and previous state. */
const fieldsPerEntry = 10;

export const restoreFileList = (options: RestoreInput): Buffer =>
  nulTerminated(
    options.changes.map(({ entry, seen: hostState }) => {
      const { folder, tempPrefix, kept: savedPath } = restoreFileNames(entry.path, options.run);
      const oldState = hostState.is === "file" ? hostState.sha256 : hostState.is;
      const mode = entry.mode.replace(/^0+(?=.)/, "");
      const { type, path, uid, gid, sha256 = "-" } = entry;
      return [type, path, folder, tempPrefix, savedPath, mode, String(uid), String(gid), sha256, oldState];
    }),
  );

/** Builds a shell loop that runs the statements for each file to restore. Exit code 255 makes xargs stop. */
const entryLoop = (statements: string): string => `set -u; umask 077
no() { printf "%s\\n" "$*" >&2; exit 255; }
${shellHelpers}
is_as_seen() {
  case $was in
    absent) [ ! -e "$at" ] && [ ! -L "$at" ] ;;
    folder) [ -d "$at" ] && [ ! -L "$at" ] ;;
    *) [ -f "$at" ] && [ ! -L "$at" ] && [ "$(sum "$at")" = "$was" ] ;;
  esac
}
while [ $# -gt 0 ]; do
  kind=$1; new=$work/tree/$2; at=$root/$2; above=$root/$3; stem=$root/$4; temp=$stem$run; kept=$root/$5; mode=$6; owner=$7:$8; hash=$9; shift 9
  was=$1; shift
${statements}
done`;

const fileNamesLoop = `while [ $# -gt 0 ]; do [ "$1" != file ] || printf "%s\\0" "$2"; shift ${fieldsPerEntry}; done`;

/** Checks, before anything is restored, that each file arrived intact and that its target has not changed. */
const checkLoop =
  entryLoop(`  ! through "$above" || no "The path $above contains a symbolic link, so it is not safe to restore files there."
  is_as_seen || no "$at changed after it was compared with the archive. Run the same command again."
  [ "$kind" = folder ] || { [ -f "$new" ] && [ ! -L "$new" ] && [ "$(sum "$new")" = "$hash" ]; } || no "The uploaded copy of $at does not have the checksum that the backup lists. Run the same command again."`);

/** Stages each new file next to its target. No existing file is changed yet. */
const stageLoop = entryLoop(`  if [ "$kind" = folder ]; then
    [ "$was" = folder ] || { mkdir -- "$at" && printf "%s\\0" "$at" >>"$work/made" && chown -- "$owner" "$at" && chmod -- "$mode" "$at" || no "Could not create the folder $at."; }
    continue
  fi
  cp -dT --preserve=all -- "$new" "$temp" || cp -dpT -- "$new" "$temp" || no "Could not write $temp."
  touch -- "$temp" && [ "$(stat -c %a:%u:%g -- "$temp")" = "$mode:$owner" ] && [ "$(sum "$temp")" = "$hash" ] || no "Could not give $temp the right owner, mode and content."
  [ "$was" = absent ] || { cp -dT --preserve=all -- "$at" "$kept" && chmod 600 -- "$kept" && cmp -s -- "$at" "$kept"; } || no "Could not save a copy of the old $at."`);

/** Moves each staged file into place. It keeps its SELinux label from the archive, or else gets the default label. */
const renameLoop =
  entryLoop(`  if [ "$kind" = folder ]; then [ -d "$at" ] && [ ! -L "$at" ] && chown -- "$owner" "$at" && chmod -- "$mode" "$at" || no "Could not set the owner and mode of $at."; continue; fi
  ! through "$above" && is_as_seen || no "$at changed during the restore. The files that were already restored stay in place."
  mv -fT -- "$temp" "$at" || no "Could not rename $temp to $at."
  if command -v selinuxenabled >/dev/null && selinuxenabled && [ "$(stat -c %C -- "$new")" = "$(stat -c %C -- "$work")" ]; then restorecon -- "$at" || :; fi`);

const cleanupLoop = entryLoop(`  [ "$kind" != file ] || rm -f -- "$temp"
  [ -n "$renaming" ] || [ "$was" = absent ] || [ "$kind" = folder ] || rm -f -- "$kept"`);

/**
 * Takes the host's restore lock, and deletes the temporary files of a killed restore. Saved copies of replaced files
 * are kept. Sets $folder, $work, and one variable for the script of each phase.
 */
const restorePreamble = (options: RestoreLocation): string =>
  [
    sh`set -uf; umask 077
die() { printf '%s\\n' "$*" >&2; exit 1; }
root=${options.root}; folder=${options.folder}; run=${options.run}; work=$folder/.restore-$run.work; renaming=; ended=
export root work run renaming
names=${fileNamesLoop}; check=${checkLoop}; stage=${stageLoop}; rename=${renameLoop}; drop=${cleanupLoop}`,
    claimFolderShell,
    sh`chmod 700 -- "$folder" && exec 9>>"$folder/.restore.lock" && flock -w 30 9 || die "Another restore is running on this host, and has locked $folder/.restore.lock. Wait until that restore has finished, then try again."`,
    String.raw`${shellHelpers}
find "$folder" -xdev -mindepth 1 -maxdepth 1 -name '.restore-*.work' | while IFS= read -r old; do
  [ ! -f "$old/list" ] || ( run=${"${old##*/.restore-}"}; run=${"${run%.work}"}; renaming=yes; ${xargsLoop(fieldsPerEntry, "drop")} <"$old/list" )
  rm -rf -- "$old"
done`,
  ].join("\n");

/** Cleans up after a killed restore. This script runs instead of `restoreScript` if there is nothing to restore. */
export const cleanUpScript = (options: RestoreLocation): string => restorePreamble(options);

/**
 * Reads the file list and then the archive from stdin. It checks and stages all files, and only then renames them. A
 * failure before the renames removes everything written. Prints `restored`, or the error as the last line of stderr.
 */
export function restoreScript(options: RestoreInput, list: { bytes: number; sha256: string; kib: number }): string {
  return [
    restorePreamble(options),
    String.raw`clean() {
  [ -n "$ended" ] || [ ! -f "$work/list" ] || {
    ${xargsLoop(fieldsPerEntry, "drop")} <"$work/list"
    [ -n "$renaming" ] || [ ! -f "$work/made" ] || sort -rz "$work/made" | xargs -0r rmdir --
  }
  rm -rf -- "$work"
}
mkdir -- "$work" "$work/tree" || die "Could not create $work."
${cleanupOnExit("clean")}`,
    freeKibShell,
    sh`head -c ${list.bytes} >"$work/arriving" && [ "$(sum "$work/arriving")" = ${list.sha256} ] || die "The list of files to restore was not uploaded completely. Run the same command again."
has=$(left "$folder"); [ "$has" -ge ${list.kib * 2} ] || die "Not enough disk space in $folder: $has KiB is free, but the restore needs ${list.kib * 2} KiB (twice the size of the files). Free some space, then try again."`,
    extractShell(options.compressed),
    String.raw`[ -z "$(find "$work/tree" ! -type f ! -type d | head -n 1)" ] || die "The archive contained an entry that is neither a regular file nor a folder."
${xargsLoop(fieldsPerEntry, "check")} <"$work/arriving" || die "No file was changed."
mv -- "$work/arriving" "$work/list"
${xargsLoop(fieldsPerEntry, "stage")} <"$work/list" || die "No file was changed."
sync
renaming=yes
${xargsLoop(fieldsPerEntry, "rename")} <"$work/list" || die "Not all files were restored. Run the same command again."
sync
ended=yes
echo restored`,
  ].join("\n");
}

/** Extracts only the chosen files into the scratch folder, with the attribute options that the host's tar supports. */
const extractShell = (isCompressed: boolean): string => String.raw`${tarAttributesShell}
for option in --xattrs-include=*; do tar $option -cf /dev/null -T /dev/null 2>/dev/null && kept="$kept $option"; done
${xargsLoop(fieldsPerEntry, "names")} <"$work/arriving" >"$work/names"
if [ -s "$work/names" ]; then
  ${isCompressed ? "gzip -dc | " : ""}tar $kept -xpf - --numeric-owner --no-wildcards --no-unquote --no-recursion -C "$work/tree" --null -T "$work/names" || die "Could not upload or unpack the archive. Check whether the disk that holds $folder is full."
else cat >/dev/null; fi`;

/** Creates each link, unless it is already correct. Any other file at the link's path is renamed first. */
const linkLoop = `set -u
${shellHelpers}
aside() { { [ ! -e "$at" ] && [ ! -L "$at" ]; } || mv -T -- "$at" "$kept"; }
label() { ! command -v selinuxenabled >/dev/null || ! selinuxenabled || restorecon -- "$at"; }
while [ $# -gt 0 ]; do
  kind=$1; at=$root/$2; to=$3; owner=$4; above=$root/$5; kept=$root/$6; shift 6
  ! through "$above" || { echo "The path $above contains a symbolic link, so it is not safe to restore files there." >&2; exit 255; }
  case $kind in
    link) [ "$at" -ef "$root/$to" ] || { aside && ln -T -- "$root/$to" "$at"; } ;;
    symlink) { [ "$(readlink -- "$at")" = "$to" ] || { aside && ln -sT -- "$to" "$at"; }; } && chown -h -- "$owner" "$at" && label ;;
    *) label ;;
  esac || exit 255
done`;

/** Reads `linksInput` from stdin, creates the listed links, and gives the listed folders their default SELinux label. */
export const linksScript = (root: RestoreRoot): string =>
  `${sh`root=${root}; export root; each=${linkLoop}`}\n${xargsLoop(6, "each")}`;

export const linksInput = (entries: readonly ArchiveEntry[], run: string): Buffer =>
  nulTerminated(
    entries.map(({ type, path, target = "", uid, gid }) => {
      const { folder, kept: savedPath } = restoreFileNames(path, run);
      return [type, path, target, `${uid}:${gid}`, folder, savedPath];
    }),
  );
