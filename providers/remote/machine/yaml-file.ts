/** Reads a Pulumi configuration file. Errors never quote its content, which may include secrets. */
import { readFileSync, statSync } from "node:fs";
import { LineCounter, parseDocument } from "yaml";
import { Refusal } from "../../formats/text/refusal.ts";
import { errorCode } from "../host/errors.ts";

/** For comparison, a stack with a thousand nodes takes 100 KiB. */
const maxConfigBytes = 4 * 2 ** 20;

export const isYamlMapping = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** Treats an empty file as an empty mapping. A syntax error throws a Refusal with the file and line. */
export function readYamlMapping(file: string, text = readConfigText(file)): Record<string, unknown> {
  const lineCounter = new LineCounter();
  const options = { lineCounter, merge: true, prettyErrors: false, logLevel: "error" } as const;
  const document = parseDocument(text, options);
  const [error] = document.errors;
  if (error !== undefined) {
    const { line, col } = lineCounter.linePos(error.pos[0]);
    const kind = error.code.toLowerCase().replaceAll("_", " ");
    throw new Refusal("settings", {
      summary: `${file} is not valid YAML at line ${line}, column ${col} (${kind}).`,
      fix:
        error.code === "DUPLICATE_KEY"
          ? "Merge the contents of that key into the earlier key of the same name. A key, such as `config:`, may appear only once."
          : "Correct the syntax of that line.",
    });
  }
  let content: unknown;
  try {
    content = document.toJS() ?? {};
  } catch {
    throw new Refusal("settings", {
      summary: `${file} has a YAML alias that cannot be resolved.`,
      details: "YAML treats an unquoted value that starts with `*` as an alias.",
      fix: "Put quotes around values that start with `*`.",
    });
  }
  if (isYamlMapping(content)) return content;
  throw new Refusal("settings", {
    summary: `${file} does not contain a YAML mapping (\`key: value\` lines).`,
    fix: "Check that it is the right configuration file.",
  });
}

/** Like pulumi, it accepts UTF-16 with a byte order mark, and a carriage return alone as a line break. */
export function readConfigText(file: string): string {
  let reason: string;
  try {
    const stats = statSync(file);
    // A pipe is accepted, for `--config-file <(…)`.
    const isFileOrPipe = stats.isFile() || stats.isFIFO();
    if (isFileOrPipe && stats.size <= maxConfigBytes) {
      const bytes = readFileSync(file);
      const encoding = { fffe: "utf-16le", feff: "utf-16be" }[bytes.toString("hex", 0, 2)] ?? "utf-8";
      return new TextDecoder(encoding).decode(bytes).replaceAll(/\r\n?/g, "\n");
    }
    reason = isFileOrPipe ? `larger than the limit of ${maxConfigBytes / 2 ** 20} MiB` : "not a regular file";
  } catch (error) {
    reason = errorCode(error);
  }
  throw new Refusal("settings", {
    summary: `Could not read the configuration file ${file} (${reason}).`,
    fix: `Check that the path is correct. It must be a readable file of at most ${maxConfigBytes / 2 ** 20} MiB.`,
  });
}
