/** Shell functions for scripts that must survive signals and crashes. */

/** After this command, the script and its child processes ignore these signals. */
const ignoreSignalsTrap = 'trap "" HUP INT PIPE TERM';

const signalExitCodes = { HUP: 129, INT: 130, PIPE: 141, TERM: 143 } as const;
const signalTraps = Object.entries(signalExitCodes).map(
  ([signal, code]) => `trap '${ignoreSignalsTrap}; exit ${code}' ${signal}`,
);

/** Returns shell traps that run `cleanup` on exit, with signals ignored. It may use $code, but no single quotes. */
export const cleanupOnExit = (cleanup: string): string =>
  [`trap 'code=$?; ${ignoreSignalsTrap}; ${cleanup}' EXIT`, ...signalTraps].join("; ");

/**
 * `flush PATH…` writes only these files and folders to disk. On RHEL 7, `sync PATH` flushes every file system, which
 * takes minutes on a busy host. dd writes nothing and calls fsync on its output, which is opened for reading so that it
 * can be a folder. If that fails, all file systems are flushed.
 */
export const flushShell = `flush() { for flushed in "$@"; do
  dd if=/dev/null conv=notrunc,fsync 2>/dev/null 1<"$flushed" || { sync; return; }; done; }`;
