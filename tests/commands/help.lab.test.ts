/** Tests the help of the commands that are passed on to pulumi. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { helpByName, pulumiCommandHelp } from "../../commands/help-texts.ts";
import { pulumiVerbs, refusePulumiMistakes } from "../../commands/mistakes.ts";
import { queryPulumi } from "../../tools/engine.ts";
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

test("every command and option of the real pulumi is passed on", async () => {
  const completions = async (...words: string[]): Promise<string[]> =>
    (await queryPulumi(["__complete", ...words])).match(/^[\w-]+/gm) ?? [];
  assert.deepEqual(
    (await completions("")).filter((verb) => !pulumiVerbs.includes(verb)),
    [],
  );
  const subcommands = (await completions("stack", "")).map((name) => `stack ${name}`);
  for (const command of [...Object.keys(pulumiCommandHelp), "config", ...subcommands]) {
    const options = await completions(...command.split(" "), "--");
    assert.ok(options.includes("--color"), command);
    for (const option of options) refusePulumiMistakes([...command.split(" "), option]);
  }
});
