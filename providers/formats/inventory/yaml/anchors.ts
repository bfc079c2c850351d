/** Moves a YAML anchor (`&name`) from a removed host's entry to the first remaining alias (`*name`) that uses it. */
import { type Alias, type Node, isAlias, isCollection, visit } from "yaml";
import { eolOfText, lineEnd, lineStart } from "../../text/lines.ts";
import { refuseLine } from "../model/inventory.ts";
import { type YamlHost, type YamlInventory, nodesOfPair } from "./read.ts";
import type { Splice } from "./splice.ts";

export const anchorsInHostEntry = ({ written }: YamlHost): AnchoredNode[] =>
  (written ? nodesOfPair(written.pair) : []).filter(
    (node): node is AnchoredNode => !isAlias(node) && node.anchor !== undefined,
  );
type AnchoredNode = Node & { anchor: string };

/** Returns the edits that move a removed entry's YAML anchor to a remaining alias. @throws Refusal if it cannot move */
export function relocateAnchors(file: YamlInventory, pair: YamlHost, leaving: readonly YamlHost[]): Splice[] {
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
