import { type Word, splitQuotedWords } from "../../text/lines.ts";

/**
 * Splits a host line as Ansible does, with Python's `shlex.split(line, comments=True)`. A `#` outside quotes starts a
 * comment, even in a word. A backslash is literal in single quotes. In double quotes it escapes only `"` and itself.
 * @throws SyntaxError for an unclosed quote or a trailing backslash; the caller adds the line number
 */
export const splitHostLine = (body: string): Word[] => splitSimpleLine(body) ?? splitAnyLine(body);

/** Matches a word without escapes or `#`. The word may end with one quoted part, as in `key="a b"`. */
const SIMPLE_WORD = /[^ \t"'\\#]*(?:"[^"\\]*"|'[^']*')?(?=[ \t]|$)/y;

/** Quickly splits a line that has no comment, no escapes and only simple quotes. Returns undefined for other lines. */
function splitSimpleLine(body: string): Word[] | undefined {
  const words: Word[] = [];
  for (let start = 0; start < body.length; start += 1) {
    if (body.charAt(start) === " " || body.charAt(start) === "\t") continue;
    SIMPLE_WORD.lastIndex = start;
    if (!SIMPLE_WORD.test(body)) return undefined;
    const end = SIMPLE_WORD.lastIndex;
    words.push({ value: stripQuotes(body.slice(start, end)), start, end });
    start = end;
  }
  return words;
}

function stripQuotes(word: string): string {
  const quote = word.at(-1) ?? "";
  return quote === '"' || quote === "'" ? word.slice(0, -1).replace(quote, "") : word;
}

function splitAnyLine(body: string): Word[] {
  const { words, hasOpenQuote } = splitQuotedWords(body, " \t", (next, quote) => {
    if (next === "") throw new SyntaxError("The line ends with a backslash.");
    return quote === "" || next === "\\" || next === '"' ? next : undefined;
  });
  if (hasOpenQuote) throw new SyntaxError("The line has an unclosed quote.");
  return words;
}
