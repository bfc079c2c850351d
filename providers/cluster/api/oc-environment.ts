/** The environment for `oc` on a master. API discovery is slower than a query, so `oc` needs its cache under HOME. */
import { runCacheCheck, runCachePath } from "../../formats/text/run-cache.ts";
import { cleanupOnExit } from "../../formats/text/shell-cleanup.ts";
import { masterPaths } from "../paths.ts";

/** Makes `oc` run as system:admin. It caches in HOME only while this run holds the lock; otherwise HOME is /proc. */
export const ocEnvironment = `HOME="$(${runCacheCheck} && echo ${runCachePath} || echo /proc/self)" KUBECONFIG=${masterPaths.adminKubeconfig}`;

export const ocExports = `${ocEnvironment}; export HOME KUBECONFIG`;

/** Defines the shell function `o`: `oc` with a timeout. Creates a temporary discovery cache if the run has none. */
export const ocSetupShell = `${ocExports}
home=; [ "$HOME" != /proc/self ] || { home=$(mktemp -d /dev/shm/openshift-masters.XXXXXXXX 2>/dev/null) && HOME=$home; }
${cleanupOnExit('[ -z "$home" ] || rm -rf "$home"')}
o() { timeout 20 oc --request-timeout=15s "$@"; }`;
