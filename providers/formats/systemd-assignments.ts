/**
 * Finds, in an `EnvironmentFile` of systemd, the assignment of a key that takes effect: the last one. systemd is no
 * shell: `;` begins a comment too, but only at a line's start; blanks around `=` do not count; `$` means nothing; and a
 * line that is no `KEY=value`, one with `export` among them, is passed over.
 */
import type { Assignment } from "./shell-assignments.ts";
import { Refusal } from "./text/refusal.ts";

/** Each pattern matches a short piece. An unbounded repetition could overflow the regex stack on a large file. */
const pieces = {
  whitespace: /\s{1,999}/y,
  blanks: /[ \t]{1,999}/y,
  name: /[^=\r\n]{1,999}/y,
  singleQuoted: /[^']{1,999}/y,
  doubleQuoted: /[^"\\]{1,999}|\\[^]?/y,
  /** A backslash continues a line, and in RHEL 7's systemd a comment too. */
  restOfLine: /[^\\\r\n]{1,999}|\\[^]?/y,
};

/** The position behind all repetitions of the piece. */
function skip(piece: RegExp, text: string, from: number): number {
  let at = from;
  for (piece.lastIndex = from; piece.test(text);) at = piece.lastIndex;
  return at;
}

/** A quote counts at a value's start and right behind another quoted part, and runs on over lines. */
function endOfValue(text: string, from: number): number {
  let at = skip(pieces.blanks, text, from);
  while (text[at] === "'" || text[at] === '"') {
    const closing = skip(text[at] === "'" ? pieces.singleQuoted : pieces.doubleQuoted, text, at + 1);
    at = skip(pieces.blanks, text, closing + 1);
  }
  return skip(pieces.restOfLine, text, at);
}

/** The last value of `key` as it is written, and its position. */
function findLastValue(text: string, key: string): { written: string; from: number } | undefined {
  let last;
  for (let at = 0; at < text.length;) {
    const start = skip(pieces.whitespace, text, at);
    const isComment = text[start] === "#" || text[start] === ";";
    at = skip(isComment ? pieces.restOfLine : pieces.name, text, start);
    if (text[at] !== "=") continue;
    const [name, from] = [text.slice(start, at).trim(), at + 1];
    at = endOfValue(text, from);
    if (name === key) last = { written: text.slice(from, at), from };
  }
  return last;
}

/**
 * The last assignment of `key`, or undefined when no line assigns it.
 * @throws Refusal naming line and key when its value is not plain, or in one pair of quotes, on one line
 */
export function systemdAssignment(text: string, key: string): Assignment | undefined {
  const last = findLastValue(text, key);
  if (last === undefined) return undefined;
  const { written, from } = last;
  const start = from + written.length - written.trimStart().length;
  const line = text.slice(0, from).split("\n").length;
  const plain = /^(?:'([^'\\\r\n]*)'|"([^"\\\r\n]*)"|([^'"\\\r\n]*))$/.exec(written.trim());
  if (plain === null)
    throw new Refusal(
      "assignment-not-plain",
      `cannot tell what systemd sets ${key} to: its value holds a backslash, or quotes that are not one pair around all of it; write it as one plain ${key}=value line`,
    ).at(`line ${line}`);
  const value = plain[1] ?? plain[2] ?? plain[3] ?? "";
  const quote = plain[3] === undefined ? plain[0].charAt(0) : "";
  return { key, line, start, end: start + plain[0].length, value, pieces: [{ quote, text: value }] };
}
