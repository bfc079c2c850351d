/** This file has helpers for records and arrays that JavaScript lacks. All of them preserve the order of items. */

type StringMap<T> = Readonly<Record<string, T>>;
type AnyMap<K, V> = Readonly<{ get(key: K): V | undefined; set(key: K, value: V): unknown }>;

/** Transforms each value. A key whose new value is undefined is left out. */
export function mapValues<T, U>(
  map: StringMap<T>,
  transform: (value: T, key: string) => U | undefined,
): Record<string, U> {
  const result: Record<string, U> = {};
  for (const key of Object.keys(map)) {
    const value = transform(map[key] as T, key);
    if (value !== undefined) setKey(result, key, value);
  }
  return result;
}

/** Looks up a key but ignores inherited properties, because a host may be called `constructor`. */
export const ownValue = <T>(map: StringMap<T>, key: string): T | undefined =>
  Object.hasOwn(map, key) ? map[key] : undefined;

/** Sets an own property even if the key is `__proto__`, for which a plain assignment would set the prototype. */
function setKey<T>(map: Record<string, T>, key: string, value: T): void {
  if (key === "__proto__")
    Object.defineProperty(map, key, { value, enumerable: true, writable: true, configurable: true });
  else map[key] = value;
}

/** Transforms the values of a record with an async function. All calls run concurrently. */
export async function mapValuesAsync<T, U>(
  map: StringMap<T>,
  transform: (value: T, key: string) => Promise<U>,
): Promise<Record<string, U>> {
  const entries = Object.entries(map).map(async ([key, value]) => [key, await transform(value, key)] as const);
  return Object.fromEntries(await Promise.all(entries));
}

export function filterKeys<T>(map: StringMap<T>, shouldKeep: (key: string, value: T) => boolean): Record<string, T> {
  const result: Record<string, T> = {};
  for (const key of Object.keys(map)) if (shouldKeep(key, map[key] as T)) setKey(result, key, map[key] as T);
  return result;
}

export const sumOf = <T>(items: readonly T[], amountOf: (item: T) => number): number =>
  items.reduce((sum, item) => sum + amountOf(item), 0);

/** Returns the value of `key`. If there is none, stores the result of `create` first. */
export function getOrCreate<K, V>(map: AnyMap<K, V>, key: K, create: () => NoInfer<V>): V {
  const value = map.get(key) ?? create();
  map.set(key, value);
  return value;
}

/** A replacement for `Map.groupBy`, which Node 20 lacks. */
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

/** Serializes to JSON with sorted keys, so that objects can be compared regardless of key order. */
export const sortedKeysJson = (value: unknown): string =>
  JSON.stringify(value ?? null, (_key, nestedValue: unknown) =>
    typeof nestedValue === "object" && nestedValue !== null && !Array.isArray(nestedValue)
      ? Object.fromEntries(Object.entries(nestedValue).toSorted(([a], [b]) => (a < b ? -1 : 1)))
      : nestedValue,
  );

/** For an even number of values, returns the greater of the two middle values. */
export const median = (values: readonly number[]): number | undefined =>
  values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)];

/** Caches the results of `compute` for the `maxEntries` most recently used texts. */
export function memoizeRecent<T extends object>(maxEntries: number, compute: (text: string) => T): (text: string) => T {
  const cache = new Map<string, T>();
  return (text) => {
    const result = cache.get(text) ?? compute(text);
    cache.delete(text);
    cache.set(text, result);
    const [oldestKey = text] = cache.keys();
    if (cache.size > maxEntries) cache.delete(oldestKey);
    return result;
  };
}

export const splitIntoChunks = <T>(items: readonly T[], size: number): T[][] =>
  Array.from({ length: Math.ceil(items.length / size) }, (_, n) => items.slice(n * size, (n + 1) * size));

/** Returns `starts` and everything that `next` leads to, directly or not, in breadth-first order. */
export function reachableFrom<T>(starts: readonly T[], next: (item: T) => readonly T[] | undefined): T[] {
  const reached = new Set(starts);
  for (const item of reached) for (const other of next(item) ?? []) reached.add(other);
  return [...reached];
}

/** Follows a path of keys through parsed JSON or YAML. */
export const valueAt = (root: unknown, path: readonly PropertyKey[]): unknown =>
  path.reduce<unknown>(
    (value, key) =>
      typeof value === "object" && value !== null ? (value as Record<PropertyKey, unknown>)[key] : undefined,
    root,
  );
