import assert from "node:assert/strict";
import { join } from "node:path";
import { codeFolder } from "../../providers/formats/text/own-command.ts";
import { runCli } from "./cli.ts";

export function cliOutput(...args: readonly string[]): { status: number | null; lines: string[] } {
  const { status, stdout, stderr } = runCli(args);
  return { status, lines: (stdout + stderr).trimEnd().split("\n") };
}

export function assertHelpEnding(
  args: readonly string[],
  { example, manual }: { example: string; manual: string },
): void {
  const { status, lines } = cliOutput(...args, "--help");
  assert.equal(status, 0, lines.join("\n"));
  // A long example is continued with backslashes.
  const [heading, command = ""] = lines
    .join("\n")
    .replaceAll(/\\\n +/g, "")
    .split("\n")
    .slice(-4);
  assert.equal(heading, "Example:");
  assert.match(command, /^ {2}np/);
  assert.ok(command.endsWith(` ${example}`), command);
  assert.equal(lines.at(-1), `See ${join(codeFolder, manual)}`);
}
