/** The shell code that lists a host's credentials. It prints paths, hashes, subjects and dates, but never a secret. */
import { quote, sh } from "../../formats/text/quote.ts";
import { volumeFolderName } from "../paths.ts";
import { kubeconfigShell } from "./kubeconfig-shell.ts";
import { listHomesShell, localPathsShell } from "./local-paths-shell.ts";
import { maxSearchedFileBytes, credentialPatterns } from "./paths.ts";
import type { Credential } from "./table.ts";

/** The limits of the search for credentials. Reaching any of them except `depth` marks the result as incomplete. */
export const listingLimits = { seconds: 90, items: 1000, homes: 2000, filesPerFolder: 20_000, hits: 100, depth: 6 };

/** Folders that are not searched: pod volumes, containers, and software packages, which often ship test keys. */
const skippedFolderNames = [
  ...[volumeFolderName, "containers", ".git", ".cache", "examples", "testdata"],
  ...["node_modules", "site-packages", "dist-packages", "vendor", "gems"],
];

const envSecretPattern = `(SECRET|SECRET_KEY|SECRET_ACCESS_KEY|PASSWORD|TOKEN) *= *["']?[^"'[:space:]]|_PROXY *=[^@[:space:]]*:[^/@[:space:]][^@[:space:]]*@`;
const secretVariableNames = [
  "(openshift|oreg|ansible|rhsub)_[a-z0-9_]*(pass|password|client_secret|secret_?key|accountkey|token)",
  "htpasswd_users|session_(auth|encryption)_secrets|bindPassword|clientSecret|k8s_auth_token",
].join("|");
/** Matches a secret in INI, YAML or JSON, but not a comment, an empty value, a template or a value from ansible-vault. */
const variableSecretPattern = `^[[:space:]]*([^#;[:space:]].*)?(${[
  `(${secretVariableNames})["']?[[:blank:]]*[=:][[:blank:]]*(["']?[[{] *)?(["'][^"'{]|![^v]|[^]["'{}!#[:space:]])`,
  `(htpasswd_users|session_[a-z]*_secrets)["']?:[[:blank:]]*[[{]?[[:space:]]*$`,
  `https?_proxy["']? *[=:] *[^@,[:space:]]*:[^/@[:space:]][^@,[:space:]]*@`,
].join("|")})`;
const searchPatterns = { ...credentialPatterns, secret: variableSecretPattern };
const kubeconfigSecretPattern = `(client-key-data|token|password)["']? *: *["']?[^"'[:space:]]`;

/**
 * `describe PATH KIND` prints the subject and expiry date of the file's certificate, and `token` if it has a token.
 * For a kubeconfig, `embedded` reads an inline client certificate, and `named` reads one that is referenced by path.
 */
const describeCertShell = String.raw`certificate() { timeout 5 openssl x509 -noout -subject -enddate -nameopt RFC2253 | head -c 2000 | head -n 2; }
embedded() { content "$1" | grep -aoE 'client-certificate-data["'"'"']?: *["'"'"']?[A-Za-z0-9+/=]+' | head -n 1 | grep -aoE '[A-Za-z0-9+/=]+$' | base64 -d | certificate; }
named() { n=$(content "$1" | grep -aoE 'client-certificate["'"'"']?: *[^ ,}]+' | head -n 1 | sed "s/.*: *//; s/[\"']//g")
  case $n in "") ;; /*) content "$n" | certificate ;; *) content "${"${1%/*}"}/$n" | certificate ;; esac; }
describe() { case $2:$1 in
    kubeconfig:* | *.kubeconfig) c=$(embedded "$1"); [ -n "$c" ] || c=$(named "$1"); printf '%s\n' "$c"
      content "$1" | grep -aqE '(^|[ {,])["'"'"']?token["'"'"']?: *[^ ]' && echo token ;;
    *.key) content "${"${1%.key}"}.crt" | certificate ;;
    *.pem) content "$1" | certificate ;;
  esac; }`;

/**
 * Lists files without touching network mounts, which may hang. `cut LIMIT PATH` in the output means that the search
 * reached one of `listingLimits` at that path.
 * - `in_time PATH` sets $left to the seconds that remain. It prints `cut` and fails if the deadline has passed.
 * - `files_in FOLDER OPTION…` prints `./path` for each file, and `foreign PATH` for each non-local mount. find would
 * stat such a mount even to prune it, so the shell itself reads the folders above the mount.
 * - `as_lines` turns NUL-terminated paths into lines. A file or folder with a control character becomes `odd PATH`.
 * - `walk` stores the lines in $list, and `walked` prints its files. `notices N FOLDER REPORT` prints the limits that
 * it reached and the odd names. If REPORT is not empty, it also prints the skipped mounts.
 */
