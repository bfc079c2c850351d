/**
 * Restores a host to a YAML inventory. Its removal is repeated on the former file, and each resulting change is undone
 * in the current file. This restores entries, ranges, flow mappings and anchors byte for byte.
 */
import { alignLines } from "../../text/align-lines.ts";
import { joinSentences } from "../../text/explained-error.ts";
import {
  type Insertion,
  type TextLine,
  eolOfText,
  joinLines,
  lineEnd,
  lineStart,
  splitLines,
  withInsertions,
} from "../../text/lines.ts";
import { Refusal, orRefusal, undefinedIfRefused } from "../../text/refusal.ts";
import { findDifferingKey } from "../model/compare.ts";
import { expandPattern, removeFromPattern } from "../model/ranges.ts";
import { type YamlHost, type YamlInventory, readYamlPairs } from "./read.ts";
import { joinEntries, rangeOfEntry, removeFromEntry, splitEntry } from "./remove.ts";
import { type Splice, applySplices } from "./splice.ts";

export function restoreToYaml(text: string, formerText: string, names: ReadonlySet<string>): string {
  const current = readYamlPairs(text);
  const oldFile = readYamlPairs(formerText);
  const lostPairs = findMissingPairs(current, oldFile, names);
  if (lostPairs.length === 0) return text;
  try {
    return verifyRestored(undoRemoval(text, oldFile, lostPairs), lostPairs);
  } catch (error) {
    if (!(error instanceof Refusal) || lostPairs.every(({ rest }) => rest.length === 0)) throw error;
    const splitFile = undefinedIfRefused(() => {
      const splitFile = readYamlPairs(separateHostFromRanges(oldFile, lostPairs));
      return verifyRestored(undoRemoval(text, splitFile, findMissingPairs(current, splitFile, names)), lostPairs);
    });
    if (splitFile === undefined) throw error;
    return splitFile;
  }
}

export function appendToYamlGroup(file: YamlInventory, group: string, name: string, variables: Map<string, string>) {
  const [text, last] = [file.text, file.pairs.findLast((pair) => pair.group === group)];
  if (last === undefined) return text;
  const span = rangeOfEntry(file, last);
  const line = (body: string): string => text.slice(span.from, last.start) + body + eolOfText(text);
  // In flow style, keys and login settings get quotes, so that a JSON file stays valid.
  const pairs = [...variables].map(([key, value]) => {
    if (!span.isFlowStyle) return line(`  ${key}: ${value}`);
    return `"${key}": ${/^ansible_\w*(?:host|user)$/.test(key) && /^\w/.test(value) ? `"${value}"` : value}`;
  });
  const entry = span.isFlowStyle ? `"${name}": {${pairs.join(", ")}}` : line(`${name}:`) + pairs.join("");
  return joinEntries(text, span, [text.slice(0, span.to), entry]) + text.slice(span.to);
}

/** A host's entry in the former inventory, for a group that no longer contains the host. */
interface MissingPair {
  readonly pair: YamlHost;
  /** The names of the host being restored that this entry lists. */
  readonly names: ReadonlySet<string>;
  /** The patterns that remain of the entry's host range after the host is removed. */
  readonly rest: readonly string[];
}

function findMissingPairs(current: YamlInventory, oldFile: YamlInventory, all: ReadonlySet<string>): MissingPair[] {
  const currentGroups = new Set(current.inventory.hosts.filter(({ name }) => all.has(name)).map(({ group }) => group));
  return oldFile.pairs.flatMap((pair) => {
    const names = new Set(pair.names.filter((name) => all.has(name)));
    if (names.size === 0 || currentGroups.has(pair.group)) return [];
    const isWhole = names.size === pair.names.length;
    return [{ pair, names, rest: isWhole ? [] : removeFromPattern(pair.pattern, (name) => names.has(name)) }];
  });
}

/** Removes duplicate host entries, which occur when a YAML alias puts one entry into several groups. */
const uniquePairs = (lostPairs: readonly MissingPair[]): MissingPair[] => [
  ...new Map(lostPairs.map((entry) => [entry.pair.start, entry])).values(),
];

