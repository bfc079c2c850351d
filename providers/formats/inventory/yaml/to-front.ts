/** Moves a host to the front of a group in a YAML inventory. */
import { refuseLine } from "../model/inventory.ts";
import type { MoveToFront } from "../model/move-to-front.ts";
import { patternsWithout } from "../model/ranges.ts";
import type { HostPair, YamlInventory } from "./read.ts";
import { joinPairs, pairWithPattern, rangeOfPair, removePair } from "./remove.ts";
import { type Splice, applySplices, lineStart } from "./splice.ts";

/** @throws Refusal with the number of the line that cannot be split or moved */
export function toFrontOfYaml(file: YamlInventory, { owner, name }: MoveToFront): string {
  const { text, pairs } = file;
  const groupPairs = pairs.filter((pair) => pair.group === owner);
  const [first] = groupPairs;
  const from = groupPairs.find(({ names }) => names.includes(name));
  if (!first || !from) return text;
  if (first.written?.map !== from.written?.map)
    refuseLine(
      "inventory-line-fixed",
      from.line,
      `has ${name} in another mapping than the first of ${owner}`,
      "put it in front by hand",
    );
  const after = applySplices(text, movePairToFront(file, first, from, name));
  return text.endsWith("\n") ? after : after.replace(/\r?\n$/, "");
}

function movePairToFront(file: YamlInventory, first: HostPair, from: HostPair, name: string): Splice[] {
  const { text } = file;
  const span = rangeOfPair(file, from);
  const { patternAt, pattern } = from;
  const withPattern = (other: string): string => {
    if (patternAt === undefined)
      return refuseLine("inventory-line-fixed", from.line, "has the host in a range with escapes", "write it without");
    return pairWithPattern(text, span, { pattern, patternAt }, other);
  };
  const rest = patternsWithout(pattern, (each) => each === name);
  if (first === from) return [{ ...span, text: joinPairs(text, span, [name, ...rest].map(withPattern)) }];
  const target = rangeOfPair(file, first);
  if (rest.length > 0) {
    const inserted = joinPairs(text, span, [withPattern(name), ""]);
    return [
      { from: target.from, to: target.from, text: inserted },
      { ...span, text: joinPairs(text, span, rest.map(withPattern)) },
    ];
  }
  const start = span.flow ? span.from : commentsAbove(text, span.from);
  const at = target.flow ? target.from : frontOffset(text, target.from);
  const inserted = joinPairs(text, span, [text.slice(start, span.to), ""]);
  return [{ from: at, to: at, text: inserted }, ...removePair(text, { ...span, from: start })];
}

/** Returns the offset of the comment lines directly above the line that starts at `offset`. */
function commentsAbove(text: string, at: number): number {
  let start = at;
  while (start > 0 && /^[ \t]*#/.test(text.slice(lineStart(text, start - 1), start)))
    start = lineStart(text, start - 1);
  return start;
}

/** Returns where to insert a group's new first host. Comments directly below `hosts:` stay above it. */
function frontOffset(text: string, at: number): number {
  const start = commentsAbove(text, at);
  return start > 0 && text.slice(lineStart(text, start - 1), start).trim() === "" ? start : at;
}
