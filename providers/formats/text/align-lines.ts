/** Matches the lines of two texts by longest common subsequence, with the `diff` package for large files. */
import { diffArrays } from "diff";

/** For each line of the first text, its index in the second text, or undefined if it has no match. */
type Alignment = (number | undefined)[];

/** Comparing this many pairs of lines takes about 10 ms. */
const MAX_TABLE_SIZE = 2_000_000;

/**
 * Finds each old line among the new lines, keeping their order. It prefers matches that keep adjacent lines adjacent.
 * @param gapIndexes the old lines after which lines may be missing, so that the next line need not be adjacent
 */
export function alignLines(
  oldLines: readonly string[],
  newLines: readonly string[],
  gapIndexes: ReadonlySet<number> = new Set(),
): Alignment {
  const isSmall = oldLines.length * newLines.length <= MAX_TABLE_SIZE;
  return isSmall ? alignByTable(oldLines, newLines, gapIndexes) : alignByDiff(oldLines, newLines);
}

/**
 * The time grows with the square of the differences, so lines that only one text has are left out. If over 2,000
 * differences remain, as after sorting a file, nothing matches.
 */
function alignByDiff(oldLines: readonly string[], newLines: readonly string[]): Alignment {
  const sharedIndexes = (lines: readonly string[], others: ReadonlySet<string>): number[] =>
    lines.flatMap((line, index) => (others.has(line) ? index : []));
  const [olds, news] = [sharedIndexes(oldLines, new Set(newLines)), sharedIndexes(newLines, new Set(oldLines))];
  const changes = diffArrays(olds, news, { comparator: (i, j) => oldLines[i] === newLines[j], maxEditLength: 2000 });
  // An unchanged part has the values of the second array.
  const matches = changes?.flatMap(({ added, removed, value }) =>
    added ? [] : value.map((j) => (removed ? undefined : j)),
  );
  const matchByIndex = new Map(olds.map((i, at) => [i, matches?.[at]]));
  return oldLines.map((_line, i) => matchByIndex.get(i));
}

/**
 * `bestScores[i][j]` is the best score for the lines from i and j onward. `matchScores[i][j]` is that score if line i
 * is matched with line j. Adjacent matches earn a bonus of 1, and one more match always outweighs all bonuses.
 */
function alignByTable(
  oldLines: readonly string[],
  newLines: readonly string[],
  gapIndexes: ReadonlySet<number>,
): Alignment {
  const width = newLines.length + 1;
  const matchScore = Math.min(oldLines.length, newLines.length) + 1;
  const bestScores = new Uint32Array((oldLines.length + 1) * width);
  const matchScores = new Uint32Array((oldLines.length + 1) * width);
  for (let i = oldLines.length - 1; i >= 0; i--) {
    const adjacencyBonus = gapIndexes.has(i) ? 0 : 1;
    for (let j = newLines.length - 1; j >= 0; j--) {
      const cell = i * width + j;
      const diagonalCell = cell + width + 1;
      if (oldLines[i] === newLines[j]) {
        const nextMatch = matchScores[diagonalCell] ?? 0;
        matchScores[cell] =
          matchScore + Math.max(bestScores[diagonalCell] ?? 0, nextMatch > 0 ? nextMatch + adjacencyBonus : 0);
      }
      bestScores[cell] = Math.max(matchScores[cell] ?? 0, bestScores[cell + 1] ?? 0, bestScores[cell + width] ?? 0);
    }
  }
  const alignment = Array.from({ length: oldLines.length }, (): number | undefined => undefined);
  let adjacencyBonus = 0;
  for (let i = 0, j = 0; i < oldLines.length && j < newLines.length;) {
    const cell = i * width + j;
    const [bestScore = 0, matchedScore = 0] = [bestScores[cell], matchScores[cell]];
    if (matchedScore > 0 && matchedScore + adjacencyBonus >= bestScore) {
      adjacencyBonus = gapIndexes.has(i) ? 0 : 1;
      alignment[i++] = j++;
      continue;
    }
    adjacencyBonus = 0;
    if ((bestScores[cell + width] ?? 0) === bestScore) i++;
    else j++;
  }
  return alignment;
}
