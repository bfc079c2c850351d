/** Files on a host, byte for byte: read with the hash that a later replacement must still find. */
import { randomBytes } from "node:crypto";
import { posix } from "node:path";
import { type FileFacts, fileFromBytes } from "../../formats/facts.ts";
import { maskLine } from "../../formats/text/mask.ts";
import { sh } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { RemoteError } from "./errors.ts";
import { type RemoteHost, type ScriptRunner, defaultOutputLimit } from "./host.ts";
import { replaceScript, replaceStops } from "./replace-script.ts";

const bytesOf = (text: string): Buffer => {
  const utf8 = Buffer.from(text, "utf8");
  return utf8.toString("utf8") === text ? utf8 : Buffer.from(text, "latin1");
};

/** The bytes of a file from its text: in the encoding that gives the hash with which it was read. */
export function originalBytes({ text, sha256 }: FileFacts): Buffer {
  for (const encoding of ["utf8", "latin1"] as const) {
    const bytes = Buffer.from(text, encoding);
    if (sha256Hex(bytes) === sha256) return bytes;
  }
  return bytesOf(text);
}

/** A file as it was read; its path is that of the file itself where a link led to it. */
export interface RemoteFile extends FileFacts {
  readonly bytes: Buffer;
}

const absentExit = 94;

/**
 * Reads a file; undefined when there is none (or only a dangling link).
 * @param options.limit bytes, default 4 MiB
 * @throws RemoteError when it is no regular file, is bigger, may not be read, or changed while it was read
 */
export async function readFile(
  host: RemoteHost,
  path: string,
  options: { limit?: number } = {},
): Promise<RemoteFile | undefined> {
  const limit = options.limit ?? defaultOutputLimit;
  const what = `reading ${path}`;
  // Room for the resolved path and the hash in front of the content.
  const run = { what, deadline: 60, limit: limit + 16_384, ok: [0, absentExit] };
  const { code, bytes: answer } = await host.ask(readScript(path, limit), run);
  if (code === absentExit) return undefined;
  const endOfPath = answer.indexOf(0);
  const endOfHash = answer.indexOf(0, endOfPath + 1);
  const bytes = Buffer.from(answer.subarray(endOfHash + 1));
  const file = fileFromBytes(answer.toString("utf8", 0, endOfPath), bytes);
  if (endOfPath < 0 || endOfHash < 0 || answer.toString("latin1", endOfPath + 1, endOfHash) !== file.sha256)
    throw new RemoteError({
      host: host.name,
      what,
      outcome: "not-done",
      seen: "the file changed while it was read",
      remedy: "try again",
    });
  return { ...file, bytes };
}

/** `test -e` cannot tell a missing file from a folder that may not be entered; stat's words can. */
function readScript(path: string, limit: number): string {
  return sh`set -eu
if ! seen=$(stat -L -c %F -- ${path} 2>&1); then
  case $seen in
    *": No such file or directory" | *": Not a directory") exit ${absentExit} ;;
  esac
  printf '%s\\n' "$seen" >&2; exit 1
fi
[ -f ${path} ] || { printf '%s\\n' "it is a $seen, not a file" >&2; exit 1; }
size=$(stat -L -c %s -- ${path})
[ "$size" -le ${limit} ] || { printf '%s\\n' "it has $size bytes, more than ${limit}" >&2; exit 1; }
hash=$(sha256sum < ${path})
readlink -zf -- ${path}
printf '%s\\0' "\${hash%% *}"
cat -- ${path}`;
}

/**
 * An edited text as bytes, in the encoding `original` was read in: what was not edited comes back unchanged.
 * @throws Refusal when the edit put in a character that encoding does not have
 */
export function encodeLike(original: Buffer, text: string): Buffer {
  const encoding = original.equals(Buffer.from(original.toString("utf8"), "utf8")) ? "utf8" : "latin1";
  const bytes = Buffer.from(text, encoding);
  if (bytes.toString(encoding) !== text)
    throw new Refusal(
      "encoding",
      `refusing to write a text with characters that its file's encoding (${encoding}) does not have`,
    );
  return bytes;
}

export interface Replacement {
  /** The file; links are followed, the links themselves stay. */
  readonly path: string;
  /** sha256 (hexadecimal) of the content that was read and is to be replaced. */
  readonly expected: string;
  readonly content: Buffer;
  /** A script that checks the new file under its temporary name; unless it exits with 0, nothing is replaced. */
  readonly validate?: (temporary: string) => string;
  /**
   * Full path where the old file is kept, mode 0600; folders are made. What is already kept there under that name is
   * not lost: it is renamed to `keepAs.~1~`, `.~2~`, …
   */
  readonly keepAs: string;
  /** Where the new file is prepared; by default beside the old one. It must be on the same file system. */
  readonly temporaryFolder?: string;
  /** Full paths of files to remove once the new content was read back; links and folders stay. */
  readonly remove?: readonly string[];
  /** The new file gets the old one's time of last modification. */
  readonly keepsTime?: boolean;
  /** Seconds for the whole, validation included. */
  readonly deadline: number;
}

/**
 * Replaces a file's content in one rename: whoever opens it sees the old or the new, whole. Owner, mode, extended
 * attributes and the SELinux label stay. Nothing is renamed unless all bytes arrived, `validate` said yes, and the old
 * file is kept.
 * @throws RemoteError: `not-done` = the file is as it was (changed since it was read, validation said no, …); `unknown`
 *   = the connection was lost or the deadline passed: read the file again
 */
export async function replaceFile(host: ScriptRunner, options: Replacement): Promise<void> {
  const what = `replacing ${options.path}`;
  const resolved = await host.ask(sh`readlink -zf -- ${options.path}`, {
    what: `looking for ${options.path}`,
    deadline: 30,
  });
  const path = resolved.stdout.replace(/\0$/, "");
  const { temporaryFolder = posix.dirname(path) } = options;
  const temporary = posix.join(temporaryFolder, `.${posix.basename(path)}.${randomBytes(6).toString("hex")}`);
  const script = replaceScript({
    path,
    temporary,
    keepAs: options.keepAs,
    expected: options.expected,
    arrives: sha256Hex(options.content),
    validation: options.validate?.(temporary),
    remove: options.remove ?? [],
    keepsTime: options.keepsTime === true,
  });
  const expectedCodes = [0, ...Object.values(replaceStops).map((a) => a.exit)];
  const { code, stderr, took } = await host.run(script, {
    what,
    deadline: options.deadline,
    stdin: options.content,
    ok: expectedCodes,
  });
  const failed = Object.values(replaceStops).find((a) => a.exit === code);
  if (!failed) return;
  const { seen, remedy } = failed;
  throw new RemoteError({
    host: host.name,
    what,
    outcome: "not-done",
    seen,
    remedy,
    command: script,
    exit: code,
    // a check may quote the line that it does not like
    output: failed === replaceStops.validation ? stderr.split("\n").map(maskLine).join("\n") : stderr,
    took,
  });
}
