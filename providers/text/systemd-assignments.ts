/**
 * Finds, in an `EnvironmentFile` of systemd, the assignment of a key that takes effect: the last one. systemd is no
 * shell: `;` begins a comment too, but only at a line's start; blanks around `=` do not count; `$` means nothing; and a
 * line that is no `KEY=value`, one with `export` among them, is passed over.
 */
import { Refusal } from "./refusal.ts";
import type { Assignment } from "./shell-assignments.ts";

/** A quote counts at a value's start and right behind another quoted part, and runs on over lines. */
const quotedParts = String.raw`(?:[ \t]*(?:'[^']*'?|"(?:[^"\\]+|\\[^]?)*"?))*`;
/** A backslash continues a line, and in RHEL 7's systemd a comment too. */
const restOfLine = String.raw`(?:[^\\\r\n]+|\\[^]?)*`;
const entries = new RegExp(String.raw`\s*(?:[#;]${restOfLine}|([^=\r\n]*)(?:=(${quotedParts}${restOfLine}))?)`, "dg");

/**
 * The last assignment of `key`, or undefined when no line assigns it.
 * @throws Refusal naming line and key when its value is not plain, or in one pair of quotes, on one line
 */
export function systemdAssignment(text: string, key: string): Assignment | undefined {
  const last = [...text.matchAll(entries)].findLast(([, name, value]) => value !== undefined && name?.trim() === key);
  const [written, [from = 0] = []] = [last?.[2], last?.indices?.[2]];
  if (written === undefined) return undefined;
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
