/** Tests that connections follow `~/.ssh/config`, using the real ssh to read it and real sshds to log in to. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { after, it } from "node:test";
import { OpenSshConfig } from "../../../providers/remote/ssh/client-config.ts";
import { commandLogVariable } from "../../../providers/remote/ssh/command-log.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import { SshRoutes } from "../../../providers/remote/ssh/route.ts";
import type { HostLogIn, SshSettings } from "../../../providers/remote/ssh/settings.ts";
import { putInHome, useEmptyHome } from "../home.ts";
import { keygen, startSshd, testUser } from "../sshd.ts";

const sshd = await startSshd();
const bastion = await startSshd(["MaxSessions 0"], sshd);
after(() => Promise.all([sshd.stop(), bastion.stop()]));
useEmptyHome();

const followed: SshSettings = { config: true, become: false };
const knownLines = [sshd, bastion].map((each) => `[127.0.0.1]:${each.port} ${each.hostKey("ed25519")}\n`);

/** Writes a working ssh configuration, with the lines in `first` before it. */
const configure = (first = "", key = sshd.clientKey): void =>
  putInHome({
    ".ssh/known_hosts": knownLines.join(""),
    ".ssh/config": `${first}\nHost jump*\n Port ${bastion.port}\nHost *\n HostName 127.0.0.1\n Port ${sshd.port}\n User ${testUser}\n IdentityFile ${key}\n`,
  });

/** Logs in to each host, and returns the number of connections that were opened. */
async function logIn(names = ["m0"], over: Partial<SshSettings> = {}): Promise<number> {
  const connections = new ConnectionPool({ ...followed, ...over });
  try {
    for (const name of names) {
      const host = connections.host({ name, address: "127.0.0.2" });
      const { bytes } = await host.ask("head -c 3000000 /dev/zero", { what: "asking", deadline: 60, limit: 2 ** 22 });
      assert.equal(bytes.length, 3_000_000);
    }
    return connections.stats.connections;
  } finally {
    await connections.close();
  }
}

async function describeRoute(settings: SshSettings, own: HostLogIn = {}): Promise<string> {
  const route = await new SshRoutes(settings).routeTo({ name: "m0", address: "192.168.55.8", logIn: own });
  return `${route.user}@${route.address}:${route.port} ${route.through?.address ?? "directly"}`;
}

it("a host's own settings override the common ones, which override ssh's configuration, if that is enabled", async () => {
  putInHome({ ".ssh/config": "Host m0\n HostName 10.99.0.8\n User ops\n Port 2222\n ProxyJump jump\n" });
  assert.equal(await describeRoute({ become: false }), "root@192.168.55.8:22 directly");
  assert.equal(await describeRoute(followed), "ops@10.99.0.8:2222 jump");
  const common = { ...followed, user: "root", port: 22, bastion: { host: "other", user: "x" } };
  assert.equal(await describeRoute(common), "root@10.99.0.8:22 other");
  assert.equal(await describeRoute(common, { user: "own", bastion: false }), "own@10.99.0.8:22 directly");
  assert.equal(await describeRoute(followed, { sshAddress: "10.98.0.8" }), "root@10.98.0.8:22 directly");
});

it("host keys are looked up in ~/.ssh/known_hosts by default", async () => {
  const { hostKey } = await new SshRoutes({ become: false }).routeTo({ name: "m0", address: "192.168.55.8" });
  const files = ["~/.ssh/known_hosts"];
  assert.deepEqual(hostKey, { files, revokingFiles: files, names: ["m0", "192.168.55.8"], port: 22 });
});

it("options for the address apply if those for the name define no route, and another file can be configured", async () => {
  putInHome({ "ssh.cfg": "Host m0\n User ops\nHost 192.168.55.*\n User other\n ProxyJump jump\n" });
  assert.equal(await describeRoute({ ...followed, config: "./ssh.cfg" }), "ops@192.168.55.8:22 jump");
});

