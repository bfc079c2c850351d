/**
 * Restores a host to a YAML inventory by undoing its removal. The removal is repeated on the former file, and each
 * resulting change is applied in reverse to the current file, at the lines with the same keys. This restores pairs,
 * ranges, flow mappings and anchors byte for byte.
 */
import { alignLines } from "../../text/align-lines.ts";
import { type Insertion, type TextLine, joinLines, splitLines, withInsertions } from "../../text/lines.ts";
import { Refusal, undefinedIfRefused } from "../../text/refusal.ts";
import { differentKey } from "../model/compare.ts";
import type { GroupPlace } from "../model/inventory.ts";
import { expandPattern, patternsWithout } from "../model/ranges.ts";
import { cutPair, joinPairs, pairWithPattern, placeOfPair } from "./cut.ts";
import { type HostPair, type YamlInventory, readYamlPairs } from "./read.ts";
import { type Splice, applySplices, lineEnd, lineStart } from "./splice.ts";

/** Implements `restoreNames` for YAML. */
export function restoreToYaml(
  text: string,
  previous: string,
  names: ReadonlySet<string>,
): { text: string; restored: GroupPlace[] } {
  const now = readYamlPairs(text);
  const former = readYamlPairs(previous);
  const missing = findMissingPairs(now, former, names);
  if (missing.length === 0) return { text, restored: [] };
  try {
    return proveReturn(undoRemoval(text, former, missing), missing);
  } catch (error) {
    if (!(error instanceof Refusal) || missing.every(({ rest }) => rest.length === 0)) throw error;
    const apart = undefinedIfRefused(() => {
      const apart = readYamlPairs(writeHostApart(former, missing));
      return proveReturn(undoRemoval(text, apart, findMissingPairs(now, apart, names)), missing);
    });
    if (apart === undefined) throw error;
    return apart;
  }
}

/** A pair in the former file that lists the host in a group from which the host is now missing. */
interface MissingPair {
  readonly pair: HostPair;
  /** The names in the pair that belong to the host. */
  readonly names: ReadonlySet<string>;
  /** The patterns that remain of the pair's range without these names. */
  readonly rest: readonly string[];
}

function findMissingPairs(now: YamlInventory, former: YamlInventory, all: ReadonlySet<string>): MissingPair[] {
  const there = new Set(now.inventory.hosts.filter(({ name }) => all.has(name)).map(({ group }) => group));
  return former.pairs.flatMap((pair) => {
    const names = new Set(pair.names.filter((name) => all.has(name)));
    if (names.size === 0 || there.has(pair.group)) return [];
    const isWhole = names.size === pair.names.length;
    return [{ pair, names, rest: isWhole ? [] : patternsWithout(pair.pattern, (name) => names.has(name)) }];
  });
}

/** Removes duplicates, because an alias can put one pair into several groups. */
const byPlace = (missing: readonly MissingPair[]): MissingPair[] => [
  ...new Map(missing.map((entry) => [entry.pair.start, entry])).values(),
];

function undoRemoval(text: string, former: YamlInventory, missing: readonly MissingPair[]): string {
  const whole = missing.filter(({ rest }) => rest.length === 0).map(({ pair }) => pair);
  const splices = byPlace(missing).flatMap(({ pair, names }) => cutPair(former, pair, names, whole));
  const hunks = hunksOf(former.text, splices);
  const base = placeLines(applyHunks(former.text, hunks));
  const lines = placeLines(text);
  const aligned = alignLines(
    base.map(({ key }) => key),
    lines.map(({ key }) => key),
  );
  const then = placeLines(former.text);
  const insertions = hunks.map((hunk) => insertionOf(hunk, { base, lines, aligned, then }));
  return joinLines(withInsertions(splitLines(text), insertions));
}

/** The former file (`then`), that file without the host (`base`), the current file (`lines`). */
interface AlignedTexts {
  readonly base: readonly PlacedLine[];
  readonly lines: readonly PlacedLine[];
  /** For each line of `base`, its index in `lines`. */
  readonly aligned: readonly (number | undefined)[];
  readonly then: readonly PlacedLine[];
}

function insertionOf(hunk: Hunk, texts: AlignedTexts): Insertion {
  const { rest, at, lines } = hunk;
  if (rest.length === 0) return { at: placeFor(hunk, texts), replaced: 0, lines };
  const first = texts.aligned[at];
  if (first !== undefined && rest.every(({ body }, n) => texts.lines[first + n]?.body === body))
    return { at: first, replaced: rest.length, lines };
  throw new Refusal(
    "no-way-back",
    `line ${hunk.from + 1} of the former file was "${shown(lines[0]?.body)}" and would be "${shown(rest[0]?.body)}" without it, and the inventory has neither now`,
  );
}

