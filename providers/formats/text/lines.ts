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
  const mapped: T[] = [];
  for (let start = 0; start < text.length;) {
    const newline = text.indexOf("\n", start);
    const end = newline < 0 ? text.length : newline;
    const eol = newline < 0 ? "" : newline > start && text.charAt(newline - 1) === "\r" ? "\r\n" : "\n";
    mapped.push(convert(text.slice(start, eol === "\r\n" ? end - 1 : end), eol));
    start = end + 1;
  }
  return mapped;
}

/** Returns the line ending to use for a new line, which is the first line ending in the file. */
export const eolOf = (lines: readonly TextLine[]): string => lines.find(({ eol }) => eol !== "")?.eol ?? "\n";

export function joinLines(lines: readonly TextLine[]): string {
  return lines.map((line) => line.body + line.eol).join("");
}

/** Inserts a line before index `at`. A line that is no longer last gets a line ending if it had none. */
function insertLine(lines: readonly TextLine[], at: number, line: TextLine): TextLine[] {
  const result = [...lines.slice(0, at), line, ...lines.slice(at)];
  const eol = eolOf(lines);
  return result.map((each, index) =>
    each.eol === "" && index < result.length - 1 ? { body: each.body, eol: line.eol || eol } : each,
  );
}

/** An edit that replaces `deleteCount` lines (possibly 0) with `lines`, starting at the 0-based `index`. */
export interface Insertion {
  readonly at: number;
  readonly replaced: number;
  readonly lines: readonly TextLine[];
}

/** Applies the insertions to the lines. Two insertions at the same index keep their order. */
export const withInsertions = (lines: readonly TextLine[], insertions: readonly Insertion[]): readonly TextLine[] =>
  insertions.toSorted((a, b) => a.at - b.at).reduceRight(applyInsertion, lines);

function applyInsertion(lines: readonly TextLine[], { at, replaced, lines: added }: Insertion): readonly TextLine[] {
  const remaining = [...lines.slice(0, at), ...lines.slice(at + replaced)];
  return added.reduceRight<readonly TextLine[]>((result, line) => insertLine(result, at, line), remaining);
}
