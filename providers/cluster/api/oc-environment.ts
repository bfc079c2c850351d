/** What `oc` finds around it on a master. It keeps the API's groups below HOME: finding them costs more than a question. */
import { cleanupOnExit } from "../../formats/text/shell-cleanup.ts";
import { runCacheCheck, runCachePath } from "../../remote/lock/run-cache.ts";
import { masterPaths } from "../paths.ts";

/** Variables for system:admin. HOME is the run's cache while the lock is held; else it is in /proc, where nothing is kept. */
export const ocEnvironment = `HOME="$(${runCacheCheck} && echo ${runCachePath} || echo /proc/self)" KUBECONFIG=${masterPaths.adminKubeconfig}`;

/** The same for a whole script. */
export const ocExports = `${ocEnvironment}; export HOME KUBECONFIG`;

/** `o …` is `oc …` with a time-out. Without the run's cache, the calls of a script share one of their own, in memory. */
export const clusterShell = `${ocExports}
home=; [ "$HOME" != /proc/self ] || { home=$(mktemp -d /dev/shm/openshift-masters.XXXXXXXX 2>/dev/null) && HOME=$home; }
${cleanupOnExit('[ -z "$home" ] || rm -rf "$home"')}
o() { timeout 20 oc --request-timeout=15s "$@"; }`;