it("options for all hosts override neither those for the name nor those for the address", async () => {
  const particular = "Host m0 jump\n Port 22\n ProxyJump none\nHost 192.168.55.*\n User ops\n";
  putInHome({ ".ssh/config": `${particular}Host *\n User me\n Port 2222\n ProxyJump jump\n` });
  assert.equal(await describeRoute(followed), "ops@192.168.55.8:22 directly");
});

it("a known_hosts entry without a port is used unless there is one with the port", async () => {
  configure();
  const withoutPort = `127.0.0.1 ${sshd.hostKey("ed25519")}\n`;
  putInHome({ ".ssh/known_hosts": withoutPort });
  assert.equal(await logIn(), 1);
  putInHome({ ".ssh/known_hosts": `${withoutPort}[127.0.0.1]:${sshd.port} ${bastion.hostKey("ed25519")}\n` });
  await assert.rejects(logIn(), /the host key (does not match|belongs to another host)/);
});

it("at most five ProxyCommands start at a time, so that a bastion does not drop logins", async (context) => {
  putInHome({ proxy: "echo + >>log; sleep 0.3; echo - >>log" });
  configure("ProxyCommand sh proxy");
  const connections = new ConnectionPool(followed);
  context.after(() => connections.close());
  const hosts = Array.from({ length: 15 }, (_, n) => connections.host({ name: `m${n}`, address: "127.0.0.2" }));
  await Promise.allSettled(hosts.map((host) => host.ask(":", { what: "asking", deadline: 60 })));
  let running = 0;
  const counts = readFileSync("log", "utf8")
    .trim()
    .split("\n")
    .map((sign) => (running += Number(`${sign}1`)));
  assert.equal(counts.length, 30);
  assert.ok(Math.max(...counts) <= 5, counts.join());
});

it("ssh's defaults are not treated as settings, but an explicit User is, even if it is the local user", async () => {
  putInHome({ ".ssh/config": `Include ${resolve("more")}`, more: `Host m1\n User ${testUser}\n` });
  const config = new OpenSshConfig(true);
  for (const option of ["user", "hostname", "port", "identityfile"])
    assert.ok(!(await config.optionsFor("m0")).has(option));
  assert.deepEqual((await config.optionsFor("m1")).get("user"), [testUser]);
  assert.equal(await describeRoute(followed), "root@192.168.55.8:22 directly");
});

for (const [line, connections] of [
  ["", 2],
  ["ProxyJump jump", 3],
  ["ProxyJump jump1,jump2", 4],
  ["ProxyJump jump2\nHost jump2\n ProxyJump jump1", 4],
  ["ProxyCommand ssh -q -W %h:%p jump", 3],
] as const)
  it(`two hosts take ${connections} connections with ${JSON.stringify(line)}`, async () => {
    configure(`Host m?\n ${line}`);
    assert.equal(await logIn(["m0", "m1"]), connections);
  });

it("any other ProxyCommand is run without the stack's secrets, and its failure is reported", async () => {
  process.env["PULUMI_CONFIG_PASSPHRASE"] = "canary";
  const pipe = 'process.stdin.pipe(require("net").connect(+process.argv[3], process.argv[2])).pipe(process.stdout)';
  putInHome({ "proxy.cjs": `require("fs").writeFileSync("environment", JSON.stringify(process.env)); ${pipe}` });
  configure(`ProxyCommand ${process.execPath} proxy.cjs %h %p`);
  assert.equal(await logIn(), 1);
  assert.doesNotMatch(readFileSync("environment", "utf8"), /canary/);
  putInHome({ ".ssh/known_hosts": "" });
  await assert.rejects(logIn(), /has no host key for m0/);
  configure("ProxyCommand sh -c 'echo token expired >&2; exit 3'");
  await assert.rejects(logIn(), /the ProxyCommand exited with code 3: token expired/);
});

