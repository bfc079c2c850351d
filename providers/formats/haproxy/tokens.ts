/** Splits a line of haproxy's configuration into words. Lines without quotes or comments take a fast path. */
import { splitQuotedWords } from "../text/lines.ts";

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

/** Splits a line as haproxy does. */
export const haproxyWords = (body: string): ReturnType<typeof splitQuotedWords> =>
  splitQuotedWords(body, " \t\n\v\f\r", (char) => ESCAPE_SEQUENCES[char]);
