/** What the commands share: their options, their output, and a question at the terminal. */
import { accessSync, constants, existsSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { createInterface } from "node:readline/promises";
import { manualLine } from "../providers/formats/text/own-command.ts";
import { manualPlaceByCode } from "../providers/formats/text/refusal-codes.ts";
import { Refusal, messageOf } from "../providers/formats/text/refusal.ts";
import { errorCode } from "../providers/remote/host/errors.ts";
import { expandHome } from "../providers/remote/machine/home.ts";
import { type OwnCommandName, usageOf } from "./help.ts";
import type { StackOptions } from "./stack-settings.ts";

export const textOption = { type: "string" } as const;
export const flagOption = { type: "boolean", default: false } as const;
export const stackOption = { type: "string", short: "s" } as const;
export const stackOptions = { stack: stackOption, "config-file": textOption, quiet: flagOption };

/** An absolute path, so that it still leads there after `openStack` has changed the folder. */
export const pathOption = (path: string | undefined): string | undefined =>
  path === undefined ? undefined : resolve(expandHome(path));

/** Pulumi also accepts `-s=prod`. */
export const stackName = (value: string | undefined): string | undefined => value?.replace(/^=/, "");

export const stackOptionsOf = (values: { stack?: string; "config-file"?: string; quiet: boolean }): StackOptions => ({
  stack: stackName(values.stack),
  configFile: pathOption(values["config-file"]),
  quiet: values.quiet,
});

/** Runs a reader of options. @throws Refusal with its error, followed by the command's usage */
export function withUsage<T>(command: OwnCommandName, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw new Refusal("usage", `${messageOf(error)}\n${usageOf(command)}`);
  }
}

const unwritableOutput = (output: string, error: unknown): Refusal =>
  new Refusal(
    "usage",
    `cannot write ${output} (${errorCode(error)}): check that its folder exists, is writable and has free space`,
  );

/** Finds a wrong `--output` before the work is done whose result it would lose. @throws Refusal */
export function requireWritable(output: string | undefined): void {
  if (output === undefined) return;
  try {
    accessSync(existsSync(output) ? output : dirname(output), constants.W_OK);
  } catch (error) {
    throw unwritableOutput(output, error);
  }
}

/** @param output the value of `--output` @throws Refusal when it cannot be written */
export function printOrWrite(text: string, output: string | undefined): void {
  if (output === undefined) process.stdout.write(text);
  else
    try {
      writeFileSync(output, text);
    } catch (error) {
      throw unwritableOutput(output, error);
    }
}

export const formOptions = { html: flagOption, json: flagOption, output: textOption };
export type DocumentForm = "text" | "html" | "json";

/** @throws Error when both flags are given */
export function chosenForm({ html, json }: { readonly html: boolean; readonly json: boolean }): DocumentForm {
  if (html && json) throw new Error("one form at a time");
  return html ? "html" : json ? "json" : "text";
}

export const documentIn = <T>(
  form: DocumentForm,
  document: T,
  pages: Readonly<Record<"text" | "html", (document: T) => string>>,
): string => (form === "json" ? `${JSON.stringify(document, null, 2)}\n` : pages[form](document));

/** Ends a document that says no with its place in the manual, unless a program reads it. @returns the exit status */
export function endWithManualLine(form: DocumentForm, code: keyof typeof manualPlaceByCode): 1 {
  if (form !== "json") process.stderr.write(`\n${manualLine(manualPlaceByCode[code])}\n`);
  return 1;
}

/** Whether the question was answered with yes; stdin must be a terminal. */
export async function askToConfirm(question: string): Promise<boolean> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const answer = await terminal.question(`${question} (yes/no) `);
  terminal.close();
  return /^y(es)?$/i.test(answer.trim());
}
