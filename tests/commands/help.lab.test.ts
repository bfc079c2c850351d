/** Tests the help of the commands that are passed on to pulumi. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { helpByName, pulumiCommandHelp } from "../../commands/help-texts.ts";
import { assertHelpEnding, cliOutput } from "./help.ts";

for (const [name, help] of Object.entries(helpByName).filter(([name]) => name in pulumiCommandHelp))
  test(`${name} --help ends with an example and the path of its page`, () => {
    assertHelpEnding(name.split(" "), help);
    // pulumi parses the example's options before it prints its help, and rejects unknown ones.
    if (name !== "up") assert.equal(cliOutput(...`${name} ${help.example} --help --all-options`.split(" ")).status, 0);
  });

test("the help fits a screen, and pulumi's own help is an option", () => {
  const { lines } = cliOutput("-s", "prod", "up", "-h");
  assert.ok(lines.length <= 40 && lines.slice(0, -1).every(({ length }) => length <= 80), lines.join("\n"));
  assert.match(cliOutput("up", "--help", "--all-options").lines.join("\n"), /--skip-preview/);
});

test("`help up` is `up --help`", () => assert.deepEqual(cliOutput("help", "up"), cliOutput("up", "--help")));

for (const name of ["constructor", "toString"])
  test(`${name} is an unknown command, reported without a stack trace`, () => {
    const { status, lines } = cliOutput(name);
    assert.match(lines.join("\n"), new RegExp(`unknown command "${name}"`));
    assert.doesNotMatch(lines.join("\n"), /^\s+at /m);
    assert.notEqual(status, 0);
  });
