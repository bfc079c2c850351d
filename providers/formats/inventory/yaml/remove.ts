/** Removes a host's key-value pair from a YAML inventory, in block style or flow style. */
import { isScalar } from "yaml";
import { type GroupLocation, refuseLine } from "../model/inventory.ts";
import { patternsWithout } from "../model/ranges.ts";
import { anchorsOfPair, relocateAnchors } from "./anchors.ts";
import type { HostPair, YamlInventory } from "./read.ts";
import { type Splice, applySplices, eolOfText, lineEnd, lineStart } from "./splice.ts";

export function dropFromYaml(
  file: YamlInventory,
  names: ReadonlySet<string>,
  groups?: ReadonlySet<string>,
): { text: string; dropped: GroupLocation[] } {
  const leaving = file.pairs.filter(
    (pair) => groups?.has(pair.group) !== false && pair.names.some((name) => names.has(name)),
  );
  const dropped = leaving.map(({ group, line }) => ({ group, line })).sort((a, b) => a.line - b.line);
  // A YAML alias can put one host entry into several groups. It is written only once, so it is removed only once.
  const uniquePairs = [...new Map(leaving.map((pair) => [pair.start, pair])).values()];
  const fullyRemoved = leaving.filter((pair) => pair.names.every((name) => names.has(name)));
  const splices = uniquePairs.flatMap((pair) => removeFromPair(file, pair, names, fullyRemoved));
  return { text: applySplices(file.text, splices), dropped };
}

/** Returns the edits that remove hosts from one YAML entry. @throws Refusal if anything else would change */
export function removeFromPair(
  file: YamlInventory,
  pair: HostPair,
  names: ReadonlySet<string>,
  leaving: readonly HostPair[],
): Splice[] {
  const { text } = file;
  if (pair.written === undefined) return [removeFromScalar(pair, names)];
  const span = rangeOfPair(file, pair);
  const removesAll = pair.names.every((name) => names.has(name));
  if (removesAll) return [...relocateAnchors(file, pair, leaving), ...removePair(text, span)];
  const { patternAt } = pair;
  if (patternAt === undefined)
    return refuseLine("inventory-line-fixed", pair.line, "holds the host in a range with escapes", "write it without");
  const anchor = anchorsOfPair(pair)[0]?.anchor;
  const rest = patternsWithout(pair.pattern, (name) => names.has(name));
  if (anchor !== undefined && rest.length > 1)
    refuseLine(
      "inventory-line-fixed",
      pair.line,
      `holds the host with the anchor &${anchor}, which cannot be there twice`,
      "move the anchor first",
    );
  refuseDuplicateKey(pair, rest);
  const withPattern = (pattern: string): string => pairWithPattern(text, span, { ...pair, patternAt }, pattern);
  return [{ from: span.from, to: span.to, text: joinPairs(text, span, rest.map(withPattern)) }];
}

/** Removes hosts from the short form `hosts: m[1:3]`. If several patterns remain, they are written as a mapping. */
function removeFromScalar({ pattern, start, endOffset, line }: HostPair, names: ReadonlySet<string>): Splice {
  if (endOffset === start)
    return refuseLine(
      "inventory-line-fixed",
      line,
      "gives the host through an alias, without a mapping",
      "write `hosts:` with the host below it",
    );
  const rest = patternsWithout(pattern, (name) => names.has(name)).map((piece) =>
    /[[\]:]/.test(piece) ? JSON.stringify(piece) : piece,
  );
  const text = rest.length === 1 ? rest.join() : `{${rest.map((piece) => `${piece}: {}`).join(", ")}}`;
  return { from: start, to: endOffset, text };
}

/** The offsets of a host entry: whole lines in YAML block style, or just the key and value in flow style (`{…}`). */
export interface PairRange {
  readonly from: number;
  readonly to: number;
  readonly flow: boolean;
}

export function rangeOfPair({ text }: YamlInventory, { written, start, endOffset, line }: HostPair): PairRange {
  if (written === undefined)
    return refuseLine(
      "inventory-line-fixed",
      line,
      "gives the host as the only one, without a mapping",
      "write `hosts:` with the host below it",
    );
  if (written.map.flow === true) return { from: start, to: endOffset, flow: true };
  const from = lineStart(text, start);
  if (text.slice(from, start).trim() !== "")
    refuseLine("inventory-line-fixed", line, "holds the host behind other text", "write it on a line of its own");
  return { from, to: lineEnd(text, endOffset), flow: false };
}

export const pairWithPattern = (
  text: string,
  { from, to }: PairRange,
  { pattern, patternAt }: { readonly pattern: string; readonly patternAt: number },
  newPattern: string,
): string => text.slice(from, patternAt) + newPattern + text.slice(patternAt + pattern.length, to);

/** Joins host entries with commas in YAML flow style, and with line endings in block style. */
export function joinPairs(text: string, { flow }: PairRange, pairs: readonly string[]): string {
  if (flow) return pairs.join(", ");
  const eol = eolOfText(text);
  return pairs.map((each, at) => (at < pairs.length - 1 && !each.endsWith("\n") ? each + eol : each)).join("");
}

/** Returns the edits that delete a host entry. In flow style, they also delete one comma and any emptied line. */
export function removePair(text: string, { from, to, flow }: PairRange): Splice[] {
  if (!flow) return [{ from, to, text: "" }];
  const commaLength = /^\s*,/.exec(text.slice(to))?.[0].length;
  const end = to + (commaLength ?? 0);
  const start = lineStart(text, from);
  const restOfLine = /^[ \t]*(?:#[^\r\n]*)?(\r?\n|$)/.exec(text.slice(end, lineEnd(text, end)));
  const isAloneOnLine = text.slice(start, from).trim() === "" && restOfLine !== null && start > 0;
  const removal = isAloneOnLine
    ? { from: start, to: end + restOfLine[0].length, text: "" }
    : {
        from,
        to: end + (commaLength === undefined ? 0 : (/^[ \t]*/.exec(text.slice(end))?.[0].length ?? 0)),
        text: "",
      };
  if (commaLength !== undefined) return [removal];
  const comma = commaBefore(text, from);
  if (comma === undefined) return [removal];
  return isAloneOnLine ? [{ from: comma, to: comma + 1, text: "" }, removal] : [{ ...removal, from: comma }];
}

/** Finds the comma before the offset `from`, skipping whitespace and comments. */
function commaBefore(text: string, from: number): number | undefined {
  let at = from;
  for (;;) {
    at = text.slice(0, at).trimEnd().length;
    if (text.charAt(at - 1) === ",") return at - 1;
    const start = lineStart(text, at);
    const comment = /(^|[\s,])#/.exec(text.slice(start, at));
    if (comment === null) return undefined;
    at = start + comment.index + (comment[1]?.length ?? 0);
  }
}

/** Refuses if splitting a host range would create a key that the YAML mapping already has. */
function refuseDuplicateKey({ written, line, pattern }: HostPair, rest: readonly string[]): void {
  const existingKeys = (written?.map.items ?? []).map(({ key }) => (isScalar(key) ? key.value : undefined));
  const duplicate = rest.find((each) => each !== pattern && existingKeys.includes(each));
  if (duplicate !== undefined)
    refuseLine(
      "inventory-line-fixed",
      line,
      `holds the host in a range beside ${duplicate}, which cannot be there twice`,
      "write that range out",
    );
}
