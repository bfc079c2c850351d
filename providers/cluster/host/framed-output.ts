/**
 * Lets one script return the results of many queries, as named sections of its output (`OutputPart`). The output is a
 * single line of base64, so login banners and rc files cannot corrupt it. Each section starts with a random marker from
 * the host's kernel, so no file content can imitate a boundary. Few processes are used, as busy hosts fork slowly.
 */

export const maxFileBytes = 4 * 1024 * 1024;

/** Marks the end of the output. Output without this marker is truncated, and is discarded. */
const endMarker = "end";

/**
 * Wraps a script, which prints output sections with `part NAME COMMAND…`, `checked NAME COMMAND…` (adds the exit code),
 * `value NAME TEXT`, `file NAME PATH` and `frame NAME STATE` (only the header). Each command runs in a subshell.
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
); printf '\\n%s ${endMarker}' "$mark"; } | base64 -w0; echo`;

/** Runs two scripts in parallel. The second script's output waits in a pipe, so it always follows the first's. */
export const inParallelShell = (firstScript: string, secondScript: string): string =>
  `{ :; ${secondScript}\n} </dev/null | { { :; ${firstScript}\n} </dev/null; cat; }`;

/** One named section of a script's output, which holds the result of one command or the content of one file. */
export interface OutputPart {
  /** The exit code of the command that printed this output section, or the reason why the section is empty. */
  readonly state: number | "absent" | "large" | "unreadable" | "script";
  readonly bytes: Uint8Array;
}

export const partUtf8 = (part: OutputPart | undefined): string => Buffer.from(part?.bytes ?? []).toString("utf8");

/** Returns the named sections of a probe's output in order. Returns none if the output is malformed or truncated. */
export function parseFramesInOrder(stdout: string): (readonly [name: string, part: OutputPart])[] {
  for (const line of stdout.split("\n")) {
    const [marker, payload] = decodeLine(line);
    if (marker === undefined) continue;
    const frames = splitFrames(payload, Buffer.from(`\n${marker} `));
    return frames.pop()?.toString("latin1") === endMarker ? frames.flatMap(parseFrame) : [];
  }
  return [];
}

/** Returns the sections of a probe's output by name. If a name is repeated, the last section is used. */
export const parseFramedOutput = (stdout: string): ReadonlyMap<string, OutputPart> =>
  new Map(parseFramesInOrder(stdout));

/** Decodes a base64 line into the random marker and the rest. The marker is undefined for any other kind of line. */
function decodeLine(line: string): [mark: string | undefined, answer: Buffer] {
  // Only the 36-byte marker is matched, because the whole line may be too long for a regular expression.
  const marker = Buffer.from(line.slice(0, 48), "base64").toString("latin1");
  if (!/^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(marker)) return [undefined, Buffer.alloc(0)];
  return [marker, Buffer.from(line, "base64").subarray(36)];
}

function splitFrames(payload: Buffer, separator: Buffer): Buffer[] {
  const frames: Buffer[] = [];
  for (let offset = payload.indexOf(separator); offset >= 0;) {
    const nextOffset = payload.indexOf(separator, offset + separator.length);
    frames.push(payload.subarray(offset + separator.length, nextOffset < 0 ? undefined : nextOffset));
    offset = nextOffset;
  }
  return frames;
}

/** Parses one section of the output, which consists of `name state`, a newline, and the content. */
function parseFrame(frame: Buffer): [string, OutputPart][] {
  const end = frame.indexOf("\n");
  const [name = "", state = ""] = frame.subarray(0, Math.max(end, 0)).toString("utf8").split(" ");
  return name === "" || state === "" ? [] : [[name, toOutputPart(state, frame.subarray(end + 1))]];
}

/** Parses the exit code of an output section. The shell function `checked` appends it to the content, as `::N`. */
function toOutputPart(state: string, bytes: Buffer): OutputPart {
  if (state === "absent" || state === "large" || state === "unreadable" || state === "script") return { state, bytes };
  if (state !== "checked")
    return bytes.length > maxFileBytes ? { state: "large", bytes: new Uint8Array() } : { state: Number(state), bytes };
  const end = bytes.lastIndexOf("::");
  const exitCode = /^::(\d+)\s*$/.exec(bytes.subarray(Math.max(end, 0)).toString("latin1"))?.[1];
  return exitCode === undefined ? { state: 255, bytes } : { state: Number(exitCode), bytes: bytes.subarray(0, end) };
}
