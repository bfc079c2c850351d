/** Helpers that the commands share, for parsing options and writing output. */
import { accessSync, constants, existsSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { showInvalidBytes } from "../providers/formats/text/encoding.ts";
import { explanationsOf, linesOfParagraphs, messageOf } from "../providers/formats/text/explained-error.ts";
import { disarmProse } from "../providers/formats/text/invocation.ts";
import { manualLink } from "../providers/formats/text/own-command.ts";
import { escapeControls } from "../providers/formats/text/quote.ts";
import { manualLocationByCode } from "../providers/formats/text/refusal-codes.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { errorCode } from "../providers/remote/host/errors.ts";
import { expandHome } from "../providers/remote/machine/home.ts";
import type { OwnCommandName } from "./help-texts.ts";
import { usageOf } from "./help.ts";
import { suggestWord } from "./mistakes.ts";
import type { StackOptions } from "./stack-settings.ts";

export const textOption = { type: "string" } as const;
export const flagOption = { type: "boolean", default: false } as const;
export const stackOption = { type: "string", short: "s" } as const;
export const stackOptions = { stack: stackOption, "config-file": textOption, quiet: flagOption };

/** Makes the path absolute, so that it remains valid after `openStack` has changed the working directory. */
export const pathOption = (path: string | undefined): string | undefined =>
  path === undefined ? undefined : resolve(expandHome(path));

/** Pulumi also accepts `-s=prod`. */
export const stackName = (value: string | undefined): string | undefined => value?.replace(/^=/, "");

export const stackOptionsOf = (values: { stack?: string; "config-file"?: string; quiet: boolean }): StackOptions => ({
  stack: stackName(values.stack),
  configFile: pathOption(values["config-file"]),
  quiet: values.quiet,
});

export class UnknownSubcommand extends Error {
  readonly typed: string;

  constructor(typed: string, message = `Unknown subcommand "${escapeControls(typed)}".`) {
    super(message);
    this.typed = typed;
  }
}

/** Runs an option parser. If it fails, throws a Refusal with its error and the command's usage. */
export function withUsage<T>(command: OwnCommandName, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    const [explanation = { summary: messageOf(error) }] = explanationsOf(error);
    const [, option] = errorCode(error) === "ERR_PARSE_ARGS_UNKNOWN_OPTION" ? explanation.summary.split("'") : [];
    const typed = error instanceof UnknownSubcommand ? error.typed : option;
    const suggestion = typed === undefined ? undefined : suggestWord(command, typed);
    throw new Refusal("usage", {
      ...explanation,
      ...(option !== undefined && { summary: `Unknown option '${escapeControls(option)}'.` }),
      fix: [...linesOfParagraphs(suggestion ?? explanation.fix), usageOf(command)],
    });
  }
}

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

export const formatOptions = { html: flagOption, json: flagOption, output: textOption };
export type DocumentFormat = "text" | "html" | "json";

/** @throws Error if both flags are given */
export function chosenFormat({ html, json }: { readonly html: boolean; readonly json: boolean }): DocumentFormat {
  if (html && json) throw new Error("The options --html and --json cannot be combined.");
  return html ? "html" : json ? "json" : "text";
}

export const jsonText = (document: unknown): string =>
  `${JSON.stringify(document, (_, value: unknown) => (typeof value === "string" ? showInvalidBytes(disarmProse(value)) : value), 2)}\n`;

export const renderDocument = <T>(
  form: DocumentFormat,
  document: T,
  pages: Readonly<Record<"text" | "html", (document: T) => string>>,
): string => (form === "json" ? jsonText(document) : pages[form](document));

/** After a negative result, prints a link to the manual (except with JSON output), and returns exit status 1. */
export function failWithManualLink(form: DocumentFormat, code: keyof typeof manualLocationByCode): 1 {
  if (form !== "json") process.stderr.write(`\n${manualLink(manualLocationByCode[code])}\n`);
  return 1;
}
