/** Reads a Pulumi configuration file, within limits. */
import { closeSync, openSync, readSync, statSync } from "node:fs";
import { parseYamlMapping, refuseDeepNesting } from "../../formats/config-yaml.ts";
import { decodeText } from "../../formats/text/encoding.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { errorCode } from "../host/errors.ts";

/** For comparison, a stack with a thousand nodes takes 100 KiB. */
const maxConfigBytes = 4 * 2 ** 20;

export const readYamlMapping = (file: string, text = readConfigText(file)): Record<string, unknown> =>
  parseYamlMapping(file, text);

/** As in YAML's specification, a carriage return alone is a line break. */
export function readConfigText(file: string): string {
  const text = decodeText(readConfigBytes(file)).replaceAll(/\r\n?/g, "\n");
  if (text.includes("\0"))
    throw new Refusal("settings", {
      summary: `${file} contains NUL bytes. It may have been saved as UTF-16 on Windows.`,
      fix: "Save the file as UTF-8.",
    });
  refuseDeepNesting(file, text);
  return text;
}

function readConfigBytes(file: string): Buffer {
  const limit = `${maxConfigBytes / 2 ** 20} MiB`;
  let reason: string;
  try {
    const stats = statSync(file);
    // A pipe is accepted, for `--config-file <(…)`. Its size is known only once it has been read.
    const bytes = stats.isFile() || stats.isFIFO() ? readAtMost(file, maxConfigBytes + 1) : undefined;
    if (bytes !== undefined && bytes.length <= maxConfigBytes) return bytes;
    reason = bytes ? `larger than the limit of ${limit}` : "not a regular file";
  } catch (error) {
    reason = errorCode(error);
  }
  throw new Refusal("settings", {
    summary: `Could not read the configuration file ${file} (${reason}).`,
    fix: `Check that the path is correct. It must be a readable file of at most ${limit}.`,
  });
}

function readAtMost(file: string, maxBytes: number): Buffer {
  const [descriptor, buffer] = [openSync(file, "r"), Buffer.alloc(maxBytes)];
  try {
    let length = 0;
    for (let count = 1; count > 0 && length < maxBytes; length += count)
      count = readSync(descriptor, buffer.subarray(length));
    return buffer.subarray(0, length);
  } finally {
    closeSync(descriptor);
  }
}
