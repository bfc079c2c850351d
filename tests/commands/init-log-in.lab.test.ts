/** Tests that `init` logs in to real sshd processes as Ansible would, and that the generated configuration works. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join, resolve } from "node:path";
import { type TestContext, after, it, mock } from "node:test";
import { parseRemotePath } from "../../commands/init/ansible-machine.ts";
import { type ProjectSetup, configText } from "../../commands/init/files.ts";
import { describeNoHostReached, findProjectSetup } from "../../commands/init/setup.ts";
import { readStackConfig } from "../../commands/stack-file.ts";
import { settingsFromConfig } from "../../commands/stack-settings.ts";
import { locateInventory, probeInventory } from "../../providers/cluster/inventory/collect.ts";
import { type Settings, hostLoginSettings } from "../../providers/formats/settings.ts";
import { explanationText } from "../../providers/formats/text/explained-error.ts";
import { sh } from "../../providers/formats/text/quote.ts";
import { ConnectionPool } from "../../providers/remote/ssh/connections.ts";
import { putInHome, useEmptyHome } from "../remote/home.ts";
import { keygen, startSshd, testUser } from "../remote/sshd.ts";

const sshd = await startSshd(["ListenAddress 127.0.0.1", "ListenAddress 127.0.0.2"]);
const bastion = await startSshd(["MaxSessions 0"], sshd);
after(() => Promise.all([sshd.stop(), bastion.stop()]));
useEmptyHome();
mock.method(console, "log", () => undefined);

const setUp = (yes = true, inventory = "hosts") =>
  findProjectSetup({
    inventory: resolve(inventory),
    remote: parseRemotePath(inventory),
    user: undefined,
    key: undefined,
    yes,
  });

/** Returns the generated settings, after logging in to every master with them. */
async function workingSettings(connectionsNeeded: number, inventory?: string): Promise<Settings> {
  const text = configText(await setUp(true, inventory));
  assert.doesNotMatch(text, /could not be reached/);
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
  assert.match((await setUp()).hosts[1]?.unreachable ?? "", /ECONNREFUSED/);
  assert.ok(readFileSync("known_hosts", "utf8").includes(line));
});

