/** The environment for `oc` on a master. API discovery is slower than a query, so `oc` needs its cache under HOME. */
import { runCacheCheck, runCachePath } from "../../formats/text/run-cache.ts";
import { cleanupOnExit } from "../../formats/text/shell-cleanup.ts";
import { masterPaths } from "../paths.ts";

/** Makes `oc` run as system:admin. It caches in HOME only while this run holds the lock; otherwise HOME is /proc. */
export const ocEnvironment = `HOME="$(${runCacheCheck} && echo ${runCachePath} || echo /proc/self)" KUBECONFIG=${masterPaths.adminKubeconfig}`;

export const ocExports = `${ocEnvironment}; export HOME KUBECONFIG`;

/**
 * Defines `what_hangs`. Before any query, `oc` waits for the discovery of every API group, so one aggregated API can
 * block them all. Only a group that is missing from the discovery cache can be the cause.
 */
const whatHangsShell = String.raw`what_hangs() {
  _groups=$(timeout 5 oc get --raw /apis) || { echo ": the API server does not respond"; return; }
  _groups=$(printf '%s\n' "$_groups" | grep -oE '"groupVersion": ?"[a-z0-9./-]+"' | cut -d '"' -f 4 | awk '!seen[$0]++' |
    while read -r _group; do ls "$HOME"/.kube/cache/discovery/*/"$_group"/serverresources.json >/dev/null || echo "$_group"; done | head -n 6)
  _groups=$(for _group in $_groups; do { timeout 5 oc get --raw "/apis/$_group" >/dev/null; [ $? != 124 ] || printf ' %s' "$_group"; } & done; wait)
  [ -z "$_groups" ] || printf ': no response from the aggregated API%s. Find its service with ${"`oc get apiservices`"}, and repair it' "$_groups"; }`;

/** `oc` exits with 1 after a timeout of its own. The shortest is that of the TLS handshake. */
const shortestOcTimeout = 10;

/**
 * Defines `o ARG…` for queries of a few objects; `list-script.ts` is for lists. After one timeout, the script's other
 * queries fail at once with the same message, which is kept in a file because they run in subshells. Creates a temporary
 * discovery cache if the run has none.
 */
export const ocSetupShell = String.raw`${ocExports}
home=; [ "$HOME" != /proc/self ] || { home=$(mktemp -d /dev/shm/openshift-masters.XXXXXXXX 2>/dev/null) && HOME=$home; }
oc_timeout=$HOME/timeout.$$
${cleanupOnExit('[ -z "$home" ] || rm -rf "$home"; [ ! -e "$oc_timeout" ] || rm -f "$oc_timeout"')}
${whatHangsShell}
oc_within() { [ ! -s "$oc_timeout" ] || { cat "$oc_timeout" >&2; return 124; }
  _seconds=$1; shift; IFS=. read -r _start _ </proc/uptime
  timeout "$_seconds" "$@" && return
  _exit=$?; IFS=. read -r _end _ </proc/uptime
  if [ $_exit = 124 ]; then _why="oc timed out after $_seconds s"
  elif [ $((_end - _start)) -ge ${shortestOcTimeout} ]; then _why="oc gave up after $((_end - _start)) s"
  else return $_exit; fi
  _why=$_why$(what_hangs 2>/dev/null)
  printf '%s\n' "$_why" 2>/dev/null >"$oc_timeout"; printf '\n%s\n' "$_why" >&2; return $_exit; }
o() { oc_within 20 oc --request-timeout=15s "$@"; }`;
