/** Tests the options that `npm run pulumi` adds to the user's arguments. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withDefaultOptions, optionArgs, takeOption, needsHistoryMessage } from "../../commands/pulumi-args.ts";

const split = (text: string): string[] => text.split(" ").filter(Boolean);

test("the summary stays on the screen, and the user's own options take precedence", () => {
  const cases: [string, string][] = [
    ["up", "up --suppress-outputs"],
    ["-C /a preview --diff", "-C /a preview --suppress-outputs --diff"],
    ["--stack prod refresh --yes", "--stack prod refresh --suppress-outputs --run-program --yes"],
    ["refresh --run-program=false", "refresh --suppress-outputs --run-program=false"],
    ["-Q refresh", "-Q refresh --suppress-outputs --run-program"],
    ["-v 3 refresh", "-v 3 refresh --suppress-outputs --run-program"],
    ["refresh -m --run-program", "refresh --suppress-outputs --run-program -m --run-program"],
    ["up -yj", "up -yj"],
    ["up --json=false", "up --suppress-outputs --json=false"],
    ["refresh --json", "refresh --run-program --json"],
    ["up --suppress-outputs=false", "up --suppress-outputs --suppress-outputs=false"],
    ["preview --json", "preview --json"],
    ["stack output --json", "stack output --json"],
    ["login file:///a", "login file:///a"],
    ["", ""],
  ];
  for (const [words, wanted] of cases) assert.deepEqual(withDefaultOptions(split(words)), split(wanted));
  assert.deepEqual(withDefaultOptions(["up"], "retire m-3"), ["up", "--suppress-outputs", "--message", "retire m-3"]);
});

test("an update gets a generated message unless the user gives one", () => {
  for (const words of ["up", "-s prod up --yes", "update"]) assert.ok(needsHistoryMessage(split(words)), words);
  for (const words of ["up -m x", "up -ymx", "up --message=x", "preview", "stack select up"])
    assert.ok(!needsHistoryMessage(split(words)), words);
  for (const words of [
    "up -s prod",
    "up -ys prod",
    "up --stack=prod",
    "up -sprod",
    "-s=prod up",
    "-s a up --stack prod",
  ])
    assert.deepEqual(optionArgs(split(words), "stack"), ["--stack", "prod"], words);
  for (const words of ["up", "up -m -sprod", "config set key -- -sprod"])
    assert.deepEqual(optionArgs(split(words), "stack"), [], words);
});

test("an option is removed in every spelling, and the other arguments stay as typed", () => {
  const cases: [words: string, rest: string, value?: string][] = [
    ["-C a up --cwd=b -y", "up -y", "b"],
    ["up -yC a -f", "up -y -f", "a"],
    ["up -yC=a", "up -y", "a"],
    ["up --cwd", "up", ""],
    ["whoami -v -C a", "whoami -v", "a"],
    ["config cp -dCanary", "config cp -dCanary"],
    ["up -mCleanup -- -C a", "up -mCleanup -- -C a"],
  ];
  for (const [words, rest, value] of cases)
    assert.deepEqual(takeOption(split(words), "cwd"), { value, rest: split(rest) }, words);
});