/** Returns only the key of a line, because any value may be a secret. */
const shown = (body = ""): string => /^\s*([^:{[]*)/.exec(body)?.[1]?.trimEnd() ?? "";

/** Inserts after the nearest earlier host that both files have, or else before the nearest later one, or else last. */
function placeFor({ from, at }: Hunk, { base, lines, aligned, then }: AlignedTexts): number {
  const first = then[from];
  if (first === undefined) return lines.length;
  const [left, right] = [aligned[at - 1], aligned[at]];
  const isSame = (n: number, now = aligned[n]): boolean => now !== undefined && lines[now]?.indent === base[n]?.indent;
  if (left !== undefined && right === left + 1 && isSame(at - 1) && isSame(at)) return right;
  const isWithin = ({ path }: PlacedLine): boolean => path === first.path || path.startsWith(`${first.path}\0`);
  const known = base
    .map((line, n) => ({ line, n, now: aligned[n] }))
    .filter((entry): entry is { line: PlacedLine; n: number; now: number } => entry.now !== undefined);
  const above = known.findLast(({ line, n }) => n < at && isWithin(line));
  const below = known.find(({ line, n }) => n >= at && line.path === first.path && line.indent === first.indent);
  const header = known.find(({ line }) => line.owns === first.path);
  const near = above ?? below ?? header;
  if (near === undefined)
    throw new Refusal(
      "no-way-back",
      `the mapping of line ${from + 1} of the former file is no longer there, so it has no place`,
    );
  const isIndented =
    (near === header ? near.line.indent < first.indent : true) && lines[near.now]?.indent === near.line.indent;
  if (!isIndented)
    throw new Refusal(
      "no-way-back",
      `the mapping of line ${from + 1} of the former file is now indented otherwise, so it has no place`,
    );
  if (near === below) return near.now;
  return endOfBlock(lines, near.now, first.indent - (near === header ? 1 : 0));
}

/** Returns the index after the lines below `from` that are indented more than `indent`. */
function endOfBlock(lines: readonly PlacedLine[], from: number, indent: number): number {
  let end = from + 1;
  for (let at = end; at < lines.length; at += 1) {
    const line = lines[at];
    if (line === undefined || line.body.trim() === "") continue;
    if (line.indent <= indent) break;
    end = at + 1;
  }
  return end;
}

/** Rewrites the former file so that the host has a separate pair instead of being part of a range. */
function writeHostApart(former: YamlInventory, missing: readonly MissingPair[]): string {
  const { text } = former;
  return applySplices(
    text,
    byPlace(missing).flatMap(({ pair, names, rest }) => {
      if (rest.length === 0 || pair.patternAt === undefined) return [];
      const { patternAt, pattern } = pair;
      const place = placeOfPair(former, pair);
      const all = [
        ...rest.map((word) => ({ word, first: expandPattern(word)[0] ?? word })),
        ...[...names].map((word) => ({ word, first: word })),
      ];
      const order = all.toSorted((a, b) => pair.names.indexOf(a.first) - pair.names.indexOf(b.first));
      const as = (other: string): string => pairWithPattern(text, place, { pattern, patternAt }, other);
      const pairs = order.map(({ word }) => as(word));
      return [{ from: place.from, to: place.to, text: joinPairs(text, place, pairs) }];
    }),
  );
}

/** Verifies that the host is back in every group from which it was missing, with its former variables. */
function proveReturn(text: string, missing: readonly MissingPair[]): { text: string; restored: GroupPlace[] } {
  const { pairs } = readRestoredText(text);
  const restored = missing.flatMap(({ pair: { group, variables, port }, names }) =>
    [...names].map((name) => {
      const there = pairs.filter((pair) => pair.group === group && pair.names.includes(name));
      const same = there.find((pair) => pair.port === port && differentKey(variables, pair.variables) === undefined);
      if (same !== undefined) return { group, line: same.line };
      const key = differentKey(variables, there[0]?.variables ?? new Map());
      throw new Refusal(
        "no-way-back",
        there.length === 0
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

/** A line together with its enclosing keys, which is enough to find it in another version of the file. */
export interface PlacedLine {
  readonly body: string;
  /** The indentation, or -1 for a blank line. */
  readonly indent: number;
  /** The keys of the enclosing mappings, outermost first and separated by NUL. */
  readonly path: string;
  /** The `path` of the lines nested under this line. Undefined if this line has no key. */
  readonly owns: string | undefined;
  /** A comparison key that stays the same when the line's value or comment changes. */
  readonly key: string;
}

const KEY = /^\s*(?:"([^"]*)"|'([^']*)'|([^\s#"'][^#]*?))\s*:(?=\s|$)/;

function placeLines(text: string): PlacedLine[] {
  const open: { indent: number; key: string }[] = [];
  return splitLines(text).map(({ body }) => {
    const indent = body.trim() === "" ? -1 : body.length - body.trimStart().length;
    const [, double, single, plain] = KEY.exec(body) ?? [];
    const key = double ?? single ?? plain;
    if (key !== undefined) while ((open.at(-1)?.indent ?? -1) >= indent) open.pop();
    const path = open
      .filter((parent) => indent < 0 || parent.indent < indent)
      .map((parent) => parent.key)
      .join("\0");
    if (key === undefined) return { body, indent, path, owns: undefined, key: `${path}\0\0${body.trim()}` };
    open.push({ indent, key });
    const owns = path === "" ? key : `${path}\0${key}`;
    return { body, indent, path, owns, key: `${owns}:` };
  });
}

/** A changed region of a text: `lines` are the original lines, and `rest` are the lines that replace them. */
export interface Hunk {
  /** The 0-based line index in the original text. */
  readonly from: number;
  readonly lines: readonly TextLine[];
  /** The 0-based line index in the changed text. */
  readonly at: number;
  readonly rest: readonly TextLine[];
}

/** Adjacent or overlapping changes are merged into one hunk. */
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
  let shift = 0;
  return ranges.map((range) => {
    const moved = range.splices.map((splice) => ({
      ...splice,
      from: splice.from - range.from,
      to: splice.to - range.from,
    }));
    const lines = splitLines(text.slice(range.from, range.to));
    const rest = splitLines(applySplices(text.slice(range.from, range.to), moved));
    const from = splitLines(text.slice(0, range.from)).length;
    const at = from + shift;
    shift += rest.length - lines.length;
    return { from, lines, at, rest };
  });
}

function applyHunks(text: string, hunks: readonly Hunk[]): string {
  const lines = splitLines(text);
  const changed = hunks
    .toReversed()
    .reduce<readonly TextLine[]>(
      (now, { from, lines: { length }, rest }) => [...now.slice(0, from), ...rest, ...now.slice(from + length)],
      lines,
    );
  return joinLines(changed);
}
