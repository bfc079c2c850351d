/** A cache folder on each remaining master, shared by the commands of one run. */
import { sh } from "./quote.ts";

/** Like the lock file, this folder is never deleted: on some hosts, any user could then create it in /run/lock. */
const outerFolder = "/run/lock/openshift-masters.cache";
const ownsOuterFolder = sh`[ ! -L ${outerFolder} ] && [ -O ${outerFolder} ]`;

/** This folder exists only while the lock is held. */
export const runCachePath = `${outerFolder}/run`;

/** A shell test that succeeds if the cache folder exists and no other user can have created it. */
export const runCacheCheck = `${ownsOuterFolder} && ${sh`[ -d ${runCachePath} ]`}`;

/** Shell functions for the lock's holder process. They may fail: without a cache, commands are only slower. */
export const runCacheShell = `drop_cache() { ${ownsOuterFolder} && ${sh`rm -rf ${runCachePath}`}; }
new_cache() { ${sh`mkdir ${outerFolder}; drop_cache && mkdir ${runCachePath}`}; }`;