it("host keys, including those of bastions, are verified regardless of the configuration", async () => {
  configure("StrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nHost m0\n ProxyJump jump");
  assert.equal(await logIn(), 2);
  putInHome({ ".ssh/known_hosts": knownLines[0] ?? "" });
  await assert.rejects(logIn(), /bastion: .* has no host key for jump.*options were ignored: .*StrictHostKeyChecking/);
});

it("a host key is found by its alias in any of the files, and any file can revoke it", async () => {
  configure(`HostKeyAlias first-master\nUserKnownHostsFile ${["a", "b", "c"].map((name) => resolve(name)).join(" ")}`);
  putInHome({ b: `first-master ${sshd.hostKey("ed25519")}\n` });
  assert.equal(await logIn(), 1);
  putInHome({ c: `@revoked * ${sshd.hostKey("ed25519")}\n` });
  await assert.rejects(logIn(), /is revoked in \S+\/c\. /);
  putInHome({ own: `first-master ${sshd.hostKey("ed25519")}\n` });
  await assert.rejects(logIn(["m0"], { knownHosts: resolve("own") }), /is revoked in \S+\/c\. /);
});

it("RevokedHostKeys is honored as a list of keys and as a KRL, also for a bastion", async () => {
  keygen("unrelated", "ed25519");
  const other = readFileSync("unrelated.pub", "utf8");
  for (const file of ["list", "krl"]) {
    const revoke = (keys: string): void => {
      putInHome({ list: `# keys\n\n${keys}` });
      execFileSync("ssh-keygen", ["-q", "-k", "-f", "krl", "list"]);
    };
    revoke(`${other}${sshd.hostKey("ed25519")}\n${bastion.hostKey("ed25519")}\n`);
    configure(`RevokedHostKeys ${resolve(file)}`);
    await assert.rejects(logIn(), new RegExp(`the host key is revoked in \\S+/${file}\\. `));
    configure(`Host m0\n ProxyJump jump\nHost jump\n RevokedHostKeys ${resolve(file)}`);
    await assert.rejects(logIn(), /bastion: .* is revoked in /);
    revoke(other);
    assert.equal(await logIn(), 2);
  }
});

it("no key is trusted while RevokedHostKeys cannot be read, or KnownHostsCommand is set", async () => {
  configure(`RevokedHostKeys ${resolve("revoked")}`);
  for (const content of [undefined, "not a key\n", "SSHKRL\n\0cut"]) {
    if (content !== undefined) putInHome({ revoked: content });
    await assert.rejects(logIn(), /Could not read the revoked host keys in /);
  }
  putInHome({ revoked: "" });
  assert.equal(await logIn(), 1);
  configure("KnownHostsCommand /bin/true");
  await assert.rejects(logIn(), /sets `KnownHostsCommand` for m0/);
  configure("Host m0\n KnownHostsCommand none\nHost *\n KnownHostsCommand /bin/true");
  assert.equal(await logIn(), 1);
});

it("keys are tried in order, and a missing key file is skipped", async () => {
  keygen("wrong", "ed25519");
  putInHome({ "key of 127.0.0.1": readFileSync(sshd.clientKey) });
  configure("IdentityFile ~/absent\nIdentityFile ~/wrong", '"%d/key of %h"');
  assert.equal(await logIn(), 1);
});

it("an encrypted key is decrypted with the passphrase, or found among many other keys in the agent", async (context) => {
  keygen("locked", "ed25519", "secret");
  writeFileSync(join(sshd.folder, "more_keys"), readFileSync("locked.pub"));
  configure(`IdentitiesOnly yes\nIdentityAgent ${resolve("agent")}`, "~/locked");
  await assert.rejects(
    logIn(),
    /No usable SSH key was found.*\n- .*`IdentityFile` needs a passphrase\. \S+locked is encrypted/,
  );
  assert.equal(await logIn(["m0"], { sshPassphrase: "secret" }), 1);
  const agent = spawn("ssh-agent", ["-D", "-a", resolve("agent")], { stdio: ["ignore", "pipe", "ignore"] });
  context.after(() => agent.kill());
  await once(agent.stdout, "data");
  const others = Array.from({ length: 7 }, (_, n) => `other-${n}`);
  for (const name of others) keygen(name, "ed25519");
  putInHome({ open: readFileSync("locked") });
  execFileSync("ssh-keygen", ["-p", "-P", "secret", "-N", "", "-f", "open"]);
  execFileSync("ssh-add", ["-q", ...others, "open"], { env: { ...process.env, SSH_AUTH_SOCK: resolve("agent") } });
  assert.equal(await logIn(), 1);
  await assert.rejects(logIn(["m0"], { agent: false }), /No usable SSH key was found/);
});

