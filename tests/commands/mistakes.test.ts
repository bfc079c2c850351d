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
import { sampleOf } from "../support/samples.ts";
import { cliArgs, writeProject, runCli, stackText } from "./cli.ts";

const project = writeProject({
  "Pulumi.prod.yaml": stackText(),
  "typo.yaml": stackText("b, kepe: 3"),
  "escape.yaml": stackText().replace("m0", '"m\\e0"'),
  "brackets.yaml": "[".repeat(3_800_000),
  "cycle.yaml": `${stackText()}  openshift-masters:acknowledge: &a [*a]\n`,
  "aliases.yaml": `a: &a [1, 1]\nb: &b [${"*a, ".repeat(20)}]\nc: &c [${"*b, ".repeat(99)}]\nd: [${"*c, ".repeat(99)}]\n`,
  "levels.yaml": `${stackText()}  openshift-masters:acknowledge: ${"[".repeat(30)}${"]".repeat(30)}\n`,
  "empty.yaml": "config:\n",
  "noise.tar.gz": "noise",
  "folder/transcript.jsonl/file": "",
});

const mistakes: [words: string, says: RegExp][] = [
  ["doctr", /no command `doctr`\.\s+Did you mean `doctor`\?/],
  ["retire master-3", /no command `retire`\.\s+Edit the stack configuration/],
  ["status", /no command `status`\.\s+Did you mean `doctor`\?/],
  ["doctor --jsno", /Unknown option '--jsno'\.\s+Did you mean `--json`\?/],
  ["backup lst", /Did you mean `list`\?/],
  ["lock sohw", /Did you mean `show`\?/],
  ["preview --dif", /`preview` has no option `--dif`\.\s+Did you mean `--diff`\?/],
  ["stack histroy", /Did you mean `history`\?/],
  ["preview -C /", /There is no project in \/\.\s+To create one, run `npm run -s cli -- init --cwd \/`/],
  ["doctor -C /", /There is no project in \/\.\s+To create one, run `npm run -s cli -- init --cwd \/`/],
  ["completion fish", /no completion for fish/],
  [
    "record --config-file typo.yaml",
    /- line 5: \S+:backup\.kepe: unknown key\. Did you mean `keep`\?\s+Correct this key in `\S+typo\.yaml`/,
  ],
  ["record --config-file escape.yaml", /- line 3: \S+:masters\.m\\x1b0: /],
  ["record --config-file brackets.yaml", /nested more than 100 levels deep at line 1\./],
  ["record --config-file levels.yaml", /`openshift-masters:acknowledge` is nested more than 20 levels deep/],
  ["record --config-file cycle.yaml", /line 6, column 38 \(an alias inside its own value\)/],
  ["record --config-file aliases.yaml", /aliases that expand to too many values/],
  [
    "doctor --html --output missing/doctor.html",
    /^Error: Could not write the output file \S+missing\/doctor\.html \(ENOENT\)/,
  ],
  ["drill --output missing/drill.txt", /^Error: Could not write the output file \S+missing\/drill\.txt \(ENOENT\)/],
  ["plan --schema --output /dev/full", /^Error: Could not write the output file \/dev\/full \(ENOSPC\)/],
  ["plan --schema --output folder", /^Error: Could not write the output file \S+folder \(EISDIR\)/],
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
for (const [words, message] of sampleOf(mistakes, 4))
  test(words, () => {
    const { status, stderr } = runCli(["-C", project, ...words.split(" ")]);
    assert.match(stderr, message);
    assert.doesNotMatch(stderr, /^\s+at /m);
    assert.notEqual(status, 0);
  });

test("an unknown command is refused without fetching Pulumi", () => {
  const { stderr } = runCli(["-C", project, "frobnicate"], { PATH: "", XDG_CACHE_HOME: join(project, "cache") });
  assert.match(stderr, /^Error: There is no command `frobnicate`\.\s+To list the commands, use --help/);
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
  ["{ sshPassphrase: 1234 }", /ssh\.sshPassphrase: expected a string$/m],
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

test("a pipe is not read beyond the size limit", () => {
  const script = `exec "$@" record -C '${project}' --config-file <(while :; do echo '# ${"x".repeat(1000)}'; done)`;
  const { stderr } = spawnSync("bash", ["-c", script, "bash", process.execPath, ...cliArgs], { encoding: "utf8" });
  assert.match(stderr, /larger\s+than\s+the\s+limit/);
});
