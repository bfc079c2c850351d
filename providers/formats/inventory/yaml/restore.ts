/**
 * Restores a host to a YAML inventory. Its removal is repeated on the former file, and each resulting change is undone
 * in the current file. This restores entries, ranges, flow mappings and anchors byte for byte.
 */
import { alignLines } from "../../text/align-lines.ts";
import { type Insertion, type TextLine, joinLines, splitLines, withInsertions } from "../../text/lines.ts";
import { Refusal, undefinedIfRefused } from "../../text/refusal.ts";
import { findDifferingKey } from "../model/compare.ts";
import type { GroupLocation } from "../model/inventory.ts";
import { expandPattern, patternsWithout } from "../model/ranges.ts";
import { type HostPair, type YamlInventory, readYamlPairs } from "./read.ts";
import { joinPairs, pairWithPattern, rangeOfPair, removeFromPair } from "./remove.ts";
import { type Splice, applySplices, lineEnd, lineStart } from "./splice.ts";

export function restoreToYaml(
  text: string,
  previous: string,
  names: ReadonlySet<string>,
): { text: string; restored: GroupLocation[] } {
  const current = readYamlPairs(text);
  const former = readYamlPairs(previous);
  const missing = findMissingPairs(current, former, names);
  if (missing.length === 0) return { text, restored: [] };
  try {
    return verifyRestored(undoRemoval(text, former, missing), missing);
  } catch (error) {
    if (!(error instanceof Refusal) || missing.every(({ rest }) => rest.length === 0)) throw error;
    const separated = undefinedIfRefused(() => {
      const separated = readYamlPairs(separateHostFromRanges(former, missing));
      return verifyRestored(undoRemoval(text, separated, findMissingPairs(current, separated, names)), missing);
    });
    if (separated === undefined) throw error;
    return separated;
  }
}

/** A host's entry in the former inventory, for a group that no longer contains the host. */
interface MissingPair {
  readonly pair: HostPair;
  /** The names of the host being restored that this entry lists. */
  readonly names: ReadonlySet<string>;
  /** The patterns that remain of the entry's host range after the host is removed. */
  readonly rest: readonly string[];
}

function findMissingPairs(current: YamlInventory, former: YamlInventory, all: ReadonlySet<string>): MissingPair[] {
  const matches = new Set(current.inventory.hosts.filter(({ name }) => all.has(name)).map(({ group }) => group));
  return former.pairs.flatMap((pair) => {
    const names = new Set(pair.names.filter((name) => all.has(name)));
    if (names.size === 0 || matches.has(pair.group)) return [];
    const isWhole = names.size === pair.names.length;
    return [{ pair, names, rest: isWhole ? [] : patternsWithout(pair.pattern, (name) => names.has(name)) }];
  });
}

/** Removes duplicate host entries, which occur when a YAML alias puts one entry into several groups. */
const uniquePairs = (missing: readonly MissingPair[]): MissingPair[] => [
  ...new Map(missing.map((entry) => [entry.pair.start, entry])).values(),
];

function undoRemoval(text: string, former: YamlInventory, missing: readonly MissingPair[]): string {
  const fullyRemoved = missing.filter(({ rest }) => rest.length === 0).map(({ pair }) => pair);
  const splices = uniquePairs(missing).flatMap(({ pair, names }) => removeFromPair(former, pair, names, fullyRemoved));
  const hunks = hunksOf(former.text, splices);
  const base = parseKeyedLines(applyHunks(former.text, hunks));
  const lines = parseKeyedLines(text);
  const aligned = alignLines(
    base.map(({ key }) => key),
    lines.map(({ key }) => key),
  );
  const formerLines = parseKeyedLines(former.text);
  const insertions = hunks.map((hunk) => insertionOf(hunk, { base, lines, aligned, then: formerLines }));
  return joinLines(withInsertions(splitLines(text), insertions));
}

/** The inventory before the host's removal (`formerLines`), right after it (`baseLines`), and now (`lines`). */
interface AlignedTexts {
  readonly base: readonly KeyedLine[];
  readonly lines: readonly KeyedLine[];
  /** For each line of `baseLines`, its index in `lines`. */
  readonly aligned: readonly (number | undefined)[];
  readonly then: readonly KeyedLine[];
}

function insertionOf(hunk: Hunk, texts: AlignedTexts): Insertion {
  const { rest, at, lines } = hunk;
  if (rest.length === 0) return { at: findInsertIndex(hunk, texts), replaced: 0, lines };
  const first = texts.aligned[at];
  if (first !== undefined && rest.every(({ body }, n) => texts.lines[first + n]?.body === body))
    return { at: first, replaced: rest.length, lines };
  throw new Refusal(
    "no-way-back",
    `line ${hunk.from + 1} of the former file was "${keyOfLine(lines[0]?.body)}" and would be "${keyOfLine(rest[0]?.body)}" without it, and the inventory has neither now`,
  );
}

