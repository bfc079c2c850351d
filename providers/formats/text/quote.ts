import { showInvalidBytes } from "./encoding.ts";
import { Refusal } from "./refusal.ts";

/** Words that need no quoting. `=` is excluded on purpose, because `a=b` before a command is an assignment. */
const safeWord = /^[A-Za-z0-9_@%+:,./-]+$/;

/** Quotes a word for a POSIX shell. @throws Refusal for NUL or a lone surrogate, which no argument can contain */
export function quote(word: string): string {
  if (/[\0\p{Surrogate}]/u.test(word))
    throw new Refusal("command-unsafe", {
      summary: "A value cannot be used in a shell command, because it contains a NUL character or is not valid UTF-8.",
      details: `The value is "${escapeControls(word)}".`,
      fix: "Correct the value in the file that it comes from. If no file has it, report this as a bug in openshift-masters.",
    });
  return safeWord.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}

/** A value that can be interpolated into an sh`…` template. An array becomes several shell words. */
export type ShellValue = string | number | readonly string[];

/** Quotes every interpolated value, as in sh`mv -- ${from} ${to}`. @throws Refusal as `quote` does */
export function sh(parts: TemplateStringsArray, ...values: readonly ShellValue[]): string {
  return parts.reduce((text, part, index) => text + shellWords(values[index - 1] ?? []) + part);
}

function shellWords(value: ShellValue): string {
  return typeof value === "object" ? value.map(quote).join(" ") : quote(String(value));
}

/** The C0, DEL and C1 control characters, line and paragraph separators, and bidirectional text controls. */
const controlChars = /[\0-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

/**
 * Makes text from a host safe for a terminal: control characters and invalid bytes become `\xNN`, and bidi overrides
 * `\uNNNN`. `<{%` gets a space, as Pulumi may crash on that color tag. With `keepLayout`, newlines and tabs are kept.
 */
export function escapeControls(text: string, keepLayout = false): string {
  return showInvalidBytes(text)
    .replaceAll("<{%", "<{ %")
    .replace(controlChars, (char) => {
      if (keepLayout && (char === "\n" || char === "\t")) return char;
      const code = char.charCodeAt(0);
      return code < 0x100 ? `\\x${code.toString(16).padStart(2, "0")}` : `\\u${code.toString(16).padStart(4, "0")}`;
    });
}

/** Like `escapeControls`, for a message that may have several lines, but is shown where only one fits. */
export const escapeAsOneLine = (text: string): string =>
  escapeControls(
    text
      .split("\n")
      .map((line) => line.trim())
      .join(" "),
  );

/** Lists the first items and counts the rest, e.g. `a, b and 3 more`. */
export const truncatedList = (items: readonly string[], maxItems: number): string =>
  items.length <= maxItems
    ? items.join(", ")
    : `${items.slice(0, maxItems).join(", ")} and ${items.length - maxItems} more`;

/** Longer lines of output are truncated, so that a JSON document on one line does not fill the screen. */
const maxLineChars = 400;

/** Returns the last lines of a text, ignoring trailing blank lines. Each line is truncated to 400 characters. */
export function lastLines(text: string, lineCount: number): string[] {
  const lines = text.trimEnd().split(/\r?\n/);
  if (lines.length === 1 && lines[0] === "") return [];
  return lines
    .slice(Math.max(0, lines.length - lineCount))
    .map((line) => (line.length > maxLineChars ? `${line.slice(0, maxLineChars)}…` : line));
}

/** Converts one of this program's path patterns to a regular expression. `*` matches anything except a slash. */
export const globToRegExp = (glob: string): RegExp =>
  new RegExp(`^${glob.replace(/[.+()|^$?{}[\]\\]/g, "\\$&").replaceAll("*", "[^/]*")}$`);
