/**
 * Removes a host's key-value pair from a YAML inventory, in block style or flow style. An anchor (`&name`) in it moves
 * to the first remaining alias (`*name`) that uses it.
 */
import { type Alias, type Node, isAlias, isCollection, isScalar, visit } from "yaml";
import { eolOfText, lineEnd, lineStart } from "../../text/lines.ts";
import { refuseLine } from "../model/inventory.ts";
import { removeFromPattern } from "../model/ranges.ts";
import { type YamlHost, type YamlInventory, nodesOfPair } from "./read.ts";
import { type Splice, applySplices } from "./splice.ts";

export function dropFromYaml(file: YamlInventory, names: ReadonlySet<string>, groups?: ReadonlySet<string>): string {
  const removedPairs = file.pairs.filter(
    (pair) => groups?.has(pair.group) !== false && pair.names.some((name) => names.has(name)),
  );
  // A YAML alias can put one host entry into several groups. It is written only once, so it is removed only once.
  const uniquePairs = [...new Map(removedPairs.map((pair) => [pair.start, pair])).values()];
  const deletedPairs = removedPairs.filter((pair) => pair.names.every((name) => names.has(name)));
  const splices = uniquePairs.flatMap((pair) => removeFromEntry(file, pair, names, deletedPairs));
  const braces = markEmptiedMappings(file.text, deletedPairs);
  return applySplices(file.text, [...splices, ...braces]);
}

/** Writes `{}` for each block mapping that loses all its entries. Before 2.8, Ansible rejects a bare `hosts:`. */
function markEmptiedMappings(text: string, deletedPairs: readonly YamlHost[]): Splice[] {
  const deleted = new Set(deletedPairs.map(({ written }) => written?.pair));
  const firstEntries = deletedPairs.filter(
    ({ written }) =>
      written !== undefined &&
      written.map.flow !== true &&
      written.map.items[0] === written.pair &&
      written.map.items.every((item) => deleted.has(item)),
  );
  return [...new Set(firstEntries.map(({ start }) => start))].map((start) => {
    const offset = endOfContentAbove(text, start);
    return { from: offset, to: offset, text: " {}" };
  });
}

/** Returns where the nearest line above `offset` ends, not counting comments. For a mapping, that is its key or anchor. */
function endOfContentAbove(text: string, offset: number): number {
  for (let end = lineStart(text, offset); end > 0; end = lineStart(text, end - 1)) {
    const start = lineStart(text, end - 1);
    const [content = ""] = /^(?:"[^"]*"|'[^']*'|.)*?(?=(?:^|\s+)#|\s*$)/.exec(text.slice(start, end)) ?? [];
    if (content !== "") return start + content.length;
  }
  return 0;
}

/** Returns the edits that remove hosts from one YAML entry. @throws Refusal if anything else would change */
export function removeFromEntry(
  file: YamlInventory,
  pair: YamlHost,
  names: ReadonlySet<string>,
  removedPairs: readonly YamlHost[],
): Splice[] {
  const { text } = file;
  if (pair.written === undefined) return [removeFromScalar(pair, names)];
  const span = rangeOfEntry(file, pair);
  const removesAllNames = pair.names.every((name) => names.has(name));
  if (removesAllNames) return [...relocateAnchors(file, pair, removedPairs), ...deleteEntry(text, span)];
  if (pair.patternOffset === undefined) return refuseEscapedRange(pair.line);
  const anchor = anchorsInHostEntry(pair)[0]?.anchor;
  const remainder = removeFromPattern(pair.pattern, (name) => names.has(name));
  if (anchor !== undefined && remainder.length > 1)
    refuseLine("inventory-line-uneditable", pair.line, `has a host range with the YAML anchor &${anchor}`, {
      details: "Removing one host would split the range into several entries, which would duplicate the anchor.",
      fix: "Move the anchor to another entry.",
    });
  refuseDuplicateKey(pair, remainder);
  return [splitEntry(file, pair, remainder)];
}

function refuseEscapedRange(line: number): never {
  refuseLine("inventory-line-uneditable", line, "has a host range with escape sequences, which cannot be edited", {
    fix: "Write the range without escape sequences.",
  });
}

const hostsMappingFix = "Write `hosts:` as a mapping, with each host on its own line below `hosts:`.";

