/**
 * On RHEL 7, root's shell aliases cp, mv and rm to their `-i` forms. Their question takes the next pasted line as its
 * answer, so neither that line nor the command itself has any effect.
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { blocksOf, missingLine } from "./lab/document.ts";
import { FakeShellHost } from "./support/fake-host.ts";
import { FakeMasters } from "./support/restore-etcd.ts";

const root = join(import.meta.dirname, "..");

describe("the manual's blocks, pasted into root's shell", () => {
  const blocks = blocksOf(join(root, "docs/restore-files.md"));
  let host: FakeShellHost;
  beforeEach(() => (host = new FakeShellHost()));
  afterEach(() => host.remove());

  function paste(text: string): string {
    const aliases = "shopt -s expand_aliases; alias cp='cp -i' mv='mv -i' rm='rm -i'\n";
    const input = aliases + text.replace(/(?<=[ "<])\/(?=etc\/|root\/)/g, `${host.folder}/`);
    const { stdout, stderr } = spawnSync("bash", { input, cwd: host.folder, encoding: "utf8" });
    assert.doesNotMatch(stderr, /overwrite|replace/);
    return stdout;
  }

  function pasteFirstBlock(on: string, part: string, edit = (text: string): string => text): void {
    const block = blocks.find((each) => each.on === on && each.part === part);
    assert.ok(block);
    assert.equal(missingLine(block, paste(edit(block.text))), undefined);
  }

  function archive(folder: string, paths: readonly string[]): void {
    for (const path of paths) host.file(`saved/${path}`, "saved");
    for (const path of paths) host.file(path, "broken");
    execFileSync("tar", ["-cf", host.file(`${folder}/master.archive`, ""), "-C", host.at("saved"), "etc"]);
  }

  it("restore a file, and keep the original if they are pasted twice", () => {
    const config = "etc/origin/master/master-config.yaml";
    archive("root/restore", [config]);
    pasteFirstBlock("host", "files");
    assert.deepEqual([host.read(config), host.read(`${config}.before-restore`)], ["saved", "broken"]);
    pasteFirstBlock("host", "files");
    assert.equal(host.read(`${config}.before-restore.~1~`), "broken");
  });

  it("restore the CAs, and keep the originals if they are pasted twice", () => {
    const serial = "etc/origin/master/ca.serial.txt";
    archive("root/restore-ca", ["etc/etcd/ca/serial", "etc/etcd/generated_certs/a", serial]);
    const withSourcePath = (text: string): string => text.replace("restore-ca$old", `restore-ca\${old#${host.folder}}`);
    pasteFirstBlock("new-first", "ca", withSourcePath);
    pasteFirstBlock("new-first", "ca", withSourcePath);
    assert.deepEqual(
      [serial, `${serial}.before-restore.~1~`, "etc/etcd/ca.before-restore.~1~/serial"].map((path) => host.read(path)),
      ["saved", "broken", "broken"],
    );
  });

  it("unpack SELinux labels, because `cp -a` would otherwise take the label of /root into /etc", () => {
    const unpacking = blocks.flatMap(({ text }) => (text.includes("cp -a") ? (text.match(/^tar -x.*/gm) ?? []) : []));
    assert.equal(unpacking.length, 2);
    for (const command of unpacking) assert.match(command, / --selinux\b/);
  });
});

/** `\cp` and `command cp` bypass the alias. `-f` and `-n` override `-i`, except that `cp -f` does not. */
const mayAsk = /(?<![\w\\./-]|command )(?:cp(?! -\w*n)|mv(?! -\w*[fn])|rm(?! -\w*f)) [^ ]/;

const linesThatMayAsk = (files: readonly string[]): string[] =>
  files.flatMap((file) =>
    readFileSync(join(root, file), "utf8")
      .split("\n")
      .filter((line) => mayAsk.test(line) && !/^\s*(import |\/?\*|\/\/)/.test(line))
      .map((line) => `${file}: ${line.trim()}`),
  );

it("no cp, mv or rm in the manual asks a question", () =>
  assert.deepEqual(linesThatMayAsk(["README.md", "SECURITY.md", ...globSync("docs/**/*.md", { cwd: root })]), []));

it("examples/restore-etcd.sh stops a pod although an earlier attempt left a copy of its manifest", (context) => {
  const masters = new FakeMasters(["a"]);
  context.after(() => masters.remove());
  const manifest = masters.read("a/etc/origin/node/pods/etcd.yaml");
  masters.file("a/etc/origin/node/pods-stopped/etcd.yaml", "earlier");
  const { code, output } = masters.restore();
  assert.equal(code, 0, output);
  assert.equal(masters.read("a/etc/origin/node/pods/etcd.yaml"), manifest);
});

it("no cp, mv or rm that a message offers for pasting asks a question", () => {
  // Scripts run without aliases, and a plan only describes them.
  const scriptsAndPlans = /(scripts?|shell|\/plan|\/apply|\/ca-transfer)\.ts$/;
  const files = globSync("{commands,providers}/**/*.ts", { cwd: root }).filter((file) => !scriptsAndPlans.test(file));
  assert.deepEqual(linesThatMayAsk(files), []);
});
