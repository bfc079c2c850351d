import assert from "node:assert/strict";
import { test } from "node:test";
import { Failed } from "../../tools/command.ts";
import { firstThatWorks } from "../../tools/fallback.ts";
import { MissingRequirement } from "../../tools/requirements.ts";

const fails = (error: Error) => () => Promise.reject<string>(error);

test("tries each method in order until one works", async () => {
  const [works, never] = [() => Promise.resolve("it"), fails(new Error("asked in vain"))];
  assert.equal(await firstThatWorks("it", [fails(new Failed("no network")), works, never]), "it");
});

test("throws the last failure, and throws immediately an error that no other method would fix", async () => {
  const [first, last, missing] = [
    new Failed("first"),
    new Failed("last"),
    new MissingRequirement("Go is not installed"),
  ];
  await assert.rejects(firstThatWorks("it", [fails(first), fails(last)]), last);
  await assert.rejects(firstThatWorks("it", [fails(missing), fails(last)]), missing);
});
