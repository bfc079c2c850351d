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
  while (end < body.length && !isSpace(body.charCodeAt(end)) && !isSpecial(body.charCodeAt(end))) end++;
  return end < body.length && isSpecial(body.charCodeAt(end))
    ? (haproxyWords(body).words[0]?.value ?? "")
    : body.slice(start, end);
}

/** Checks whether a character code is a single quote, a double quote, a backslash or `#`. */
const isSpecial = (code: number): boolean => code === 34 || code === 39 || code === 92 || code === 35;

/** Splits a line as haproxy does. A `#` outside quotes starts a comment, even in the middle of a word. */
export function haproxyWords(body: string): { words: Word[]; hasOpenQuote: boolean } {
  return SPECIAL_CHAR.test(body) ? quotedWords(body) : { words: plainWords(body), hasOpenQuote: false };
}

const SPECIAL_CHAR = /["'\\#]/;

/** Like `haproxyWords`, but returns the words without their offsets. */
export function haproxyWordValues(body: string): string[] {
  return SPECIAL_CHAR.test(body)
    ? quotedWords(body).words.map((word) => word.value)
    : body.split(SPACES).filter((word) => word !== "");
}

/** The same whitespace characters as C's `isspace`. */
const SPACES = /[ \t\n\v\f\r]+/;
const isSpace = (code: number): boolean => code === 32 || (code >= 9 && code <= 13);

function plainWords(body: string): Word[] {
  return [...body.matchAll(/[^ \t\n\v\f\r]+/g)].map(({ 0: value, index }) => ({
    value,
    start: index,
    end: index + value.length,
  }));
}

function quotedWords(body: string): { words: Word[]; hasOpenQuote: boolean } {
  const words: Word[] = [];
  let currentWord: { value: string; start: number } | undefined;
  let openQuote = "";
  let at = 0;
  const endWord = (): void => {
    if (currentWord) words.push({ ...currentWord, end: at });
    currentWord = undefined;
  };
  for (; at < body.length; at++) {
    const char = body.charAt(at);
    if (openQuote === "" && char === "#") break;
    if (openQuote === "" && isSpace(body.charCodeAt(at))) {
      endWord();
      continue;
    }
    currentWord ??= { value: "", start: at };
    const escaped = char === "\\" && openQuote !== "'" ? ESCAPE_SEQUENCES[body.charAt(at + 1)] : undefined;
    if (escaped !== undefined) {
      currentWord.value += escaped;
      at++;
    } else if (char === openQuote) openQuote = "";
    else if (openQuote === "" && (char === '"' || char === "'")) openQuote = char;
    else currentWord.value += char;
  }
  endWord();
  return { words, hasOpenQuote: openQuote !== "" };
}
