/** Tests that `init` logs in to real sshd processes as Ansible would, and that the generated configuration works. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { after, it, mock } from "node:test";
import { configText } from "../../commands/init/files.ts";
import { findProjectSetup } from "../../commands/init/setup.ts";
import { readStackConfig } from "../../commands/stack-file.ts";
import { settingsFromConfig } from "../../commands/stack-settings.ts";
import { type Settings, hostLoginSettings } from "../../providers/formats/settings.ts";
import { ConnectionPool } from "../../providers/remote/ssh/connections.ts";
import { putInHome, useEmptyHome } from "../remote/home.ts";
import { keygen, startSshd, testUser } from "../remote/sshd.ts";

const sshd = await startSshd(["ListenAddress 127.0.0.1", "ListenAddress 127.0.0.2"]);
const bastion = await startSshd(["MaxSessions 0"], sshd);
after(() => Promise.all([sshd.stop(), bastion.stop()]));
useEmptyHome();
mock.method(console, "log", () => undefined);

const setUp = (yes = true, inventory = "hosts") =>
  findProjectSetup({ inventory: resolve(inventory), user: undefined, key: undefined, yes });

/** Returns the generated settings, after logging in to every master with them. */
async function workingSettings(connectionsNeeded: number, inventory?: string): Promise<Settings> {
  const text = configText(await setUp(true, inventory));
  assert.doesNotMatch(text, /could not read the IP addresses from the host/);
  putInHome({ "stack.yaml": text });
  const settings = settingsFromConfig(readStackConfig("stack.yaml"), {});
  const connections = new ConnectionPool(settings.ssh);
  try {
    for (const [name, { address }] of Object.entries(settings.masters))
      await connections
        .host({ name, address, logIn: hostLoginSettings(settings, name) })
        .ask(":", { what: "asking", deadline: 60 });
  } finally {
    await connections.close();
  }
  assert.equal(connections.stats.connections, connectionsNeeded);
  return settings;
}

const twoMasters = {
  hosts: "[masters]\nm1 openshift_ip=127.0.0.1\nm2 openshift_ip=127.0.0.2\n",
  "host_vars/m1.yml": "ansible_host: 127.0.0.1\n",
  "host_vars/m2.yml": "ansible_host: 127.0.0.2\n",
  "group_vars/all.yml": `ansible_user: ${testUser}\nansible_port: ${sshd.port}\nansible_private_key_file: ~/key\n`,
  key: readFileSync(sshd.clientKey),
};
const plainLines = { m1: { address: "127.0.0.1" }, m2: { address: "127.0.0.2" } };
const common = { user: testUser, port: sshd.port, become: false, privateKeyPath: "./key", knownHosts: "./known_hosts" };
const jumping = `ansible_ssh_common_args: -J 127.0.0.1:${bastion.port}\n`;

it("logs in with the variables next to the inventory, and ignores ssh configuration for other hosts", async () => {
  putInHome({ ...twoMasters, ".ssh/config": "Host git\n User git\nHost *\n ServerAliveInterval 9\n" });
  const { ssh, masters } = await workingSettings(2);
  assert.deepEqual([ssh, masters], [common, plainLines]);
});

it("logs in through the bastion of a ProxyCommand, for the host that has one", async () => {
  const command = `ssh -W %h:%p -i key -p ${bastion.port} ${testUser}@127.0.0.1`;
  const m1 = `ansible_host: 127.0.0.1\nansible_ssh_extra_args: '-o ProxyCommand="${command}"'\n`;
  putInHome({ ...twoMasters, "host_vars/m1.yml": m1 });
  const { ssh, masters } = await workingSettings(3);
  const through = { host: "127.0.0.1", user: testUser, port: bastion.port, privateKeyPath: "./key" };
  assert.deepEqual(ssh, { ...common, bastion: through });
  assert.deepEqual(masters["m2"], { address: "127.0.0.2", bastion: false });
});

it("uses ssh's default key for a bastion, as Ansible does", async () => {
  keygen("only-hosts", "ed25519");
  writeFileSync(join(sshd.folder, "more_keys"), readFileSync("only-hosts.pub"));
  putInHome({ ...twoMasters, key: readFileSync("only-hosts"), ".ssh/id_ed25519": twoMasters.key });
  putInHome({ "group_vars/masters": jumping });
  assert.equal((await workingSettings(3)).ssh.config, true);
});

