/** Tests that a private key that is given in place of its path is never shown. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { test } from "node:test";
import { generateX25519Identity } from "age-encryption";
import ssh2 from "ssh2";
import { ansibleAccess } from "../../commands/init/ansible-log-in.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { findInlineKeys, isPrivateKeyText } from "../../providers/formats/inline-keys.ts";
import { loadIdentity } from "../../providers/remote/ssh/private-key.ts";
import { runCli, stackText, writeProject } from "./cli.ts";

const key = await generateX25519Identity();
const assertHidden = (text: string): void => assert.ok(!text.includes(key.slice(16, 30)), text);
const minimal = { masters: { m0: { address: "127.0.0.1" } }, inventory: {} };

test("keys are recognized in the forms in which they are pasted, and paths are not", () => {
  for (const pem of [
    ssh2.utils.generateKeyPairSync("ed25519").private,
    generateKeyPairSync("rsa", { modulusLength: 1024 }).privateKey.export({ type: "pkcs1", format: "pem" }),
    generateKeyPairSync("ec", { namedCurve: "prime256v1" }).privateKey.export({ type: "sec1", format: "pem" }),
    generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "pem" }),
  ].map(String))
    for (const text of [pem, pem.replaceAll("\n", " "), pem.replaceAll(/^-.*\n/gm, ""), btoa(pem)])
      assert.ok(isPrivateKeyText(text), text);
  for (const path of ["~/.ssh/id_rsa", "./age-secret-key-1.txt", "/keys/PRIVATE KEY.pem", `/MII/${"a".repeat(80)}`])
    assert.ok(!isPrivateKeyText(path), path);
});

test("the settings never hold the key, and each place is reported", () => {
  const bastion = { host: "b", user: "u", privateKeyPath: key };
  const settings = checkSettings({
    ...minimal,
    ssh: { privateKeyPath: `# comment\n${key}\n` },
    backup: { encrypt: key, identity: key },
    etcd: { hosts: { e0: { address: "127.0.0.2", bastion } } },
  });
  assertHidden(JSON.stringify(settings));
  assert.deepEqual(
    findInlineKeys(settings)[0]?.explanation.details,
    ["ssh.privateKeyPath", "backup.encrypt", "backup.identity", "etcd.hosts.e0.bastion.privateKeyPath"].map(
      (name) => `- openshift-masters:${name}`,
    ),
  );
  for (const backup of [key, { identity: [key] }, { [key]: null }])
    assert.throws(() => checkSettings({ ...minimal, backup }), /\(private key, not shown\)/);
});

test("a variable for a load balancer's commands may be a key", () => {
  const f5 = { kind: "command", set: "a", verify: "b", apiPort: 443, environment: { identity: key } };
  assert.deepEqual(checkSettings({ ...minimal, loadBalancers: { f5 } }).loadBalancers, { f5 });
});

test("[slow] commands name the setting or the option, and fail only if they need the key", () => {
  const folder = writeProject({ "Pulumi.prod.yaml": stackText(`./backups, encrypt: ${key}`).replace("./no-key", key) });
  for (const [args, expectedStatus, message] of [
    [["record"], 0, /Warning: .* private key in place of a path[^]*backup\.encrypt/],
    [["backup"], 1, /Error code: backup-encrypt/],
    [["lock", "show"], 1, /`ssh\.privateKeyPath` looks like a private key, not a path/],
    [["drill", "--identity", key], 1, /--identity looks like a private key, not a path/],
    [["init", "--inventory", "none", `--key=${key}`], 1, /--key looks like a private key, not a path/],
  ] as const) {
    const { status, stdout, stderr } = runCli([...args, "-C", folder]);
    assert.match(stdout + stderr, message);
    assert.equal(status, expectedStatus, stderr);
    assertHidden(stdout + stderr);
  }
});

test("a key from the inventory or from an old state is not shown", async () => {
  const access = ansibleAccess("m0", (variable) => (variable === "ansible_ssh_private_key_file" ? key : ""));
  assert.match(access.notTaken.join(), /ansible_ssh_private_key_file .* looks like a private key/);
  assertHidden(JSON.stringify(access));
  await assert.rejects(loadIdentity({ privateKeyPath: key, agent: false }, undefined), /not a path\. Save/);
});
