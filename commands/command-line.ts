/** Helpers that the commands share, for writing their output. */
import { accessSync, constants, existsSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { showInvalidBytes } from "../providers/formats/text/encoding.ts";
import { disarmProse } from "../providers/formats/text/invocation.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { errorCode } from "../providers/remote/host/errors.ts";
import { runStack } from "../providers/remote/record/origin.ts";

const unwritableOutput = (output: string, error: unknown): Refusal =>
  new Refusal("usage", {
    summary: `Could not write the output file ${output} (${errorCode(error)}).`,
    fix: "Check that its folder exists, is writable and has free disk space.",
  });

/** Refuses an unwritable `--output` up front, so that the result of the work is not lost. */
export function requireWritable(output: string | undefined): void {
  if (output === undefined) return;
  try {
    accessSync(existsSync(output) ? output : dirname(output), constants.W_OK);
  } catch (error) {
    throw unwritableOutput(output, error);
  }
}

/** Writes to the `--output` file, or to stdout if there is none. Throws a Refusal if the file is not writable. */
export function printOrWrite(text: string, output: string | undefined): void {
  if (output === undefined) process.stdout.write(text);
  else
    try {
      writeFileSync(output, text, { mode: 0o600 });
    } catch (error) {
      throw unwritableOutput(output, error);
    }
}

type DocumentFormat = "text" | "html" | "json";

export const jsonText = (document: unknown): string =>
  `${JSON.stringify(document, (_, value: unknown) => (typeof value === "string" ? showInvalidBytes(disarmProse(value)) : value), 2)}\n`;

/** Adds the stack's name to the document. */
export function renderDocument<T>(
  form: DocumentFormat,
  document: T,
  pages: Readonly<Record<"text" | "html", (document: T) => string>>,
): string {
  const named = { ...document, stack: runStack().stack };
  return form === "json" ? jsonText(named) : pages[form](named);
}
