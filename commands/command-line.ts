/** What the commands share: their options, their output, and a question at the terminal. */
import { writeFileSync } from "node:fs";
import { createInterface } from "node:readline/promises";
import { manualLine } from "../providers/text/manual.ts";
import { manualPlaceByCode } from "../providers/text/refusal-codes.ts";
import { Refusal, messageOf } from "../providers/text/refusal.ts";
import { type OwnCommandName, usageOf } from "./help.ts";

export const textOption = { type: "string" } as const;
export const flagOption = { type: "boolean", default: false } as const;
export const stackOptions = { stack: textOption, "config-file": textOption };

/** Runs a reader of options. @throws Refusal with its error, followed by the command's usage */
export function withUsage<T>(command: OwnCommandName, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw new Refusal("usage", `${messageOf(error)}\n${usageOf(command)}`);
  }
}

/** @param output the value of `--output` */
export function printOrWrite(text: string, output: string | undefined): void {
  if (output === undefined) process.stdout.write(text);
  else writeFileSync(output, text);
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
