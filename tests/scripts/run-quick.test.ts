/** Tests that the runner of `npm test` fails unless every test ran and passed. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { TestSelection } from "../../scripts/testing/selection.ts";
import { slowTag } from "../../scripts/testing/tiers.ts";

const folder = mkdtempSync(join(tmpdir(), "run-quick-"));
after(() => rmSync(folder, { recursive: true }));

function writeFile(name: string, code: string): string {
  writeFileSync(join(folder, name), `import { test } from "node:test";\n${code}`);
  return join(folder, name);
}

/** Runs each selection in turn, and returns the runner's output. */
function outputOfRuns(selections: readonly TestSelection[]): string {
  const runner = writeFile(
    "runner.mjs",
    `import { runQuickTests } from ${JSON.stringify(import.meta.resolve("../../scripts/testing/run-quick.ts"))};
process.stderr.write = process.stdout.write.bind(process.stdout);
for (const selection of ${JSON.stringify(selections)}) console.log("success:", await runQuickTests(selection));`,
  );
  // Node refuses to start a test run inside a test process, which it detects by this variable.
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
  const { stdout, stderr } = spawnSync(process.execPath, [runner], { env, encoding: "utf8" });
  return stdout + stderr;
}

test("a file that cannot be loaded, or a skipped test, fails the run", () => {
  const passes = writeFile("passes.mjs", 'test("passes", () => {});');
  const throws = writeFile("throws.mjs", 'throw new Error("not loaded");');
  const skips = writeFile("skips.mjs", 'test("skips", { skip: true }, () => {});');
  const output = outputOfRuns([[passes], [passes, throws], [passes, skips]].map((files) => ({ files })));
  assert.deepEqual(output.match(/^success: .*/gm), ["success: true", "success: false", "success: false"], output);
});

test("[slow] a title selects tests in several files, and in a suite that is declared asynchronously", () => {
  const tests = 'test("wanted", () => {}); test("fails", () => { throw new Error("not selected"); });';
  const files = [
    writeFile("plain.mjs", tests),
    writeFile("later.mjs", `test.suite("later", async () => { await import("node:zlib"); ${tests} });`),
  ];
  assert.match(outputOfRuns([{ files, title: "wanted" }]), /^(?=[^]*^success: true$)[^]*\b2 tests passed/m);
});

test("a test that is tagged as slow is left out only on request, and a failure is shown before the report", () => {
  const tagged = `test("${slowTag} fails", () => { throw new Error("it ran"); });`;
  const files = [writeFile("tagged.mjs", `test.suite("suite", () => { test("passes", () => {}); ${tagged} });`)];
  const [quick = "", whole = ""] = outputOfRuns([{ files, withoutSlow: true }, { files }]).split(/^success: true$/m);
  assert.match(quick, /running 1 test file …[^]*left to CI[^]*\b1 tests passed/);
  assert.match(whole, /FAILED: \S+ fails$[^]*it ran[^]*^success: false$/m);
});
