/** Tests the program's entry point, loaded as Pulumi loads it. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";

const startRoot = join(import.meta.dirname, "../..");

test("reports a Node.js version that is too old, with the fix and without a stack trace", () => {
  const script = `Object.defineProperty(process, "versions", { value: { ...process.versions, node: "20.19.2" } });
    const { default: program } = await import("./start.mjs");
    await program().catch((error) => console.log(error.constructor.name, error.message));`;
  const { stdout } = spawnSync(process.execPath, ["--input-type=module", "-e", script], {
    cwd: startRoot,
    encoding: "utf8",
  });
  assert.match(
    stdout,
    /^RunError Node 20\.19\.2 is first on PATH, but this program needs 22\.18 or newer\. Nothing was changed\.\nRun `npm run /,
  );
});
