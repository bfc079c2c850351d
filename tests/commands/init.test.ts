/** Tests the files that `init` generates from an inventory and its hosts, and the migration of an old state. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parse } from "yaml";
import { type QueriedHost, clusterAddress } from "../../commands/init/addresses.ts";
import { configText } from "../../commands/init/files.ts";
import { hostsOfInventory, scaleUpNotes } from "../../commands/init/hosts.ts";
import { migratedState } from "../../commands/migrate.ts";
import type { ClusterNode } from "../../providers/cluster/api/facts.ts";
import { shim } from "../../providers/dynamic.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { readInventories } from "../../providers/formats/inventory/files.ts";
import type { HaproxySettings } from "../../providers/formats/settings.ts";

const sampleInventory = `[masters]
m0.example.com ansible_host=10.99.0.8
m1.example.com ansible_host=10.99.0.9 openshift_ip=192.168.55.9
[etcd]
m0.example.com
etcd-1 ansible_ssh_host=10.99.0.41
[lb]
lb.example.com
[nodes]
m[0:1].example.com
"node 1" ansible_host='{{ somewhere }}'
`;
const sampleHosts = hostsOfInventory(readInventories([{ path: "/etc/ansible/hosts", text: sampleInventory }]));

describe("hosts of an inventory", () => {
  it("are listed once each, with their roles and the target that Ansible connects to", () =>
    assert.deepEqual(
      sampleHosts.map(({ kinds, name, reached, own }) => [kinds.join(), name, reached, own]),
      [
        ["masters", "m0.example.com", "10.99.0.8", undefined],
        ["masters", "m1.example.com", "10.99.0.9", "192.168.55.9"],
        ["etcd", "etcd-1", "10.99.0.41", undefined],
        ["loadBalancers", "lb.example.com", "lb.example.com", undefined],
        ["nodes", "node-1", "node 1", undefined],
      ],
    ));

  it("that a scale-up left in the new_* groups are reported", () => {
    const all = readInventories([{ path: "hosts", text: "[masters]\nm0\n[new_masters]\nm0\nm3\n[new_nodes]\n" }]);
    assert.match(
      scaleUpNotes(all).join("\n"),
      /^m3: Not imported, because hosts in \[new_masters\] .* to \[masters\].*$/,
    );
  });
});

describe("how Ansible logs in", () => {
  const hostWith = (variables: string, defaults?: ReadonlyMap<string, string>) =>
    hostsOfInventory(
      readInventories([{ path: "hosts", text: `[masters]\nm0\n[masters:vars]\n${variables}\n` }]),
      defaults,
    )[0] ?? assert.fail();

  it("is read from either name of a variable, or from ansible.cfg if neither is set", () => {
    const defaults = new Map([
      ["ansible_user", "cfg"],
      ["ansible_port", "2200"],
    ]);
    for (const key of ["ansible_private_key_file", "ansible_ssh_private_key_file"])
      assert.deepEqual(hostWith(`${key}=/k\nansible_user=ops\nansible_become=True # sudo`, defaults).logIn, {
        user: "ops",
        port: 2200,
        become: true,
        privateKeyPath: "/k",
      });
    assert.equal(hostWith("ansible_ssh_user=older\nansible_user=newer").logIn.user, "older");
  });

  const jump = { host: "bastion.example.com", user: "jump" };
  for (const [words, bastion] of [
    ["'-o ProxyJump=jump@bastion.example.com'", jump],
    ["-C -o StrictHostKeyChecking=no -J jump@bastion.example.com:2222", { ...jump, port: 2222 }],
    ["-oproxyjump=[fd00::1]", { host: "fd00::1" }],
    [`'-o ProxyCommand="ssh -W %h:%p -q jump@bastion.example.com"'`, jump],
    [String.raw`"-o \"ProxyCommand ssh -qW [%h]:%p -l jump bastion.example.com\""`, jump],
    [
      "-o ProxyCommand='ssh jump@bastion.example.com -i /j -p 23 -W %h:%p'",
      { ...jump, port: 23, privateKeyPath: "/j" },
    ],
    ["-o ProxyCommand='ssh jump@bastion.example.com nc %h %p'", jump],
    ["-o ProxyJump=none", false],
  ] as const)
    it(`through the bastion of ${words}`, () => {
      for (const variable of ["ansible_ssh_common_args", "ansible_ssh_extra_args"]) {
        const { logIn, notTaken } = hostWith(`${variable}=${words}`);
        assert.deepEqual([logIn.bastion, notTaken], [bastion, []]);
      }
    });

  for (const [line, told, isWayUnknown] of [
    ["ansible_ssh_common_args=-J a,canary", /not be parsed as a single bastion\. Set `ssh\.bastion`/, true],
    [
      "ansible_ssh_common_args=-o ProxyCommand='sshpass -p canary ssh -W %h:%p b'",
      /not be parsed as a single bastion/,
      true,
    ],
    ["ansible_ssh_common_args=-o ProxyCommand='ssh -F canary -W %h:%p b'", /not be parsed as a single bastion/, true],
    ["ansible_ssh_common_args=-o ProxyCommand='ssh -W canary:22 b'", /not be parsed as a single bastion/, true],
    ["ansible_ssh_common_args=-o ProxyCommand='ssh canary", /unclosed quote/, true],
    ["ansible_ssh_common_args=-J {{ canary }}", /is a Jinja template/, true],
    ["ansible_ssh_common_args={{ canary }}", /is a Jinja template/, true],
    ["ansible_ssh_common_args=-o ControlPath={{ canary }}", /is a Jinja template/, false],
    [
      "ansible_ssh_extra_args=-o CertificateFile=canary",
      /^Could not import the SSH option `certificatefile` from Ansible/,
      false,
    ],
    [
      "ansible_user={{ canary }}",
      /^Could not import ansible_user .* is a Jinja template\. Set `ssh\.user` in the stack configuration\.$/,
      false,
    ],
    ["ansible_port=canary", /^Could not import ansible_port .* its value is not supported/, false],
    ["ansible_port=99999", /^Could not import ansible_port .* its value is not supported/, false],
    [
      "ansible_ssh_common_args=-p 0",
      /^Could not import the port in the SSH arguments .* is not a valid port number/,
      false,
    ],
    ["ansible_ssh_common_args=-J b:99999", /not be parsed as a single bastion/, true],
    ["ansible_ssh_common_args=-o ProxyCommand='ssh -p 99999 -W %h:%p b'", /not be parsed as a single bastion/, true],
    ["ansible_become=yes\nansible_become_method=canary", /Only sudo is supported, .* without a password/, false],
    ["ansible_ssh_pass=canary", /passwords are not supported\. Use an SSH key/, false],
  ] as const)
    it(`reports what it cannot import: ${line.replace("\n", " ")}`, () => {
      const host = hostWith(line);
      assert.match(host.notTaken.join("\n"), told);
      assert.equal(host.isWayUnknown, isWayUnknown);
      assert.doesNotMatch(JSON.stringify(host), /canary|99999/);
    });
});

describe("a host's cluster address", () => {
  const node = (address: string, ...more: string[]): ClusterNode => ({
    name: "n",
    unschedulable: false,
    ready: true,
    address,
    addresses: [address, ...more, "n"],
  });
  const chosen = (more: Partial<QueriedHost>, nodes: ClusterNode[], near?: string, served: string[] = []) =>
    clusterAddress(
      { own: undefined, ssh: "10.99.0.8", addresses: ["10.99.0.8", "172.17.0.1", "192.168.55.8"], ...more },
      { nodes, endpoints: { addresses: served, ports: {} } },
      near,
    );
  const right = { address: "192.168.55.8" };

  it("is its Node's address, the inventory's, or the one closest to the masters", () => {
    assert.deepEqual(chosen({}, [node("192.168.55.9"), node("192.168.55.8")]), right);
    assert.deepEqual(chosen({ own: "192.168.56.1" }, []), { address: "192.168.56.1" });
    assert.deepEqual(chosen({}, [], "192.168.55.9"), right);
    assert.deepEqual(chosen({ ssh: "lb", addresses: ["192.168.55.8", "192.168.55.13"] }, [], "192.168.55.12"), right);
    assert.deepEqual(chosen({ ssh: "192.168.55.5" }, [], "192.168.55.9"), { address: "192.168.55.5" });
    assert.deepEqual(chosen({ addresses: [] }, [], "192.168.55.9"), { address: "10.99.0.8" });
  });

  it("is the first of a Node's two addresses only as a guess, when nothing else decides", () => {
    const nodes = [node("10.99.0.8", "192.168.55.8")];
    assert.deepEqual(chosen({ own: "10.99.0.8" }, nodes, undefined, ["192.168.55.9", "192.168.55.8"]), right);
    assert.deepEqual(chosen({ own: "192.168.55.8" }, nodes), right);
    assert.deepEqual(chosen({}, nodes, "192.168.55.9"), right);
    assert.deepEqual(chosen({}, nodes), {
      address: "10.99.0.8",
      guess:
        "The host's address in the stack configuration is a guess, because the host also has 192.168.55.8. Verify which address the cluster uses.",
    });
  });

  it("is neither an outdated openshift_ip, nor the address of another Node with the same bridge address", () => {
    assert.deepEqual(chosen({ own: "192.168.56.1" }, [node("192.168.55.8")]), right);
    const nodes = [node("192.168.55.9", "172.17.0.1"), node("192.168.55.8", "172.17.0.1")];
    assert.deepEqual(chosen({}, nodes, "192.168.55.9", ["192.168.55.9"]), right);
  });
});

it("the generated configuration parses correctly, even with unusual names", () => {
  const text = configText({
    inventory: { path: "/srv/my hosts" },
    ssh: { user: "ops", become: true, privateKeyPath: "/root/.ssh/id ed25519" },
    comments: { privateKeyPath: "a guess" },
    notes: ["two\nlines"],
    hosts: [
      { kind: "masters", name: "m0.example.com", address: "192.168.55.8", logIn: { sshAddress: "10.99.0.8" } },
      { kind: "masters", name: "1", address: "fd00::1", guess: "could\nnot # be asked" },
      { kind: "etcd", name: "etcd-1", address: "192.168.55.41" },
      { kind: "loadBalancers", name: "lb", address: "192.168.55.5", logIn: { user: "no", port: 2222, become: false } },
      { kind: "nodes", name: "no", address: "192.168.55.31" },
    ],
  });
  const { config } = parse(text) as { config: Record<string, unknown> };
  const settings = checkSettings(
    Object.fromEntries(Object.entries(config).map(([key, value]) => [key.replace("openshift-masters:", ""), value])),
  );
  assert.deepEqual(settings.masters["m0.example.com"], { address: "192.168.55.8", sshAddress: "10.99.0.8" });
  assert.deepEqual(Object.keys(settings.masters).toSorted(), ["1", "m0.example.com"]);
  assert.deepEqual(settings.etcd.hosts, { "etcd-1": { address: "192.168.55.41" } });
  const { address, user, port, become } = settings.loadBalancers["lb"] as HaproxySettings;
  assert.deepEqual([address, user, port, become], ["192.168.55.5", "no", 2222, false]);
  assert.deepEqual(settings.nodes, { no: { address: "192.168.55.31" } });
  assert.equal(settings.retireNodes, false);
  const hinted = parse(text.replace("# openshift-masters:retireNodes", "openshift-masters:retireNodes")) as {
    config: Record<string, unknown>;
  };
  assert.deepEqual(hinted.config, { ...config, "openshift-masters:retireNodes": true });
  assert.equal(settings.inventory.path, "/srv/my hosts");
  assert.equal(settings.ssh.become, true);
});

it("the generated configuration starts with the line that points an editor to its schema", () => {
  const text = configText({
    inventory: { path: "./hosts" },
    ssh: { become: false },
    comments: {},
    notes: ["A note."],
    hosts: [],
  });
  assert.equal(
    text.split("\n")[0],
    "# yaml-language-server: $schema=./node_modules/openshift-masters/docs/reference/stack.schema.json",
  );
});

it("a string that YAML would read as a number is quoted", () => {
  for (const user of [".inf", ".NaN", ".5", "1e3", "0x1f"]) {
    const text = configText({
      inventory: { path: "./hosts" },
      ssh: { user, become: false },
      comments: {},
      notes: [],
      hosts: [],
    });
    assert.deepEqual((parse(text) as { config: Record<string, unknown> }).config["openshift-masters:ssh"], { user });
  }
});

it("migrating an old state replaces only the code that loads the program", () => {
  const old = (type: string) => ({
    type,
    urn: "urn",
    inputs: { __provider: "exports.handler = old", masters: { a: 1 } },
    outputs: { __provider: "exports.handler = old", record: [] },
  });
  const ours = "pulumi-nodejs:dynamic/openshift:Preflight";
  const state = { version: 3, deployment: { resources: [{ type: "pulumi:pulumi:Stack" }, old(ours), old("other")] } };
  const { text, changed } = migratedState(JSON.stringify(state));
  assert.equal(changed, 2);
  const [, moved, other] = (JSON.parse(text) as typeof state).deployment.resources;
  assert.deepEqual(moved, {
    ...old(ours),
    inputs: { __provider: shim("Preflight"), masters: { a: 1 } },
    outputs: { __provider: shim("Preflight"), record: [] },
  });
  assert.deepEqual(other, old("other"));
  assert.equal(migratedState(text).changed, 0);
});
