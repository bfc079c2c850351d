import assert from "node:assert/strict";
import { test } from "node:test";
import { formatDuration } from "../../../providers/formats/text/duration.ts";

test("a measured duration is rounded before it is split into minutes, so it never shows 60 s", () => {
  assert.deepEqual(
    [0.44, 9.96, 59.4, 59.6, 164, 299.7].map((seconds) => formatDuration(seconds)),
    ["0.4 s", "10 s", "59 s", "1 min 0 s", "2 min 44 s", "5 min 0 s"],
  );
});

test("an estimate has one unit", () => {
  assert.deepEqual(
    [0, 95, 170].map((seconds) => formatDuration(seconds, "estimate")),
    ["1 s", "95 s", "3 min"],
  );
});