it("an invalid line, a bastion loop and a name with shell characters are each refused with a clear error", async () => {
  configure("\nHostnam x");
  await assert.rejects(
    logIn(),
    /ssh command rejects the OpenSSH configuration on this machine\..* failed: \S+config: line 2: Bad configuration option/,
  );
  configure("Host jump1\n ProxyJump jump2\nHost *\n ProxyJump jump1");
  await assert.rejects(logIn(), /jump host settings for the bastion \S+ form a loop/);
  configure('Match exec "true %h"');
  await assert.rejects(logIn(["m0;>made"]), /"m0;>made" cannot be passed to ssh/);
  assert.ok(!existsSync("made"));
});

it("a host key that the ProxyCommand provides as it connects is verified, as in FreeIPA", async () => {
  const proxy = (line = ""): string =>
    `GlobalKnownHostsFile ${resolve("domain")}\nProxyCommand sh -c 'echo "${line.trim()}" >domain; exec socat - TCP:%h:%p'`;
  configure(proxy(knownLines[0]));
  rmSync(".ssh/known_hosts");
  assert.equal(await logIn(), 1);
  configure(proxy(`[127.0.0.1]:${sshd.port} ${bastion.hostKey("ed25519")}`));
  rmSync(".ssh/known_hosts");
  await assert.rejects(logIn(), /the host key does not match \S+domain/);
});

it("each command is logged with its host and time, without its input, output or secrets", async (t) => {
  process.env[commandLogVariable] = resolve("commands.log");
  const connections = new ConnectionPool(sshd.settings());
  t.after(() => Reflect.deleteProperty(process.env, commandLogVariable) && connections.close());
  const host = connections.host({ name: "m0", address: "127.0.0.1" });
  const options = { what: "asking", deadline: 60, stdin: "INPUT", secrets: ["CANARY"], ok: "any" } as const;
  await host.ask("cat\n: CANARY; exit 3", options);
  await host.ask("cat\n: CANARY; exit 3", options);
  assert.equal(
    readFileSync("commands.log", "utf8").replaceAll(/^\d{4}-\S+Z | after [\d.]+ s$/gm, ""),
    "m0 #1 asking\n    cat\n    : [secret]; exit 3\nm0 #1 exit code 3\nm0 #2 asking (the script of #1)\nm0 #2 exit code 3\n",
  );
});

for (const file of ["ssh.cfg", "ssh/hosts.cfg"])
  it(`relative paths in a ProxyCommand of ${file} start at Ansible's folder`, async () => {
    const gate = `Host jump\n Port ${bastion.port}\n UserKnownHostsFile ${resolve(".ssh/known_hosts")}\n IdentityFile ${sshd.clientKey}`;
    const commands = [`ssh -F ${file} -W %h:%p jump`, "sh ./gate.sh %h:%p", "ssh -i gate.key -W %h:%p jump2"];
    configure(`${commands.map((command, n) => `Host m${n}\n ProxyCommand ${command}`).join("\n")}\n${gate}`);
    putInHome({
      [`site/${file}`]: readFileSync(".ssh/config"),
      "site/ansible.cfg": "",
      "site/gate.sh": `exec ssh -F ${file} -W "$1" jump\n`,
      "site/gate.key": readFileSync(sshd.clientKey),
    });
    assert.ok((await logIn(["m0", "m1", "m2"], { config: `site/${file}` })) >= 3);
  });
