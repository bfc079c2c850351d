/** Formats an inventory edit as a diff for display. It shows the group of each hunk, and masks secrets. */
import { structuredPatch } from "diff";
import type { FileReplacement } from "../facts.ts";
import { isSecretKey, maskLine } from "../text/mask.ts";
import { escapeControls } from "../text/quote.ts";
import { type InventoryFormat, detectInventoryFormat } from "./model/inventory.ts";

/** Returns a unified diff that is safe for a terminal. It has no context lines, which could reveal variables. */
export function formatInventoryDiff({ before, after }: FileReplacement): string {
  const { path, text } = before;
  const form = detectInventoryFormat(before);
  const [oldVersion, newVersion] = [maskInventory(text, form), maskInventory(after, form)];
  const { hunks } = structuredPatch(path, path, text, after, "", "", { context: 0 });
  const lines = hunks.flatMap(({ oldStart, oldLines, newStart, newLines, lines: changedLines }) => {
    const group = oldLines > 0 ? oldVersion[oldStart - 1]?.group : newVersion[newStart - 1]?.group;
    // As in a unified diff, a range of zero lines starts at the number of the preceding line.
    const hunkRange = (start: number, count: number): string => `${count === 0 ? start - 1 : start},${count}`;
    const shown = (version: readonly MaskedLine[], start: number, count: number, sign: string): string[] =>
      version.slice(start - 1, start - 1 + count).map((line) => sign + line.text);
    return changedLines.length === 0
      ? []
      : [
          `@@ -${hunkRange(oldStart, oldLines)} +${hunkRange(newStart, newLines)} @@${group === undefined ? "" : ` ${group}`}`,
          ...shown(oldVersion, oldStart, oldLines, "-"),
          ...shown(newVersion, newStart, newLines, "+"),
        ];
  });
  return [`--- ${path}`, `+++ ${path}`, ...lines].map((line) => escapeControls(line)).join("\n");
}

interface MaskedLine {
  readonly text: string;
  /** The INI section or YAML keys that enclose the line, e.g. `[masters]` or `masters.hosts`. */
  readonly group: string | undefined;
}

const maxLineLength = 500;

/** Masks secrets in every line, including everything that is nested under a key that looks secret. */
function maskInventory(text: string, form: InventoryFormat): MaskedLine[] {
  const path: { indent: number; key: string }[] = [];
  let secretIndent = Infinity;
  let isInPemBlock = false;
  let section: string | undefined;
  return text.split("\n").map((line) => {
    const indent = line.trim() === "" ? Infinity : line.length - line.trimStart().length;
    if (indent <= secretIndent) secretIndent = Infinity;
    isInPemBlock ||= line.includes("-----BEGIN");
    const isHidden = isInPemBlock || (secretIndent < Infinity && line.trim() !== "");
    if (line.includes("-----END")) isInPemBlock = false;
    if (form === "ini") section = /^\s*(\[[^\]\s]+\])/.exec(line)?.[1] ?? section;
    const key =
      form === "yaml" && !isHidden ? /^\s*(?:- +)?(["']?)([^\s"'#:][^"'#:]*)\1\s*:(?=\s|$)/.exec(line)?.[2] : undefined;
    if (key !== undefined) {
      while ((path.at(-1)?.indent ?? -1) >= indent) path.pop();
      section =
        path
          .slice(-2)
          .map((parent) => parent.key)
          .join(".") || undefined;
      path.push({ indent, key });
      if (isSecretKey(key)) secretIndent = indent;
    }
    const shown = isHidden
      ? "[masked]"
      : maskLine(line.length > 4 * maxLineLength ? `${line.slice(0, 4 * maxLineLength)}…` : line);
    return { text: shown.length > maxLineLength ? `${shown.slice(0, maxLineLength)}…` : shown, group: section };
  });
}
