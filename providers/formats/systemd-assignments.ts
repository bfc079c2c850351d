/**
 * Finds the effective (last) assignment of a key in a systemd `EnvironmentFile`. The syntax differs from a shell's: `;`
 * also starts a comment, comments must start the line, spaces around `=` are ignored, and `$` is not special. Lines
 * that are not `KEY=value`, including those with `export`, are skipped.
 */
import type { Assignment } from "./shell-assignments.ts";
import { Refusal } from "./text/refusal.ts";

/** Each pattern matches at most 999 characters, since unbounded repetition could overflow the regex stack. */
const patterns = {
  whitespace: /\s{1,999}/y,
  blanks: /[ \t]{1,999}/y,
  name: /[^=\r\n]{1,999}/y,
  singleQuoted: /[^']{1,999}/y,
  doubleQuoted: /[^"\\]{1,999}|\\[^]?/y,
  /** A backslash continues a line. In RHEL 7's systemd it also continues a comment. */
  restOfLine: /[^\\\r\n]{1,999}|\\[^]?/y,
};

/** Returns the position after all consecutive matches of the pattern. */
function skipPast(pattern: RegExp, text: string, from: number): number {
  let at = from;
  for (pattern.lastIndex = from; pattern.test(text);) at = pattern.lastIndex;
  return at;
}

/** Returns the offset where a value ends. Quotes count only at its start or after a quoted part, and may span lines. */
function endOfValue(text: string, from: number): number {
  let at = skipPast(patterns.blanks, text, from);
  while (text[at] === "'" || text[at] === '"') {
    const closingQuote = skipPast(text[at] === "'" ? patterns.singleQuoted : patterns.doubleQuoted, text, at + 1);
    at = skipPast(patterns.blanks, text, closingQuote + 1);
  }
  return skipPast(patterns.restOfLine, text, at);
}

function findLastValue(text: string, key: string): { written: string; from: number } | undefined {
  let lastValue;
  for (let at = 0; at < text.length;) {
    const start = skipPast(patterns.whitespace, text, at);
    const isComment = text[start] === "#" || text[start] === ";";
    at = skipPast(isComment ? patterns.restOfLine : patterns.name, text, start);
    if (text[at] !== "=") continue;
    const [name, from] = [text.slice(start, at).trim(), at + 1];
    at = endOfValue(text, from);
    if (name === key) lastValue = { written: text.slice(from, at), from };
  }
  return lastValue;
}

/** Returns the last assignment of `key`, if any. @throws Refusal for a value with a backslash or partial quotes */
export function systemdAssignment(text: string, key: string): Assignment | undefined {
  const lastValue = findLastValue(text, key);
  if (lastValue === undefined) return undefined;
  const { written, from } = lastValue;
  const start = from + written.length - written.trimStart().length;
  const line = text.slice(0, from).split("\n").length;
  const valueMatch = /^(?:'([^'\\\r\n]*)'|"([^"\\\r\n]*)"|([^'"\\\r\n]*))$/.exec(written.trim());
  if (valueMatch === null)
    throw new Refusal("assignment-not-plain", {
      summary: `Could not determine the value that systemd reads for ${key}.`,
      details: written.includes("\\")
        ? "The value contains a backslash. Backslashes are not supported here."
        : "The value must be on one line, with no quotes or with one pair of quotes around all of it.",
      fix: `Write the setting as one plain \`${key}=value\` line.`,
    }).at(`line ${line}`);
  const value = valueMatch[1] ?? valueMatch[2] ?? valueMatch[3] ?? "";
  const quote = valueMatch[3] === undefined ? valueMatch[0].charAt(0) : "";
  return { line, start, end: start + valueMatch[0].length, value, pieces: [{ quote, text: value }] };
}
