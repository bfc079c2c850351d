/** Splits a line of haproxy's configuration into words. Lines without quotes or comments take a fast path. */

/** A word with its quotes and escapes removed, and its offsets in the line. */
export interface Word {
  readonly value: string;
  readonly start: number;
  readonly end: number;
}

const ESCAPE_SEQUENCES: Record<string, string> = {
  " ": " ",
  "#": "#",
  "\\": "\\",
  '"': '"',
  "'": "'",
  n: "\n",
  r: "\r",
  t: "\t",
};

export function keywordOf(body: string): string {
  let start = 0;
  while (start < body.length && isSpace(body.charCodeAt(start))) start++;
  let end = start;
  while (end < body.length && !isSpace(body.charCodeAt(end)) && !isSpecialChar(body.charCodeAt(end))) end++;
  return end < body.length && isSpecialChar(body.charCodeAt(end))
    ? (haproxyWords(body).words[0]?.value ?? "")
    : body.slice(start, end);
}

/** Checks whether a character code is a single quote, a double quote, a backslash or `#`. */
const isSpecialChar = (code: number): boolean => code === 34 || code === 39 || code === 92 || code === 35;

/** Splits a line as haproxy does. A `#` outside quotes starts a comment, even in the middle of a word. */
export function haproxyWords(body: string): { words: Word[]; hasOpenQuote: boolean } {
  return SPECIAL_CHAR.test(body) ? splitQuotedLine(body) : { words: splitPlainLine(body), hasOpenQuote: false };
}

const SPECIAL_CHAR = /["'\\#]/;

/** Like `haproxyWords`, but returns the words without their offsets. */
export function haproxyWordValues(body: string): string[] {
  return SPECIAL_CHAR.test(body)
    ? splitQuotedLine(body).words.map((word) => word.value)
    : body.split(SPACES).filter((word) => word !== "");
}

/** The same whitespace characters as C's `isspace`. */
const SPACES = /[ \t\n\v\f\r]+/;
const isSpace = (code: number): boolean => code === 32 || (code >= 9 && code <= 13);

function splitPlainLine(body: string): Word[] {
  return [...body.matchAll(/[^ \t\n\v\f\r]+/g)].map(({ 0: value, index }) => ({
    value,
    start: index,
    end: index + value.length,
  }));
}

function splitQuotedLine(body: string): { words: Word[]; hasOpenQuote: boolean } {
  const words: Word[] = [];
  let currentWord: { value: string; start: number } | undefined;
  let openQuote = "";
  let offset = 0;
  const finishWord = (): void => {
    if (currentWord) words.push({ ...currentWord, end: offset });
    currentWord = undefined;
  };
  for (; offset < body.length; offset++) {
    const char = body.charAt(offset);
    if (openQuote === "" && char === "#") break;
    if (openQuote === "" && isSpace(body.charCodeAt(offset))) {
      finishWord();
      continue;
    }
    currentWord ??= { value: "", start: offset };
    const escapedChar = char === "\\" && openQuote !== "'" ? ESCAPE_SEQUENCES[body.charAt(offset + 1)] : undefined;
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
