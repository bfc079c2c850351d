/**
 * Finds and edits the effective (last) assignment of a key in a file that a shell sources, such as etcd.conf, flanneld
 * or master.env. Everything outside the value is preserved. Expansions, conditionals and multi-line values need a shell
 * to evaluate, and are refused. A comment that lacks its `#` is skipped, as the shell does after a warning.
 */
import { memoizeRecent } from "./collections.ts";
import { refuseLoneCr } from "./text/lines.ts";
import { Refusal } from "./text/refusal.ts";

/** A part of an assigned value that is either unquoted or inside one pair of quotes. */
interface ValuePart {
  readonly quote: string;
  readonly text: string;
}

export interface Assignment {
  /** The 1-based line number. */
  readonly line: number;
  /** The offsets of the value in the file, including its quotes but not a trailing comment or line ending. */
  readonly start: number;
  readonly end: number;
  /** The value as the shell sees it, without quotes. */
  readonly value: string;
  readonly pieces: readonly ValuePart[];
}

/** A word or operator as written. The operators are `;`, `&`, `|`, `(`, `)`, `<` and `>`. */
interface Token {
  readonly kind: "word" | "operator";
  readonly raw: string;
  readonly column: number;
}

/** One line of a shell file, with the parser's state (open quotes, nesting) from the lines before it. */
interface ScannedLine {
  readonly number: number;
  readonly offset: number;
  readonly tokens: readonly Token[];
  /** The line without its comment and line ending. */
  readonly code: string;
  /** Whether the line begins inside a quoted value, or continues the previous line. */
  readonly isContinuation: boolean;
  /** The quote that is still open at the end of the line, or `\` if the line is continued. */
  readonly open: string;
  /** The number of enclosing conditionals, loops, functions and here-documents. */
  readonly depth: number;
}

