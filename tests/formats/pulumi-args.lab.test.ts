/** Compares the parser with the real CLI. The CLI runs outside a project, so it only parses its arguments. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { PulumiArgs } from "../../providers/formats/pulumi-args.ts";
import { pulumiProgram } from "../../tools/engine.ts";

const { program: pulumiPath, env } = await pulumiProgram();
const cwd = mkdtempSync(join(tmpdir(), "pulumi-args-"));
after(() => rmSync(cwd, { recursive: true }));

function stdoutOf(args: readonly string[]): string {
  const hiddenOptions = { PULUMI_EXPERIMENTAL: "1", PULUMI_DEBUG_COMMANDS: "1" };
  const local = { PULUMI_HOME: cwd, PULUMI_BACKEND_URL: `file://${cwd}` };
  return spawnSync(pulumiPath, args, { cwd, env: { ...env, ...hiddenOptions, ...local }, encoding: "utf8" }).stdout;
}

for (const verb of ["up", "preview", "refresh", "destroy"])
  test(`the parser knows the letter of each option of ${verb}, and whether it takes a value`, () => {
    const listed = [...stdoutOf([verb, "--help"]).matchAll(/^ {2}(?:(-\w),| {3}) --([\w-]+)(?: (\S+))? {2}/gm)];
    assert.ok(listed.length > 30, "options are not found");
    // With the options `--remote-*`, the program does not run on this machine.
    const misread = listed.flatMap(([, letter, name = "", type]) => {
      if (name.startsWith("remote-")) return [];
      const expected = type === undefined || type === "false" || type.includes("[=") ? "true" : "next";
      const spellings = [`--${name}`, ...(letter === undefined ? [] : [letter])];
      return spellings.filter((option) => new PulumiArgs([verb, option, "next"]).value(name) !== expected);
    });
    assert.deepEqual(misread, []);
  });

for (const words of [
  "-Q refresh -h",
  "-v 3 refresh -yfh",
  "-Qv3 --color never pre --help=T",
  "-s refresh update -rh=1",
  "dn -h=false -h",
  "up -h --help=false",
  "up -ymh",
  "up -ym -h",
])
  test(`pulumi and the parser agree on whose help \`${words}\` requests`, () => {
    const args = new PulumiArgs(words.split(" "));
    const shown = /^Usage:\n {2}pulumi (\w+)/m.exec(stdoutOf(words.split(" ")))?.[1];
    assert.equal(args.isOn("help") ? args.verb : undefined, shown);
  });
