/** Lays out text for a terminal of 80 columns. */
import { disarmProse } from "../../formats/text/invocation.ts";
import { escapeControls } from "../../formats/text/quote.ts";

/** The width of the printed text. Pulumi indents the text by four more columns. */
export const pageColumns = 75;

/** Splits text into words. A command in backticks stays in one piece, so that it can be copied. */
const splitWords = (text: string): string[] => text.match(/(?:`[^`]*`|\S)+/g) ?? [];

/** Wraps text to `width` columns. A word or command that is longer than that gets a line of its own. */
export function wrapText(text: string, width: number): string[] {
  const lines: string[] = [];
  for (const word of splitWords(disarmProse(text))) {
    const line = lines.at(-1);
    if (line === undefined || line.length + 1 + word.length > width) lines.push(word);
    else lines[lines.length - 1] = `${line} ${word}`;
  }
  return lines;
}

/** Wraps text after the prefix `first`. The other lines begin with `rest`, which counts towards the width of all. */
export const wrapHanging = (text: string, first: string, rest: string, width = pageColumns): string[] =>
  wrapText(text, width - rest.length).map((line, at) => (at === 0 ? first : rest) + line);

export const toPage = (lines: readonly string[]): string => `${lines.map((line) => escapeControls(line)).join("\n")}\n`;

/** Continues a line that is too long with a deeper indentation. A line that fits keeps its spacing. */
export function foldLine(line: string, width: number): string {
  if (line.length <= width) return line;
  const indent = " ".repeat(line.search(/\S/));
  return indent + wrapText(line, width - indent.length - 4).join(`\n${indent}    `);
}

/** Wraps text whose segments are separated by ` · `. A segment is split only if it does not fit on a line of its own. */
export function wrapSegments(text: string, width: number): string[] {
  const lines: string[] = [];
  for (const segment of text.split(" · ")) {
    const line = lines.at(-1);
    if (line === undefined || `${line} · ${segment}`.length > width) lines.push(...wrapText(segment, width));
    else lines[lines.length - 1] = `${line} · ${segment}`;
  }
  return lines;
}

export function truncateLines(lines: readonly string[], limit: number, width: number): string[] {
  if (lines.length <= limit) return [...lines];
  const lastLineWords = splitWords(lines[limit - 1] ?? "");
  while (lastLineWords.length > 0 && lastLineWords.join(" ").length + 2 > width) lastLineWords.pop();
  return [...lines.slice(0, limit - 1), [...lastLineWords, "…"].join(" ")];
}

/** Formats a label with items to its right. An overlong line is indented less, to fit. */
export function labelledItems(label: string, items: readonly string[]): string[] {
  const [margin, extraIndent] = [18, 2];
  const width = pageColumns - margin - extraIndent;
  const lines = items.flatMap((item) =>
    wrapText(item, width).map((line, at) => {
      const indent = at === 0 ? margin : margin + extraIndent;
      return " ".repeat(Math.max(6, Math.min(indent, pageColumns - line.length))) + line;
    }),
  );
  const [first = "", ...otherLines] = lines;
  if (lines.length === 0) return [];
  const heading = `    ${label}`;
  return first.startsWith(" ".repeat(margin))
    ? [heading.padEnd(margin) + first.trimStart(), ...otherLines]
    : [heading, ...lines];
}

/** Strips the domain from host names, unless that makes them ambiguous. */
export function shortNames(names: readonly string[], allNames: readonly string[] = names): string[] {
  const first = (name: string): string => (/^[\d.]+$|:/.test(name) ? name : (name.split(".")[0] ?? name));
  const isUnique = new Set(allNames.map(first)).size === new Set(allNames).size;
  return names.map((name) => (isUnique ? first(name) : name));
}

export const pluralize = (count: number, singular: string, plural = `${singular}s`): string =>
  `${count} ${count === 1 ? singular : plural}`;

/** Formats an ISO 8601 time as `2026-11-24 02:00 UTC`. */
export const formatUtcMinute = (at: string): string => `${at.slice(0, 16).replace("T", " ")} UTC`;

export const daysBetween = (from: string, to: string): number =>
  Math.floor((Date.parse(to) - Date.parse(from)) / 86_400_000);

/** Formats a wrapped bullet list. @param indent the number of columns before the dash */
export const wrapBullets = (items: readonly string[], indent: number): string[] =>
  items.flatMap((item) => wrapHanging(item, `${" ".repeat(indent)}- `, " ".repeat(indent + 2)));

export const truncateItems = (items: readonly string[], limit: number, whereToFind: string): string[] =>
  items.length <= limit ? [...items] : [...items.slice(0, limit), `and ${items.length - limit} more: ${whereToFind}`];
