/** Tests the help of the commands that are passed on to pulumi. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { helpByName, pulumiCommandHelp } from "../../commands/help-texts.ts";
import { assertHelpEnding, cliOutput } from "./help.ts";

for (const [name, help] of Object.entries(helpByName).filter(([name]) => name in pulumiCommandHelp))
  test(`${name} --help ends with an example and the path of its page`, () =>
    // pulumi parses the example's options before it prints help, and rejects unknown ones.
    assertHelpEnding([...name.split(" "), ...(name === "up" ? [] : help.example.split(" "))], help));

test("pulumi's own help for a command comes first", () =>
  assert.match(cliOutput("-s", "prod", "up", "-h").lines.join("\n"), /--skip-preview[^]*\n {2}--approved /));

test("`help up` is `up --help`", () => assert.deepEqual(cliOutput("help", "up"), cliOutput("up", "--help")));

for (const name of ["constructor", "toString"])
  test(`${name} is an unknown command, reported without a stack trace`, () => {
    const { status, lines } = cliOutput(name);
    assert.match(lines.join("\n"), new RegExp(`unknown command "${name}"`));
    assert.doesNotMatch(lines.join("\n"), /^\s+at /m);
    assert.notEqual(status, 0);
  });
