/** Reads and replaces files on a host, byte for byte. A file is replaced only if it is unchanged since it was read. */
import { randomBytes } from "node:crypto";
import { posix } from "node:path";
import { type FileFacts, fileFromBytes } from "../../formats/facts.ts";
import { maskHaproxyOutput } from "../../formats/masked-file.ts";
import { sh } from "../../formats/text/quote.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { RemoteError } from "./errors.ts";
import { type RemoteHost, type ScriptRunner, defaultOutputLimit } from "./host.ts";
import { type ReplaceFileOptions, replaceFailures, replaceScript } from "./replace-script.ts";

const notFoundExitCode = 94;

/**
 * Reads a file, and resolves symbolic links in its path. Returns undefined if it does not exist or is a dangling link.
 * @param options.limit the maximum size in bytes, by default 4 MiB
 * @throws RemoteError if it is not a regular file, is too large, is unreadable, or changed while it was read
 */
export async function readFile(
  host: RemoteHost,
  path: string,
  options: { limit?: number } = {},
): Promise<FileFacts | undefined> {
  const limit = options.limit ?? defaultOutputLimit;
  const what = `reading ${path}`;
  // The extra 16 KiB are for the resolved path and the hash, which precede the content.
  const readOptions = { what, deadline: 60, limit: limit + 16_384, ok: [0, notFoundExitCode] };
  const { code, bytes: reply } = await host.ask(readFileScript(path, limit), readOptions);
  if (code === notFoundExitCode) return undefined;
  const endOfPath = reply.indexOf(0);
  const endOfHash = reply.indexOf(0, endOfPath + 1);
  const file = fileFromBytes(reply.toString("utf8", 0, endOfPath), reply.subarray(endOfHash + 1));
  if (endOfPath < 0 || endOfHash < 0 || reply.toString("latin1", endOfPath + 1, endOfHash) !== file.sha256)
    throw new RemoteError({
      host: host.name,
      what,
      outcome: "not-done",
      hostAnswered: true,
      seen: "the file changed while it was being read",
      details: "The file was only read, and nothing was written.",
      remedy: "Try again.",
    });
  return file;
}

/** Prints a file's real path, hash and content. Unlike `test -e`, `stat` distinguishes "no access" from "missing". */
export function readFileScript(path: string, limit: number): string {
  return sh`set -eu
if ! seen=$(stat -L -c %F -- ${path} 2>&1); then
  case $seen in
    *": No such file or directory" | *": Not a directory") exit ${notFoundExitCode} ;;
  esac
  printf '%s\\n' "$seen" >&2; exit 1
fi
[ -f ${path} ] || { printf '%s\\n' "the path is a $seen, not a regular file" >&2; exit 1; }
size=$(stat -L -c %s -- ${path})
[ "$size" -le ${limit} ] || { printf '%s\\n' "the file has $size bytes, but the limit is ${limit}" >&2; exit 1; }
hash=$(sha256sum < ${path})
readlink -zf -- ${path}
printf '%s\\0' "\${hash%% *}"
cat -- ${path}`;
}

/**
 * Replaces a file atomically with a rename, and preserves its owner, mode, extended attributes and SELinux label. The
 * rename happens only after all bytes have arrived, `validate` has passed, and the old file is backed up.
 * @throws RemoteError with the outcome `not-done` if the file was not replaced (for example, it had changed or
 * validation failed), or `unknown` after a lost connection or a timeout, in which case read the file again
 */
export async function replaceFile(host: ScriptRunner, options: ReplaceFileOptions): Promise<void> {
  const what = `replacing ${options.path}`;
  const readlinkResult = await host.ask(sh`readlink -zf -- ${options.path}`, {
    what: `resolving the path ${options.path}`,
    deadline: 30,
  });
  const path = readlinkResult.stdout.replace(/\0$/, "");
  const { temporaryFolder = posix.dirname(path) } = options;
  const tempPath = posix.join(temporaryFolder, `.${posix.basename(path)}.${randomBytes(6).toString("hex")}`);
  const [newSha256, validation] = [sha256Hex(options.content), options.validate?.(tempPath)];
  const script = replaceScript({ ...options, path, temporary: tempPath, newSha256, validation });
  const expectedCodes = [0, ...Object.values(replaceFailures).map((each) => each.exit)];
  const { code, stderr, took } = await host.run(script, {
    what,
    deadline: options.deadline,
    stdin: options.content,
    ok: expectedCodes,
  });
  const failure = Object.values(replaceFailures).find((each) => each.exit === code);
  if (!failure) return;
  const { seen, remedy } = failure;
  const backupNote =
    failure === replaceFailures.keeping ? ` The path for the backup copy is ${options.backupPath}.` : "";
  throw new RemoteError({
    host: host.name,
    what,
    outcome: "not-done",
    seen,
    details: `The file was not replaced.${backupNote}`,
    remedy,
    command: script,
    exit: code,
    // The validator's output is masked, because it may quote a rejected line that contains a secret.
    output: failure === replaceFailures.validation ? maskHaproxyOutput(stderr) : stderr,
    took,
  });
}
