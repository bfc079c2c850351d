/** `npm run pulumi`: what is added to its user's words. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { messageFor, readableWords, stackWords, wantsMessage } from "../../commands/pulumi-words.ts";

const split = (text: string): string[] => text.split(" ").filter(Boolean);

test("the last page stays on the screen, and the user's own words count", () => {
  const cases: [string, string][] = [
    ["up", "up --suppress-outputs"],
    ["-C /a preview --diff", "-C /a preview --suppress-outputs --diff"],
    ["--stack prod refresh --yes", "--stack prod refresh --suppress-outputs --run-program --yes"],
    ["refresh --run-program=false", "refresh --suppress-outputs --run-program=false"],
    ["refresh --json", "refresh --run-program --json"],
    ["up --suppress-outputs=false", "up --suppress-outputs --suppress-outputs=false"],
    ["preview --json", "preview --json"],
    ["stack output --json", "stack output --json"],
    ["login file:///a", "login file:///a"],
    ["", ""],
  ];
  for (const [words, wanted] of cases) assert.deepEqual(readableWords(split(words)), split(wanted));
  assert.deepEqual(readableWords(["up"], "retire m-3"), ["up", "--suppress-outputs", "--message", "retire m-3"]);
});

test("an update has a message unless its user gives one", () => {
  for (const words of ["up", "-s prod up --yes", "update"]) assert.ok(wantsMessage(split(words)), words);
  for (const words of ["up -m x", "up --message=x", "preview", "stack select up"])
    assert.ok(!wantsMessage(split(words)), words);
  for (const words of ["up -s prod", "up --stack=prod", "up -sprod", "-s=prod up", "-s a up --stack prod"])
    assert.deepEqual(stackWords(split(words)), ["--stack", "prod"], words);
  for (const words of ["up", "up -m -sprod", "config set key -- -sprod"])
    assert.deepEqual(stackWords(split(words)), [], words);
});

test("the history says what was done", () => {
  assert.equal(messageFor(undefined, ["a", "b"]), "adopt 2 masters");
  assert.equal(messageFor(["a", "b", "c"], ["a"]), "retire b, c");
  assert.equal(messageFor(["a"], ["a", "b"]), "adopt b");
  assert.equal(messageFor(["a"], ["a", "b"], { b: {} }), "bring back b");
  assert.equal(messageFor(["a", "b"], ["a", "c"]), "adopt c; retire b");
  assert.equal(
    messageFor(["a"], ["a"], {}, ["machine-changed:a:01234567"]),
    "keep the masters, with a new machine for a",
  );
  assert.equal(messageFor(["a"], ["a"]), "keep the masters as they are");
});

test("the history names the nodes that are retired", () => {
  assert.equal(messageFor(["m"], ["m"], {}, [], ["a"]), "retire the node a");
  assert.equal(messageFor(["m", "n"], ["m"], {}, [], ["a", "b", "c"]), "retire n; retire 3 nodes: a, b, c");
  const many = Array.from({ length: 40 }, (_, n) => `n${n}`);
  assert.match(messageFor(["m"], ["m"], {}, [], many), /^retire 40 nodes: n0, .*, n9 and 30 more$/);
});