/** Removes hosts from the short form `hosts: m[1:3]`. If several patterns remain, they are written as a mapping. */
function removeFromScalar({ pattern, start, endOffset, line }: YamlHost, names: ReadonlySet<string>): Splice {
  if (endOffset === start)
    return refuseLine("inventory-line-uneditable", line, "sets `hosts:` through a YAML alias, which cannot be edited", {
      fix: hostsMappingFix,
    });
  const remainder = removeFromPattern(pattern, (name) => names.has(name)).map((piece) =>
    /[[\]:]/.test(piece) ? JSON.stringify(piece) : piece,
  );
  const text = remainder.length === 1 ? remainder.join() : `{${remainder.map((piece) => `${piece}: {}`).join(", ")}}`;
  return { from: start, to: endOffset, text };
}

/** The offsets of a host entry: whole lines in YAML block style, or just the key and value in flow style (`{…}`). */
export interface EntryRange {
  readonly from: number;
  readonly to: number;
  readonly isFlowStyle: boolean;
}

export function rangeOfEntry({ text }: YamlInventory, { written, start, endOffset, line }: YamlHost): EntryRange {
  if (written === undefined)
    return refuseLine(
      "inventory-line-uneditable",
      line,
      "uses the short form `hosts: <name>`, which cannot be edited",
      { fix: hostsMappingFix },
    );
  if (written.map.flow === true) return { from: start, to: endOffset, isFlowStyle: true };
  const from = lineStart(text, start);
  if (text.slice(from, start).trim() !== "")
    refuseLine("inventory-line-uneditable", line, "cannot be edited, because it has other text before a host name", {
      fix: "Move that host name to a line of its own.",
    });
  return { from, to: lineEnd(text, endOffset), isFlowStyle: false };
}

/** Returns the edit that replaces a host entry with one copy for each pattern. */
export function splitEntry(file: YamlInventory, pair: YamlHost, patterns: readonly string[]): Splice {
  const [{ text }, span] = [file, rangeOfEntry(file, pair)];
  const offset = pair.patternOffset ?? refuseEscapedRange(pair.line);
  const [head, tail] = [text.slice(span.from, offset), text.slice(offset + pair.pattern.length, span.to)];
  const entries = patterns.map((pattern) => head + pattern + tail);
  return { from: span.from, to: span.to, text: joinEntries(text, span, entries) };
}

/** Joins host entries with commas in YAML flow style, and with line endings in block style. */
export function joinEntries(text: string, { isFlowStyle }: EntryRange, pairs: readonly string[]): string {
  if (isFlowStyle) return pairs.join(", ");
  const eol = eolOfText(text);
  return pairs.map((item, index) => (index < pairs.length - 1 && !item.endsWith("\n") ? item + eol : item)).join("");
}

/** Returns the edits that delete a host entry. In flow style, they also delete one comma and any emptied line. */
export function deleteEntry(text: string, { from, to, isFlowStyle }: EntryRange): Splice[] {
  if (!isFlowStyle) return [{ from, to, text: "" }];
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
  const comma = findCommaBefore(text, from);
  if (comma === undefined) return [removal];
  return isAloneOnLine ? [{ from: comma, to: comma + 1, text: "" }, removal] : [{ ...removal, from: comma }];
}

/** Finds the comma before the offset `from`, skipping whitespace and comments. */
function findCommaBefore(text: string, from: number): number | undefined {
  let index = from;
  for (;;) {
    index = text.slice(0, index).trimEnd().length;
    if (text.charAt(index - 1) === ",") return index - 1;
    const start = lineStart(text, index);
    const commentMatch = /(^|[\s,])#/.exec(text.slice(start, index));
    if (commentMatch === null) return undefined;
    index = start + commentMatch.index + (commentMatch[1]?.length ?? 0);
  }
}

/** Refuses if splitting a host range would create a key that the YAML mapping already has. */
function refuseDuplicateKey({ written, line, pattern }: YamlHost, remainder: readonly string[]): void {
  const existingKeys = (written?.map.items ?? []).map(({ key }) => (isScalar(key) ? key.value : undefined));
  const duplicateKey = remainder.find((item) => item !== pattern && existingKeys.includes(item));
  if (duplicateKey !== undefined)
    refuseLine("inventory-line-uneditable", line, "has a host range that cannot be split", {
      details: `Removing one host from the range would create the key ${duplicateKey}, which the same mapping already has.`,
      fix: "Replace the range with one entry for each host.",
    });
}

