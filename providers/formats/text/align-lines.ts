/** Matches the lines of two texts by longest common subsequence, with a faster approximation for large files. */

/** For each line of the first text, its index in the second text, or undefined if it has no match. */
type Alignment = (number | undefined)[];

/** Comparing this many pairs of lines takes about 10 ms. Longer texts are first split at lines that they share. */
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
  if (oldLines.length * newLines.length <= MAX_TABLE_SIZE) return alignByTable(oldLines, newLines, gapIndexes);
  const minLength = Math.min(oldLines.length, newLines.length);
  let prefixLength = 0;
  while (prefixLength < minLength && oldLines[prefixLength] === newLines[prefixLength]) prefixLength++;
  let suffixLength = 0;
  while (suffixLength < minLength - prefixLength && oldLines.at(-1 - suffixLength) === newLines.at(-1 - suffixLength))
    suffixLength++;
  const middleAlignment = alignMiddle(
    oldLines.slice(prefixLength, oldLines.length - suffixLength),
    newLines.slice(prefixLength, newLines.length - suffixLength),
  );
  return [
    ...oldLines.slice(0, prefixLength).keys(),
    ...shiftAll(middleAlignment, prefixLength),
    ...oldLines.slice(oldLines.length - suffixLength).map((_, index) => newLines.length - suffixLength + index),
  ];
}

const shiftAll = (alignment: Alignment, offset: number): Alignment =>
  alignment.map((index) => (index === undefined ? undefined : index + offset));

/** Splits long texts at lines that occur once in both, and aligns each part. Without such lines, nothing matches. */
function alignMiddle(oldLines: readonly string[], newLines: readonly string[]): Alignment {
  if (oldLines.length * newLines.length <= MAX_TABLE_SIZE) return alignByTable(oldLines, newLines, new Set());
  const anchorMatches = longestOrderedMatches(uniqueCommonLines(oldLines, newLines));
  if (anchorMatches.length === 0) return oldLines.map(() => undefined);
  const partEnds = [...anchorMatches, { i: oldLines.length, j: newLines.length }];
  let start = { i: 0, j: 0 };
  return partEnds.flatMap(({ i, j }) => {
    const between = shiftAll(alignMiddle(oldLines.slice(start.i, i), newLines.slice(start.j, j)), start.j);
    start = { i: i + 1, j: j + 1 };
    return i < oldLines.length ? [...between, j] : between;
  });
}

interface LineMatch {
  readonly i: number;
  readonly j: number;
}

function uniqueCommonLines(oldLines: readonly string[], newLines: readonly string[]): LineMatch[] {
  const newLineIndexes = uniqueLineIndexes(newLines);
  return [...uniqueLineIndexes(oldLines)].flatMap(([key, i]) => {
    const j = newLineIndexes.get(key);
    return i === undefined || j === undefined ? [] : [{ i, j }];
  });
}

function uniqueLineIndexes(keys: readonly string[]): Map<string, number | undefined> {
  const indexes = new Map<string, number | undefined>();
  keys.forEach((key, index) => indexes.set(key, indexes.has(key) ? undefined : index));
  return indexes;
}

/** Finds the longest series of line matches that is in order in both texts, using patience sorting. */
function longestOrderedMatches(pairs: readonly LineMatch[]): LineMatch[] {
  const patiencePiles: { pair: LineMatch; previousIndex: number }[][] = [];
  for (const pair of pairs) {
    let lowPile = 0;
    for (let highPile = patiencePiles.length; lowPile < highPile;) {
      const midpoint = (lowPile + highPile) >> 1;
      if ((patiencePiles[midpoint]?.at(-1)?.pair.j ?? 0) < pair.j) lowPile = midpoint + 1;
      else highPile = midpoint;
    }
    (patiencePiles[lowPile] ??= []).push({ pair, previousIndex: (patiencePiles[lowPile - 1]?.length ?? 0) - 1 });
  }
  const sequence: LineMatch[] = [];
  for (let pile = patiencePiles.length - 1, index = (patiencePiles[pile]?.length ?? 0) - 1; pile >= 0; pile--) {
    const entry = patiencePiles[pile]?.[index];
    if (entry) sequence.push(entry.pair);
    index = entry?.previousIndex ?? 0;
  }
  return sequence.reverse();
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
        matchScores[cell] =
          matchScore +
          Math.max(
            bestScores[diagonalCell] ?? 0,
            (matchScores[diagonalCell] ?? 0) > 0 ? (matchScores[diagonalCell] ?? 0) + adjacencyBonus : 0,
          );
      }
      bestScores[cell] = Math.max(matchScores[cell] ?? 0, bestScores[cell + 1] ?? 0, bestScores[cell + width] ?? 0);
    }
  }
  return alignmentFromScores(bestScores, matchScores, oldLines.length, width, gapIndexes);
}

function alignmentFromScores(
  bestScores: Uint32Array,
  matchScores: Uint32Array,
  height: number,
  width: number,
  gapIndexes: ReadonlySet<number>,
): Alignment {
  const alignment = Array.from({ length: height }, (): number | undefined => undefined);
  let adjacencyBonus = 0;
  for (let i = 0, j = 0; i < height && j < width - 1;) {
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
