/** Shell functions for scripts that must survive signals and crashes. */

/** From here on the script and its children ignore these signals. */
const ignoreSignals = 'trap "" HUP INT PIPE TERM';

const codes = { HUP: 129, INT: 130, PIPE: 141, TERM: 143 } as const;
const signals = Object.entries(codes).map(([signal, code]) => `trap '${ignoreSignals}; exit ${code}' ${signal}`);

/** Runs `work` (without single quotes) at the end, whole; $code is what the script ends with. */
export const cleanupOnExit = (work: string): string =>
  [`trap 'code=$?; ${ignoreSignals}; ${work}' EXIT`, ...signals].join("; ");

/**
 * `flush PATH…` brings these files and folders to disk, and nothing else. On RHEL 7 `sync PATH` flushes
 * every file system, which takes minutes on a busy host. dd writes nothing and calls fsync on its output, which is
 * opened for reading so that it may be a folder. Where that fails, everything is flushed.
 */
export const flushShell = `flush() { for flushed in "$@"; do
  dd if=/dev/null conv=notrunc,fsync 2>/dev/null 1<"$flushed" || { sync; return; }; done; }`;
