/**
 * Tests the shim that is stored in the state and loads our program into Pulumi's dynamic provider: from a checkout,
 * from an installed package, and when neither exists.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { shim } from "../providers/dynamic.ts";

const shimFolder = mkdtempSync(join(tmpdir(), "shim-"));
after(() => rmSync(shimFolder, { recursive: true, force: true }));

/**
 * A script that loads the shim as Pulumi's provider does, and prints the result. It keeps printing after its reader has
 * gone, and then reports how many writes failed.
 */
const provider = (type: string): string => `
  const Module = require("module");
  let failures = 0;
  process.on("uncaughtException", (error) => { failures += 1; process.stderr.write(error.message); });
  const loaded = new Module("", null);
  loaded.paths = [process.cwd() + "/node_modules"];
  loaded._compile(${JSON.stringify(shim(type))}, "");
  try { console.log("has " + loaded.exports.handler()); } catch (error) { console.log(error.message.split("\\n")[0]); }
  process.stdin.on("end", () => {
    process.stderr.write("nobody reads this");
    setTimeout(() => process.exit(failures === 0 ? 0 : 1), 400);
  }).resume();`;

/** Returns the script's output, and its exit status after its stdout was closed. */
async function runShim(where: string, type = "Preflight"): Promise<[string, number | null]> {
  const child = spawn(process.execPath, ["-e", provider(type)], { cwd: where, stdio: ["pipe", "pipe", "pipe"] });
  const ended = new Promise<number | null>((resolve) => child.on("close", resolve));
  const printed = await new Promise<string>((resolve) => child.stdout.once("data", (text) => resolve(String(text))));
  child.stdout.destroy();
  child.stderr.destroy();
  child.stdin.end();
  return [printed.trim(), await ended];
}

const projectWith = (name: string, path?: string): string => {
  const where = join(shimFolder, name);
  mkdirSync(where);
  if (path !== undefined) {
    mkdirSync(join(where, path, ".."), { recursive: true });
    writeFileSync(join(where, path), `exports.providers = { Preflight: "the provider of ${name}" };\n`);
  }
  return where;
};

it("loads the checkout's source", async () =>
  assert.deepEqual(await runShim(projectWith("checkout", "providers/runtime.ts")), [
    "has the provider of checkout",
    0,
  ]));

it("loads the installed package", async () => {
  const where = projectWith("package", "node_modules/openshift-masters/runtime.js");
  assert.deepEqual(await runShim(where), ["has the provider of package", 0]);
});

it("reports what is missing if neither exists, and stops printing once the engine is gone", async () => {
  const [printed, status] = await runShim(projectWith("neither"));
  assert.match(printed, /Cannot find module 'openshift-masters\/runtime'/);
  assert.equal(status, 0);
});

it("is small, and the same for every version of the provider's code", () => assert.ok(shim("Preflight").length < 400));
