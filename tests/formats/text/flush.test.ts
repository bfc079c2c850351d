/** Tests that only the written files are flushed to disk. It uses the real dd, and a fake `sync` that logs its calls. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { after, it } from "node:test";
import { flushShell } from "../../../providers/formats/text/shell-cleanup.ts";
import { replaceScript } from "../../../providers/remote/host/replace-script.ts";
import { FakeShellHost, findTool, shells } from "../../support/fake-host.ts";

const host = new FakeShellHost(["sha256sum", "cp", "touch", "mkdir", "cmp", "chmod"]);
after(() => host.remove());
host.fake("sync", "echo everything");
host.fake("dd", `path=$(readlink /proc/$$/fd/1); echo "$path" >>"$HERE/flushed"; exec ${findTool("dd") ?? ""} "$@"`);
const hash = (text: string) => createHash("sha256").update(text).digest("hex");

for (const shell of shells) {
  it(`${shell}: an edit flushes the new file, the backup copy and their folders, but no whole file system`, async () => {
    host.file("flushed", "");
    const [path, temporary, backupPath] = [host.file("a b/conf", "old"), host.at("a b/new"), host.at("kept/conf")];
    const contents = { expected: hash("old"), newSha256: hash("new") };
    const script = replaceScript({ path, temporary, backupPath, ...contents, validation: undefined, remove: [] });
    assert.deepEqual(await host.run(`printf new | (${script})`, shell), { code: 0, stdout: "", stderr: "" });
    assert.deepEqual(host.read("flushed").split("\n"), [temporary, backupPath, host.at("kept"), host.at("a b"), ""]);
    assert.deepEqual([host.read("a b/conf"), host.read("kept/conf")], ["new", "old"]);
  });
  it(`${shell}: if a path cannot be flushed, all file systems are flushed once`, async () => {
    const answer = await host.run(`${flushShell}\nflush "$HERE/missing" "$HERE/too"`, shell);
    assert.deepEqual(answer, { code: 0, stdout: "everything\n", stderr: "" });
  });
}
