/**
 * Extracts the commands from a Markdown page. Each fenced block's info string says where it runs, and a `see` block
 * gives its expected output.
 */
import { readFileSync } from "node:fs";

export interface DocumentBlock {
  /** Where the block runs, from an info string such as `sh on=first part=etcd`. */
  readonly on: string;
  readonly part: string;
  readonly text: string;
  /** Line of the opening fence, 1-based. */
  readonly line: number;
  /** The expected output, from the `see` block that follows. `…` matches anything. */
  readonly see: readonly string[];
}

/** Returns the runnable blocks in order. Throws if a block lacks `on=`, or a `see` block follows no command. */
export function blocksOf(path: string): DocumentBlock[] {
  const blocks: DocumentBlock[] = [];
  for (const [, fence = "", info = "", text = "", at] of fences(readFileSync(path, "utf8"))) {
    const line = Number(at);
    const last = blocks.at(-1);
    if (fence !== "```") throw new Error(`${path}:${line}: a fence of three backticks is expected`);
    if (info === "text") continue;
    if (info === "see") {
      if (last === undefined || last.see.length > 0) throw new Error(`${path}:${line}: what does it belong to?`);
      blocks[blocks.length - 1] = { ...last, see: text.trimEnd().split("\n") };
      continue;
    }
    const [, on = "", part = ""] = /^sh on=([a-z-]+) part=([a-z0-9]+)$/.exec(info) ?? [];
    if (on === "") throw new Error(`${path}:${line}: "${info}" does not say where the block runs`);
    blocks.push({ on, part, text, line, see: [] });
  }
  return blocks;
}

function fences(document: string): string[][] {
  return [...document.matchAll(/^(`{3,})(.*)\n([\s\S]*?)^\1$/gm)].map((match) => [
    ...match.slice(0, 4),
    String(document.slice(0, match.index).split("\n").length),
  ]);
}

/** Substitutes an administrator's values in the `name=…` lines of a block. */
export function filledIn(text: string, values: Readonly<Record<string, string>>): string {
  return Object.entries(values).reduce(
    (filled, [name, value]) => filled.replace(new RegExp(`^${name}=.*$`, "m"), () => `${name}=${value}`),
    text,
  );
}

/** Returns the first expected line that is missing from the output. */
export function missingLine(block: DocumentBlock, output: string): string | undefined {
  return block.see.find((line) => {
    const pattern = line.split("…").map((part) => part.replace(/[.*+?^${}()|[\]\\]/g, "\\$&"));
    return !new RegExp(pattern.join(".*")).test(output);
  });
}
