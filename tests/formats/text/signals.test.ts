import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { cleanupOnExit } from "../../../providers/formats/text/shell-cleanup.ts";
import { waitForFile } from "../../remote/until.ts";

const signalsFolder = mkdtempSync(join(tmpdir(), "signals-"));
after(() => rmSync(signalsFolder, { recursive: true }));

/** Returns shell code that reports reaching this point, and waits until the test lets it continue. */
const pauseAt = (name: string): string => `: >${name}; until [ -e ${name}-on ]; do sleep 0.05; done`;

interface ScriptEnd {
  readonly code: number | null;
  /** Whether the file that the cleanup should have removed still exists. */
  readonly left: boolean;
}

/** Runs a script that gets the signal `first` during its work, or exits normally, and gets a signal during cleanup. */
async function runWithSignals(shell: string, first?: NodeJS.Signals): Promise<ScriptEnd> {
  const cwd = mkdtempSync(join(signalsFolder, "run-"));
  const at = (name: string): string => join(cwd, name);
  writeFileSync(at("mark"), "");
  const script = `${cleanupOnExit(`${pauseAt("clearing")}; rm mark`)}; ${pauseAt("working")}; exit 3`;
  // The script gets its own process group, as it does under `timeout`.
  const child = spawn(shell, ["-c", script], { cwd, detached: true, stdio: "ignore" });
  const closed = new Promise<number | null>((resolve) => child.once("close", resolve));
  const group = -(child.pid ?? assert.fail("it did not start"));
  await waitForFile(at("working"));
  if (first === undefined) writeFileSync(at("working-on"), "");
  else process.kill(group, first);
  await waitForFile(at("clearing"));
  process.kill(group, "SIGTERM");
  writeFileSync(at("clearing-on"), "");
  return { code: await closed, left: existsSync(at("mark")) };
}

describe("the cleanup is not interrupted by a second signal", () => {
  for (const shell of ["dash", "bash"]) {
    it(`${shell}, stopped by TERM`, async () =>
      assert.deepEqual(await runWithSignals(shell, "SIGTERM"), { code: 143, left: false }));
    it(`${shell}, stopped by HUP`, async () =>
      assert.deepEqual(await runWithSignals(shell, "SIGHUP"), { code: 129, left: false }));
    it(`${shell}, exiting normally`, async () =>
      assert.deepEqual(await runWithSignals(shell), { code: 3, left: false }));
  }
});