/** Deletes the `{}` of each empty mapping that gets a host back in block style. */
function reopenEmptyMappings(
  text: string,
  formerLines: readonly KeyedLine[],
  lostPairs: readonly MissingPair[],
): string {
  const blockPairs = lostPairs.filter(({ pair: { written } }) => written !== undefined && written.map.flow !== true);
  const paths = new Set(blockPairs.map(({ pair }) => formerLines[pair.line - 1]?.path));
  const isTarget = parseKeyedLines(text).map(({ childPath, path }) => paths.has(childPath ?? path));
  return joinLines(
    splitLines(text).map((line, n) =>
      isTarget[n] === true ? { ...line, body: line.body.replace(/^([^#]*) \{ *\}(?=\s+#|\s*$)/, "$1") } : line,
    ),
  );
}

function undoRemoval(currentText: string, oldFile: YamlInventory, lostPairs: readonly MissingPair[]): string {
  const formerLines = parseKeyedLines(oldFile.text);
  const text = reopenEmptyMappings(currentText, formerLines, lostPairs);
  const deletedPairs = lostPairs.filter(({ rest }) => rest.length === 0).map(({ pair }) => pair);
  const splices = uniquePairs(lostPairs).flatMap(({ pair, names }) =>
    removeFromEntry(oldFile, pair, names, deletedPairs),
  );
  const hunks = splicesToHunks(oldFile.text, splices);
  const baseLines = parseKeyedLines(applyHunks(oldFile.text, hunks));
  const lines = parseKeyedLines(text);
  const alignment = alignLines(
    baseLines.map(({ key }) => key),
    lines.map(({ key }) => key),
  );
  const insertions = hunks.map((hunk) => planInsertion(hunk, { baseLines, lines, alignment, formerLines }));
  return joinLines(withInsertions(splitLines(text), insertions));
}

/** The inventory before the host's removal (`formerLines`), right after it (`baseLines`), and now (`lines`). */
interface InventoryVersions {
  readonly baseLines: readonly KeyedLine[];
  readonly lines: readonly KeyedLine[];
  /** For each line of `baseLines`, its index in `lines`. */
  readonly alignment: readonly (number | undefined)[];
  readonly formerLines: readonly KeyedLine[];
}

function planInsertion(hunk: Hunk, texts: InventoryVersions): Insertion {
  const { rest, at, lines } = hunk;
  if (rest.length === 0) return { index: findInsertIndex(hunk, texts), deleteCount: 0, lines };
  const first = texts.alignment[at];
  if (first !== undefined && rest.every(({ body }, n) => texts.lines[first + n]?.body === body))
    return { index: first, deleteCount: rest.length, lines };
  throw notRestorable(`The inventory was edited at the host's former position (line ${hunk.from + 1} of the backup).`);
}

const notRestorable = (summary: string): Refusal => new Refusal("lines-not-restorable", { summary });

/** Finds where to insert a host's lines: after its former predecessor, before its successor, or at the end. */
function findInsertIndex({ from, at }: Hunk, { baseLines, lines, alignment, formerLines }: InventoryVersions): number {
  const first = formerLines[from];
  if (first === undefined) return lines.length;
  const [left, right] = [alignment[at - 1], alignment[at]];
  const hasSameIndent = (n: number): boolean => lines[alignment[n] ?? -1]?.indent === baseLines[n]?.indent;
  if (left !== undefined && right === left + 1 && hasSameIndent(at - 1) && hasSameIndent(at)) return right;
  const isInMapping = ({ path }: KeyedLine): boolean => path === first.path || path.startsWith(`${first.path}\0`);
  const alignedLines = baseLines
    .map((line, n) => ({ line, n, now: alignment[n] }))
    .filter((entry): entry is { line: KeyedLine; n: number; now: number } => entry.now !== undefined);
  const lineAbove = alignedLines.findLast(({ line, n }) => n < at && isInMapping(line));
  const lineBelow = alignedLines.find(
    ({ line, n }) => n >= at && line.path === first.path && line.indent === first.indent,
  );
  const header = alignedLines.find(({ line }) => line.childPath === first.path);
  const neighbor = lineAbove ?? lineBelow ?? header;
  if (neighbor === undefined)
    throw notRestorable(`The inventory no longer has the YAML mapping that contains line ${from + 1} of the backup.`);
  const isIndentUnchanged =
    (neighbor === header ? neighbor.line.indent < first.indent : true) &&
    lines[neighbor.now]?.indent === neighbor.line.indent;
  if (!isIndentUnchanged)
    throw notRestorable(`The inventory is now indented differently from line ${from + 1} of the backup.`);
  if (neighbor === lineBelow) return neighbor.now;
  return endOfBlock(lines, neighbor.now, first.indent - (neighbor === header ? 1 : 0));
}

/** Returns the index after the block that follows line `from`. The block's lines are indented more than `indent`. */
function endOfBlock(lines: readonly KeyedLine[], from: number, indent: number): number {
  let end = from + 1;
  for (let at = end; at < lines.length; at += 1) {
    const line = lines[at];
    if (line === undefined || line.body.trim() === "") continue;
    if (line.indent <= indent) break;
    end = at + 1;
  }
  return end;
}

/** Rewrites the former inventory so that the host has its own entry instead of being part of a host range. */
function separateHostFromRanges(oldFile: YamlInventory, lostPairs: readonly MissingPair[]): string {
  return applySplices(
    oldFile.text,
    uniquePairs(lostPairs).flatMap(({ pair, names, rest }) => {
      if (rest.length === 0 || pair.patternOffset === undefined) return [];
      const all = [
        ...rest.map((word) => ({ word, first: expandPattern(word)[0] ?? word })),
        ...[...names].map((word) => ({ word, first: word })),
      ];
      const sortedPatterns = all.toSorted((a, b) => pair.names.indexOf(a.first) - pair.names.indexOf(b.first));
      const words = sortedPatterns.map(({ word }) => word);
      return splitEntry(oldFile, pair, words);
    }),
  );
}

/** Verifies that the host is back in every group from which it was missing, with its former variables. */
function verifyRestored(text: string, lostPairs: readonly MissingPair[]): string {
  const { pairs } = readRestoredText(text);
  for (const { pair: former, names } of lostPairs)
    for (const name of names) {
      const { group, variables, port } = former;
      const matches = pairs.filter((pair) => pair.group === group && pair.names.includes(name));
      if (matches.some((pair) => pair.port === port && findDifferingKey(variables, pair.variables) === undefined))
        continue;
      const key = findDifferingKey(variables, matches[0]?.variables ?? new Map());
      const result =
        matches.length === 0
          ? `would end up outside the group ${group}`
          : `would get a different value for ${key ?? "ansible_port"} than before`;
      throw notRestorable(`If the backup's lines were copied unchanged, ${name} ${result}.`);
    }
  return text;
}

function readRestoredText(text: string): YamlInventory {
  const result = orRefusal(() => readYamlPairs(text));
  if (!(result instanceof Refusal)) return result;
  throw new Refusal("lines-not-restorable", {
    summary: "Copying the backup's lines unchanged would make the inventory invalid.",
    details: `The error would be: ${joinSentences([result.explanation.summary, result.explanation.details ?? []].flat())}`,
  });
}

/** A YAML line with its parent keys, which are enough to find the line in another version of the file. */
export interface KeyedLine {
  readonly body: string;
  /** The indentation, or -1 for a blank line. */
  readonly indent: number;
  /** The keys of the enclosing mappings, outermost first and separated by NUL. */
  readonly path: string;
  /** The `path` of the lines nested under this line. Undefined if this line has no key. */
  readonly childPath: string | undefined;
  /** A key for matching this line in another version of the file. It ignores the line's value and comment. */
  readonly key: string;
}

const YAML_KEY = /^\s*(?:"([^"]*)"|'([^']*)'|([^\s#"'][^#]*?))\s*:(?=\s|$)/;

function parseKeyedLines(text: string): KeyedLine[] {
  const enclosingKeys: { indent: number; key: string }[] = [];
  return splitLines(text).map(({ body }) => {
    const indent = body.trim() === "" ? -1 : body.length - body.trimStart().length;
    const [, double, single, plain] = YAML_KEY.exec(body) ?? [];
    const key = double ?? single ?? plain;
    if (key !== undefined) while ((enclosingKeys.at(-1)?.indent ?? -1) >= indent) enclosingKeys.pop();
    const path = enclosingKeys
      .filter((parent) => indent < 0 || parent.indent < indent)
      .map((parent) => parent.key)
      .join("\0");
    if (key === undefined) return { body, indent, path, childPath: undefined, key: `${path}\0\0${body.trim()}` };
    enclosingKeys.push({ indent, key });
    const childPath = path === "" ? key : `${path}\0${key}`;
    return { body, indent, path, childPath, key: `${childPath}:` };
  });
}

/** A changed region of a text: `lines` are the original lines, and `rest` are the lines that replace them. */
export interface Hunk {
  /** The 0-based index of the hunk's first line in the original text. */
  readonly from: number;
  readonly lines: readonly TextLine[];
  /** The 0-based index of the hunk's first line in the changed text. */
  readonly at: number;
  readonly rest: readonly TextLine[];
}

/** Converts character-level edits to hunks of whole lines. Adjacent or overlapping edits are merged into one hunk. */
function splicesToHunks(text: string, splices: readonly Splice[]): Hunk[] {
  const ranges: { from: number; to: number; splices: Splice[] }[] = [];
  for (const splice of splices.toSorted((a, b) => a.from - b.from || a.to - b.to)) {
    const from = lineStart(text, splice.from);
    const isWhole = splice.to === lineStart(text, splice.to);
    const to = isWhole && (splice.to > splice.from || splice.from === from) ? splice.to : lineEnd(text, splice.to);
    const lastRange = ranges.at(-1);
    if (lastRange !== undefined && from <= lastRange.to) {
      lastRange.to = Math.max(lastRange.to, to);
      lastRange.splices.push(splice);
    } else ranges.push({ from, to, splices: [splice] });
  }
  let lineShift = 0;
  return ranges.map((range) => {
    const localSplices = range.splices.map((splice) => ({
      ...splice,
      from: splice.from - range.from,
      to: splice.to - range.from,
    }));
    const lines = splitLines(text.slice(range.from, range.to));
    const rest = splitLines(applySplices(text.slice(range.from, range.to), localSplices));
    const from = splitLines(text.slice(0, range.from)).length;
    const at = from + lineShift;
    lineShift += rest.length - lines.length;
    return { from, lines, at, rest };
  });
}

function applyHunks(text: string, hunks: readonly Hunk[]): string {
  const lines = splitLines(text);
  for (const hunk of hunks.toReversed()) lines.splice(hunk.from, hunk.lines.length, ...hunk.rest);
  return joinLines(lines);
}
