/** A line of a file: its bytes without the line end, and the line end, so that joining gives the file back. */
export interface TextLine {
  readonly body: string;
  readonly eol: string;
}

/** Splits at `\n`; `\r\n` stays whole, a last line without an end has `eol: ""`. `joinLines` is the inverse. */
export function splitLines(text: string): TextLine[] {
  return mapLines(text, (body, eol) => ({ body, eol }));
}

/** `splitLines` for readers that turn each line into something else: a large file is not held in memory twice. */
export function mapLines<T>(text: string, to: (body: string, eol: string) => T): T[] {
  const mapped: T[] = [];
  for (let start = 0; start < text.length;) {
    const feed = text.indexOf("\n", start);
    const end = feed < 0 ? text.length : feed;
    const eol = feed < 0 ? "" : feed > start && text.charAt(feed - 1) === "\r" ? "\r\n" : "\n";
    mapped.push(to(text.slice(start, eol === "\r\n" ? end - 1 : end), eol));
    start = end + 1;
  }
  return mapped;
}

/** The line end of a file, for a new line: that of its first line. */
export const eolOf = (lines: readonly TextLine[]): string => lines.find(({ eol }) => eol !== "")?.eol ?? "\n";

/** The file's text again. */
export function joinLines(lines: readonly TextLine[]): string {
  return lines.map((line) => line.body + line.eol).join("");
}

/** Puts a line in front of index `at`. A line that stops being the last gets a line end if it had none. */
function insertLine(lines: readonly TextLine[], at: number, line: TextLine): TextLine[] {
  const result = [...lines.slice(0, at), line, ...lines.slice(at)];
  const eol = eolOf(lines);
  return result.map((each, index) =>
    each.eol === "" && index < result.length - 1 ? { body: each.body, eol: line.eol || eol } : each,
  );
}

/** In front of line `at` (0-based) of the present file, and in place of `replaced` lines, these lines. */
export interface Insertion {
  readonly at: number;
  readonly replaced: number;
  readonly lines: readonly TextLine[];
}

/** Two in front of the same line keep their order. */
export const withInsertions = (lines: readonly TextLine[], insertions: readonly Insertion[]): readonly TextLine[] =>
  insertions.toSorted((a, b) => a.at - b.at).reduceRight(inserted, lines);

function inserted(lines: readonly TextLine[], { at, replaced, lines: added }: Insertion): readonly TextLine[] {
  const cleared = [...lines.slice(0, at), ...lines.slice(at + replaced)];
  return added.reduceRight<readonly TextLine[]>((result, line) => insertLine(result, at, line), cleared);
}
