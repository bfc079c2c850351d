/** A folder on each staying master for what the commands of one run may share. */
import { sh } from "../../formats/text/quote.ts";

/** It stays, as the lock's file does: on some hosts anybody may take a name in /run/lock that is free. */
const outerFolder = "/run/lock/openshift-masters.cache";
const ownsOuterFolder = sh`[ ! -L ${outerFolder} ] && [ -O ${outerFolder} ]`;

/** There while the lock is held. */
export const runCachePath = `${outerFolder}/run`;

/** Succeeds if that folder is there, and nobody else can have made it. */
export const runCacheCheck = `${ownsOuterFolder} && ${sh`[ -d ${runCachePath} ]`}`;

/** `new_cache` and `drop_cache`, for the lock's holder. They may fail: without a cache, commands only take longer. */
export const runCacheShell = `drop_cache() { ${ownsOuterFolder} && ${sh`rm -rf ${runCachePath}`}; }
new_cache() { ${sh`mkdir ${outerFolder}; drop_cache && mkdir ${runCachePath}`}; }`;
