/** Saves a project in a set, and unpacks it from a folder and through rclone. A temporary sshd is every host. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, readFileSync, readdirSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { join, relative } from "node:path";
import { after, beforeEach, it, mock } from "node:test";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { secretPathsOf, sshTargetsOf, unpackProject } from "../../commands/init/from-backup.ts";
import { readStackConfig } from "../../commands/stack-file.ts";
import { passphraseVariable, settingsFromConfig } from "../../commands/stack-settings.ts";
import { uploadBackups } from "../../providers/backup/off-site/apply-upload.ts";
import { writeSavedProject } from "../../providers/backup/project/apply.ts";
import { collectProject } from "../../providers/backup/project/collect.ts";
import type { SavedProject } from "../../providers/backup/project/format.ts";
import type { ProbeContext } from "../../providers/engine/lifecycle/probes.ts";
import { parseBackupSetId } from "../../providers/formats/backup-names.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { mapValues } from "../../providers/formats/collections.ts";
import type { Settings } from "../../providers/formats/settings.ts";
import { messageOf } from "../../providers/formats/text/explained-error.ts";
import { sh } from "../../providers/formats/text/quote.ts";
import { loadEncryptionKeys } from "../../providers/remote/machine/encryption.ts";
import { ConnectionPool } from "../../providers/remote/ssh/connections.ts";
import { sshSettingsFor } from "../../providers/remote/ssh/settings.ts";
import { pulumiProgram } from "../../tools/engine.ts";
import { signingKey } from "../backup/off-site/listing.ts";
import { filesBelow } from "../backup/off-site/project.ts";
import { damageFile, setOfDay, storeBackup } from "../backup/stored-files.ts";
import { putInHome, useEmptyHome } from "../remote/home.ts";
import { startSshd, testUser } from "../remote/sshd.ts";
import { cliArgs } from "./cli.ts";

const sshd = await startSshd(["ListenAddress 127.0.0.1", "ListenAddress 127.0.0.2"]);
after(() => sshd.stop());
const pulumi = await pulumiProgram();
const identity = await generateIdentity();
const recipient = await identityToRecipient(identity);
const log = mock.method(console, "log", () => undefined);
const printed = (): string => log.mock.calls.map((call) => String(call.arguments[0])).join("\n");
const inHome = (path: string): string => join(homedir(), path);
const oldKey = `${sshd.hostKey("ed25519").slice(0, -8)}AAAAAAAA`;
const savedFiles = {
  hosts: "\ufeff[masters]\r\nm0\r\n",
  "group_vars/all/vault.yml": "$ANSIBLE_VAULT;1.1;AES256\n00\n",
};

useEmptyHome();
beforeEach(async () => {
  putInHome({
    ...savedFiles,
    "host_vars/m0": readFileSync(sshd.clientKey),
    ".ssh/known_hosts": `[m0]:${sshd.port} ${oldKey}\n[n0]:${sshd.port} ${sshd.hostKey("ed25519")}\r\nsftp ${oldKey}`,
    "rclone.conf": "[disk]\ntype = local\n",
    "age.key": `${await generateIdentity()}\n${identity}\n`,
    "age.pub": recipient,
  });
  process.env["RCLONE_CONFIG"] = inHome("rclone.conf");
  mkdirSync("new");
  process.chdir("new");
  log.mock.resetCalls();
});

const oldSettings = (remoteId = "old"): Settings =>
  checkSettings({
    ssh: { user: testUser, port: sshd.port, privateKeyPath: "/lost", sshPassphrase: "hunter2" },
    masters: { m0: { address: "127.0.0.1", etcd: true } },
    nodes: { n0: { address: "127.0.0.2", bastion: false } },
    loadBalancers: {
      "f5.example": { kind: "command", set: "./set # a: b", verify: "true", environment: { TOKEN: "hunter2" } },
    },
    inventory: { path: "~/hosts" },
    backup: {
      keep: 3,
      stamp: "2026",
      encrypt: "~/age.pub",
      remote: `disk:${inHome("bucket")}`,
      remoteId,
      formerRemoteIds: ["older"],
    },
    acknowledge: ["host-gone:m0"],
  });

async function save(day: number, forged: object = {}, settings = oldSettings()): Promise<SavedProject> {
  const project = { ...(await collectProject({ settings } as ProbeContext, Promise.resolve(undefined))), ...forged };
  const [set, encryption] = [setOfDay(day), await loadEncryptionKeys("~/age.pub")];
  await writeSavedProject(project, "m0", {
    archive: inHome("sets"),
    directory: "/b",
    date: set.slice(0, 8),
    run: set.slice(9),
    encryption,
  });
  return project;
}

type Options = Partial<Parameters<typeof unpackProject>[0]>;
const unset = { set: undefined, approved: undefined, inventory: undefined, user: undefined, key: undefined };
const unpack = (options: Options = {}) =>
  unpackProject({ ...unset, source: inHome("sets"), identity: inHome("age.key"), yes: true, ...options });

async function approvalFor(options: Options = {}): Promise<string> {
  const message = await unpack(options).then(() => "unpacked without an approval", messageOf);
  return /(?<=--approved )\w+/.exec(message)?.[0] ?? assert.fail(message);
}

async function approvedSettings(options: Options = {}): Promise<Settings> {
  const { text } = await unpack({ ...options, approved: await approvalFor(options) });
  return settingsFromConfig(readStackConfig("stack", undefined, text), {});
}

it("has the masters checked before it shows or writes anything", async () => {
  await save(1);
  const checkMasters: Options["checkMasters"] = (masters) => assert.fail(masters.map(([name]) => name).join());
  await assert.rejects(unpack({ checkMasters }), { message: "m0" });
  assert.deepEqual([printed().includes("has this project"), readdirSync(".")], [false, []]);
});

it("saves no SSH key and no secret setting, and restores the rest after an approval and the new host keys", async () => {
  assert.doesNotMatch(JSON.stringify(await save(1)), /hunter2/);
  const approved = await approvalFor();
  assert.match(
    printed(),
    /m0: \{ address: 127\.0\.0\.1[^]*f5\.example\.set runs here: \.\/set # a: b[^]*host_vars\/m0, which contains a private key/,
  );
  await assert.rejects(unpack({ approved, yes: false }), /host keys were not confirmed/);
  assert.deepEqual([printed().match(/\w+(?= \(.* SHA256:)/g), readdirSync(".")], [["m0"], []]);

  const [old, settings] = [oldSettings(), await approvedSettings({ key: sshd.clientKey })];
  assert.deepEqual(settings, {
    ...old,
    ssh: {
      user: testUser,
      port: sshd.port,
      become: false,
      privateKeyPath: sshd.clientKey,
      knownHosts: "./known_hosts",
    },
    loadBalancers: mapValues(old.loadBalancers, (entry) => ({ ...entry, environment: {} })),
    inventory: { ...old.inventory, path: "./inventory/hosts" },
    backup: {
      ...old.backup,
      encrypt: "./backup.pub",
      identity: "~/age.key",
      remoteId: settings.backup.remoteId,
      formerRemoteIds: ["old", "older"],
    },
    acknowledge: [],
  });
  assert.match(settings.backup.remoteId ?? "", /^cluster-/);
  assert.deepEqual(
    Object.fromEntries(
      filesBelow("inventory").map((path) => [relative("inventory", path), readFileSync(path, "utf8")]),
    ),
    savedFiles,
  );
  assert.equal(statSync("inventory/hosts").mode & 0o777, 0o600);
  assert.equal(readFileSync("backup.pub", "utf8"), `${recipient}\n`);
  assert.deepEqual(
    readFileSync("known_hosts", "utf8")
      .split("\n")
      .filter((line) => line.endsWith(oldKey)),
    [`sftp ${oldKey}`],
  );
  assert.deepEqual(readdirSync("backups/m0"), readdirSync(inHome("sets/m0")));
  const connections = new ConnectionPool(settings.ssh);
  await connections
    .host({ name: "m0", address: "127.0.0.1" })
    .ask(":", { what: "asking", deadline: 60 })
    .finally(() => connections.close());

  await approvedSettings();
  putInHome({ "new/inventory/hosts": "mine" });
  await assert.rejects(unpack({ approved }), /inventory\/hosts already exists/);
});

it("--user and --key also apply to a host that had its own", async () => {
  const own = { address: "127.0.0.1", user: "ops", become: true, privateKeyPath: "/lost" };
  const [hosts, etcd] = [{ m0: own }, { hosts: { e0: { ...own, address: "127.0.0.2" } } }];
  await save(1, {}, checkSettings({ ...oldSettings(), masters: hosts, nodes: {}, etcd, loadBalancers: hosts }));
  const settings = await approvedSettings({ user: "root", key: sshd.clientKey });
  for (const { logIn } of sshTargetsOf(settings)) {
    const { user, become, privateKeyPath } = sshSettingsFor(settings.ssh, logIn);
    assert.deepEqual([user, become, privateKeyPath], ["root", false, sshd.clientKey]);
  }
  assert.equal(sshTargetsOf(settings).length, 2);
});

it("gets the new keys through a bastion, and asks for that login's key and passphrase first", async (context) => {
  const key = inHome("encrypted");
  copyFileSync(sshd.clientKey, key);
  execFileSync("ssh-keygen", ["-q", "-p", "-a", "1", "-N", "hunter2", "-f", key]);
  const old = oldSettings();
  const bastion = { host: "127.0.0.2", user: testUser, port: sshd.port };
  await save(1, {}, checkSettings({ ...old, ssh: { ...old.ssh, bastion } }));
  await assert.rejects(approvedSettings(), /no usable SSH key for the bastion[^]*\/lost[^]*--key/);
  await assert.rejects(approvedSettings({ key }), new RegExp(`needs a passphrase[^]*${passphraseVariable}`));
  assert.deepEqual(readdirSync("."), []);
  process.env[passphraseVariable] = "hunter2";
  context.after(() => Reflect.deleteProperty(process.env, passphraseVariable));
  await approvedSettings({ key });
  assert.equal(/^\[m0\]\S+ (.*)$/m.exec(readFileSync("known_hosts", "utf8"))?.[1], sshd.hostKey("ed25519"));
});

it("an approval holds only for its set, and a damaged project or one with a dangerous path is skipped", async () => {
  await save(1);
  const approved = await approvalFor();
  await save(2);
  await assert.rejects(unpack({ approved }), /not the project that was approved/);
  assert.equal(await approvalFor({ set: setOfDay(1) }), approved);
  damageFile(filesBelow(inHome("sets")).findLast((path) => path.endsWith(".age")) ?? "");
  for (const [at, path] of ["../index.js", "/hosts", ".git/config", "HEAD", "vars_plugins/a"].entries())
    await save(3 + at, { inventory: { base64: { [path]: "" } } });
  await unpack({ approved });
  assert.equal(printed().match(/Skipped the project/g)?.length, 6);
});

it("asks which cluster of a shared folder is meant, and copies only that one's sets", async () => {
  for (const day of [1, 2]) {
    await save(day);
    storeBackup({ archive: inHome("sets"), keys: ["", `CA ${day}`] }, "etcd-config", "m0", setOfDay(day));
  }
  await assert.rejects(
    unpack(),
    new RegExp(`several clusters\\.\\s+- ${setOfDay(2)}, of m0\\s+- ${setOfDay(1)}[^]*--set`),
  );
  await approvedSettings({ set: setOfDay(1) });
  assert.deepEqual([...new Set(filesBelow("backups").map(parseBackupSetId))], [setOfDay(1)]);
});

it("finds the project on a remote, and says what is wrong with a source or a key", async () => {
  const source = `disk:${inHome("bucket")}`;
  const upload = (id: string) =>
    uploadBackups({
      settings: oldSettings(id),
      archive: inHome("sets"),
      current: "",
      signingKey,
      log: String,
      warn: (text) => assert.fail(text),
    });
  await save(1);
  await upload("a");
  assert.deepEqual((await approvedSettings({ source })).backup.formerRemoteIds, ["a", "older"]);
  await upload("b");
  await assert.rejects(unpack({ source }), /several projects[^]*bucket\/a, last set[^]*bucket\/b, last set/);
  assert.deepEqual((await approvedSettings({ source: `${source}/b/` })).backup.formerRemoteIds, ["b", "older"]);
  await assert.rejects(unpack({ source: "./nowhere" }), /neither an existing folder nor an rclone remote/);
  await assert.rejects(unpack({ source: "." }), /older releases/);
  await assert.rejects(unpack({ identity: undefined }), /--identity/);
  putInHome({ "age.key": await generateIdentity() });
  await assert.rejects(unpack(), /Could not decrypt backup set/);
});

it("an inventory folder keeps its layout, and a missing inventory is reported", async () => {
  const withInventory = (path: string): Settings => checkSettings({ ...oldSettings(), inventory: { path } });
  await save(1, {}, withInventory("~/site"));
  assert.equal((await approvedSettings({ inventory: "/own" })).inventory.path, "/own");
  assert.match(printed(), /lacks the inventory: \S+ does not exist/);
  putInHome({ "site/a/hosts": "m0\n", "site/group_vars/all": "a: 1\n", "site/id": readFileSync(sshd.clientKey) });
  await save(2, {}, withInventory("~/site"));
  assert.equal((await approvedSettings()).inventory.path, "./inventory");
  assert.deepEqual(filesBelow("inventory"), ["inventory/a/hosts", "inventory/group_vars/all"]);
});

it("on a terminal, asks about the project, the host keys and each secret", { timeout: 120_000 }, async () => {
  await save(1);
  const command = sh`${process.execPath} ${cliArgs} init --from-backup ../sets --identity ../age.key`;
  const env = {
    ...pulumi.env,
    HOME: homedir(),
    PULUMI_HOME: inHome("pulumi"),
    PULUMI_BACKEND_URL: "",
    PULUMI_CONFIG_PASSPHRASE: "p",
    PATH: `${join(pulumi.program, "..")}:${pulumi.env["PATH"] ?? ""}`,
  };
  const child = spawn("script", ["-qec", command, "/dev/null"], { env });
  const answers = ["yes", "yes", "no", "yes", "hunter3"];
  let [output, answered] = ["", 0];
  child.stdout.on("data", (chunk: Buffer) => {
    output += chunk.toString();
    if ((output.match(/\(yes\/no\)|value:/g)?.length ?? 0) > answered)
      child.stdin.write(`${answers[answered++] ?? ""}\r`);
  });
  assert.deepEqual(await once(child, "close"), [0, null], output);
  assert.match(output, /config set --stack prod --secret --path openshift-masters:ssh\.sshPassphrase/);
  assert.match(readFileSync("Pulumi.prod.yaml", "utf8"), /TOKEN:\s+\{?secure:/);
  assert.deepEqual(secretPathsOf(settingsFromConfig(readStackConfig("Pulumi.prod.yaml"), {})), [
    'loadBalancers["f5.example"].environment.TOKEN',
  ]);
});
