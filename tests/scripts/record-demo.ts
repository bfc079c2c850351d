/**
 * Usage: `node tools/run.mjs tests/scripts/record-demo.ts`, as root. Records pulumi's output on the lab into
 * tests/fixtures/demo/, for demo.test.ts.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { workFolder } from "../../lab/cluster.ts";
import { labEnvironment, removeLab, startLab } from "../../lab/lab.ts";
import { commandLog, stackFiles } from "../../lab/stack.ts";
import { type ProgramRun, runProgram } from "../../scripts/demo/program.ts";

await startLab({ masters: 4 });
const [env, config] = [await labEnvironment(), readFileSync(stackFiles.config, "utf8")];
const up = ["up", "--yes", "--skip-preview"];

/** Runs pulumi with a configuration that lacks these masters. */
function runWithout(masters: readonly string[], args: readonly string[], fault = "") {
  const lines = config.split("\n").filter((line) => !masters.some((master) => line.includes(master)));
  writeFileSync(stackFiles.config, lines.join("\n"));
  return runProgram(args, { env: { ...env, OPENSHIFT_MASTERS_FAULT: fault }, log: commandLog });
}

function save(name: string, succeeds: boolean, { code, output }: ProgramRun): void {
  assert.equal(code === 0, succeeds, output);
  const file = join(import.meta.dirname, "../fixtures/demo", `${name}.txt`);
  writeFileSync(file, output.replaceAll(dirname(workFolder), "/srv/master"));
}

try {
  await runWithout([], ["stack", "init", "lab"]);
  save("adopt", true, await runWithout([], up));
  save("refused", false, await runWithout(["master-2", "master-3"], ["preview"]));
  save("preview-diff", true, await runWithout(["master-3"], ["preview", "--diff"]));
  save("up-failed", false, await runWithout(["master-3"], up, "StaticPods:disable-manifest:before:fail"));
} finally {
  await removeLab();
}
