/** Splits a line of haproxy's configuration into words. Lines without quotes or comments take a fast path. */
import type { Word } from "../text/lines.ts";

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

const SPECIAL_CHAR = /["'\\#]/;

/** A word ends at the same whitespace characters as C's `isspace` accepts. */
const PLAIN_WORD = /[^ \t\n\v\f\r]+/;
const PLAIN_WORDS = new RegExp(PLAIN_WORD, "g");

export function keywordOf(body: string): string {
  const [word = ""] = PLAIN_WORD.exec(body) ?? [];
  return SPECIAL_CHAR.test(word) ? (haproxyWords(body).words[0]?.value ?? "") : word;
}

/** Like `haproxyWords`, but returns the words without their offsets. */
export const haproxyWordValues = (body: string): string[] =>
  SPECIAL_CHAR.test(body) ? haproxyWords(body).words.map((word) => word.value) : (body.match(PLAIN_WORDS) ?? []);

/** Splits a line as haproxy does. A `#` outside quotes starts a comment, even in the middle of a word. */
export function haproxyWords(body: string): { words: Word[]; hasOpenQuote: boolean } {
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
    if (openQuote === "" && !PLAIN_WORD.test(char)) {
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
