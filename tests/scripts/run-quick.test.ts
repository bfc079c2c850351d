/** Tests that the runner of `npm test` fails unless every test ran and passed. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";

const folder = mkdtempSync(join(tmpdir(), "run-quick-"));
after(() => rmSync(folder, { recursive: true }));

function writeFile(name: string, code: string): string {
  writeFileSync(join(folder, name), `import { test } from "node:test";\n${code}`);
  return join(folder, name);
}

test("a file that cannot be loaded, or a skipped test, fails the run", () => {
  const passes = writeFile("passes.mjs", 'test("passes", () => {});');
  const throws = writeFile("throws.mjs", 'throw new Error("not loaded");');
  const skips = writeFile("skips.mjs", 'test("skips", { skip: true }, () => {});');
  const runner = writeFile(
    "runner.mjs",
    `import { runQuickTests } from ${JSON.stringify(import.meta.resolve("../../scripts/testing/run-quick.ts"))};
for (const files of ${JSON.stringify([[passes], [passes, throws], [passes, skips]])})
  console.log("success:", await runQuickTests({ files }));`,
  );
  // Node refuses to start a test run inside a test process, which it detects by this variable.
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
  const { stdout, stderr } = spawnSync(process.execPath, [runner], { env, encoding: "utf8" });
  assert.deepEqual(stdout.match(/^success: .*/gm), ["success: true", "success: false", "success: false"], stderr);
});
