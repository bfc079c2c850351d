/** The scripts with which a return finds missing credentials, and puts kubeconfigs back into home folders. */
import type { ArchiveEntry } from "../../formats/archive-entries.ts";
import { sh } from "../../formats/text/quote.ts";
import { parseFramedOutput, partUtf8, withFramedOutput } from "../host/framed-output.ts";
import { homesShell, localPathsShell } from "./local-paths-shell.ts";

/**
 * Reads a path per line, and prints the number of each that is missing from a local file system.
 * @param root in front of every path, for tests
 */
export const missingFilesScript = (root = ""): string =>
  withFramedOutput(`list() {
${localPathsShell(root)}
n=0
while IFS= read -r path; do
  resolve "$path"; [ $? != 1 ] || [ -n "$linked" ] || echo $n
  n=$((n + 1))
done
echo end; }
part chosen list`);

/** The items whose numbers a script of this file printed; undefined if its answer was cut off. */
export function parseChosen<T>(stdout: string, items: readonly T[]): T[] | undefined {
  const lines = new Set(partUtf8(parseFramedOutput(stdout).get("chosen")).split("\n"));
  return lines.has("end") ? items.filter((_item, n) => lines.has(String(n))) : undefined;
}

/**
 * `find_home FOLDER UID NAME` sets $home, without links, if a kubeconfig may be put there. The folder must be local and
 * still the home of the file's owner, or the file would go to whoever has that uid now.
 */
const findHomeShell = String.raw`${homesShell}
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

const nameOf = ({ path }: ArchiveEntry): string => path.slice(path.lastIndexOf("/") + 1);
const findHome = (entry: ArchiveEntry): string =>
  sh`find_home ${`/${entry.path.split("/").slice(0, -2).join("/")}`} ${entry.uid} ${nameOf(entry)}`;

/** Prints the number of each kubeconfig that can be put back. */
export const usableHomesScript = (entries: readonly ArchiveEntry[], root = ""): string =>
  withFramedOutput(`list() {
${localPathsShell(root)}
${findHomeShell}
${entries.map((entry, n) => `! ${findHome(entry)} || echo ${n}`).join("\n")}
echo end; }
part chosen list`);

/**
 * Writes standard input to a kubeconfig, and prints `restored`, or `skipped` if its place is not usable. The user can
 * swap any name in the home folder for a link at any time. So each folder is entered and then checked, and the file is
 * prepared in a folder that only root can change.
 */
export const putBackInHomeScript = (entry: ArchiveEntry, root = ""): string => String.raw`${localPathsShell(root)}
${findHomeShell}
die() { printf '%s\n' "$*" >&2; exit 1; }
enter() { cd -P "./$1" && [ "$(pwd -P)" = "$root$2" ] || die "$2 cannot be entered, or is a link"; }
${findHome(entry)} || { cat >/dev/null; echo skipped; exit 0; }
${sh`file=${nameOf(entry)}; owner=${`${entry.uid}:${entry.gid}`}; mode=${entry.mode}; hash=${entry.sha256 ?? ""}`}
umask 077; scratch=.openshift-masters-restore; made=
enter "$home" "$home"
[ -d .kube ] || { mkdir .kube && made=yes; }
enter .kube "$home/.kube"
[ -z "$made" ] || chown "$uid:${"${owner#*:}"}" . || die "the owner of $home/.kube cannot be set"
[ -d $scratch ] || mkdir $scratch
enter $scratch "$home/.kube/$scratch"
case $(stat -c %u:%a .) in "$me":700 | "$me":2700) ;; *) die "$home/.kube/$scratch is not our own folder; move it away" ;; esac
rm -f new && cat >new && [ "$(sha256sum <new | cut -c 1-64)" = "$hash" ] && chown "$owner" new && chmod "$mode" new &&
  mv -nT new "../$file" && [ ! -e new ]
status=$?
rm -f new; cd -P .. && rmdir $scratch
[ $status = 0 ] || die "$home/.kube/$file cannot be written"
sync; echo restored`;
