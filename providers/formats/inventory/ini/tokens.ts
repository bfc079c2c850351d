/** A word of a host line with its quotes and escapes removed, and its offsets in the line. */
export interface InventoryWord {
  readonly value: string;
  readonly start: number;
  readonly end: number;
}

/**
 * Splits a host line as Ansible does, with Python's `shlex.split(line, comments=True)`. A `#` outside quotes starts a
 * comment, even in a word. A backslash is literal in single quotes. In double quotes it escapes only `"` and itself.
 * @throws SyntaxError for an unclosed quote or a trailing backslash; the caller adds the line number
 */
export const splitHostLine = (body: string): InventoryWord[] => splitOrdinaryLine(body) ?? splitAnyLine(body);

/** Matches a word without escapes or `#`. The word may end with one quoted part, as in `key="a b"`. */
const SIMPLE_WORD = /[^ \t"'\\#]*(?:"[^"\\]*"|'[^']*')?(?=[ \t]|$)/y;

/** Quickly splits a line that has no comment, no escapes and only simple quotes. Returns undefined for other lines. */
function splitOrdinaryLine(body: string): InventoryWord[] | undefined {
  const words: InventoryWord[] = [];
  for (let start = 0; start < body.length; start += 1) {
    if (body.charAt(start) === " " || body.charAt(start) === "\t") continue;
    SIMPLE_WORD.lastIndex = start;
    if (!SIMPLE_WORD.test(body)) return undefined;
    const end = SIMPLE_WORD.lastIndex;
    words.push({ value: unquoted(body.slice(start, end)), start, end });
    start = end;
  }
  return words;
}

function unquoted(word: string): string {
  const quote = word.at(-1) ?? "";
  return quote === '"' || quote === "'" ? word.slice(0, -1).replace(quote, "") : word;
}

function splitAnyLine(body: string): InventoryWord[] {
  const words: InventoryWord[] = [];
  let currentWord: { value: string; start: number } | undefined;
  let quote = "";
  let at = 0;
  const endWord = (): void => {
    if (currentWord) words.push({ ...currentWord, end: at });
    currentWord = undefined;
  };
  while (at < body.length) {
    const char = body.charAt(at);
    if (quote === "" && char === "#") break;
    if (quote === "" && (char === " " || char === "\t")) endWord();
    else {
      currentWord ??= { value: "", start: at };
      const plainEnd = endOfPlainText(body, at);
      if (plainEnd > at) {
        currentWord.value += body.slice(at, plainEnd);
        at = plainEnd;
        continue;
      }
      if (char === quote) quote = "";
      else if (quote === "" && (char === '"' || char === "'")) quote = char;
      else if (isEscape(char, body.charAt(at + 1), quote)) currentWord.value += body.charAt(++at);
      else currentWord.value += char;
    }
    at += 1;
  }
  endWord();
  if (quote !== "") throw new SyntaxError("a quote that is never closed");
  return words;
}

const SPECIAL_CHAR = /[ \t"'\\#]/g;

/** Returns the index of the next space, tab, quote, backslash or `#`, or else the length of the line. */
function endOfPlainText(body: string, from: number): number {
  SPECIAL_CHAR.lastIndex = from;
  return SPECIAL_CHAR.exec(body)?.index ?? body.length;
}

function isEscape(char: string, next: string, quote: string): boolean {
  if (char !== "\\" || quote === "'") return false;
  if (next === "") throw new SyntaxError("a backslash at its end");
  return quote === "" || next === "\\" || next === '"';
}
