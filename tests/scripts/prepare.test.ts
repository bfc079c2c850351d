/** Keeps an install from a git URL fast. Such an install downloads every devDependency, and runs `prepare` twice. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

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

test("npm's install in its temporary clone neither compiles nor installs tools", (context) => {
  const clone = mkdtempSync(join(tmpdir(), "prepare-"));
  context.after(() => rmSync(clone, { recursive: true }));
  // With only these files and no npm on PATH, both compiling and installing would fail.
  for (const file of ["scripts/prepare.mjs", "tools/install.mjs", "providers/remote/machine/process-lock.mjs"])
    cpSync(join(root, file), join(clone, file));
  const env = { PATH: clone, HOME: clone, npm_command: "install", npm_config_local_prefix: clone };
  const { status, stderr } = spawnSync(process.execPath, [join(clone, "scripts/prepare.mjs")], {
    env: { ...env, _PACOTE_NO_PREPARE_: "git+file:///srv/openshift-masters" },
    encoding: "utf8",
  });
  assert.equal(status, 0, stderr);
});