const walkShell = String.raw`in_time() { left=$((stop - $(date +%s))); [ $left -gt 0 ] || give_up seconds "$1"; }
give_up() { printf 'cut %s %s\n' "$1" "$2"; return 1; }
as_lines() { tr '\n\0' '\0\n' | sed '/[[:cntrl:]]/ { s|\([[:cntrl:]][^/]*\).*|\1|; s/\x00/\\x0a/g; s/^\./odd /; }'; }
files_in() ( below=$1; shift; in_time "" || exit
  case $foreign in
    *"$nl$below/"*) set +f
      for entry in ".$below"/* ".$below"/.*; do entry=${"${entry#.}"}
        case ${"${entry##*/}"} in . | .. | ${volumeFolderName}) continue ;; esac
        if is_foreign "$entry"; then printf 'foreign %s\n' "$entry"; else files_in "$entry" "$@"; fi
      done ;;
    *) { timeout $left find ".$below" "$@" -type f -print0; [ $? -lt 124 ] || printf '\0cut seconds \0'; } | as_lines ;;
  esac )
walk() { list=$(files_in "$@" | awk 'NR > ${listingLimits.filesPerFolder} { print "cut filesPerFolder "; exit } 1'); }
walked() { printf '%s\n' "$list" | grep -a '^\./'; }
notices() { for notice in $(printf '%s\n' "$list" | grep -av '^\./' | sort -u); do
  case $notice in
    cut*) printf '%s%s\n' "$notice" "$2" ;;
    odd*) odd_name "$1" "$notice" || break ;;
    foreign*) [ -z "$3" ] || unchecked "$1" "${"${notice#foreign }"}" ;;
  esac; done; }`;

/**
 * Prints the items found for entry N of the table. An item is a `file` or `folder` line, followed by detail lines.
 * - `reach N PATH TARGET` resolves TARGET into $real. On a non-local mount, it reports PATH as `unchecked` and fails.
 * - `is_listed PATH` succeeds if the path, or a folder that contains it, has already been printed.
 * - `credential N PATH CONTENT` prints a file if it has the required content. The details are its resolved path, any
 * reason for a manual review, and its certificate or hash. `USER:PASSWORD@` is not treated as a secret, because the
 * package's default environment file has it in a comment.
 * - `folder N PATH` prints a folder and its number of files. If $hashing is set, it also prints each file's hash.
 * - `matches FUNCTION N FOLDER GLOB CONTENT` calls `credential` or `folder` for each name that matches the glob.
 *
 * $uid is set inside a home folder, where links are reported but not followed. $searching is set during `search`.
 */
