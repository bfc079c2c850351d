/** Python's `string.ascii_letters`, which is the order in which Ansible expands a range of letters. */
const LETTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
/** No OpenShift 3.11 cluster has this many hosts, so a larger range must be a typo. */
const MAX_HOSTS = 10_000;

/** The first range of a pattern. `m[01:05:2].example.com` has head `m`, values `01 03 05` and tail `.example.com`. */
interface Range {
  readonly head: string;
  readonly values: readonly string[];
  readonly step: number;
  readonly tail: string;
}

/** Expands a pattern into host names, like Ansible's `expand_hostname_range`. @throws RangeError if it is invalid */
export function expandPattern(pattern: string): string[] {
  const range = firstRange(pattern);
  if (!range) return [pattern];
  const tails = expandPattern(range.tail);
  if (range.values.length * tails.length > MAX_HOSTS)
    throw new RangeError(`The host range ${pattern} expands to more than ${MAX_HOSTS} hosts.`);
  return range.values.flatMap((value) => tails.map((tail) => range.head + value + tail));
}

/** Removes hosts from a pattern, with as few splits as possible: `m[1:4]` without m2 gives `m1` and `m[3:4]`. */
export function removeFromPattern(pattern: string, isRemoved: (name: string) => boolean, prefix = ""): string[] {
  const range = firstRange(pattern);
  if (!range) return isRemoved(prefix + pattern) ? [] : [prefix + pattern];
  const tails = expandPattern(range.tail);
  const isAffected = (value: string): boolean => tails.some((tail) => isRemoved(prefix + range.head + value + tail));
  return splitIntoRuns(range.values, isAffected).flatMap((valueRun) => {
    const [firstValue = ""] = valueRun;
    const fixedPrefix = prefix + range.head;
    return isAffected(firstValue)
      ? removeFromPattern(range.tail, isRemoved, fixedPrefix + firstValue)
      : [fixedPrefix + formatRange(valueRun, range.step) + range.tail];
  });
}

/** Groups a range's consecutive values into lists. A value that `isAffected` selects gets a list of its own. */
function splitIntoRuns(values: readonly string[], isAffected: (value: string) => boolean): string[][] {
  const valueRuns: string[][] = [];
  let isRunOpen = false;
  for (const value of values) {
    const isKept = !isAffected(value);
    if (isKept && isRunOpen) valueRuns.at(-1)?.push(value);
    else valueRuns.push([value]);
    isRunOpen = isKept;
  }
  return valueRuns;
}

function formatRange(valueRun: readonly string[], step: number): string {
  const [firstValue = ""] = valueRun;
  if (valueRun.length === 1) return firstValue;
  return `[${firstValue}:${valueRun.at(-1) ?? firstValue}${step === 1 ? "" : `:${step}`}]`;
}

function firstRange(pattern: string): Range | undefined {
  if (!/[[\]]/.test(pattern)) return undefined;
  const match = /^([^[\]]*)\[([^[\]]*)\](.*)$/.exec(pattern);
  if (!match) throw new RangeError(`The host range ${pattern} has an unmatched bracket.`);
  const [, head = "", rangeText = "", tail = ""] = match;
  return { head, tail, ...rangeValues(rangeText, pattern) };
}

function rangeValues(rangeText: string, pattern: string): { values: string[]; step: number } {
  const match = /^(\d*|[a-zA-Z]):(\d+|[a-zA-Z])(?::(\d+))?$/.exec(rangeText);
  if (!match) throw new RangeError(`The host range ${pattern} must use the form [start:end] or [start:end:step].`);
  const [, begin = "", end = "", stepText = "1"] = match;
  const step = Number(stepText);
  const start = begin === "" ? "0" : begin;
  const values = /\d/.test(start) ? numberRange(start, end, step) : letterRange(start, end, step);
  if (!values)
    throw new RangeError(
      `The host range ${pattern} is invalid. Its start must not be after its end, its step must not be 0, and zero-padded numbers must have the same length.`,
    );
  return { values, step };
}

function numberRange(start: string, end: string, step: number): string[] | undefined {
  const isZeroPadded = start.length > 1 && start.startsWith("0");
  if (!/^\d+$/.test(end) || (isZeroPadded && start.length !== end.length)) return undefined;
  return countUpTo(Number(start), Number(end), step)?.map((value) =>
    String(value).padStart(isZeroPadded ? start.length : 0, "0"),
  );
}

function letterRange(start: string, end: string, step: number): string[] | undefined {
  return countUpTo(LETTERS.indexOf(start), LETTERS.indexOf(end), step)?.map((index) => LETTERS.charAt(index));
}

function countUpTo(start: number, end: number, step: number): number[] | undefined {
  if (end < start || step < 1) return undefined;
  // One value more than the limit is enough for the range to be refused for its size.
  return Array.from(
    { length: Math.min(Math.floor((end - start) / step), MAX_HOSTS) + 1 },
    (_, index) => start + index * step,
  );
}
