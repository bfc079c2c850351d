/** Moves a host to the front of a group in a YAML inventory. */
import { lineStart } from "../../text/lines.ts";
import { refuseLine } from "../model/inventory.ts";
import { type MoveToFront, firstHostReason } from "../model/move-to-front.ts";
import { removeFromPattern } from "../model/ranges.ts";
import type { YamlHost, YamlInventory } from "./read.ts";
import { deleteEntry, joinEntries, rangeOfEntry, splitEntry } from "./remove.ts";
import { type Splice, applySplices } from "./splice.ts";

/** @throws Refusal with the number of the line that cannot be split or moved */
export function moveToFrontInYaml(file: YamlInventory, { ownerGroup: listingGroup, name }: MoveToFront): string {
  const { text, pairs } = file;
  const groupPairs = pairs.filter((pair) => pair.group === listingGroup);
  const [first] = groupPairs;
  const from = groupPairs.find(({ names }) => names.includes(name));
  if (!first || !from) return text;
  if (first.written?.map !== from.written?.map)
    refuseLine(
      "inventory-line-uneditable",
      from.line,
      `lists ${name}, which cannot be moved to the top of the group ${listingGroup}`,
      {
        details: [
          firstHostReason(name),
          `${name} and the current first host are in different YAML mappings. Hosts are moved automatically only within one mapping.`,
        ],
        fix: `Make ${name} the first host of the group manually.`,
      },
    );
  const editedText = applySplices(text, movePairToFront(file, first, from, name));
  return text.endsWith("\n") ? editedText : editedText.replace(/\r?\n$/, "");
}

function movePairToFront(file: YamlInventory, first: YamlHost, from: YamlHost, name: string): Splice[] {
  const { text } = file;
  const span = rangeOfEntry(file, from);
  const remainder = removeFromPattern(from.pattern, (candidate) => candidate === name);
  if (first === from) return [splitEntry(file, from, [name, ...remainder])];
  const targetRange = rangeOfEntry(file, first);
  if (remainder.length > 0) {
    const insertedText = joinEntries(text, span, [splitEntry(file, from, [name]).text, ""]);
    return [{ from: targetRange.from, to: targetRange.from, text: insertedText }, splitEntry(file, from, remainder)];
  }
  const start = span.isFlowStyle ? span.from : startOfCommentsAbove(text, span.from);
  const offset = targetRange.isFlowStyle ? targetRange.from : firstHostOffset(text, targetRange.from);
  const insertedText = joinEntries(text, span, [text.slice(start, span.to), ""]);
  return [{ from: offset, to: offset, text: insertedText }, ...deleteEntry(text, { ...span, from: start })];
}

/** Returns the offset of the comment lines directly above the line that starts at `offset`. */
function startOfCommentsAbove(text: string, offset: number): number {
  let start = offset;
  while (start > 0 && /^[ \t]*#/.test(text.slice(lineStart(text, start - 1), start)))
    start = lineStart(text, start - 1);
  return start;
}

/** Returns where to insert a group's new first host. Comments directly below `hosts:` stay above it. */
function firstHostOffset(text: string, offset: number): number {
  const start = startOfCommentsAbove(text, offset);
  return start > 0 && text.slice(lineStart(text, start - 1), start).trim() === "" ? start : offset;
}