const printItemsShell = String.raw`unchecked() { printf 'file %s %s\nreview mount\n' "$1" "$2"; }
reach() { resolve "$3"; case $? in 0) return 0 ;; 2) unchecked "$1" "$2" ;; esac; return 1; }
is_listed() { case $listed in *"$nl$1$nl"*) return 0 ;; esac
  for taken in $folders; do case $1 in "$taken"/*) return 0 ;; esac; done; return 1; }
may_list() { [ $count -lt ${listingLimits.items} ] || give_up items "${"${1%/*}"}" && in_time "${"${1%/*}"}"; }
odd_name() { odd=${"${2#odd }"}
  ! is_listed "$2" || return 0
  may_list "$odd" || return
  count=$((count + 1)); listed=$listed$2$nl
  printf 'file %s %.400s\nreview name\n' "$1" "$odd"; }
credential() {
  case $2 in *[[:cntrl:]]*) odd_name "$1" "$(printf '.%s\0' "$2" | as_lines)"; return 1 ;; esac
  reach "$1" "$2" "$2" && [ -f ".$real" ] || return
  [ -z "$uid" ] || [ "$real" = "$2" ] || linked=yes
  [ -n "$linked" ] || ! is_listed "$real" || return
  may_list "$2" || return
  why=
  case $3 in
    secret) content "$real" | sed 's/USER:PASSWORD@//' | case $searching$2 in
      /etc/sysconfig/* | /*.env*) grep -aqiE ${quote(envSecretPattern)} ;; *) grep -aqE ${quote(variableSecretPattern)} ;; esac || return ;;
    kubeconfig) [ -s ".$real" ] || return
      [ -z "$searching" ] || content "$real" | grep -aqE ${quote(kubeconfigSecretPattern)} || return
      why=$(except "invalid input" clusters_of "$real")
      case $searching:$why in yes:none | yes:other) return 1 ;; *:own) why= ;; esac ;;
  esac
  count=$((count + 1))
  printf 'file %s %s\n' "$1" "$2"
  [ "$real" = "$2" ] || printf 'real %s\n' "$real"
  [ -z "$linked" ] || { echo "review link"; return 0; }
  listed=$listed$real$nl
  case $uid in "" | 0) ;; *) echo user; [ "$(stat -c %h -- ".$real")" = 1 ] || why=hardlink ;; esac
  [ -z "$why" ] || echo "review $why"
  if [ -z "$hashing" ]; then describe "$real" "$3" 2>/dev/null
  elif [ -z "$why" ]; then echo "sha256 $(timeout 60 sha256sum -- ".$real" | cut -c 1-64)"; fi
  return 0; }
folder() { reach "$1" "$2" "$2/." && [ -d ".$real" ] || return
  walk "$real" -xdev -name ${volumeFolderName} -prune -o
  printf 'folder %s %s %s\n' "$1" "$(walked | grep -ac .)" "$2"
  [ "$real" = "$2" ] || printf 'real %s\n' "$real"
  if [ -n "$linked" ]; then echo "review link"
  else folders=$folders$nl$real; [ -z "$hashing" ] || walked | timeout 60 xargs -rd '\n' sha256sum -- | sed 's/^/held /'; fi
  notices "$1" "$2" yes; }
matches() { reach "$2" "$3" "$3/." || return
  case $4 in *"*"*) ;; *) "$1" "$2" "$3/$4" "$5"; return ;; esac
  set +f; for match in ".$real"/* ".$real"/.*; do set -f
    # shellcheck disable=SC2254
    case ${"${match##*/}"} in $4) "$1" "$2" "$3/${"${match##*/}"}" "$5" ;; esac
  done; }`;

/** `in_homes N COMMAND` runs the command for each local home folder, with $home and $uid set. */
const forEachHomeShell = String.raw`accounts=$(homes | awk 'NR > ${listingLimits.homes} { print "cut"; exit } 1')
in_homes() { visited=$nl
  for account in $accounts; do
    [ "$account" != cut ] || give_up homes /etc/passwd || break
    uid=${"${account%%:*}"}; home=${"${account#*:}"}
    reach "$1" "$home" "$home/." && [ -n "$real" ] && [ -d ".$real" ] || continue
    [ -n "$linked" ] || home=$real
    case $visited in *"$nl$home$nl"*) continue ;; esac
    visited=$visited$home$nl; "$2"
  done; uid=; }`;

const skipFoldersExpression = skippedFolderNames.map((name) => sh`-name ${name}`).join(" -o ");

/**
 * `search N FOLDER CONTENT REGEX REPORT` greps the small files below FOLDER, and calls `credential` for each new match.
 * If REPORT is not empty, skipped mounts are printed as items. `is_person` succeeds for root and for regular users.
 * Variables in Ansible roles are skipped, because a checkout of openshift-ansible has many sample passwords.
 */
