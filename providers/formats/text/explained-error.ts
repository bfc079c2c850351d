/** The three parts of every error that a user sees: a summary, the details and the fix. */
import { disarm } from "./invocation.ts";

/**
 * One paragraph, or several. A paragraph consists of full sentences. One that starts with `- ` is a list item, and one
 * that starts with a space (see `verbatim`) is never wrapped.
 */
export type Paragraphs = string | readonly string[];

export interface Explanation {
  /** One short sentence that says what is wrong, and where. */
  readonly summary: string;
  /** What was found, and why that matters. */
  readonly details?: Paragraphs | undefined;
  /** The last lines that a failed program printed. */
  readonly output?: readonly string[] | undefined;
  /** What the user can do about it. */
  readonly fix?: Paragraphs | undefined;
}

/** An error that is not a bug. Its `message` has the whole explanation as running text, for logs and records. */
export class ExplainedError extends Error {
  override readonly name: string = "ExplainedError";
  readonly explanation: Explanation;

  constructor(explanation: Explanation, { cause }: { readonly cause?: unknown } = {}) {
    super(explanationText(explanation), cause === undefined ? undefined : { cause });
    this.explanation = explanation;
  }
}

/** Marks a command or a line of a file as text to copy, which gets a line of its own. */
export const verbatim = (text: string): string => disarm(text).replace(/^/gm, "  ");

export const isVerbatim = (line: string): boolean => line.startsWith(" ");
export const isListItem = (line: string): boolean => line.startsWith("- ");

/** Splits paragraphs into lines. Prose that ends without punctuation, such as a quoted reason, gets a full stop. */
export const linesOfParagraphs = (paragraphs: Paragraphs = []): string[] =>
  [paragraphs]
    .flat()
    .flatMap((paragraph) => paragraph.split("\n"))
    .filter((line) => line.trim() !== "")
    .map((line) => (isVerbatim(line) || isListItem(line) || /[.:?!…]$/.test(line) ? line : `${line}.`));

/** Joins paragraphs into one line of sentences, for a note or a quoted reason. */
export const joinSentences = (paragraphs: Paragraphs): string => linesOfParagraphs(paragraphs).join(" ");

const outputHeading = "Last lines of output:";

export const quotedOutput = (output: readonly string[] = []): string[] =>
  output.length === 0 ? [] : [outputHeading, ...output.map((line) => `  | ${line}`)];

/** Removes a program's output from the message of an ExplainedError. */
export const withoutQuotedOutput = (message: string): string =>
  message.replace(new RegExp(`\\s${outputHeading}\\n[^]*`), "");

/** Joins the parts into running text. Only list items and verbatim text keep their own lines. */
export function explanationText({ summary, details, fix, output }: Explanation): string {
  const lines = [...[summary, details, fix].flatMap((part) => linesOfParagraphs(part)), ...quotedOutput(output)];
  const hasOwnLine = (line = ""): boolean => isVerbatim(line) || isListItem(line);
  return lines
    .map((line, at) => (at === 0 ? "" : hasOwnLine(line) || hasOwnLine(lines[at - 1]) ? "\n" : " ") + line)
    .join("");
}

/** Returns undefined if `work` throws anything. */
export function tryOrUndefined<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** Returns the explanation of each failure in an error. For any other kind of error, the first line is the summary. */
export function explanationsOf(error: unknown): Explanation[] {
  if (error instanceof AggregateError && error.errors.length > 0) return error.errors.flatMap(explanationsOf);
  if (error instanceof ExplainedError) return [error.explanation];
  const [summary = "", ...details] = messageOf(error).split("\n");
  return [{ summary, details }];
}
