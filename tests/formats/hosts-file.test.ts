import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type HostsEntry,
  parseHostsEntries,
  withRestoredEntries,
  withoutEntries,
} from "../../providers/formats/hosts-file.ts";
import { fc } from "../support/fast-check.ts";
import { samples } from "../support/samples.ts";

const isOf =
  (host: string) =>
  ({ names }: HostsEntry): boolean =>
    names.every((name) => name === host);
const without = (text: string, host: string): string =>
  withoutEntries(text, parseHostsEntries(text).filter(isOf(host)));

describe("parsing", () => {
  it("accepts tabs, indentation, comments, CRLF and IPv6", () =>
    assert.deepEqual(parseHostsEntries("# 10.0.0.9 old\r\n \t10.0.0.1\ta  b#c\r\n\nfd00::1 a # x\n10.0.0.2 z"), [
      { line: 2, address: "10.0.0.1", names: ["a", "b"] },
      { line: 4, address: "fd00::1", names: ["a"] },
      { line: 5, address: "10.0.0.2", names: ["z"] },
    ]));

  for (const [what, text] of Object.entries({
    "an address alone": "10.0.0.1\n",
    "a name in front": "a 10.0.0.1\n",
    "a byte order mark, which a deletion would remove": "\uFEFF10.0.0.1 a\n",
    "lines that end with a carriage return alone": "10.0.0.1 a # old\r10.0.0.2 b\r",
    "UTF-16": Buffer.from("10.0.0.1 a\n", "utf16le").toString("latin1"),
  }))
    it(`finds no entry in ${what}`, () => assert.deepEqual(parseHostsEntries(text), []));
});

it("a deletion keeps every other byte", () =>
  assert.equal(without("# é\r\n10.0.0.1 a\r\n10.0.0.1 a b\n\n10.0.0.3 a", "a"), "# é\r\n10.0.0.1 a b\n\n"));

describe("restoring", () => {
  const line = fc.constantFrom(
    "10.0.0.1 a",
    "fd00::1\ta # x",
    "10.0.0.2 b",
    "10.0.0.3 c",
    "10.0.0.1 a c",
    "",
    "# note",
  );
  const file = fc
    .tuple(fc.array(line, { maxLength: 12 }), fc.constantFrom("\n", "\r\n"), fc.boolean())
    .map(([lines, end, isEnded]) => lines.join(end) + (isEnded ? end : ""));

  it("restores the original bytes, even after two retirements and returns in either order", () =>
    fc.assert(
      fc.property(file, fc.boolean(), (original, isReversed) => {
        const first = without(original, "a");
        assert.equal(withRestoredEntries(first, [original], isOf("a")), original);
        let text = without(first, "b");
        const copies = [first, original];
        for (const host of isReversed ? ["b", "a"] : ["a", "b"]) text = withRestoredEntries(text, copies, isOf(host));
        assert.equal(text, original);
      }),
      { seed: 1, numRuns: samples(2000) },
    ));

  it("puts the line after its former neighbor in a file that was edited in the meantime", () =>
    assert.equal(
      withRestoredEntries(
        "# new\n10.0.0.9 x\n10.0.0.2 b\n10.0.0.3 c",
        ["10.0.0.2 b\n10.0.0.8 y\n10.0.0.1 a\n10.0.0.3 c\n"],
        isOf("a"),
      ),
      "# new\n10.0.0.9 x\n10.0.0.2 b\n10.0.0.1 a\n10.0.0.3 c",
    ));

  it("adds a missing final newline before it appends a line", () =>
    assert.equal(
      withRestoredEntries("10.0.0.2 b", ["10.0.0.2 b\n10.0.0.1 a\n"], isOf("a")),
      "10.0.0.2 b\n10.0.0.1 a\n",
    ));

  it("adds nothing if a new entry for that name was added in the meantime", () => {
    for (const text of ["10.0.0.1   a\n", "10.0.0.7 A\n"])
      assert.equal(withRestoredEntries(text, ["10.0.0.1 a\n"], isOf("a")), text);
  });

  it("[slow] handles a file of 100,000 lines", () => {
    const lines = Array.from({ length: 100_000 }, (_, n) => `0.0.0.0 ad${n}.example.net\n`);
    const original = lines.toSpliced(70_000, 0, "10.0.0.1 a\n").join("");
    assert.ok(withRestoredEntries(without(original, "a"), [original], isOf("a")) === original);
  });
});
