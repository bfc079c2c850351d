/**
 * Searches one host's files for references to leaving hosts. Only line numbers leave the host, since the lines may hold
 * secrets. The search is limited to known paths, and by file size, number of findings and time.
 */
import type { PartlyKnown, Unreachable } from "../../formats/facts.ts";
import { escapeControls, quote, sh } from "../../formats/text/quote.ts";
import { maxFileBytes, withFramedOutput } from "../host/framed-output.ts";
import { type HostPatterns, commentPattern } from "../host/patterns.ts";
import { parseFramedOutput, summarizeOutput } from "../host/sections.ts";
import type { NodeFacts } from "../master/facts.ts";
import { masterPaths } from "../paths.ts";
import type { ClusterLeftovers } from "./cluster.ts";
import { knownGlobs, kubeconfigGlobs } from "./known-files.ts";
import { type KubeconfigFacts, kubeconfigsShell, parseKubeconfigFacts } from "./kubeconfigs.ts";

/** The remaining references to leaving hosts, in files on the other hosts and in API objects. */
export interface Leftovers {
  readonly hosts: Readonly<Record<string, HostLeftovers | Unreachable>>;
  readonly cluster: ClusterLeftovers | Unreachable;
}

/** A file that refers to a leaving host. Line numbers start at 1. */
export interface FileMention {
  readonly leaving: string;
  readonly path: string;
  readonly lines: readonly number[];
}

export interface HostLeftovers extends PartlyKnown {
  readonly named: readonly FileMention[];
  /** The files that could not be searched, each with the reason. */
  readonly unread: readonly string[];
  /** Why the search stopped early, or empty if it finished. */
  readonly cut: string;
  /** The API's host names in the kubeconfigs and in master-config.yaml. Undefined if none of them resolves. */
  readonly api?: readonly ApiName[];
  /** The servers in the host's kubeconfigs. Undefined if it has no kubeconfig that can be parsed. */
  readonly kubeconfigs?: readonly KubeconfigFacts[];
}

/** A host name of the API, and the addresses that it resolves to on the searched host. */
export interface ApiName {
  readonly name: string;
  readonly addresses: readonly string[];
}

const maxFindings = 200;
const searchTimeoutSeconds = 15;

