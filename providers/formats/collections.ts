/** Operations on maps keyed by name, and on lists, that JavaScript lacks. All keep the order. */

type ByName<T> = Readonly<Record<string, T>>;

/** The same keys with other values; a key whose new value is undefined is left out. */
export function mapValues<T, U>(map: ByName<T>, change: (value: T, key: string) => U | undefined): Record<string, U> {
  const result: Record<string, U> = {};
  for (const key of Object.keys(map)) {
    const value = change(map[key] as T, key);
    if (value !== undefined) setKey(result, key, value);
  }
  return result;
}

/** The value of an own property: a host may be called `constructor`. */
export const ownValue = <T>(map: ByName<T>, key: string): T | undefined =>
  Object.hasOwn(map, key) ? map[key] : undefined;

/** Sets an own property, whatever the key. Assigning to `__proto__` would set the prototype. */
function setKey<T>(map: Record<string, T>, key: string, value: T): void {
  if (key === "__proto__")
    Object.defineProperty(map, key, { value, enumerable: true, writable: true, configurable: true });
  else map[key] = value;
}

/** The same keys with other values, which are all awaited at the same time. */
export async function awaitValues<T, U>(
  map: ByName<T>,
  change: (value: T, key: string) => Promise<U>,
): Promise<Record<string, U>> {
  const entries = Object.entries(map).map(async ([key, value]) => [key, await change(value, key)] as const);
  return Object.fromEntries(await Promise.all(entries));
}

export function filterKeys<T>(map: ByName<T>, keeps: (key: string, value: T) => boolean): Record<string, T> {
  const result: Record<string, T> = {};
  for (const key of Object.keys(map)) if (keeps(key, map[key] as T)) setKey(result, key, map[key] as T);
  return result;
}

export const sumOf = <T>(items: readonly T[], amount: (item: T) => number): number =>
  items.reduce((sum, item) => sum + amount(item), 0);

/** `Map.groupBy`, which Node 20 lacks. */
export function groupBy<T, K>(items: Iterable<T>, keyOf: (item: T) => K): Map<K, [T, ...T[]]> {
  const groups = new Map<K, [T, ...T[]]>();
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  return groups;
}

/** JSON with sorted keys: maps are equal whatever their order. */
export const sortedKeysJson = (value: unknown): string =>
  JSON.stringify(value ?? null, (_key, inner: unknown) =>
    typeof inner === "object" && inner !== null && !Array.isArray(inner)
      ? Object.fromEntries(Object.entries(inner).toSorted(([a], [b]) => (a < b ? -1 : 1)))
      : inner,
  );

/** Of an even number of values, the greater of the two in the middle. */
export const median = (values: readonly number[]): number | undefined =>
  values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)];

/** The same function, which computes nothing anew for one of the last so many texts that it got. */
export function memoizeRecent<T extends object>(most: number, compute: (text: string) => T): (text: string) => T {
  const known = new Map<string, T>();
  return (text) => {
    const result = known.get(text) ?? compute(text);
    known.delete(text);
    known.set(text, result);
    const [oldest = text] = known.keys();
    if (known.size > most) known.delete(oldest);
    return result;
  };
}

export const inChunks = <T>(items: readonly T[], size: number): T[][] =>
  Array.from({ length: Math.ceil(items.length / size) }, (_, n) => items.slice(n * size, (n + 1) * size));
