/** Tests the preload script with the real Pulumi SDK, in separate processes. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";

const checkout = join(import.meta.dirname, "../..");
const preloaded = ["--require", join(checkout, "tools/quicker-sdk.cjs")];

/** Evaluates an expression in a process that has loaded the SDK as `pulumi`. */
function withSdk(options: readonly string[], expression: string): unknown {
  const script = `const pulumi = require("@pulumi/pulumi");
    Promise.resolve(${expression}).then((value) => console.log(JSON.stringify(value)));`;
  const env = { ...process.env, NODE_OPTIONS: "" };
  return JSON.parse(
    execFileSync(process.execPath, [...options, "-e", script], { cwd: checkout, env, encoding: "utf8" }),
  );
}

test("with the preload script, the SDK loads neither TypeScript nor npm, and has the same exports", () => {
  const expression = `({
    heavy: ["typescript", "@npmcli/arborist"].filter((name) =>
      Object.keys(require.cache).some((path) => path.includes("/" + name + "/"))),
    names: Object.keys(pulumi.runtime).sort(),
  })`;
  const plain = withSdk([], expression) as { heavy: string[]; names: string[] };
  assert.deepEqual(plain.heavy, ["typescript", "@npmcli/arborist"]);
  assert.deepEqual(withSdk(preloaded, expression), { heavy: [], names: plain.names });
});

test("functions can still be serialized", () =>
  assert.match(
    String(withSdk(preloaded, "pulumi.runtime.serializeFunction(() => 6 * 7).then(({ text }) => text)")),
    /exports\.handler = [^]*\(\) => 6 \* 7/,
  ));