const anchorsInHostEntry = ({ written }: YamlHost): AnchoredNode[] =>
  (written ? nodesOfPair(written.pair) : []).filter(
    (node): node is AnchoredNode => !isAlias(node) && node.anchor !== undefined,
  );
type AnchoredNode = Node & { anchor: string };

/** Returns the edits that move a removed entry's YAML anchor to a remaining alias. @throws Refusal if it cannot move */
function relocateAnchors(file: YamlInventory, pair: YamlHost, leaving: readonly YamlHost[]): Splice[] {
  const anchors = anchorsInHostEntry(pair);
  if (anchors.length === 0) return [];
  const names = anchors.map(({ anchor }) => anchor);
  const usingAliases = aliasesOf(file, names, leaving);
  const node = anchors.find(({ anchor }) => usingAliases.some(({ source }) => source === anchor));
  const firstAlias = usingAliases.find(({ source }) => source === node?.anchor);
  if (!node || !firstAlias) return [];
  return moveAnchor(file, pair, node, firstAlias);
}

/** Returns the YAML aliases of the named anchors in file order, except those in host entries that are removed. */
function aliasesOf({ document }: YamlInventory, names: readonly string[], leaving: readonly YamlHost[]): Alias[] {
  const removedNodes = new Set(leaving.flatMap(({ written }) => (written ? nodesOfPair(written.pair) : [])));
  const aliases: Alias[] = [];
  visit(document, {
    Alias: (_, alias) => {
      if (names.includes(alias.source) && !removedNodes.has(alias)) aliases.push(alias);
    },
  });
  return aliases.sort((a, b) => (a.range?.[0] ?? 0) - (b.range?.[0] ?? 0));
}

function moveAnchor({ text }: YamlInventory, pair: YamlHost, node: AnchoredNode, alias: Alias): Splice[] {
  const refuseMove = (): never =>
    refuseLine(
      "inventory-line-uneditable",
      pair.line,
      `defines the YAML anchor &${node.anchor} in a host entry that must be removed`,
      {
        details: "Other lines use this anchor, and it cannot be moved automatically.",
        fix: `Find the first *${node.anchor} outside this host entry. Move &${node.anchor} and its value there, in place of *${node.anchor}.`,
      },
    );
  const [start, end] = node.range ?? refuseMove();
  const [from, to] = alias.range ?? refuseMove();
  const anchorStart = text.lastIndexOf(`&${node.anchor}`, start);
  if (anchorStart < pair.start || to <= pair.endOffset) refuseMove();
  const anchoredText = text.slice(anchorStart, end);
  const isBlock = isCollection(node) && !node.flow;
  if (!isBlock && !anchoredText.trimEnd().includes("\n")) return [{ from, to, text: anchoredText.trimEnd() }];
  const line = text.slice(lineStart(text, from), from);
  const restOfLine = text.slice(to, lineEnd(text, to));
  const indent = /^( *)[^\s-].*:[ \t]+$/.exec(line)?.[1];
  if (node !== pair.written?.pair.value || indent === undefined || !/^[ \t]*(?:#.*)?\r?\n?$/.test(restOfLine))
    return refuseMove();
  const eol = eolOfText(text);
  const indentChange = indent.length - (pair.start - lineStart(text, pair.start));
  const body = text.slice(lineEnd(text, anchorStart), lineEnd(text, pair.endOffset));
  const lines = body.split(/(?<=\n)/).map((bodyLine) => shiftIndent(bodyLine, indentChange) ?? refuseMove());
  const insertedText = `${restOfLine.endsWith("\n") ? "" : eol}${lines.join("")}${body.endsWith("\n") ? "" : eol}`;
  return [
    { from, to, text: text.slice(anchorStart, lineEnd(text, anchorStart)).trimEnd() },
    { from: lineEnd(text, to), to: lineEnd(text, to), text: insertedText },
  ];
}

/** Changes a line's indentation by a number of columns. Returns undefined if it has too few leading spaces. */
function shiftIndent(line: string, columns: number): string | undefined {
  if (line.trim() === "") return line;
  if (columns >= 0) return " ".repeat(columns) + line;
  return line.slice(0, -columns).trim() === "" ? line.slice(-columns) : undefined;
}
