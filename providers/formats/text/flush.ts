/**
 * `flush PATH…` brings these files and folders to disk, and nothing else. On RHEL 7 `sync PATH` flushes
 * every file system, which takes minutes on a busy host. dd writes nothing and calls fsync on its output, which is
 * opened for reading so that it may be a folder. Where that fails, everything is flushed.
 */
export const flushShell = `flush() { for flushed in "$@"; do
  dd if=/dev/null conv=notrunc,fsync 2>/dev/null 1<"$flushed" || { sync; return; }; done; }`;
