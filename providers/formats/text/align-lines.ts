/** Matches the lines of two texts by longest common subsequence, with a faster approximation for large files. */

/** For each line of the first text, its index in the second text, or undefined if it has no match. */
type Alignment = (number | undefined)[];

/** Comparing this many pairs of lines takes about 10 ms. Longer texts are first split at lines that they share. */
const MAX_TABLE_SIZE = 2_000_000;

/**
 * Finds each line of `before` in `after`. Repeated lines, such as blank ones, keep their order. If there are several
 * matches, the one that keeps adjacent lines adjacent is preferred.
 * @param gaps indexes in `before` after which lines may be missing, so that the next line need not be adjacent
 */
export function alignLines(
  before: readonly string[],
  after: readonly string[],
  gaps: ReadonlySet<number> = new Set(),
): Alignment {
  if (before.length * after.length <= MAX_TABLE_SIZE) return alignByTable(before, after, gaps);
  const shorter = Math.min(before.length, after.length);
  let head = 0;
  while (head < shorter && before[head] === after[head]) head++;
  let tail = 0;
  while (tail < shorter - head && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  const middle = alignMiddle(before.slice(head, before.length - tail), after.slice(head, after.length - tail));
  return [
    ...before.slice(0, head).keys(),
    ...shifted(middle, head),
    ...before.slice(before.length - tail).map((_, at) => after.length - tail + at),
  ];
}

const shifted = (alignment: Alignment, by: number): Alignment =>
  alignment.map((at) => (at === undefined ? undefined : at + by));

/** Splits long texts at lines that occur once in both, and aligns each part. Without such lines, nothing matches. */
function alignMiddle(before: readonly string[], after: readonly string[]): Alignment {
  if (before.length * after.length <= MAX_TABLE_SIZE) return alignByTable(before, after, new Set());
  const anchors = longestIncreasing(uniqueCommonLines(before, after));
  if (anchors.length === 0) return before.map(() => undefined);
  const ends = [...anchors, { i: before.length, j: after.length }];
  let from = { i: 0, j: 0 };
  return ends.flatMap(({ i, j }) => {
    const between = shifted(alignMiddle(before.slice(from.i, i), after.slice(from.j, j)), from.j);
    from = { i: i + 1, j: j + 1 };
    return i < before.length ? [...between, j] : between;
  });
}

interface Pair {
  readonly i: number;
  readonly j: number;
}

function uniqueCommonLines(before: readonly string[], after: readonly string[]): Pair[] {
  const afterIndexes = uniqueLineIndexes(after);
  return [...uniqueLineIndexes(before)].flatMap(([key, i]) => {
    const j = afterIndexes.get(key);
    return i === undefined || j === undefined ? [] : [{ i, j }];
  });
}

function uniqueLineIndexes(keys: readonly string[]): Map<string, number | undefined> {
  const places = new Map<string, number | undefined>();
  keys.forEach((key, at) => places.set(key, places.has(key) ? undefined : at));
  return places;
}

/** Finds the longest subsequence of the pairs (sorted by `i`) in which `j` increases, using patience sorting. */
function longestIncreasing(pairs: readonly Pair[]): Pair[] {
  const piles: { pair: Pair; under: number }[][] = [];
  for (const pair of pairs) {
    let low = 0;
    for (let high = piles.length; low < high;) {
      const half = (low + high) >> 1;
      if ((piles[half]?.at(-1)?.pair.j ?? 0) < pair.j) low = half + 1;
      else high = half;
    }
    (piles[low] ??= []).push({ pair, under: (piles[low - 1]?.length ?? 0) - 1 });
  }
  const sequence: Pair[] = [];
  for (let pile = piles.length - 1, at = (piles[pile]?.length ?? 0) - 1; pile >= 0; pile--) {
    const top = piles[pile]?.[at];
    if (top) sequence.push(top.pair);
    at = top?.under ?? 0;
  }
  return sequence.reverse();
}

/**
 * `best[i][j]` is the best score for the lines from i and j onward. `scoreIfMatched[i][j]` is that score if line i is
 * matched with line j. Adjacent matches earn a bonus of 1, and one more match always outweighs all bonuses.
 */
function alignByTable(before: readonly string[], after: readonly string[], gaps: ReadonlySet<number>): Alignment {
  const width = after.length + 1;
  const matchScore = Math.min(before.length, after.length) + 1;
  const best = new Uint32Array((before.length + 1) * width);
  const ifMatched = new Uint32Array((before.length + 1) * width);
  for (let i = before.length - 1; i >= 0; i--) {
    const bonus = gaps.has(i) ? 0 : 1;
    for (let j = after.length - 1; j >= 0; j--) {
      const cell = i * width + j;
      const next = cell + width + 1;
      if (before[i] === after[j]) {
        ifMatched[cell] =
          matchScore + Math.max(best[next] ?? 0, (ifMatched[next] ?? 0) > 0 ? (ifMatched[next] ?? 0) + bonus : 0);
      }
      best[cell] = Math.max(ifMatched[cell] ?? 0, best[cell + 1] ?? 0, best[cell + width] ?? 0);
    }
  }
  return traceAlignment(best, ifMatched, before.length, width, gaps);
}

function traceAlignment(
  best: Uint32Array,
  ifMatched: Uint32Array,
  height: number,
  width: number,
  gaps: ReadonlySet<number>,
): Alignment {
  const aligned = Array.from({ length: height }, (): number | undefined => undefined);
  let bonus = 0;
  for (let i = 0, j = 0; i < height && j < width - 1;) {
    const cell = i * width + j;
    const [bestScore = 0, matchedScore = 0] = [best[cell], ifMatched[cell]];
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
