/** A page never splits a command, a path or a name, because administrators copy them. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { labelledItems, pageColumns } from "../../../providers/engine/pages/layout.ts";
import { fc } from "../../support/fast-check.ts";

const label = "left to you";
const anyWord = fc.stringMatching(/^[a-z0-9][a-z0-9./:-]{0,90}$/);
const command = fc.array(anyWord, { minLength: 1, maxLength: 9 }).map((words) => `\`${words.join(" ")}\``);
const item = fc.array(fc.oneof({ weight: 4, arbitrary: anyWord }, { weight: 1, arbitrary: command }), {
  minLength: 1,
  maxLength: 30,
});

describe("a list on a page", () => {
  it("keeps each name, path and command in one piece, on lines that fit the screen", () => {
    fc.assert(
      fc.property(fc.array(item, { minLength: 1, maxLength: 4 }), (items) => {
        const lines = labelledItems(
          label,
          items.map((pieces) => pieces.join(" ")),
        );
        const all = new Set(items.flat());
        const texts = lines.join("\n").replace(label, "").split("\n");
        const shown = texts.flatMap((line) => line.match(/`[^`]*`|\S+/g) ?? []);
        assert.deepEqual(shown, items.flat());
        for (const line of lines) assert.ok(line.length <= pageColumns || all.has(line.trim()), line);
      }),
      { numRuns: 300, seed: 20261224 },
    );
  });
  it("moves a command below the label if it does not fit beside it", () =>
    assert.deepEqual(labelledItems(label, [`\`${"x".repeat(60)}\` on master-0`]), [
      `    ${label}`,
      `             \`${"x".repeat(60)}\``,
      "                    on master-0",
    ]));
});
