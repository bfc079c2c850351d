/** `init` on inventories in which a machine has several names or roles, or whose values need expanding. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { type AddressInfo, type Server, createServer } from "node:net";
import { resolve } from "node:path";
import { after, afterEach, before, beforeEach, describe, it, mock } from "node:test";
import { parse } from "yaml";
import { configText } from "../../commands/init/files.ts";
import { findProjectSetup } from "../../commands/init/setup.ts";
import { settingsFromConfig } from "../../commands/stack-settings.ts";
import { mapValues } from "../../providers/formats/collections.ts";
import { type Settings, declaredHosts } from "../../providers/formats/settings.ts";
import { putInHome, useEmptyHome } from "../remote/home.ts";

const servers: Server[] = [];

/** Starts a server that hangs up at once, so that `init` keeps the inventory's address. Returns its port. */
async function listen(address: string, port: number): Promise<number> {
  const server = createServer((socket) => socket.destroy()).listen(port, address);
  servers.push(server);
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

let [port, otherPort] = [0, 0];
before(async () => {
  for (const last of [2, 3, 4, 5]) port = await listen(`127.0.0.${last}`, port);
  otherPort = await listen("127.0.0.2", 0);
});
after(() => Promise.all(servers.map((server) => once(server.close(), "close"))));

useEmptyHome();
let variables: readonly string[] = [];
beforeEach(() => {
  // Without this file, `init` does not need ssh.
  rmSync(".ssh/config");
  mock.method(console, "log", () => undefined);
});
afterEach(() => {
  mock.restoreAll();
  for (const name of variables) Reflect.deleteProperty(process.env, name);
});

interface Written {
  readonly text: string;
  readonly settings: Settings;
  readonly roles: Record<string, string>;
}

async function init(hosts: string, environment: Readonly<Record<string, string>> = {}): Promise<Written> {
  variables = Object.keys(environment);
  Object.assign(process.env, environment);
  putInHome({ "site/hosts": `${hosts}\n[all:vars]\nansible_port=${port}\n` });
  const options = { inventory: resolve("site/hosts"), user: undefined, key: undefined, yes: true };
  const text = configText(await findProjectSetup(options));
  const settings = settingsFromConfig((parse(text) as { config: Record<string, unknown> }).config, {});
  return { text, settings, roles: mapValues(declaredHosts(settings), ({ roles }) => roles.join(" ")) };
}

const oneMaster = "[masters]\nmaster0 ansible_host=127.0.0.2\n";
const twoMasters = `${oneMaster}master1 ansible_host=127.0.0.3\n`;
const asMaster = "master etcd node";

describe("one machine with several names or roles", () => {
  it("masters that [etcd] lists under other names are declared once", async () => {
    const { roles, text } = await init(
      `${twoMasters}[etcd]\netcd0 ansible_host=127.0.0.2\netcd1 ansible_host=127.0.0.3\n[nodes:children]\nmasters`,
    );
    assert.deepEqual(roles, { master0: asMaster, master1: asMaster });
    assert.match(
      text,
      /^# etcd0 is called master0 in the stack configuration, because both names refer to the same machine\.$/m,
    );
    assert.match(text, /The inventory has no hosts in \[lb\]/);
  });

  it("masters in [lb] are load balancers too, under the master's name and with its login", async () => {
    const { roles, text } = await init(
      `${oneMaster}master1 ansible_host=127.0.0.3 ansible_user=ops\n[etcd]\nmaster[0:1]\n[lb]\nmaster0\nlb1 ansible_host=127.0.0.3`,
    );
    assert.deepEqual(roles, { master0: `${asMaster} balancer`, master1: `${asMaster} balancer` });
    assert.doesNotMatch(text, /has no hosts in \[lb\]/);
  });

  it("nodes in [lb] or [etcd] have each role, under the node's name", async () => {
    const { roles } = await init(
      `${oneMaster}[etcd]\nworker0\netcd1 ansible_host=127.0.0.5\n[lb]\ninfra0\nworker1\n[nodes]\nmaster0\n` +
        "infra0 ansible_host=127.0.0.3\nworker0 ansible_host=127.0.0.4\nworker1 ansible_host=127.0.0.5",
    );
    const nodes = { infra0: "node balancer", worker0: "etcd node", worker1: "etcd node balancer" };
    assert.deepEqual(roles, { master0: asMaster, ...nodes });
  });

  it("an alias that a retirement could not find is reported", async () => {
    const { text } = await init(
      "[masters]\nmaster0 ansible_host=127.0.0.2 openshift_ip=127.0.0.3\n[etcd]\netcd0 ansible_host=127.0.0.2",
    );
    assert.match(
      text,
      /^# etcd0 .* When you retire master0, .* might miss the entry etcd0 and leave it in the inventory\. .* set ansible_host of etcd0 to 127\.0\.0\.3/m,
    );
  });

  it("a different port counts as a different machine, and an invalid configuration is not returned", () =>
    assert.rejects(
      init(`${oneMaster}[nodes]\nnode0 ansible_host=127.0.0.2 ansible_port=${otherPort}`),
      /nodes\.node0: the address 127\.0\.0\.2 is already used by .*\nThe project was not created/,
    ));
});

describe("names that the configuration does not accept", () => {
  it("are normalised, and reported", async () => {
    const { roles, text } = await init(
      "[masters]\nMaster0.Example.com ansible_host=127.0.0.2\nocp_1 ansible_host=127.0.0.3",
    );
    assert.deepEqual(Object.keys(roles), ["master0.example.com", "ocp-1"]);
    assert.match(text, /^# ocp_1 is called ocp-1 in the stack configuration, because a name may contain only/m);
  });

  for (const [what, line, refusal] of [
    ["two names become the same", "MASTER0 ansible_host=127.0.0.3", /would get the same name, master0/],
    ["no valid character is left", "__ ansible_host=127.0.0.3", /__ is not a valid host name/],
    [
      "a retirement could not find the host",
      "m_1 ansible_host=127.0.0.3 openshift_ip=127.0.0.4",
      /or rename the host to m-1/,
    ],
  ] as const)
    it(`are refused if ${what}`, () => assert.rejects(init(oneMaster + line), refusal));
});

describe("paths and values", () => {
  const withKey = (value: string): string => `${oneMaster}[masters:vars]\nansible_ssh_private_key_file=${value}`;

  for (const [value, path] of [
    ["~/key", "./key"],
    ["$HOME/key", "./key"],
    ["${KEYS}/key", "/srv/keys/key"],
    ["{{ inventory_dir }}/key", "./site/key"],
    ["{{inventory_dir}}/{{ inventory_hostname }}.pem", "./site/master0.pem"],
    [`"{{ lookup('env', 'KEYS') }}/key"`, "/srv/keys/key"],
  ] as const)
    it(`the key ${value}`, async () =>
      assert.equal((await init(withKey(value), { KEYS: "/srv/keys" })).settings.ssh.privateKeyPath, path));

  for (const value of ["{{ canary }}/key", "{{ lookup('env', 'canary') }}/key", "$canary/key", "~canary/key"])
    it(`the key ${value} is reported, and not written`, async () => {
      const { text } = await init(withKey(value));
      assert.match(
        text,
        /^# master0: Could not import .* from Ansible, because .*\. Set `ssh\.privateKeyPath` in the stack configuration\.$/m,
      );
      assert.doesNotMatch(text, /canary/);
    });

  it("the environment overrides ansible.cfg, and the inventory overrides both", async () => {
    putInHome({ ".ansible.cfg": "[defaults]\nremote_user = cfg\nprivate_key_file = $HOME/keys/cfg\n" });
    assert.equal((await init(oneMaster)).settings.ssh.privateKeyPath, "./keys/cfg");
    const environment = { ANSIBLE_REMOTE_USER: "env", ANSIBLE_BECOME: "True", ANSIBLE_PRIVATE_KEY_FILE: "~/env" };
    const { ssh, masters } = (await init(`${oneMaster}master1 ansible_host=127.0.0.3 ansible_user=own`, environment))
      .settings;
    assert.deepEqual([ssh.user, ssh.become, ssh.privateKeyPath], ["env", true, "./env"]);
    assert.equal(masters["master1"]?.user, "own");
  });
});
