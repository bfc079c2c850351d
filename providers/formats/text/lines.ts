import { Refusal } from "./refusal.ts";

/** A line split into its text and its line ending, so that joining the lines reproduces the file exactly. */
export interface TextLine {
  readonly body: string;
  readonly eol: string;
}

/** Splits at LF or CRLF. A last line without a line ending has `eol: ""`. `joinLines` is the inverse. */
export function splitLines(text: string): TextLine[] {
  return mapLines(text, (body, eol) => ({ body, eol }));
}

/** Like `splitLines`, but converts each line immediately, so that a large file is not held in memory twice. */
export function mapLines<T>(text: string, convert: (body: string, eol: string) => T): T[] {
  const results: T[] = [];
  for (let start = 0; start < text.length;) {
    const newline = text.indexOf("\n", start);
    const end = newline < 0 ? text.length : newline;
    const eol = newline < 0 ? "" : newline > start && text.charAt(newline - 1) === "\r" ? "\r\n" : "\n";
    results.push(convert(text.slice(start, eol === "\r\n" ? end - 1 : end), eol));
    start = end + 1;
  }
  return results;
}

/**
 * An editor shows a lone CR as a line break, and systemd reads it as one. The shell and haproxy do not.
 * @param setting the regular expression for the start of a line that must not be overlooked
 * @throws Refusal if such a line follows a lone CR
 */
export function refuseLoneCr(text: string, setting: string): void {
  const offset = text.search(new RegExp(String.raw`\r[ \t]*${setting}`));
  if (offset >= 0)
    throw new Refusal("encoding", {
      summary: "A setting follows a carriage return (CR) that has no line feed (LF).",
      details: "Programs disagree on whether that starts a new line.",
      fix: "Save the file with LF line endings.",
    }).at(`line ${lineNumberAt(text, offset)}`);
}

/** Returns the line ending to use for a new line, which is the first line ending in the file. */
export const eolOf = (lines: readonly TextLine[]): string => lines.find(({ eol }) => eol !== "")?.eol ?? "\n";

export const eolOfText = (text: string): string => (text.includes("\r\n") ? "\r\n" : "\n");

export const lineStart = (text: string, at: number): number => (at === 0 ? 0 : text.lastIndexOf("\n", at - 1) + 1);

/** Returns the offset at which the next line starts, after the line that contains the given offset. */
export const lineEnd = (text: string, at: number): number => text.indexOf("\n", at) + 1 || text.length;

export const lineNumberAt = (text: string, at: number): number => text.slice(0, at).split("\n").length;

export function joinLines(lines: readonly TextLine[]): string {
  return lines.map((line) => line.body + line.eol).join("");
}

/** Inserts a line before index `at`. A line that is no longer last gets a line ending if it had none. */
function insertLine(lines: readonly TextLine[], at: number, line: TextLine): TextLine[] {
  const result = [...lines.slice(0, at), line, ...lines.slice(at)];
  const eol = eolOf(lines);
  return result.map((current, index) =>
    current.eol === "" && index < result.length - 1 ? { body: current.body, eol: line.eol || eol } : current,
  );
}

/** An edit that replaces `deleteCount` lines (possibly 0) with `lines`, starting at the 0-based `index`. */
export interface Insertion {
  readonly index: number;
  readonly deleteCount: number;
  readonly lines: readonly TextLine[];
}

/** Applies the insertions to the lines. Two insertions at the same index keep their order. */
export const withInsertions = (lines: readonly TextLine[], insertions: readonly Insertion[]): readonly TextLine[] =>
  insertions
    .toSorted((a, b) => a.index - b.index)
    .reduceRight(
      (current, { index, deleteCount, lines: added }) =>
        added.reduceRight((result, line) => insertLine(result, index, line), current.toSpliced(index, deleteCount)),
      lines,
    );

/** A word with its quotes and escapes removed, and its offsets in the line. */
export interface Word {
  readonly value: string;
  readonly start: number;
  readonly end: number;
}

/** Splits a line at `blanks`. A `#` outside quotes starts a comment, even in the middle of a word. */
export function splitQuotedWords(
  body: string,
  blanks: string,
  unescape: (next: string, quote: string) => string | undefined,
): { words: Word[]; hasOpenQuote: boolean } {
  const words: Word[] = [];
  let currentWord: { value: string; start: number } | undefined;
  let [openQuote, offset] = ["", 0];
  const finishWord = (): void => {
    if (currentWord) words.push({ ...currentWord, end: offset });
    currentWord = undefined;
  };
  for (; offset < body.length; offset++) {
    const char = body.charAt(offset);
    if (openQuote === "" && char === "#") break;
    if (openQuote === "" && blanks.includes(char)) {
      finishWord();
      continue;
    }
    currentWord ??= { value: "", start: offset };
    const escapedChar = char === "\\" && openQuote !== "'" ? unescape(body.charAt(offset + 1), openQuote) : undefined;
    if (escapedChar !== undefined) {
      currentWord.value += escapedChar;
      offset++;
    } else if (char === openQuote) openQuote = "";
    else if (openQuote === "" && (char === '"' || char === "'")) openQuote = char;
    else currentWord.value += char;
  }
  finishWord();
  return { words, hasOpenQuote: openQuote !== "" };
}
