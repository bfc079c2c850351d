/**
 * One script asks a host many questions. The answer comes in parts, each with a name, a state and its bytes. It is one
 * line of base64, so that nothing which rc files or the log-in print becomes a part of it. Each part begins with a
 * random mark that the host's kernel makes for this answer: no file's content can end a part or begin another. Few
 * processes are started, since a busy host forks slowly.
 */

/** Files read for editing are at most this large, in bytes. */
export const maxFileBytes = 4 * 1024 * 1024;

/** Ends the answer: one without it was cut off, and counts as none. */
const endOfAnswer = "end";

/**
 * A script that answers in parts, by the functions `part NAME COMMAND…`, `checked NAME COMMAND…` (with the exit code),
 * `value NAME TEXT`, `file NAME PATH`, and `frame NAME STATE` for a part whose bytes follow. Each command runs in a
 * subshell.
 */
export const withFramedOutput = (
  body: string,
): string => `echo; { IFS= read -r mark </proc/sys/kernel/random/uuid; printf '%s\\n' "$mark"; (
frame() { printf '\\n%s %s %s\\n' "$mark" "$1" "$2"; }
part() { frame "$1" 0; shift; ( "$@" ) 2>&1 || :; }
checked() { frame "$1" checked; shift; ( "$@" ) 2>&1; printf '::%s' $?; }
value() { frame "$1" 0; printf %s "$2"; }
file() { if [ ! -e "$2" ]; then frame "$1" absent
  elif [ ! -f "$2" ] || [ ! -r "$2" ]; then frame "$1" unreadable
  else frame "$1" 0; head -c ${maxFileBytes + 1} -- "$2"; fi; }
${body}
); printf '\\n%s ${endOfAnswer}' "$mark"; } | base64 -w0; echo`;

/** Runs two lists of parts at the same time. The second one's output waits in a pipe, so the order stays the same. */
export const sideBySide = (first: string, second: string): string =>
  `{ :; ${second}\n} </dev/null | { { :; ${first}\n} </dev/null; cat; }`;

/** One part of an answer. */
export interface OutputPart {
  /** Exit code; or why there is no text. */
  readonly state: number | "absent" | "large" | "unreadable" | "script";
  readonly bytes: Uint8Array;
}

/** A part's bytes as UTF-8; empty without the part. */
export const partUtf8 = (part: OutputPart | undefined): string => Buffer.from(part?.bytes ?? []).toString("utf8");

/** The parts in their order; a name may repeat. Empty for an answer that is not understood or was cut off. */
export function parseFramesInOrder(stdout: string): (readonly [name: string, part: OutputPart])[] {
  for (const line of stdout.split("\n")) {
    const [mark, answer] = markedIn(line);
    if (mark === undefined) continue;
    const pieces = piecesOf(answer, Buffer.from(`\n${mark} `));
    return pieces.pop()?.toString("latin1") === endOfAnswer ? pieces.flatMap(partIn) : [];
  }
  return [];
}

/** By name; of several parts with one name the last. */
export const parseFramedOutput = (stdout: string): ReadonlyMap<string, OutputPart> =>
  new Map(parseFramesInOrder(stdout));

/** The answer's mark, and its bytes behind that; no mark for a line that is something else. */
function markedIn(line: string): [mark: string | undefined, answer: Buffer] {
  // the mark alone, 36 bytes: the whole line may be too long for a regular expression
  const head = Buffer.from(line.slice(0, 48), "base64").toString("latin1");
  if (!/^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(head)) return [undefined, Buffer.alloc(0)];
  return [head, Buffer.from(line, "base64").subarray(36)];
}

function piecesOf(answer: Buffer, by: Buffer): Buffer[] {
  const pieces: Buffer[] = [];
  for (let at = answer.indexOf(by); at >= 0;) {
    const next = answer.indexOf(by, at + by.length);
    pieces.push(answer.subarray(at + by.length, next < 0 ? undefined : next));
    at = next;
  }
  return pieces;
}

/** `name state`, a newline, bytes. */
function partIn(piece: Buffer): [string, OutputPart][] {
  const end = piece.indexOf("\n");
  const [name = "", state = ""] = piece.subarray(0, Math.max(end, 0)).toString("utf8").split(" ");
  return name === "" || state === "" ? [] : [[name, partFrom(state, piece.subarray(end + 1))]];
}

/** A checked part carries its exit code behind its output, as `::N`. */
function partFrom(state: string, bytes: Buffer): OutputPart {
  if (state === "absent" || state === "large" || state === "unreadable" || state === "script") return { state, bytes };
  if (state !== "checked")
    return bytes.length > maxFileBytes ? { state: "large", bytes: new Uint8Array() } : { state: Number(state), bytes };
  const end = bytes.lastIndexOf("::");
  const code = /^::(\d+)\s*$/.exec(bytes.subarray(Math.max(end, 0)).toString("latin1"))?.[1];
  return code === undefined ? { state: 255, bytes } : { state: Number(code), bytes: bytes.subarray(0, end) };
}
