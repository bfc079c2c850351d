import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { backupCommandOptions } from "../../commands/backup.ts";
import { doctorOptions } from "../../commands/doctor.ts";
import { drillOptions } from "../../commands/drill.ts";
import { helpByName, helpOfPulumi } from "../../commands/help.ts";
import { lockOptions } from "../../commands/lock.ts";
import { planOptions } from "../../commands/plan.ts";
import { recordOptions } from "../../commands/record.ts";
import { restoreOptions } from "../../commands/restore.ts";
import { runCli } from "./cli.ts";

const root = join(import.meta.dirname, "../..");

function cliSays(...words: readonly string[]): { status: number | null; lines: string[] } {
  const { status, stdout, stderr } = runCli(words);
  return { status, lines: (stdout + stderr).trimEnd().split("\n") };
}

for (const [name, { example, manual }] of Object.entries(helpByName))
  test(`${name} --help ends with an example and the path of its page`, () => {
    // pulumi reads the example's options before it helps, and refuses one that it does not know
    const words = name in helpOfPulumi && name !== "up" ? example.split(" ") : [];
    const { status, lines } = cliSays(...name.split(" "), ...words, "--help");
    assert.equal(status, 0, lines.join("\n"));
    assert.match(lines.at(-3) ?? "", /^example: np/);
    assert.ok(lines.at(-3)?.endsWith(` ${example}`), lines.at(-3));
    assert.ok(lines.at(-1)?.endsWith(` in ${join(root, manual.page)}`), lines.at(-1));
  });

test("pulumi's own help of a command comes first", () =>
  assert.match(cliSays("-s", "prod", "up", "-h").lines.join("\n"), /--skip-preview[^]*\n {2}--approved /));

test("`help` lists every command, and takes the name of one", () => {
  const { lines } = cliSays("help");
  for (const name of Object.keys(helpByName))
    assert.ok(
      lines.some((line) => line.startsWith(`  ${name} `)),
      name,
    );
  assert.deepEqual(cliSays("help", "lock"), cliSays("lock", "--help"));
  assert.deepEqual(cliSays("help", "up"), cliSays("up", "--help"));
});

test("the commands take their examples", () => {
  const readers = {
    ...{ doctor: doctorOptions, plan: planOptions, record: recordOptions, backup: backupCommandOptions },
    ...{ drill: drillOptions, restore: restoreOptions, lock: lockOptions },
  };
  for (const name of Object.keys(readers) as (keyof typeof readers)[])
    assert.doesNotThrow(() => readers[name](helpByName[name].example.split(" ")), name);
});

test("a command's refusal ends with the place in the manual: its own for a wrong use, else that of the reason", () => {
  for (const [words, end] of [
    [["lock", "open"], `More under "Who holds the lock?" in ${join(root, "docs/team.md")}`],
    [["up", "--approved"], `More in ${join(root, "docs/steps.md")}`],
    [["lock", "show", "--config-file", join(root, "no-such.yaml")], `More in ${join(root, "docs/configure.md")}`],
  ] as const) {
    const { status, lines } = cliSays(...words);
    assert.deepEqual([status, lines.at(-1)], [1, end]);
  }
});
