/** Tests the preload script with the real Pulumi SDK, in separate processes. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

const checkout = join(import.meta.dirname, "../..");
const preloaded = ["--require", join(checkout, "tools/quicker-sdk.cjs")];

function runNode(args: readonly string[], cwd = checkout): { stdout: string; stderr: string } {
  const env = { ...process.env, NODE_OPTIONS: "", PULUMI_NODEJS_TYPESCRIPT: "true" };
  return spawnSync(process.execPath, args, { cwd, env, encoding: "utf8" });
}

/** Evaluates an expression in a process that has loaded the SDK as `pulumi`. */
function withSdk(options: readonly string[], expression: string): unknown {
  const script = `const pulumi = require("@pulumi/pulumi");
    Promise.resolve(${expression}).then((value) => console.log(JSON.stringify(value)));`;
  const { stdout, stderr } = runNode([...options, "-e", script]);
  assert.doesNotMatch(stderr, /does not support/);
  return JSON.parse(stdout);
}

test("[slow] with the preload script, the SDK loads neither TypeScript nor npm, and has the same exports", () => {
  const expression = `({
    heavy: ["typescript", "@npmcli/arborist"].filter((name) =>
      Object.keys(require.cache).some((path) => path.includes("/" + name + "/"))),
    names: Object.keys(pulumi.runtime).sort(),
  })`;
  const plain = withSdk([], expression) as { heavy: string[]; names: string[] };
  assert.deepEqual(plain.heavy, ["typescript", "@npmcli/arborist"]);
  assert.deepEqual(withSdk(preloaded, expression), { heavy: [], names: plain.names });
});

test("[slow] functions can still be serialized", () =>
  assert.match(
    String(withSdk(preloaded, "pulumi.runtime.serializeFunction(() => 6 * 7).then(({ text }) => text)")),
    /exports\.handler = [^]*\(\) => 6 \* 7/,
  ));

test("an SDK with other imports keeps its exports, and causes a warning", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "sdk-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const runtime = join(folder, "@pulumi/pulumi/runtime");
  mkdirSync(join(runtime, "closure"), { recursive: true });
  writeFileSync(join(runtime, "closure/codePaths.js"), 'exports.added = "kept";');
  writeFileSync(join(runtime, "index.js"), 'console.log(require("./closure/codePaths").added);');
  const { stdout, stderr } = runNode([...preloaded, runtime]);
  assert.equal(stdout, "kept\n");
  assert.match(stderr, /does not support this version of @pulumi\/pulumi/);
});

test("the variable with which the SDK enables ts-node is removed, but only in the checkout", () => {
  const variable = 'process.env["PULUMI_NODEJS_TYPESCRIPT"]';
  assert.ok(readFileSync(join(checkout, "node_modules/@pulumi/pulumi/cmd/run/run.js"), "utf8").includes(variable));
  const values = [checkout, tmpdir()].map((cwd) => runNode([...preloaded, "-p", variable], cwd).stdout);
  assert.deepEqual(values, ["undefined\n", "true\n"]);
});
