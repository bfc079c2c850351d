import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { alignLines } from "../../../providers/formats/text/align-lines.ts";
import { fc } from "../../support/fast-check.ts";

const align = (before: string, after: string, ...gaps: number[]): string =>
  alignLines(Array.from(before), Array.from(after), new Set(gaps))
    .map((at) => at ?? "-")
    .join("");

/** Checks that every matched pair has equal lines, and that both indexes increase. */
function isValidAlignment(
  before: readonly string[],
  after: readonly string[],
  aligned: readonly (number | undefined)[],
): boolean {
  const pairs = [...aligned.entries()].filter(([, at]) => at !== undefined) as [number, number][];
  return (
    aligned.length === before.length &&
    pairs.every(([i, j], n) => before[i] === after[j] && (n === 0 || j > (pairs[n - 1]?.[1] ?? 0)))
  );
}

describe("alignLines", () => {
  const cases: [string, string, string][] = [
    ["", "abc", ""],
    ["abc", "", "---"],
    ["abc", "abc", "012"],
    ["abc", "xaybzc", "135"],
    ["axb", "ab", "0-1"],
    ["..x", "....x", "234"],
    ["x..", "x....", "012"],
    ["x..y", "x....y", "0125"],
  ];
  for (const [before, after, expected] of cases)
    it(`finds ${before} in ${after}`, () => assert.equal(align(before, after), expected));

  it("does not prefer adjacent lines across a gap", () => {
    assert.equal(align("x....y", "x.......y", 1), "015678");
    assert.equal(align("x....y", "x.......y", 3), "012378");
  });

  it("matches as many lines as possible", () => {
    const lines = fc.array(fc.constantFrom("a", "b", "c", ""), { maxLength: 12 });
    const common = (a: readonly string[], b: readonly string[]): number => {
      const [first, ...rest] = a;
      if (first === undefined || b.length === 0) return 0;
      const at = b.indexOf(first);
      return Math.max(common(rest, b), at < 0 ? 0 : 1 + common(rest, b.slice(at + 1)));
    };
    fc.assert(
      fc.property(lines, lines, (before, after) => {
        const aligned = alignLines(before, after);
        assert.ok(isValidAlignment(before, after, aligned));
        assert.equal(aligned.filter((at) => at !== undefined).length, common(before, after));
      }),
    );
  });

  const many = Array.from({ length: 20_000 }, (_, at) => (at % 4 === 0 ? "" : `line ${at}`));
  const moved = ["new", ...many.slice(1, 9_000), "new", ...many.slice(9_007, -1), "newer"];
  it("handles two texts of 20,000 lines", () => {
    const aligned = alignLines(many, moved);
    assert.ok(isValidAlignment(many, moved, aligned));
    assert.equal(aligned.filter((at) => at === undefined).length, 9);
    assert.deepEqual(aligned.slice(0, 3), [undefined, 1, 2]);
    assert.deepEqual(aligned.slice(8_999, 9_008), [8_999, ...Array<undefined>(7), 9_001]);
    assert.deepEqual(
      alignLines(
        many.map((each) => `${each}!`),
        many,
      ),
      many.map(() => undefined),
    );
  });

  it("finds the lines among thousands of new ones, and a line that has moved is unmatched", () => {
    const lines = many.slice(0, 3000).filter(Boolean);
    const later = [...lines.slice(1), ...lines.slice(0, 1)].flatMap((line) => [`new ${line}`, line]);
    const expected = lines.map((_line, at) => (at === 0 ? undefined : 2 * at - 1));
    assert.deepEqual(alignLines(lines, later), expected);
  });
});
