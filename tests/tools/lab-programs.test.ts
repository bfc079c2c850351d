/** Tests which programs the lab's hosts use: the lab's own, or those from a local folder. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { toolsFolderOf } from "../../lab/host-tools.ts";
import { programsIn, programsKey } from "../../lab/programs.ts";

let folder = "";
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), "programs-"))));
afterEach(() => rmSync(folder, { recursive: true }));
const put = (name: string, mode = 0o755) => writeFileSync(join(folder, name), "#!/bin/sh\n", { mode });

test("finds a folder's programs by name, and ignores other files", () => {
  for (const name of ["oc", "etcd", "README", "oc.sha256"]) put(name);
  assert.deepEqual(programsIn(folder), ["oc", "etcd"]);
});

test("refuses a missing folder, a folder without programs and a non-executable program, and suggests a fix", () => {
  assert.throws(
    () => programsIn(join(folder, "nowhere")),
    /--programs: .*nowhere is not a folder; give one that holds/,
  );
  assert.throws(() => programsIn(folder), /holds none of openshift, hyperkube, .*; it has nothing/);
  put("README");
  assert.throws(() => programsIn(folder), /it has README/);
  put("oc", 0o644);
  assert.throws(() => programsIn(folder), /oc cannot be run: chmod \+x it/);
});

test("the key of a cached cluster changes when its programs change", () => {
  put("oc");
  const key = programsKey({ etcd: "3.4", folder });
  assert.equal(programsKey({ etcd: "3.4", folder }), key);
  put("etcd");
  assert.notEqual(programsKey({ etcd: "3.4", folder }), key);
  assert.notEqual(programsKey({ etcd: "3.4" }), programsKey({ etcd: "3.2.32" }));
});

test("a folder of tools needs programs in its bin", () => {
  assert.throws(() => toolsFolderOf(folder), /--tools: \S+\/bin is missing or empty/);
  mkdirSync(join(folder, "bin"));
  assert.throws(() => toolsFolderOf(folder), /is missing or empty/);
  put("bin/ps");
  assert.equal(toolsFolderOf(folder), folder);
});
