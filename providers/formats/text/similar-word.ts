/** Finds the word that a typo was meant to be. */
import { diffChars } from "diff";
import { sumOf } from "../collections.ts";

/** One wrong letter, or two swapped ones, count as a deletion and an insertion. */
const maxEditLength = 2;

export function findSimilarWord(typed: string, words: readonly string[]): string | undefined {
  const candidates = words.flatMap((word) => {
    const changes = typed.length > 2 ? diffChars(typed, word, { ignoreCase: true, maxEditLength }) : undefined;
    return changes
      ? { word, edits: sumOf(changes, ({ added, removed, count }) => (added || removed ? count : 0)) }
      : [];
  });
  return candidates.toSorted((a, b) => a.edits - b.edits)[0]?.word;
}
