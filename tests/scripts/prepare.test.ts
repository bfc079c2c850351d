/** Keeps an install from a git URL fast. Such an install downloads every devDependency, and runs `prepare` twice. */
import assert from "node:assert/strict";
import { type SpawnSyncReturns, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";

const root = join(import.meta.dirname, "../..");

test("devDependencies are only the compiler and types; other tools belong in tools/dev", () => {
  const { devDependencies } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
    devDependencies: Record<string, string>;
  };
  assert.deepEqual(
    Object.keys(devDependencies).filter((name) => !name.startsWith("@types/")),
    ["typescript"],
  );
});

/** Runs the script as `npm install` does in a clone. npm is not on PATH, and the compiler only exits with status 7. */
function prepareInClone(context: TestContext, more: Readonly<Record<string, string>>): SpawnSyncReturns<string> {
  const clone = mkdtempSync(join(tmpdir(), "prepare-"));
  context.after(() => rmSync(clone, { recursive: true }));
  for (const file of ["scripts/prepare.mjs", "tools/install.mjs", "providers/remote/machine/process-lock.mjs"])
    cpSync(join(root, file), join(clone, file));
  mkdirSync(join(clone, "node_modules/typescript/bin"), { recursive: true });
  writeFileSync(join(clone, "node_modules/typescript/bin/tsc"), "process.exit(7);");
  const env = { PATH: clone, HOME: clone, npm_command: "install", npm_config_local_prefix: clone, ...more };
  return spawnSync(process.execPath, [join(clone, "scripts/prepare.mjs")], { env, encoding: "utf8" });
}

test("npm's install in its temporary clone neither compiles nor installs tools", (context) => {
  const { status, stderr } = prepareInClone(context, { _PACOTE_NO_PREPARE_: "git+file:///srv/openshift-masters" });
  assert.equal(status, 0, stderr);
});

test("pnpm's install in its temporary clone compiles, because pnpm runs the script only once", (context) => {
  const { status, stderr } = prepareInClone(context, { npm_config_user_agent: "pnpm/12.31.0 npm/? node/? linux x64" });
  assert.equal(status, 7, stderr);
});
