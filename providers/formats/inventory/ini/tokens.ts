import type { Word } from "../../text/lines.ts";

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
  const words: Word[] = [];
  let currentWord: { value: string; start: number } | undefined;
  let quote = "";
  let offset = 0;
  const finishWord = (): void => {
    if (currentWord) words.push({ ...currentWord, end: offset });
    currentWord = undefined;
  };
  for (; offset < body.length; offset += 1) {
    const char = body.charAt(offset);
    if (quote === "" && char === "#") break;
    if (quote === "" && (char === " " || char === "\t")) finishWord();
    else {
      currentWord ??= { value: "", start: offset };
      if (char === quote) quote = "";
      else if (quote === "" && (char === '"' || char === "'")) quote = char;
      else if (isEscape(char, body.charAt(offset + 1), quote)) currentWord.value += body.charAt(++offset);
      else currentWord.value += char;
    }
  }
  finishWord();
  if (quote !== "") throw new SyntaxError("The line has an unclosed quote.");
  return words;
}

function isEscape(char: string, nextChar: string, quote: string): boolean {
  if (char !== "\\" || quote === "'") return false;
  if (nextChar === "") throw new SyntaxError("The line ends with a backslash.");
  return quote === "" || nextChar === "\\" || nextChar === '"';
}