it("does not connect to a host whose route is unknown", async () => {
  putInHome({ ...twoMasters, "group_vars/masters": "ansible_ssh_common_args: -o ProxyCommand='tunnel %h'" });
  const { notes, hosts } = await setUp();
  assert.match(notes.join("\n"), /^m1, m2: Could not import ProxyJump or ProxyCommand from Ansible/);
  assert.match(hosts[0]?.unreachable ?? "", /The host's SSH proxy settings were not imported/);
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

/** Starts a host that alone has Ansible's files and the masters' names. Returns its block for ~/.ssh/config. */
async function startAdminHost(context: TestContext, then = ":"): Promise<string> {
  const config = `[defaults]\nremote_user = ${testUser}\nprivate_key_file = ../.ssh/cluster\n`;
  const admin = await startSshd(
    ["SetEnv HOME=/mnt"],
    sshd,
    sh`mount -t tmpfs none /mnt; cd /mnt; mkdir -p .ssh ocp/group_vars; cp ${sshd.clientKey} .ssh/cluster
printf '[masters]\\nm1.invalid\\nm2.invalid\\n' >ocp/hosts; printf %s ${config} >ocp/ansible.cfg
echo ${`ansible_port: ${sshd.port}`} >ocp/group_vars/all.yml
printf '127.0.0.1 m1.invalid\\n127.0.0.2 m2.invalid\\n' >etc-hosts; mount --bind etc-hosts /etc/hosts
` + then,
  );
  context.after(() => admin.stop());
  const key = join(admin.folder, "own");
  keygen(key, "ed25519");
  writeFileSync(join(admin.folder, "more_keys"), readFileSync(`${key}.pub`));
  return `Host admin\n HostName 127.0.0.1\n Port ${admin.port}\n IdentityFile ${key}\n`;
}

it("reads an inventory, its variables and ansible.cfg on another host, and finds Ansible's key here", async (t) => {
  putInHome({ ".ssh/config": await startAdminHost(t), ".ssh/cluster": twoMasters.key });
  const settings = await workingSettings(2, "admin:ocp/hosts");
  assert.deepEqual(settings.masters["m2.invalid"]?.address, "127.0.0.2");
  assert.equal(settings.masters["m2.invalid"].privateKeyPath, "./.ssh/cluster");
  const connections = new ConnectionPool(settings.ssh);
  t.after(() => connections.close());
  const host = (name: string, address: string) =>
    connections.host({ name, address, logIn: hostLoginSettings(settings, name) });
  const { machine, path } = locateInventory({ settings, host });
  assert.deepEqual(
    [machine.name, path, "texts" in (await probeInventory(machine, path))],
    ["admin", "/mnt/ocp/hosts", true],
  );
});

it("says that Ansible's key exists only on the inventory's host", async (t) => {
  putInHome({ ".ssh/config": await startAdminHost(t), ".ssh/id_rsa": twoMasters.key });
  assert.doesNotMatch((await setUp(true, "admin:~/ocp/hosts")).notes.join(), /only on/);
  keygen("other", "ed25519");
  putInHome({ ".ssh/id_rsa": readFileSync("other") });
  const setup = await setUp(true, "admin:~/ocp/hosts");
  assert.match(setup.notes.join(), /Ansible's SSH key \/mnt\/\.ssh\/cluster exists only on admin\./);
  assert.match(endingOf(setup), /rejected the SSH key/);
  await assert.rejects(setUp(true, "admin:/missing"), /Could not read the Ansible inventory/);
});

it("does not take a key that it cannot read there for absent", async (t) => {
  const admin = await startAdminHost(t, "rm .ssh/cluster; mkdir .ssh/cluster");
  putInHome({ ".ssh/config": admin, ".ssh/id_rsa": twoMasters.key });
  assert.match((await setUp(true, "admin:ocp/hosts")).notes.join(), /\/mnt\/\.ssh\/cluster exists only on admin\./);
});

it("gives the resolver's reason for a name that does not resolve", async () => {
  putInHome({ ...twoMasters, hosts: "[masters]\nm1.invalid\n" });
  await assert.rejects(setUp(), /m1\.invalid does not resolve[^]*The resolver answered: getaddrinfo E/);
});

const endingOf = (setup: ProjectSetup): string =>
  explanationText(describeNoHostReached(setup, "Pulumi.prod.yaml") ?? assert.fail("a host was reached"));

it("ends with the real cause if no host was reached", async (t) => {
  const server = createServer((client) => client.destroy()).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  putInHome({ ...twoMasters, hosts: `[masters]\nm1 ansible_port=${port}\n` });
  const setup = await setUp();
  assert.match(
    endingOf(setup),
    /^Created \S+ but no host could be reached\. m1: .*(?:lost before handshake|ECONNRESET).* run this command again\.$/,
  );
  assert.doesNotMatch(endingOf(setup) + configText(setup), /known_hosts|^.{200}#/m);
});

for (const [what, options, vars, remedy] of [
  [
    "a bastion that forbids forwarding",
    ["AllowTcpForwarding no"],
    "ansible_ssh_common_args: -J 127.0.0.1:",
    /does not allow forwarding.*AllowTcpForwarding/,
  ],
  [
    "a cloud image",
    [`ForceCommand echo 'Please login as the user "centos" rather than the user "root".'`],
    "ansible_port: ",
    /Set `ssh\.user` to centos and `ssh\.become` to true/,
  ],
] as const)
  it(`has a remedy for ${what}`, async (t) => {
    const other = await startSshd(options, sshd);
    t.after(() => other.stop());
    putInHome({
      ...twoMasters,
      hosts: "[masters]\nm1\n",
      "group_vars/masters": `${vars}${other.port}`,
      ".ssh/id_rsa": twoMasters.key,
    });
    assert.match(endingOf(await setUp()), remedy);
  });
