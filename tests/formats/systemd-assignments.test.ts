/** Tests that an `EnvironmentFile` is parsed in the same way as systemd parses it. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { appendItem, dropItems } from "../../providers/formats/shell-assignments.ts";
import { systemdAssignment } from "../../providers/formats/systemd-assignments.ts";

const values: readonly (readonly [text: string, value: string | undefined])[] = [
  ["KEY=a,b\n", "a,b"],
  ["  KEY = a,b  \r\n", "a,b"],
  ["KEY=\"a,b\"\nKEY='c'", "c"],
  ["KEY=a\nexport KEY=b\n", "a"],
  ["KEY=a\n;KEY=b\n #KEY=c\n", "a"],
  ["; don't (really) edit\nif in doubt, don't\nKEY=a\n", "a"],
  ["KEY=$OTHER # no comment\n", "$OTHER # no comment"],
  ["KEY=a\nOTHER='x\nKEY=b'\n", "a"],
  ["KEY=a\nOTHER=x\\\nKEY=b\n", "a"],
  ["KEY=a\n# goes on \\\nKEY=b\n", "a"],
  ["OTHER=it's\nKEY=a\n", "a"],
  ["KEY=\n", ""],
  ["KEYS=a\nKEY\n", undefined],
];
for (const [text, value] of values)
  it(`${JSON.stringify(text)} sets ${String(value)}`, () => assert.equal(systemdAssignment(text, "KEY")?.value, value));

it("only the value changes when items are added or removed", () => {
  const text = '; a note\r\nKEY = "a,b" \r\nOTHER=b\r\n';
  const assignment = systemdAssignment(text, "KEY");
  assert.ok(assignment);
  assert.equal(dropItems(text, assignment, (item) => item === "b").text, text.replace("a,b", "a"));
  assert.equal(appendItem(text, assignment, "c"), text.replace("a,b", "a,b,c"));
});

for (const value of ["a,\\\nb", '"a', "'a'b"])
  it(`the value ${JSON.stringify(value)} is refused with its line number`, () =>
    assert.throws(
      () => systemdAssignment(`A=1\nKEY=${value}\n`, "KEY"),
      /^Refusal: line 2: Could not determine the value that systemd reads for KEY/,
    ));

it("[slow] a file of the maximum size is read to its end", () => {
  for (const filling of ["\\x", '"a" ', "# a\n", " ", "a"])
    assert.equal(systemdAssignment(`OTHER=${filling.repeat(2 ** 22 / filling.length)}\nKEY=a\n`, "KEY")?.value, "a");
});
