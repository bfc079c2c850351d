/** A cache folder on each remaining master, shared by the commands of one run. */
import { sh } from "./quote.ts";

/** This folder is never deleted, like the lock file. On some hosts, any user could otherwise recreate it in /run/lock. */
const outerFolder = "/run/lock/openshift-masters.cache";
const ownsOuterFolder = sh`[ ! -L ${outerFolder} ] && [ -O ${outerFolder} ]`;

/** The cache folder of the current run. It exists only while the run holds the lock on this master. */
export const runCachePath = `${outerFolder}/run`;

/** A shell test that succeeds if the cache folder exists and no other user can have created it. */
export const runCacheCheck = `${ownsOuterFolder} && ${sh`[ -d ${runCachePath} ]`}`;

/** Shell functions that delete and create the cache, run by the process that holds the lock. A failure only costs time. */
export const runCacheShell = `drop_cache() { ${ownsOuterFolder} && ${sh`rm -rf ${runCachePath}`}; }
new_cache() { ${sh`mkdir ${outerFolder}; drop_cache && mkdir ${runCachePath}`}; }`;
