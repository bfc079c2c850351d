/** Scripts for restoring a master: they find missing credentials, and restore kubeconfigs to home folders. */
import type { ArchiveEntry } from "../../formats/archive-entries.ts";
import { sh } from "../../formats/text/quote.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput } from "../host/sections.ts";
import { listHomesShell, localPathsShell } from "./local-paths-shell.ts";

/** Reads paths from stdin, and prints the index of each file that is missing. `root` is a path prefix for tests. */
export const missingFilesScript = (root = ""): string =>
  withFramedOutput(`list() {
${localPathsShell(root)}
n=0
while IFS= read -r path; do
  resolve "$path"; [ $? != 1 ] || [ -n "$linked" ] || echo $n
  n=$((n + 1))
done
:; }
part chosen list`);

/** Prints the index of each path that is missing or empty. A link to a file counts as that file. */
export const emptyFilesScript = (paths: readonly string[]): string =>
  withFramedOutput(sh`list() { n=0; for path; do exists "$path" && [ -s "$path" ] || echo $n; n=$((n + 1)); done; }
part chosen list ${paths}`);

/** Returns the `items` whose indexes are in a script's output. */
export function parseSelectedItems<T>(stdout: string, items: readonly T[]): T[] {
  const lines = new Set(parseFramedOutput(stdout).lines("chosen"));
  return items.filter((_item, n) => lines.has(String(n)));
}

/**
 * `find_home FOLDER UID NAME` sets $home to the resolved folder, if a kubeconfig may be restored there. The folder must
 * be local and still be the home of that uid. Otherwise a different user who now has the uid would get the file.
 */
const findHomeShell = String.raw`${listHomesShell}
find_home() { resolve "$1/." && [ -z "$linked" ] && [ -d ".$real" ] || return 1
  home=$real
  for account in $(homes); do
    uid=${"${account%%:*}"}
    [ "$2" = 0 ] || [ "$2" = "$uid" ] || continue
    resolve "${"${account#*:}"}/." && [ "$real" = "$home" ] || continue
    ! is_foreign "$home/.kube" && [ ! -L ".$home/.kube" ] || return 1
    [ -d ".$home/.kube" ] || [ ! -e ".$home/.kube" ] || return 1
    resolve "$home/.kube/$3"; [ $? = 1 ] && [ -z "$linked" ]; return
  done; return 1; }`;

const fileNameOf = ({ path }: ArchiveEntry): string => path.slice(path.lastIndexOf("/") + 1);
const findHomeCommand = (entry: ArchiveEntry): string =>
  sh`find_home ${`/${entry.path.split("/").slice(0, -2).join("/")}`} ${entry.uid} ${fileNameOf(entry)}`;

/** Checks which archived kubeconfigs can be restored to their user's home folder, and prints their indexes. */
export const usableHomesScript = (entries: readonly ArchiveEntry[], root = ""): string =>
  withFramedOutput(`list() {
${localPathsShell(root)}
${findHomeShell}
${entries.map((entry, n) => `! ${findHomeCommand(entry)} || echo ${n}`).join("\n")}
:; }
part chosen list`);

/**
 * Writes stdin to a kubeconfig and prints `restored`, or prints `skipped` if the home folder is not usable. The user
 * can replace any path in the home folder with a link at any time. The script therefore enters each folder before it
 * checks it, and prepares the file in a folder that only root can change.
 */
export const restoreInHomeScript = (entry: ArchiveEntry, root = ""): string => String.raw`${localPathsShell(root)}
${findHomeShell}
die() { printf '%s\n' "$*" >&2; exit 1; }
enter() { cd -P "./$1" && [ "$(pwd -P)" = "$root$2" ] || die "the folder $2 is not accessible, or is a symbolic link"; }
${findHomeCommand(entry)} || { cat >/dev/null; echo skipped; exit 0; }
${sh`file=${fileNameOf(entry)}; owner=${`${entry.uid}:${entry.gid}`}; mode=${entry.mode}; hash=${entry.sha256 ?? ""}`}
umask 077; scratch=.openshift-masters-restore; made=
enter "$home" "$home"
[ -d .kube ] || { mkdir .kube && made=yes; }
enter .kube "$home/.kube"
[ -z "$made" ] || chown "$uid:${"${owner#*:}"}" . || die "could not set the owner of $home/.kube"
[ -d $scratch ] || mkdir $scratch
enter $scratch "$home/.kube/$scratch"
case $(stat -c %u:%a .) in "$me":700 | "$me":2700) ;; *) die "$home/.kube/$scratch has the wrong owner or permissions. Move it away." ;; esac
rm -f new && cat >new && [ "$(sha256sum <new | cut -c 1-64)" = "$hash" ] && chown "$owner" new && chmod "$mode" new &&
  mv -nT new "../$file" && [ ! -e new ]
status=$?
rm -f new; cd -P .. && rmdir $scratch
[ $status = 0 ] || die "could not write to $home/.kube/$file"
sync; echo restored`;
