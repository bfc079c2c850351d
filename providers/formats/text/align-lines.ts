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
  before: readonly string[],
  after: readonly string[],
  gaps: ReadonlySet<number> = new Set(),
): Alignment {
  if (before.length * after.length <= MAX_TABLE_SIZE) return alignByTable(before, after, gaps);
  const minLength = Math.min(before.length, after.length);
  let prefixLength = 0;
  while (prefixLength < minLength && before[prefixLength] === after[prefixLength]) prefixLength++;
  let suffixLength = 0;
  while (suffixLength < minLength - prefixLength && before.at(-1 - suffixLength) === after.at(-1 - suffixLength))
    suffixLength++;
  const middle = alignMiddle(
    before.slice(prefixLength, before.length - suffixLength),
    after.slice(prefixLength, after.length - suffixLength),
  );
  return [
    ...before.slice(0, prefixLength).keys(),
    ...shifted(middle, prefixLength),
    ...before.slice(before.length - suffixLength).map((_, at) => after.length - suffixLength + at),
  ];
}

const shifted = (alignment: Alignment, by: number): Alignment =>
  alignment.map((at) => (at === undefined ? undefined : at + by));

/** Splits long texts at lines that occur once in both, and aligns each part. Without such lines, nothing matches. */
function alignMiddle(before: readonly string[], after: readonly string[]): Alignment {
  if (before.length * after.length <= MAX_TABLE_SIZE) return alignByTable(before, after, new Set());
  const anchors = longestIncreasing(uniqueCommonLines(before, after));
  if (anchors.length === 0) return before.map(() => undefined);
  const partEnds = [...anchors, { i: before.length, j: after.length }];
  let from = { i: 0, j: 0 };
  return partEnds.flatMap(({ i, j }) => {
    const between = shifted(alignMiddle(before.slice(from.i, i), after.slice(from.j, j)), from.j);
    from = { i: i + 1, j: j + 1 };
    return i < before.length ? [...between, j] : between;
  });
}

interface LineMatch {
  readonly i: number;
  readonly j: number;
}

function uniqueCommonLines(before: readonly string[], after: readonly string[]): LineMatch[] {
  const afterIndexes = uniqueLineIndexes(after);
  return [...uniqueLineIndexes(before)].flatMap(([key, i]) => {
    const j = afterIndexes.get(key);
    return i === undefined || j === undefined ? [] : [{ i, j }];
  });
}

function uniqueLineIndexes(keys: readonly string[]): Map<string, number | undefined> {
  const indexes = new Map<string, number | undefined>();
  keys.forEach((key, at) => indexes.set(key, indexes.has(key) ? undefined : at));
  return indexes;
}

/** Finds the longest series of line matches that is in order in both texts, using patience sorting. */
function longestIncreasing(pairs: readonly LineMatch[]): LineMatch[] {
  const piles: { pair: LineMatch; under: number }[][] = [];
  for (const pair of pairs) {
    let low = 0;
    for (let high = piles.length; low < high;) {
      const midpoint = (low + high) >> 1;
      if ((piles[midpoint]?.at(-1)?.pair.j ?? 0) < pair.j) low = midpoint + 1;
      else high = midpoint;
    }
    (piles[low] ??= []).push({ pair, under: (piles[low - 1]?.length ?? 0) - 1 });
  }
  const sequence: LineMatch[] = [];
  for (let pile = piles.length - 1, at = (piles[pile]?.length ?? 0) - 1; pile >= 0; pile--) {
    const entry = piles[pile]?.[at];
    if (entry) sequence.push(entry.pair);
    at = entry?.under ?? 0;
  }
  return sequence.reverse();
}

/**
 * `bestScores[i][j]` is the best score for the lines from i and j onward. `matchScores[i][j]` is that score if line i
 * is matched with line j. Adjacent matches earn a bonus of 1, and one more match always outweighs all bonuses.
 */
function alignByTable(before: readonly string[], after: readonly string[], gaps: ReadonlySet<number>): Alignment {
  const width = after.length + 1;
  const matchScore = Math.min(before.length, after.length) + 1;
  const best = new Uint32Array((before.length + 1) * width);
  const scoreIfMatched = new Uint32Array((before.length + 1) * width);
  for (let i = before.length - 1; i >= 0; i--) {
    const bonus = gaps.has(i) ? 0 : 1;
    for (let j = after.length - 1; j >= 0; j--) {
      const cell = i * width + j;
      const diagonalCell = cell + width + 1;
      if (before[i] === after[j]) {
        scoreIfMatched[cell] =
          matchScore +
          Math.max(
            best[diagonalCell] ?? 0,
            (scoreIfMatched[diagonalCell] ?? 0) > 0 ? (scoreIfMatched[diagonalCell] ?? 0) + bonus : 0,
          );
      }
      best[cell] = Math.max(scoreIfMatched[cell] ?? 0, best[cell + 1] ?? 0, best[cell + width] ?? 0);
    }
  }
  return traceAlignment(best, scoreIfMatched, before.length, width, gaps);
}

function traceAlignment(
  best: Uint32Array,
  scoreIfMatched: Uint32Array,
  height: number,
  width: number,
  gaps: ReadonlySet<number>,
): Alignment {
  const aligned = Array.from({ length: height }, (): number | undefined => undefined);
  let bonus = 0;
  for (let i = 0, j = 0; i < height && j < width - 1;) {
    const cell = i * width + j;
    const [bestScore = 0, matchedScore = 0] = [best[cell], scoreIfMatched[cell]];
    if (matchedScore > 0 && matchedScore + bonus >= bestScore) {
      bonus = gaps.has(i) ? 0 : 1;
      aligned[i++] = j++;
      continue;
    }
    bonus = 0;
    if ((best[cell + width] ?? 0) === bestScore) i++;
    else j++;
  }
  return aligned;
}
