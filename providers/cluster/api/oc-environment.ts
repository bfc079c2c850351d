/** The environment of `oc` on a master. `oc` caches API discovery under HOME, which is slower than a query itself. */
import { cleanupOnExit } from "../../formats/text/shell-cleanup.ts";
import { runCacheCheck, runCachePath } from "../../formats/text/run-cache.ts";
import { masterPaths } from "../paths.ts";

/** Runs `oc` as system:admin. HOME is the run's cache while the lock is held, and otherwise unwritable, in /proc. */
export const ocEnvironment = `HOME="$(${runCacheCheck} && echo ${runCachePath} || echo /proc/self)" KUBECONFIG=${masterPaths.adminKubeconfig}`;

/** Exports `ocEnvironment` for a whole script. */
export const ocExports = `${ocEnvironment}; export HOME KUBECONFIG`;

/** Defines `o`, which is `oc` with a timeout. If the run has no cache, the script gets a temporary one in memory. */
export const clusterShell = `${ocExports}
home=; [ "$HOME" != /proc/self ] || { home=$(mktemp -d /dev/shm/openshift-masters.XXXXXXXX 2>/dev/null) && HOME=$home; }
${cleanupOnExit('[ -z "$home" ] || rm -rf "$home"')}
o() { timeout 20 oc --request-timeout=15s "$@"; }`;
