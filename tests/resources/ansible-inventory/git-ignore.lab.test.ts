/** Tests with the real git that no copy of the inventory or of a host's variables can be staged. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { moveHostVars, replaceInventoryFile } from "../../../providers/resources/ansible-inventory/apply.ts";
import { putFilesIn } from "../../remote/home.ts";
import { fileFactsOf } from "../../support/world.ts";

const context = { session: { run: "101500-abc123" } } as unknown as StepContext;
const [text, here] = ["[masters]\nm0 pw=Hunter2\nm1\n", { host: "this machine", local: true, title: "" }];

function inventoryFolder(t: TestContext, files: Record<string, string>) {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "inventory-")));
  t.after(() => rmSync(folder, { recursive: true }));
  putFilesIn(folder, { "site/hosts": text, ...files });
  const real = join(folder, "site/hosts");
  const edit = (before: string, after: string) =>
    replaceInventoryFile(context, {
      ...here,
      do: "edit-inventory",
      real,
      surplus: [],
      edit: { before: fileFactsOf(real, before), after },
    });
  return { folder, edit };
}

test("git ignores the copies, a leftover temporary file and the moved variables", async (t) => {
  const { folder, edit } = inventoryFolder(t, {
    ".gitignore": "!*.cfg\n/site/host_vars/m1\n",
    "site/.gitignore": "hosts",
    "site/.hosts.0123456789ab": text,
    "site/host_vars/m1": "pw: Hunter2\n",
  });
  await edit(text, `${text}m2\n`);
  await edit(`${text}m2\n`, text);
  await moveHostVars(context, { ...here, do: "move-host-vars", paths: [join(folder, "site/host_vars/m1")] });
  const staged = execFileSync("sh", ["-ec", "git init -q; git add -A; git ls-files"], { cwd: folder, stdio: "pipe" });
  assert.equal(String(staged), ".gitignore\nsite/.gitignore\nsite/host_vars/.gitignore\n");
  assert.equal(readFileSync(join(folder, "site/.gitignore"), "utf8"), "hosts\n*.before-*.cfg\n/.*.????????????\n");
});

test("nothing is copied until a .gitignore that is a link has been replaced", async (t) => {
  const { folder, edit } = inventoryFolder(t, { other: "" });
  symlinkSync("../other", join(folder, "site/.gitignore"));
  await assert.rejects(edit(text, "[masters]\n"), /\.gitignore is a symbolic link/);
  rmSync(join(folder, "site/.gitignore"));
  await edit(text, "[masters]\n");
  assert.equal(readFileSync(join(folder, "other"), "utf8"), "");
});
