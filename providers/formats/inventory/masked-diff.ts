/** Formats an inventory edit as a diff for display. It shows the group of each hunk, and masks secrets. */
import { structuredPatch } from "diff";
import type { FileReplacement } from "../facts.ts";
import { isSecretKey, maskLine } from "../text/mask.ts";
import { escapeControls } from "../text/quote.ts";
import { type InventoryForm, inventoryForm } from "./model/inventory.ts";

/** Returns a unified diff that is safe for a terminal. It has no context lines, which could reveal variables. */
export function inventoryDiffOf({ before, after }: FileReplacement): string {
  const { path, text } = before;
  const form = inventoryForm(before);
  const [old, now] = [shownLines(text, form), shownLines(after, form)];
  const { hunks } = structuredPatch(path, path, text, after, "", "", { context: 0 });
  const lines = hunks.flatMap(({ oldStart, oldLines, newStart, newLines, lines: changed }) => {
    const group = oldLines > 0 ? old[oldStart - 1]?.group : now[newStart - 1]?.group;
    // As in diff, an empty side has the number of the preceding line.
    const at = (start: number, count: number): string => `${count === 0 ? start - 1 : start},${count}`;
    const shown = (side: readonly ShownLine[], start: number, count: number, sign: string): string[] =>
      side.slice(start - 1, start - 1 + count).map((line) => sign + line.text);
    return changed.length === 0
      ? []
      : [
          `@@ -${at(oldStart, oldLines)} +${at(newStart, newLines)} @@${group === undefined ? "" : ` ${group}`}`,
          ...shown(old, oldStart, oldLines, "-"),
          ...shown(now, newStart, newLines, "+"),
        ];
  });
  return [`--- ${path}`, `+++ ${path}`, ...lines].map((line) => escapeControls(line)).join("\n");
}

interface ShownLine {
  readonly text: string;
  /** The enclosing section or keys, e.g. `[masters]` or `masters.hosts`. */
  readonly group: string | undefined;
}

const longest = 500;

/** Masks secrets in every line, including everything that is nested under a key that looks secret. */
function shownLines(text: string, form: InventoryForm): ShownLine[] {
  const path: { indent: number; key: string }[] = [];
  let secret = Infinity;
  let inKey = false;
  let section: string | undefined;
  return text.split("\n").map((line) => {
    const indent = line.trim() === "" ? Infinity : line.length - line.trimStart().length;
    if (indent <= secret) secret = Infinity;
    inKey ||= line.includes("-----BEGIN");
    const isHidden = inKey || (secret < Infinity && line.trim() !== "");
    if (line.includes("-----END")) inKey = false;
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
      if (isSecretKey(key)) secret = indent;
    }
    const shown = isHidden ? "[masked]" : maskLine(line.length > 4 * longest ? `${line.slice(0, 4 * longest)}…` : line);
    return { text: shown.length > longest ? `${shown.slice(0, longest)}…` : shown, group: section };
  });
}
