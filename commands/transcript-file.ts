/** Reads the transcript line by line, because years of nightly backups make it hundreds of megabytes long. */
import { closeSync, openSync, readSync, statSync } from "node:fs";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { errorCode } from "../providers/remote/host/errors.ts";

/** This program never writes a longer line. If there is one, it is returned in pieces of this size. */
const maxLineBytes = 2 ** 20;

const unreadableRecord = (path: string, reason: string): Refusal =>
  new Refusal("usage", {
    summary: `Could not read the audit record ${path} (${reason}).`,
    fix: "Check that it is a readable file, or pass another folder with --archive.",
  });

/**
 * Returns the lines that the file has now, or undefined if it does not exist. Each iteration reads the file again.
 * @throws Refusal if the file cannot be read
 */
export function transcriptLines(path: string): Iterable<string> | undefined {
  let stats;
  try {
    stats = statSync(path);
    if (stats.isFile()) closeSync(openSync(path, "r"));
  } catch (error) {
    if (errorCode(error) === "ENOENT") return undefined;
    throw unreadableRecord(path, errorCode(error));
  }
  if (!stats.isFile()) throw unreadableRecord(path, "not a regular file");
  const { size } = stats;
  return { [Symbol.iterator]: () => readLines(path, size) };
}

function* readLines(path: string, size: number): Generator<string> {
  const file = openSync(path, "r");
  const buffer = Buffer.allocUnsafe(maxLineBytes);
  try {
    for (let position = 0; position < size;) {
      const chunk = buffer.subarray(0, readSync(file, buffer, 0, Math.min(buffer.length, size - position), position));
      if (chunk.length === 0) return;
      let start = 0;
      for (let end = chunk.indexOf(10); end >= 0; end = chunk.indexOf(10, start)) {
        // A copy made on Windows may end its lines with a carriage return, which the seal does not cover.
        yield chunk.toString("utf8", start, chunk[end - 1] === 13 ? end - 1 : end).replace(/^\uFEFF/, "");
        start = end + 1;
      }
      if (start === 0) yield chunk.toString("utf8");
      position += start || chunk.length;
    }
  } finally {
    closeSync(file);
  }
}