const SHELL_WORD = /(?:[^ \t'"\\;&|()<>]|'[^']*'|"(?:\\.|[^"\\])*"|\\.)+/y;
const QUOTED_STRING = /'[^']*'|"(?:\\.|[^"\\])*"/g;
const BLOCK_OPENERS = new Set(["if", "for", "while", "until", "case", "select", "function", "{"]);
const BLOCK_CLOSERS = new Set(["fi", "done", "esac", "}"]);
const COMMAND_PREFIXES = new Set("then do else elif ! if while until { ; & | ( )".split(" "));
/** bash's keywords, and the built-in commands that can change variables or affect later lines. */
const RESERVED_WORDS = new Set([
  ...BLOCK_OPENERS,
  ...BLOCK_CLOSERS,
  ...COMMAND_PREFIXES,
  ...". : [ [[ ]] alias builtin cd command coproc declare enable eval exec exit export getopts in let local".split(" "),
  ..."mapfile printf read readarray readonly return set shift shopt source time trap typeset unset wait".split(" "),
]);
/** Matches function definitions, `alias`, `set -e` and the like. After these, a mistyped command can do harm. */
const SHELL_ALTERING_CODE =
  /\(\s*\)|(?:^|[;&|{]|\bthen|\belse)\s*(?:(?:function|alias|trap|source|eval|\.)\s|set\s.*(?:-\w*e|errexit))/;

/** Returns a file's lines, except harmless comments that lack their `#`. The result is cached per text. */
const commandLines = memoizeRecent(64, (text): readonly ScannedLine[] => {
  const lines = scanLines(text);
  const comments = new Set(plainTextLines(lines).filter(isHarmlessText));
  return lines.filter((line) => !comments.has(line));
});

/** Returns the last assignment of `key`, if any. @throws Refusal if that line is not a plain `KEY=value` */
export function effectiveAssignment(text: string, key: string): Assignment | undefined {
  refuseLoneCr(text, String.raw`(?:export[ \t]+)?${key}=`);
  const lastLine = commandLines(text).findLast((line) => canSetKey(line, key));
  if (lastLine === undefined) return undefined;
  const reason = uneditableReason(lastLine, key);
  if (reason !== undefined) {
    throw new Refusal("assignment-not-plain", {
      summary: `Could not determine the value of ${key}.`,
      details: reason,
      fix: `Write the setting as one plain \`${key}=value\` line.`,
    }).at(`line ${lastLine.number}`);
  }
  return parseAssignment(lastLine, key);
}

/** A line of ordinary text that was meant as a comment but lacks the `#`. */
export interface UnmarkedComment {
  /** The 1-based line number. */
  readonly line: number;
  /** False if the line has an unclosed quote or a bracket, which may stop the shell from reading the rest of the file. */
  readonly isHarmless: boolean;
}

export const findUnmarkedComments = (text: string): UnmarkedComment[] =>
  plainTextLines(scanLines(text)).map((line) => ({ line: line.number, isHarmless: isHarmlessText(line) }));

function plainTextLines(lines: readonly ScannedLine[]): ScannedLine[] {
  const end = lines.findIndex(({ code }) => SHELL_ALTERING_CODE.test(code));
  return lines
    .slice(0, end < 0 ? undefined : end)
    .filter(
      ({ isContinuation, depth, tokens }) =>
        !isContinuation && depth === 0 && (beginsPlainText(tokens, 0) || isStrayKeyword(tokens[0])),
    );
}

/** Checks for a keyword that is a syntax error outside a conditional or loop, like `do` in the line `do not edit`. */
const isStrayKeyword = (word: Token | undefined): boolean => /^(?:do|done|then|else|in)$/.test(word?.raw ?? "");

/** Checks whether a word could start plain text: it is not shell syntax or an assignment (even `KEY = x`). */
function beginsPlainText(tokens: readonly Token[], index: number): boolean {
  const word = tokens[index];
  if (word?.kind !== "word" || RESERVED_WORDS.has(word.raw.replace(/['"\\]/g, ""))) return false;
  return !/[$`{]|[\w\]]\+?=/.test(word.raw) && !/^\+?=/.test(tokens[index + 1]?.raw ?? "");
}

/** Checks that the shell would treat a line of prose as external commands, which cannot change its variables. */
const isHarmlessText = ({ open, code, tokens }: ScannedLine): boolean =>
  open === "" &&
  beginsPlainText(tokens, 0) &&
  !/[$`]/.test(code) &&
  tokens.every(
    ({ kind, raw }, index) => kind === "word" || (!"()".includes(raw) && beginsPlainText(tokens, index + 1)),
  );

export interface DroppedItems {
  readonly text: string;
  readonly dropped: readonly string[];
  readonly remainingItems: readonly string[];
}

/** Splits a comma-separated value into trimmed items. Blank items, as after a trailing comma, are left out. */
export function splitItems(value: string): string[] {
  return value
    .split(",")
    .map((item) => item.trim())
    .filter((item) => item !== "");
}

/** Removes the items that match `shouldDrop`, each with one comma. Quotes and the other items are preserved. */
export function dropItems(text: string, assignment: Assignment, shouldDrop: (item: string) => boolean): DroppedItems {
  const items = assignment.value.split(",");
  const isDropped = items.map((item) => item.trim() !== "" && shouldDrop(item.trim()));
  const dropped = items.filter((_, index) => isDropped[index]).map((item) => item.trim());
  const left = splitItems(items.filter((_, index) => !isDropped[index]).join(","));
  if (dropped.length === 0) return { text, dropped, remainingItems: left };
  const value = renderValueParts(assignment.pieces, characterKeepFlags(items, isDropped));
  return { text: text.slice(0, assignment.start) + value + text.slice(assignment.end), dropped, remainingItems: left };
}

/** Appends an item inside the value's last quotes. The item itself must not need quoting. */
export function appendItem(text: string, { end, value, pieces }: Assignment, item: string): string {
  const index = end - (pieces.at(-1)?.quote.length ?? 0);
  return `${text.slice(0, index)}${/(?:^|,)\s*$/.test(value) ? "" : ","}${item}${text.slice(index)}`;
}

/** Replaces a key's value and keeps its quotes, or appends a new line. The value must not need quoting. */
export function setValue(text: string, key: string, value: string): string {
  const assignment = effectiveAssignment(text, key);
  if (assignment === undefined) return `${text}${/(?:^|\n)$/.test(text) ? "" : "\n"}${key}=${value}\n`;
  const quote = assignment.pieces[0]?.quote ?? "";
  return text.slice(0, assignment.start) + quote + value + quote + text.slice(assignment.end);
}

/** Returns one flag per character of a list: whether to keep it. A dropped item is removed with one comma. */
function characterKeepFlags(items: readonly string[], isDropped: readonly boolean[]): boolean[] {
  const lastKeptIndex = isDropped.lastIndexOf(false);
  return items.flatMap((item, index) => {
    const isKept = isDropped[index] !== true;
    const commaFlag = index < items.length - 1 ? [isKept && index !== lastKeptIndex] : [];
    return [...new Array<boolean>(item.length).fill(isKept), ...commaFlag];
  });
}

/** Rebuilds a value from its kept characters. Emptied pairs of quotes are removed, unless the whole value is empty. */
function renderValueParts(pieces: readonly ValuePart[], keepFlags: readonly boolean[]): string {
  let offset = 0;
  const parts = pieces.map(({ quote, text }) => {
    const keptText = text.replace(/[^]/g, (char, index: number) => (keepFlags[offset + index] === true ? char : ""));
    offset += text.length;
    return { quote, rest: keptText, emptied: keptText === "" && text !== "" };
  });
  const sourceText = parts.filter((part) => !part.emptied).map(({ quote, rest: keptText }) => quote + keptText + quote);
  return sourceText.length > 0 ? sourceText.join("") : (pieces[0]?.quote ?? "").repeat(2);
}

/** Checks whether the line could assign a value to `key`. `export KEY` and `OTHER=$KEY` do not. */
function canSetKey(line: ScannedLine, key: string): boolean {
  if (!line.code.includes(key) || !new RegExp(`(?<![A-Za-z0-9_])${key}(?![A-Za-z0-9_])`).test(line.code)) return false;
  if (line.isContinuation || line.open !== "" || line.tokens.some((token) => token.kind === "operator")) return true;
  const words = line.tokens.map((token) => token.raw);
  if (words[0] === "export" && words.slice(1).every((word) => word === key)) return false;
  const assignedNames = (words[0] === "export" ? words.slice(1) : words).map((word) => /^(\w+)\+?=/.exec(word)?.[1]);
  return assignedNames.some((name) => name === undefined || name === key);
}

function uneditableReason(line: ScannedLine, key: string): string | undefined {
  const { raw = "" } = assignmentWord(line) ?? {};
  const shellText = line.code.replace(QUOTED_STRING, (quoted) => (quoted.startsWith("'") ? "" : quoted));
  if (line.isContinuation) return "The line continues a value or command that starts on an earlier line.";
  const bareCommand = line.code.trimStart().replace(/^export[ \t]+/, "");
  if (bareCommand.startsWith(`${key}+=`)) return `\`${key}+=\` appends to an earlier value.`;
  if (line.open === "\\") return "The line ends with a backslash, so it continues on the next line.";
  if (line.open !== "") return `The line has an unclosed quote (${line.open}).`;
  if (/[$`]/.test(shellText)) return "The line contains a shell expansion ($ or a backtick).";
  if (!raw.startsWith(`${key}=`))
    return "The line is more than one plain assignment. For example, it has a second command, or a space outside quotes.";
  if (line.depth > 0) return "The line is inside a conditional, loop, function or here-document.";
  if (shellText.includes("\\")) return "The value contains a backslash. Backslashes are not supported here.";
  return undefined;
}

/** Returns the line's only word, ignoring a leading `export`. Returns undefined if the line has several words. */
function assignmentWord(line: ScannedLine): Token | undefined {
  const [first, second] = line.tokens;
  if (line.tokens.length === 1) return first;
  return line.tokens.length === 2 && first?.raw === "export" && second?.kind === "word" ? second : undefined;
}

function parseAssignment(line: ScannedLine, key: string): Assignment | undefined {
  const word = assignmentWord(line);
  if (word === undefined) return undefined;
  const sourceText = word.raw.slice(key.length + 1);
  const start = line.offset + word.column + key.length + 1;
  const pieces = [...sourceText.matchAll(/(['"])([^]*?)\1|[^'"]+/g)].map(([all, quote = "", inner]) => ({
    quote,
    text: inner ?? all,
  }));
  const value = pieces.map((piece) => piece.text).join("");
  return { line: line.number, start, end: start + sourceText.length, value, pieces };
}

function scanLines(text: string): ScannedLine[] {
  const lines: ScannedLine[] = [];
  let offset = 0;
  let open = "";
  let depth = 0;
  /** If the previous line ends with a backslash, this is the character before that backslash. */
  let previousChar = "";
  for (const [index, rawLine] of text.split("\n").entries()) {
    const sourceText = rawLine.replace(/\r$/, "");
    const line: ScannedLine = {
      number: index + 1,
      offset,
      isContinuation: open !== "",
      depth,
      ...scanLine(sourceText, open, previousChar),
    };
    lines.push(line);
    offset += rawLine.length + 1;
    open = line.open;
    previousChar = open === "\\" ? (previousChar + sourceText.slice(0, -1)).slice(-1) : "";
    depth = depthAfterLine(line.tokens, depth);
  }
  return lines;
}

/** Splits a line into tokens, up to a comment or an unclosed quote. The other arguments describe the previous line. */
function scanLine(line: string, open: string, previousChar: string): Pick<ScannedLine, "tokens" | "code" | "open"> {
  const tokens: Token[] = [];
  const upToClosingQuote = open === "'" ? /^[^']*'/ : /^(?:\\.|[^"\\])*"/;
  let index = open === "" || open === "\\" ? 0 : (upToClosingQuote.exec(line)?.[0].length ?? -1);
  if (index < 0) return { tokens, code: line, open };
  while (index < line.length) {
    const char = line.charAt(index);
    SHELL_WORD.lastIndex = index;
    if (char === "#" && !/[^ \t;&|()<>]/.test(line.charAt(index - 1) || previousChar))
      return { tokens, code: line.slice(0, index), open: "" };
    const word = ";&|()<>".includes(char) ? null : SHELL_WORD.exec(line);
    if (word !== null) tokens.push({ kind: "word", raw: word[0], column: index });
    else if (/['"\\]/.test(char)) return { tokens, code: line, open: char };
    else if (!/[ \t]/.test(char)) tokens.push({ kind: "operator", raw: char, column: index });
    index += word?.[0].length ?? 1;
  }
  return { tokens, code: line, open: "" };
}

/** Returns the nesting depth after a line. After a here-document starts it is infinite, as these are not parsed. */
function depthAfterLine(tokens: readonly Token[], initialDepth: number): number {
  let depth = initialDepth;
  let isCommandStart = true;
  for (const [index, { kind, raw }] of tokens.entries()) {
    if (raw === "<" && tokens[index + 1]?.raw === "<") return Infinity;
    const opensBlock = raw === "(" || (isCommandStart && BLOCK_OPENERS.has(raw));
    const closesBlock =
      (raw === ")" && tokens.some((token) => token.raw === "(")) || (isCommandStart && BLOCK_CLOSERS.has(raw));
    depth = Math.max(0, depth + (opensBlock ? 1 : 0) - (closesBlock ? 1 : 0));
    isCommandStart = COMMAND_PREFIXES.has(raw) || (isCommandStart && kind === "word" && /^\w+\+?=/.test(raw));
  }
  return depth;
}
