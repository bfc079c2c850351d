/** A cache folder on each remaining master, shared by the commands of one run. */
import { sh } from "./quote.ts";

/** This folder is never deleted. Otherwise, on some hosts, any user could create it again in /run/lock and own it. */
const cacheRoot = "/run/lock/openshift-masters.cache";
const rootOwnershipTest = sh`[ ! -L ${cacheRoot} ] && [ -O ${cacheRoot} ]`;

/** The cache folder of the current run. It exists only while the run holds the lock on this master. */
export const runCachePath = `${cacheRoot}/run`;

/** A shell test that succeeds if the cache folder exists and no other user can have created it. */
export const runCacheCheck = `${rootOwnershipTest} && ${sh`[ -d ${runCachePath} ]`}`;

/** Shell functions with which the lock's holder deletes and creates the cache. If they fail, the run is only slower. */
export const runCacheShell = `drop_cache() { ${rootOwnershipTest} && ${sh`rm -rf ${runCachePath}`}; }
new_cache() { ${sh`mkdir ${cacheRoot}; drop_cache && mkdir ${runCachePath}`}; }`;