const searchShell = String.raw`search() {
  if [ -n "$5" ]; then reach "$1" "$2" "$2/."; else resolve "$2/."; fi && [ -z "$linked" ] && [ -n "$real" ] || return
  top=$real
  walk "$top" -maxdepth ${listingLimits.depth} \( ${skipFoldersExpression} \) -prune -o -size -${maxSearchedFileBytes + 1}c
  notices "$1" "$2" "$5"
  in_time "$2" || return
  searching=yes
  for hit in $(walked | timeout $left xargs -rd '\n' grep -D skip -alE -e "$4" --; [ $? -lt 124 ] || echo cut); do
    [ "$hit" != cut ] || give_up seconds "$2" || break
    case $3:$hit in secret:*/roles/*) continue ;; esac
    ! is_listed "${"${hit#.}"}" || continue
    [ $hits -lt ${listingLimits.hits} ] || give_up hits "$2" && in_time "$2" || break
    ! credential "$1" "$2${'${hit#".$top"}'}" "$3" || hits=$((hits + 1))
  done; searching=; }
is_person() { [ "$uid" = 0 ] || { [ "$uid" -ge 1000 ] && [ "$uid" != 65534 ]; }; }`;

function knownPathCommands({ files = [], folders = [], content }: Credential, index: number): string[] {
  const globCommand = (action: string, glob: string): string => {
    const folder = glob.slice(0, glob.lastIndexOf("/"));
    const quotedFolder = folder.startsWith("~") ? `"$home"${quote(folder.slice(1))}` : quote(folder);
    return `matches ${action} ${index} ${quotedFolder} ${sh`${glob.slice(folder.length + 1)} ${content ?? ""}`}`;
  };
  const homeCommands = files.filter((glob) => glob.startsWith("~")).map((glob) => globCommand("credential", glob));
  return [
    ...files.filter((glob) => !glob.startsWith("~")).map((glob) => globCommand("credential", glob)),
    ...(homeCommands.length === 0 ? [] : [`visit() { ${homeCommands.join("; ")}; }; in_homes ${index} visit`]),
    ...folders.map((glob) => (glob.includes("*") ? globCommand("folder", glob) : sh`folder ${index} ${glob}`)),
  ];
}

function contentSearchCommands({ searchFolders = [], content, review }: Credential, index: number): string[] {
  if (content === undefined) return [];
  const args = sh`${content} ${searchPatterns[content]} ${review === undefined ? "yes" : ""}`;
  return searchFolders.map((folder) =>
    folder === "~"
      ? `visit() { ! is_person || search ${index} "$home" ${args}; }; in_homes ${index} visit`
      : `${sh`search ${index} ${folder}`} ${args}`,
  );
}

/** Defines the shell function `list`, which lists credentials. With `hashing`, it prints hashes, not certificates. */
export const listCredentialsShell = (
  table: readonly Credential[],
  options: { hashing: boolean; testRoot: string },
): string =>
  [
    "find_all() {",
    localPathsShell(options.testRoot),
    sh`hashing=${options.hashing ? "yes" : ""}; stop=$(($(date +%s) + ${listingLimits.seconds}))
count=0; hits=0; listed=$nl; folders=; uid=; searching=
content() ( resolve "$1" && [ -f ".$real" ] && timed 5 head -c 1048576 -- ".$real" )`,
    ...[listHomesShell, kubeconfigShell, describeCertShell, walkShell, printItemsShell, forEachHomeShell, searchShell],
    "command -v openssl >/dev/null && echo openssl",
    ...table.flatMap(knownPathCommands),
    ...table.flatMap(contentSearchCommands),
    "echo end; }",
    // Files may vanish during the search. Any other error is printed last, so that the findings are kept.
    `list() { { errors=$(except 'No such file|Broken pipe|null byte' find_all 2>&1 >&5); } 5>&1`,
    String.raw`[ -z "$errors" ] || printf '\nerror %.400s\n' "$(printf %s "$errors" | head -n 1)"; }`,
  ].join("\n");