/** Searches a host's files for the leaving hosts. `parseHostLeftovers` must get these hosts in the same order. */
export function hostLeftoversScript(leaving: readonly HostPatterns[], testRoot = ""): string {
  const searchCommands = leaving.map(
    ({ whole, short }, n) =>
      `if [ "$f" = "$root/etc/hosts" ]; then names ${n} "$f" ${quote(short)}; else names ${n} "$f" ${quote(whole)}; fi`,
  );
  return withFramedOutput(`${sh`root=${testRoot}`}
begun=$(date +%s) found=0 large= likely=
late() { [ $(($(date +%s) - begun)) -ge ${searchTimeoutSeconds} ]; }
names() {
  lines= count=-1
  for n in $({ timeout 5 grep -aniE -m ${maxFindings} -e "$3" -- "$2" 2>/dev/null; echo "=$?"; } | sed -E ${quote(`/^[0-9]+:${commentPattern.slice(1)}/d; s/:.*//`)}); do
    lines=$lines$n, count=$((count + 1))
  done
  case $lines in *=0,|*=1,) ;; *) printf 'unread could-not-be-read %s\\n' "\${2#"$root"}"; return ;; esac
  [ $count -gt 0 ] || return
  printf 'named %s %s %s\\n' "$1" "\${lines%=*}" "\${2#"$root"}"
  found=$((found + count))
}
leftovers() {
  set -- ${knownGlobs.map((glob) => `"$root"${glob}`).join(" ")}
  # the loop skips a file that cannot be looked up, so ls reports it
  if_present ls -dL -- "$@" >/dev/null
  for f; do
    shift
    case $f in *.before-*) continue ;; *[![:print:]]*)
      printf 'unread odd-name %.400s\\n' "$(printf %s "\${f#"$root"}" | tr '\\n' '\\0' | sed 's/\\x00/\\\\x0a/g')"; continue ;; esac
    [ -f "$f" ] || continue
    [ -r "$f" ] || { printf 'unread could-not-be-read %s\\n' "\${f#"$root"}"; continue; }
    set -- "$@" "$f"
  done
  [ $# -eq 0 ] || large="
$(find -L "$@" -maxdepth 0 -size +${maxFileBytes}c)
"
  for f in "$@"; do
    shift
    case $large in *"
$f
"*) printf 'unread larger-than-4-MiB %s\\n' "\${f#"$root"}" ;; *) set -- "$@" "$f" ;; esac
  done
  # all at once first: mostly nobody is named anywhere. Where one could not be read, or they are many, each by itself
  [ $# -eq 0 ] || likely=$(timeout 5 grep -laiE -e ${quote(leaving.map(({ short }) => short).join("|"))} -- "$@" 2>/dev/null)
  [ $? -le 1 ] || likely=$(printf '%s\\n' "$@")
  printf '%s\\n' "$likely" | while IFS= read -r f; do
    [ -n "$f" ] || continue
    if [ $found -ge ${maxFindings} ]; then echo "cut found"; break; fi
    if late; then printf 'late %.400s\\n' "\${f#"$root"}"; break; fi
    ${searchCommands.join("\n    ")}
  done
  echo end
}
url_hosts() { key=$1; shift; if_present cat "$@" | sed 's/#.*//' | grep -oE "$key"'"?: *["'\\'']?https://[A-Za-z][A-Za-z0-9._-]*' | sed 's|.*//||' | sort -u | head -n 5; }
resolve() { echo "api $2" $("$1" 3 getent ahosts "$2" | awk '{ print $1 }' | sort -u | head -n 20); }
api_names() { known=' '
  for name in $(url_hosts server "$root"/etc/origin/node/*.kubeconfig "$root"${masterPaths.adminKubeconfig} "$root"${masterPaths.controllersKubeconfig}); do
    resolve timed "$name"; known="$known$name "; done
  # a public name need not resolve inside the cluster, so its timeout is not an error
  for name in $(url_hosts 'master(Public)?URL' "$root"${masterPaths.masterConfig}); do
    case $known in *" $name "*) ;; *) resolve timeout "$name" ;; esac; done; }
${kubeconfigsShell}
leading() { set --; for f in ${kubeconfigGlobs.map((glob) => `"$root"${glob}`).join(" ")}; do
  case $f in *[![:print:]]*) continue ;; esac; if [ -f "$f" ] && [ -r "$f" ]; then set -- "$@" "$f"; fi; done; kubeconfigs "$@"; }
part leftovers leftovers
part api api_names
part kubeconfigs leading`);
}

function parseApiNames(text: string): ApiName[] {
  return text.split("\n", 10).flatMap((line) => {
    const [, name = "", addresses = ""] = /^api ([\w.-]{1,253})((?: [\da-f.:]{2,45}){1,20})$/i.exec(line) ?? [];
    return name === "" ? [] : [{ name, addresses: addresses.trim().split(" ") }];
  });
}

const unreadReasons: Readonly<Record<string, string>> = {
  "could-not-be-read": "could not be read",
  "larger-than-4-MiB": "is larger than 4 MiB",
  "odd-name": "was skipped, because its name has unprintable characters (rename it to have it searched)",
};

/** Parses the output of `hostLeftoversScript`. @param leaving the host names, in the same order as their patterns */
export function parseHostLeftovers(stdout: string, leaving: readonly string[]): HostLeftovers {
  const sections = parseFramedOutput(stdout);
  const lines = sections.lines("leftovers").slice(0, 2000);
  const mentions = new Map<string, FileMention>();
  const unreadFiles = new Set<string>();
  let stopReason = lines.includes("end") ? "" : "the host's response was cut off";
  let findingsLeft = maxFindings;
  for (const line of lines) {
    const [, n = "", lineList = "", path = ""] = /^named (\d{1,4}) ((?:\d{1,9},)+) (\/.{0,400})$/.exec(line) ?? [];
    const name = leaving[Number(n)];
    if (path !== "" && name !== undefined) {
      const lineNumbers = [...new Set(lineList.split(",").filter(Boolean).map(Number))].slice(0, findingsLeft);
      if (mentions.has(`${n} ${path}`)) continue;
      findingsLeft -= lineNumbers.length;
      if (lineNumbers.length > 0)
        mentions.set(`${n} ${path}`, { leaving: name, path: escapeControls(path), lines: lineNumbers });
      if (findingsLeft <= 0 && lineNumbers.length > 0)
        stopReason = `the search stopped after ${maxFindings} matches, in ${escapeControls(path)} (fix these, and the next search gets further)`;
    }
    const [, reason = "", file = ""] = /^unread ([\w-]+) (\/.{0,400})$/s.exec(line) ?? [];
    if (reason in unreadReasons) unreadFiles.add(`${escapeControls(file)} ${unreadReasons[reason] ?? ""}`);
    else if ((path === "" || name === undefined) && line !== "end" && line !== "cut found")
      stopReason = `unexpected output: ${summarizeOutput(line)}`;
    if (line === "cut found") stopReason ||= `the search stopped after ${maxFindings} matches`;
    if (line.startsWith("late "))
      stopReason = `the search timed out after ${searchTimeoutSeconds} s, before ${summarizeOutput(line.slice("late ".length))} (try again when the host is less busy)`;
  }
  const apiNames = parseApiNames(sections.optional("api", "the addresses of the API's names") ?? "");
  const servers = "the servers in its kubeconfigs";
  const kubeconfigs = parseKubeconfigFacts(sections.optional("kubeconfigs", servers) ?? "", (reason) =>
    sections.addNotChecked(servers, reason),
  );
  return {
    named: [...mentions.values()],
    unread: [...unreadFiles].slice(0, 50),
    cut: stopReason,
    ...(apiNames.length > 0 && { api: apiNames }),
    ...(kubeconfigs.length > 0 && { kubeconfigs }),
    ...sections.notChecked,
  };
}

export interface SearchTarget {
  readonly name: string;
  readonly words: HostPatterns;
}

export interface NodeWithLeftovers extends NodeFacts {
  readonly search: { readonly retiring: readonly SearchTarget[]; readonly found: HostLeftovers | Unreachable };
}
