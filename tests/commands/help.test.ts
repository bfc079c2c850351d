import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { backupCommandOptions } from "../../commands/backup.ts";
import { helpByName, isOwnCommand, pulumiCommandHelp } from "../../commands/help-texts.ts";
import { parseCommandLine } from "../../commands/options.ts";
import { recordOptions } from "../../commands/record.ts";
import { recoverOptions } from "../../commands/recover.ts";
import { restoreOptions } from "../../commands/restore.ts";
import { ownValue } from "../../providers/formats/collections.ts";
import { codeFolder } from "../../providers/formats/text/own-command.ts";
import { assertHelpEnding, cliOutput } from "./help.ts";

for (const [name, help] of Object.entries(helpByName).filter(([name]) => !(name in pulumiCommandHelp)))
  test(`${name} --help ends with an example and the path of its page`, () => assertHelpEnding(name.split(" "), help));

test("`help` lists every command, and accepts a command's name", () => {
  const { lines } = cliOutput("help");
  for (const name of Object.keys(helpByName))
    assert.ok(
      lines.some((line) => line.startsWith(`  ${name} `)),
      name,
    );
  assert.deepEqual(cliOutput("help", "lock"), cliOutput("lock", "--help"));
});

test("each command accepts the arguments of its example", () => {
  const readers = {
    record: recordOptions,
    backup: backupCommandOptions,
    restore: restoreOptions,
    recover: recoverOptions,
  };
  for (const name of Object.keys(helpByName).filter(isOwnCommand)) {
    const args = helpByName[name].example.split(" ");
    assert.doesNotThrow(
      () => ownValue<(args: string[]) => unknown>(readers, name)?.(args) ?? parseCommandLine(name, args),
      name,
    );
  }
});

test("[slow] a refusal links to the command's page for a usage error, and otherwise to the page about its reason", () => {
  for (const [words, end] of [
    [["lock", "open"], `  See ${join(codeFolder, "docs/teams.md#the-lock")}`],
    [["up", "--approved"], `  See ${join(codeFolder, "docs/retire.md")}`],
    [
      ["lock", "show", "--config-file", join(codeFolder, "package.json")],
      `  See ${join(codeFolder, "docs/reference/configuration.md")}`,
    ],
  ] as const) {
    const { status, lines } = cliOutput(...words);
    assert.deepEqual([status, lines.at(-1)], [1, end]);
  }
});
