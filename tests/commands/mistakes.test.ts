/** Tests that user errors print no stack trace, and no configuration line, which may hold a secret. */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { openSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { readStackConfig } from "../../commands/stack-file.ts";
import { settingsFromConfig } from "../../commands/stack-settings.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import { cliArgs, writeProject, runCli, stackText } from "./cli.ts";

const project = writeProject({
  "Pulumi.prod.yaml": stackText(),
  "empty.yaml": "config:\n",
  "noise.tar.gz": "noise",
  "folder/transcript.jsonl/file": "",
});

const mistakes: [words: string, says: RegExp][] = [
  [
    "doctor --html --output missing/doctor.html",
    /^Error: Could not write the output file \S+missing\/doctor\.html \(ENOENT\)/,
  ],
  ["drill --output missing/drill.txt", /^Error: Could not write the output file \S+missing\/drill\.txt \(ENOENT\)/],
  ["plan --schema --output /dev/full", /^Error: Could not write the output file \/dev\/full \(ENOSPC\)/],
  ["plan --schema --output folder", /^Error: Could not write the output file folder \(EISDIR\)/],
  [
    `restore --host m0 --from gone.tar --sha256 ${"0".repeat(64)}`,
    /^Error: Could not read the archive \S+gone\.tar\.\s+ENOENT/m,
  ],
  [
    `restore --host m0 --from noise.tar.gz --sha256 ${sha256Hex("noise")}`,
    /^Error: Could not read the archive \S+noise/m,
  ],
  ["backup --config-file empty.yaml", /`openshift-masters:masters` is not set in \S*empty\.yaml/],
  ["backup --config-file folder", /^Error: Could not read the configuration file \S+folder \(not a regular file/m],
  ["record --archive folder", /^Error: Could not read the audit record \S+transcript\.jsonl \(not a regular file\)/],
  ["backup -C missing", /^Error: Could not change to the folder "missing" \(ENOENT\)/],
];
for (const [words, message] of mistakes)
  test(words, () => {
    const { status, stderr } = runCli(["-C", project, ...words.split(" ")]);
    assert.match(stderr, message);
    assert.doesNotMatch(stderr, /^\s+at /m);
    assert.notEqual(status, 0);
  });

test("a closed pipe ends the output quietly; a full disk is reported", async () => {
  const words = [...cliArgs, "plan", "--schema"];
  const child = spawn(process.execPath, words);
  child.stdout.destroy();
  const [stderr, [status]] = await Promise.all([text(child.stderr), once(child, "close") as Promise<[number]>]);
  assert.deepEqual([stderr, status], ["", 0]);
  const full = spawnSync(process.execPath, words, { stdio: ["ignore", openSync("/dev/full", "w")], encoding: "utf8" });
  assert.match(full.stderr, /^Could not write the output: ENOSPC[^\n]*\n$/);
  assert.equal(full.status, 1);
});

const brokenLines: [line: string, says: RegExp][] = [
  ["{ sshPassphrase: CANARY, user: root", /Pulumi\.prod\.yaml is not valid YAML at line \d+, column \d+ \(/],
  ["{ sshPassphrase: CANARY, sshPassphrase: CANARY }", /at line 2, column \d+ \(duplicate key\)/],
  ['{ sshPassphrase: "CANARY\\q" }', /at line 2, column \d+ \(bad dq escape\)/],
  ["{ sshPassphrase: *CANARY }", /alias that cannot be resolved/],
  ["{ sshPassphrase:CANARY }", /ssh\.sshPassphrase:\(not shown\): unknown key/],
  ["{ sshPassphrase CANARY }", /unknown key/],
  ["{ sshPasphrase: CANARY }", /ssh\.sshPasphrase: unknown key/],
  ["sshPassphrase=CANARY", /openshift-masters:ssh: expected a mapping/],
  ["[{ sshPassphrase: CANARY }]", /openshift-masters:ssh: expected a mapping/],
];
for (const [line, message] of brokenLines)
  test(`ssh: ${line}`, () => {
    const folder = writeProject({ "Pulumi.prod.yaml": stackText().replace(/(?<=:ssh: ).*/, line) });
    assert.throws(
      () => settingsFromConfig(readStackConfig(join(folder, "Pulumi.prod.yaml")), {}),
      (error) => {
        assert.ok(error instanceof Refusal, String(error));
        assert.match(error.message, message);
        assert.doesNotMatch(error.message, /CANARY/);
        return true;
      },
    );
  });

test("a warning of the YAML parser does not quote the line either", () => {
  const folder = writeProject({
    "Pulumi.prod.yaml": stackText().replace("{ priv", "{ sshPassphrase: !CANARY x, priv"),
  });
  assert.deepEqual(runCli(["record", "--quiet", "-C", folder], { NODE_NO_WARNINGS: "" }).stderr, "");
});