/** Returns only the YAML key of a line for use in a message, because the value may be a secret. */
const keyOfLine = (body = ""): string => /^\s*([^:{[]*)/.exec(body)?.[1]?.trimEnd() ?? "";

/** Finds where to insert a host's lines: after its former predecessor, before its successor, or at the end. */
function findInsertIndex({ from, at }: Hunk, { base, lines, aligned, then: formerLines }: AlignedTexts): number {
  const first = formerLines[from];
  if (first === undefined) return lines.length;
  const [left, right] = [aligned[at - 1], aligned[at]];
  const hasSameIndent = (n: number, current = aligned[n]): boolean =>
    current !== undefined && lines[current]?.indent === base[n]?.indent;
  if (left !== undefined && right === left + 1 && hasSameIndent(at - 1) && hasSameIndent(at)) return right;
  const isInMapping = ({ path }: KeyedLine): boolean => path === first.path || path.startsWith(`${first.path}\0`);
  const alignedLines = base
    .map((line, n) => ({ line, n, now: aligned[n] }))
    .filter((entry): entry is { line: KeyedLine; n: number; now: number } => entry.now !== undefined);
  const above = alignedLines.findLast(({ line, n }) => n < at && isInMapping(line));
  const below = alignedLines.find(({ line, n }) => n >= at && line.path === first.path && line.indent === first.indent);
  const header = alignedLines.find(({ line }) => line.childPath === first.path);
  const neighbor = above ?? below ?? header;
  if (neighbor === undefined)
    throw new Refusal(
      "no-way-back",
      `the mapping of line ${from + 1} of the former file is no longer there, so it has no place`,
    );
  const keepsIndent =
    (neighbor === header ? neighbor.line.indent < first.indent : true) &&
    lines[neighbor.now]?.indent === neighbor.line.indent;
  if (!keepsIndent)
    throw new Refusal(
      "no-way-back",
      `the mapping of line ${from + 1} of the former file is now indented otherwise, so it has no place`,
    );
  if (neighbor === below) return neighbor.now;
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
function separateHostFromRanges(former: YamlInventory, missing: readonly MissingPair[]): string {
  const { text } = former;
  return applySplices(
    text,
    uniquePairs(missing).flatMap(({ pair, names, rest }) => {
      if (rest.length === 0 || pair.patternAt === undefined) return [];
      const { patternAt, pattern } = pair;
      const span = rangeOfPair(former, pair);
      const all = [
        ...rest.map((word) => ({ word, first: expandPattern(word)[0] ?? word })),
        ...[...names].map((word) => ({ word, first: word })),
      ];
      const sorted = all.toSorted((a, b) => pair.names.indexOf(a.first) - pair.names.indexOf(b.first));
      const withPattern = (other: string): string => pairWithPattern(text, span, { pattern, patternAt }, other);
      const pairs = sorted.map(({ word }) => withPattern(word));
      return [{ from: span.from, to: span.to, text: joinPairs(text, span, pairs) }];
    }),
  );
}

/** Verifies that the host is back in every group from which it was missing, with its former variables. */
function verifyRestored(text: string, missing: readonly MissingPair[]): { text: string; restored: GroupLocation[] } {
  const { pairs } = readRestoredText(text);
  const restored = missing.flatMap(({ pair: { group, variables, port }, names }) =>
    [...names].map((name) => {
      const matches = pairs.filter((pair) => pair.group === group && pair.names.includes(name));
      const restoredPair = matches.find(
        (pair) => pair.port === port && findDifferingKey(variables, pair.variables) === undefined,
      );
      if (restoredPair !== undefined) return { group, line: restoredPair.line };
      const key = findDifferingKey(variables, matches[0]?.variables ?? new Map());
      throw new Refusal(
        "no-way-back",
        matches.length === 0
          ? `with its former lines ${name} would not be in ${group}`
          : `with its former lines ${name} would have another value of ${key ?? "ansible_port"} than it had`,
      );
    }),
  );
  return { text, restored: restored.toSorted((a, b) => a.line - b.line) };
}

function readRestoredText(text: string): YamlInventory {
  try {
    return readYamlPairs(text);
  } catch (error) {
    if (error instanceof Refusal)
      throw new Refusal("no-way-back", `with its former lines it would not be understood (${error.message})`);
    throw error;
  }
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
function hunksOf(text: string, splices: readonly Splice[]): Hunk[] {
  const ranges: { from: number; to: number; splices: Splice[] }[] = [];
  for (const splice of splices.toSorted((a, b) => a.from - b.from || a.to - b.to)) {
    const from = lineStart(text, splice.from);
    const isWhole = splice.to === lineStart(text, splice.to);
    const to = isWhole && (splice.to > splice.from || splice.from === from) ? splice.to : lineEnd(text, splice.to);
    const last = ranges.at(-1);
    if (last !== undefined && from <= last.to) {
      last.to = Math.max(last.to, to);
      last.splices.push(splice);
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
