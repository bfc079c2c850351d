import assert from "node:assert/strict";
import { test } from "node:test";
import {
  mapValuesAsync,
  filterKeys,
  groupBy,
  mapValues,
  sumOf,
  memoizeRecent,
} from "../../providers/formats/collections.ts";
import { deferred } from "../../providers/remote/ssh/deferred.ts";

test("mapValues leaves out undefined but keeps other falsy values", () =>
  assert.deepEqual(
    mapValues({ a: 0, b: undefined, c: "", d: false, e: null }, (value) => value),
    { a: 0, c: "", d: false, e: null },
  ));

test("mapValues keeps a key named __proto__ as an ordinary key", () => {
  const text = '{"__proto__":{"a":1},"b":{}}';
  assert.equal(JSON.stringify(mapValues(JSON.parse(text) as Record<string, object>, (value) => value)), text);
});

test("mapValuesAsync starts all calls at once, and keeps the order of the keys", async () => {
  const { promise, resolve } = deferred<string>();
  const values = await mapValuesAsync({ slow: 1, quick: 2 }, (_value, key) => {
    if (key === "slow") return promise;
    resolve("late");
    return Promise.resolve("early");
  });
  assert.equal(JSON.stringify(values), '{"slow":"late","quick":"early"}');
});

test("treats __proto__ like any other key", () => {
  const map = JSON.parse('{"__proto__":1,"a":2}') as Record<string, number>;
  assert.equal(
    JSON.stringify(mapValues(map, (value, key) => key + String(value))),
    '{"__proto__":"__proto__1","a":"a2"}',
  );
  assert.equal(JSON.stringify(filterKeys(map, (_key, value) => value === 1)), '{"__proto__":1}');
});

test("groupBy keeps groups and their items in the order of the list", () =>
  assert.equal(JSON.stringify([...groupBy([3, 2, 1, 4], (n) => n % 2)]), "[[1,[3,1]],[0,[2,4]]]"));

test("sumOf adds the amounts", () =>
  assert.equal(
    sumOf(["a", "bcd"], ({ length }) => length),
    4,
  ));

test("memoizeRecent recomputes only texts that were not used recently", () => {
  const computed: string[] = [];
  const known = memoizeRecent(2, (text) => ({ at: computed.push(text) }));
  const first = known("a");
  for (const text of ["b", "a", "c"]) known(text);
  assert.equal(known("a"), first);
  known("b");
  assert.deepEqual(computed, ["a", "b", "c", "b"]);
});

test("memoizeRecent does not cache a failure", () => {
  const texts = ["{", "{}"];
  const known = memoizeRecent(2, () => JSON.parse(texts.shift() ?? "") as object);
  assert.throws(() => known("a"), SyntaxError);
  assert.deepEqual(known("a"), {});
});
