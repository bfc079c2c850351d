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
  { example, manual }: { example: string; manual: { page: string } },
): void {
  const { status, lines } = cliOutput(...args, "--help");
  assert.equal(status, 0, lines.join("\n"));
  assert.match(lines.at(-3) ?? "", /^example: np/);
  assert.ok(lines.at(-3)?.endsWith(` ${example}`), lines.at(-3));
  assert.ok(lines.at(-1)?.endsWith(` in ${join(codeFolder, manual.page)}`), lines.at(-1));
}
