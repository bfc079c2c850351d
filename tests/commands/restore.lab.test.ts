/**
 * Tests the `restore` command against a temporary sshd. All paths in the archive are below a temporary folder, so that
 * nothing else can be written.
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { restoreOptions } from "../../commands/restore.ts";
import { readStackConfig } from "../../commands/stack-file.ts";
import { passphraseVariable, settingsFromConfig, settingsInState } from "../../commands/stack-settings.ts";
import { hashFile, manifestPath } from "../../providers/backup/store/local-archive.ts";
import { openTar } from "../../providers/backup/store/open-archive.ts";
import { readEntries } from "../../providers/backup/store/tar-entries.ts";
import type { ArchiveEntry } from "../../providers/formats/archive-entries.ts";
import type { Settings } from "../../providers/formats/settings.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { parseRecord } from "../../providers/remote/record/read.ts";
import { type Sshd, startMaster, testUser } from "../remote/sshd.ts";
import { unwrappedErrors } from "../support/environment.ts";

const top = realpathSync(mkdtempSync(join(tmpdir(), "restore-tool-")));
const at = (name: string) => join(top, name);
const [archive, config, keptPath] = [at("master.tar.gz"), at("Pulumi.test.yaml"), at("live/kept")];
let sshd: Sshd;
before(async () => {
  sshd = await startMaster();
  mkdirSync(at("live"));
  writeFileSync(keptPath, "right\n", { mode: 0o640 });
  writeFileSync(at("live/other"), "right\n");
  execFileSync("tar", ["-czf", archive, "-C", "/", at("live").slice(1)]);
  const entries: ArchiveEntry[] = [];
  await readEntries(await openTar(archive), { each: (entry) => entries.push(entry) });
  const machineId = readFileSync("/etc/machine-id", "utf8").trim();
  const about = { host: "master-1.example.com", machineId, takenAt: "2026-11-24T00:00:00Z", paths: [at("live")] };
  writeFileSync(manifestPath(archive), JSON.stringify({ ...about, sha256: await hashFile(archive), entries }));
  const { clientKey, knownHosts, port } = sshd.settings() as { clientKey?: string; knownHosts: string; port: number };
  writeFileSync(
    config,
    `config:
  openshift-masters:ssh: { user: ${testUser}, privateKeyPath: ${clientKey ?? sshd.clientKey}, knownHosts: ${knownHosts}, port: ${port} }
  openshift-masters:masters: { master-1.example.com: { address: 127.0.0.1 } }
  openshift-masters:inventory: { path: ./hosts }
  openshift-masters:backup: { directory: ${at("backup")}, archive: ${at("archive")} }
`,
  );
});
after(async () => {
  await sshd.stop();
  rmSync(top, { recursive: true, force: true });
});

const tool = join(import.meta.dirname, "../../commands/cli.ts");
const restoreArgs = (...more: string[]) => [
  ...[
    "--disable-warning=ExperimentalWarning",
    tool,
    "restore",
    "--config-file",
    config,
    "--host",
    "master-1.example.com",
  ],
  ...["--from", archive, ...more],
];
const run = (...more: string[]) => {
  const { status, stdout, stderr } = spawnSync(process.execPath, restoreArgs(...more), {
    encoding: "utf8",
    env: { ...process.env, ...unwrappedErrors },
  });
  return { status, output: stdout + stderr };
};

test("--list only lists", () => {
  writeFileSync(keptPath, "wrong\n");
  const { status, output } = run("--list");
  assert.equal(status, 0, output);
  assert.match(output, /^ {2}differs {2}0640 \d+:\d+ {2}\/.*\/live\/kept {2}\(different on the host: content\)$/m);
  assert.match(output, /^ {2}files and folders that already match the backup: 2$/m);
  assert.equal(readFileSync(keptPath, "utf8"), "wrong\n");
  assert.ok(!existsSync(at("backup")));
});

test("prompts on a terminal, and stops if the answer is no", () => {
  const quoted = restoreArgs()
    .map((word) => `'${word}'`)
    .join(" ");
  const ran = spawnSync("script", ["-qfec", `'${process.execPath}' ${quoted}`, "/dev/null"], {
    input: "no\n",
    encoding: "utf8",
  });
  assert.match(ran.stdout, /Restore 1 file or folder on master-1\.example\.com\? \(yes\/no\)/);
  assert.equal(ran.status, 1, ran.stdout);
  assert.equal(readFileSync(keptPath, "utf8"), "wrong\n");
});

test("without a terminal, lists the files and needs --yes", () => {
  const { status, output } = run();
  assert.equal(status, 1, output);
  assert.match(output, /differs .*\/live\/kept [^]*again with --yes/);
  assert.equal(readFileSync(keptPath, "utf8"), "wrong\n");
});

test("with --yes, keeps the old file and lists the changes, and a second run has nothing to do", () => {
  const { status, output } = run("--yes", "--files", keptPath, at("live/other"));
  assert.equal(status, 0, output);
  assert.equal(readFileSync(keptPath, "utf8"), "right\n");
  const [old = ""] = readdirSync(at("live")).filter((name) => name.startsWith("kept.before-restore-"));
  assert.equal(readFileSync(at(`live/${old}`), "utf8"), "wrong\n");
  assert.match(
    output,
    new RegExp(`Restored on[^]*/live/kept \\(previous version: .*/live/${old}\\)[^]*No service was restarted`),
  );
  const transcript = readFileSync(at("archive/transcript.jsonl"), "utf8");
  const [recorded] = parseRecord(transcript.split("\n")).runs;
  assert.deepEqual([recorded?.begin?.stays, recorded?.end?.result], [["master-1.example.com"], "done"]);
  const titles = [...(recorded?.steps.values() ?? [])].map(({ begin, end }) => [begin.host, begin.title, end?.result]);
  assert.deepEqual(titles, [["master-1.example.com", `restore 1 file or folder from ${archive}`, "done"]]);
  const again = run();
  assert.equal(again.status, 0);
  assert.match(again.output, /already match the backup: 3$/m);
  assert.doesNotMatch(again.output, /Restored on/);
});

test("another machine is refused unless it is acknowledged", () => {
  const manifest = readFileSync(manifestPath(archive), "utf8");
  writeFileSync(manifestPath(archive), manifest.replace(/"machineId":"[0-9a-f]*"/, `"machineId":"${"0".repeat(32)}"`));
  const refused = run();
  assert.equal(refused.status, 1);
  assert.match(refused.output, /Backed-up machine: master-1\.example\.com, machine id 0+\n[^]*--other-machine/);
  assert.doesNotMatch(refused.output, /at .*\.ts:\d+/);
  assert.equal(run("--other-machine").status, 0);
  writeFileSync(manifestPath(archive), manifest);
});

test("parses its options", () => {
  const order = restoreOptions(["--host", "h", "--from", "a", "--files", "/x", "/y", "--yes"]);
  assert.deepEqual([order.files, order.yes, order.list], [["/x", "/y"], true, false]);
  for (const wrong of [
    [],
    ["--host", "h"],
    ["--host", "h", "--from", "a", "/x"],
    ["--host", "h", "--from", "a", "--sha256", "x"],
    ["--nonsense"],
  ])
    assert.throws(() => restoreOptions(wrong), Refusal, wrong.join(" "));
});

const readSettingsOf = (file: string, environment: Record<string, string>): Settings =>
  settingsFromConfig(readStackConfig(file), environment);

test("a scalar that pulumi has quoted is parsed as its value", () => {
  const quoted = at("Pulumi.quoted.yaml");
  writeFileSync(quoted, readFileSync(config, "utf8").replace("config:", 'config:\n  openshift-masters:lab: "true"'));
  assert.equal(readSettingsOf(quoted, {}).lab, true);
});

test("a secret passphrase comes from the environment, and a typo in the configuration is refused", () => {
  const text = readFileSync(config, "utf8");
  const secret = at("Pulumi.secret.yaml");
  writeFileSync(secret, text.replace("port:", "sshPassphrase: { secure: v1:xyz }, port:"));
  assert.throws(() => readSettingsOf(secret, {}), new RegExp(passphraseVariable));
  assert.equal(readSettingsOf(secret, { [passphraseVariable]: "open" }).ssh.sshPassphrase, "open");
  const f5 = "{ kind: command, set: s, verify: v, environment: { F5_PASSWORD: { secure: v1:xyz } } }";
  writeFileSync(secret, text.replace("config:", `config:\n  openshift-masters:loadBalancers: { f5: ${f5} }`));
  assert.deepEqual(readSettingsOf(secret, {}).loadBalancers["f5"], {
    kind: "command",
    set: "s",
    verify: "v",
    apiPort: 8443,
    environment: { F5_PASSWORD: "" },
  });
  writeFileSync(secret, text.replace("masters:backup", "masters:bakcup"));
  assert.throws(() => readSettingsOf(secret, {}), /Unknown key in the stack configuration: openshift-masters:bakcup/);
});

test("settings that a program set itself are read from the state of the last up", () => {
  const masters = { "master-0.example.com": { address: "192.168.55.8" } };
  const urn = "urn:pulumi:prod::p::openshift:cluster:ControlPlane$pulumi:providers:pulumi-nodejs::settings";
  const secret = { plaintext: JSON.stringify(JSON.stringify(masters)) };
  const inputs = {
    "openshift-masters:masters": secret,
    "openshift-masters:lab": "true",
    "openshift-masters:inventory": "{}",
  };
  const state = (resources: object[]): string => JSON.stringify({ deployment: { resources } });
  const found = settingsInState(
    state([{ urn: "urn:pulumi:prod::p::pulumi:providers:pulumi-nodejs::default" }, { urn, inputs }]),
  );
  assert.deepEqual([found?.masters, found?.lab], [masters, true]);
  const standalone = { urn: "urn:pulumi:prod::p::pulumi:providers:pulumi-nodejs::before-snapshot-settings", inputs };
  assert.deepEqual(settingsInState(state([standalone]))?.masters, masters);
  assert.equal(settingsInState(state([])), undefined);
});