const aliases = `Host m1\n HostName 127.0.0.1\nHost ocp_2\n HostName 127.0.0.2\nHost m1 ocp_2\n ProxyJump jump\n Port ${sshd.port}
Host jump\n HostName 127.0.0.1\n Port ${bastion.port}\nHost *\n User ${testUser}\n IdentityFile ${sshd.clientKey}\n`;

it("follows ~/.ssh/config without copying it, and does not apply one host's variable to all", async () => {
  putInHome({ hosts: twoMasters.hosts, ".ssh/config": `StrictHostKeyChecking no\n${aliases}` });
  putInHome({ "host_vars/m1": `ansible_user: ${testUser}`, "host_vars/m2": "ansible_host: ocp_2" });
  const { ssh, masters } = await workingSettings(3);
  assert.deepEqual(ssh, { config: true, become: false, knownHosts: "./known_hosts" });
  assert.deepEqual(masters, {
    m1: { ...plainLines.m1, user: testUser },
    m2: { ...plainLines.m2, sshAddress: "ocp_2" },
  });
  assert.match(
    readFileSync("stack.yaml", "utf8"),
    /^# m1, m2: This program does not support StrictHostKeyChecking .* will connect without that option\.$/m,
  );
});

it("uses the ssh configuration file that the ansible.cfg near the inventory specifies", async () => {
  putInHome({
    "a/inventory/hosts": twoMasters.hosts,
    "a/inventory/host_vars/m2": "ansible_host: ocp_2",
    "a/ansible.cfg": "[ssh_connection]\nssh_args = -F ssh.cfg -o ControlPersist=60s\n",
    "a/ssh.cfg": aliases.replace(sshd.clientKey, "key"),
    "a/key": twoMasters.key,
  });
  assert.equal((await workingSettings(3, "a/inventory/hosts")).ssh.config, "./a/ssh.cfg");
});

it("guesses the default key if there is only one, and tries all if there are several", async () => {
  const keyless = `ansible_user: ${testUser}\nansible_port: ${sshd.port}\n`;
  putInHome({ ...twoMasters, "group_vars/all.yml": keyless, ".ssh/id_rsa": twoMasters.key });
  assert.equal((await workingSettings(2)).ssh.privateKeyPath, "~/.ssh/id_rsa");
  keygen(".ssh/id_ed25519", "ed25519");
  assert.equal((await workingSettings(2)).ssh.config, true);
});

it("a known host that is down keeps its key", async () => {
  const line = `[127.0.0.3]:${sshd.port} ${bastion.hostKey("ed25519")}\n`;
  putInHome({ ...twoMasters, "host_vars/m2.yml": "ansible_host: 127.0.0.3", ".ssh/known_hosts": line });
  assert.match((await setUp()).hosts[1]?.guess ?? "", /could not read the IP addresses from the host/);
  assert.ok(readFileSync("known_hosts", "utf8").includes(line));
});

it("does not connect to a host whose route is unknown", async () => {
  putInHome({ ...twoMasters, "group_vars/masters": "ansible_ssh_common_args: -o ProxyCommand='tunnel %h'" });
  const { notes, hosts } = await setUp();
  assert.match(notes.join("\n"), /^m1, m2: Could not import ProxyJump or ProxyCommand from Ansible/);
  assert.match(hosts[0]?.guess ?? "", /The host's SSH proxy settings were not imported/);
  assert.ok(!existsSync("known_hosts"));
});

it("host keys are confirmed once, and a changed one behind the bastion stops everything", async () => {
  putInHome({ ...twoMasters, "group_vars/masters": jumping });
  await assert.rejects(setUp(false), /The SSH host keys were not confirmed/);
  putInHome({ ".ssh/known_hosts": `[m2]:${sshd.port} ${bastion.hostKey("ed25519")}\n` });
  await assert.rejects(
    setUp(),
    /host key was rejected\.\n- The key of .*m2 \(127\.0\.0\.2\).* differs from the key in known_hosts/,
  );
  assert.ok(!existsSync("known_hosts"));
  putInHome({ ".ssh/known_hosts": "" });
  await setUp();
  await setUp(false);
  assert.equal(readFileSync("known_hosts", "utf8").trim().split("\n").length, 3);
  putInHome({ ".ssh/known_hosts": readFileSync("known_hosts") });
  assert.equal((await setUp(false)).ssh.knownHosts, undefined);
});
