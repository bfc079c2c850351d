/**
 * A new project's files, from an inventory and what the hosts said; and the old state that goes on from the package.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parse } from "yaml";
import { configText, yamlScalar } from "../../commands/init/files.ts";
import { type AskedHost, clusterAddress, hostsOfInventory, logInDifferences } from "../../commands/init/hosts.ts";
import { migratedState } from "../../commands/migrate.ts";
import { shim } from "../../providers/dynamic.ts";
import type { ClusterNode } from "../../providers/openshift/cluster/facts.ts";
import { readInventories } from "../../providers/openshift/inventory/files.ts";
import { type HaproxySettings, checkSettings } from "../../providers/settings.ts";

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
  it("each once, by the first of its groups, where Ansible reaches it", () =>
    assert.deepEqual(
      sampleHosts.map(({ kind, name, reached, own }) => [kind, name, reached, own]),
      [
        ["masters", "m0.example.com", "10.99.0.8", undefined],
        ["masters", "m1.example.com", "10.99.0.9", "192.168.55.9"],
        ["etcd", "etcd-1", "10.99.0.41", undefined],
        ["loadBalancers", "lb.example.com", "lb.example.com", undefined],
        ["nodes", "node 1", "node 1", undefined],
      ],
    ));

  it("how Ansible logs in to each, where that is not as to the first", () => {
    const text = `[masters]
m0 ansible_port=2222
m1
[lb]
lb ansible_user=haproxy ansible_become=yes ansible_ssh_private_key_file=/k
[masters:vars]
ansible_user=ops
ansible_become=true
`;
    const [m0, m1, lb] = hostsOfInventory(readInventories([{ path: "hosts", text }])).map(({ logIn }) => logIn);
    assert.deepEqual(m0, { user: "ops", port: 2222, become: true });
    assert.ok(m1 && lb);
    assert.deepEqual(logInDifferences(m1, m0), { port: 22 });
    assert.deepEqual(logInDifferences(lb, m0), { user: "haproxy", port: 22, privateKeyPath: "/k" });
  });

  it("the cluster's address: the Node's, the inventory's, or that nearest to the masters", () => {
    const node = (address: string): ClusterNode => ({ name: "n", unschedulable: false, ready: true, address });
    const host = (more: Partial<AskedHost> = {}): AskedHost => ({
      ...{ kind: "nodes", name: "n", reached: "n", own: undefined, logIn: {}, ssh: "10.99.0.8" },
      addresses: ["10.99.0.8", "172.17.0.1", "192.168.55.8"],
      ...more,
    });
    assert.equal(clusterAddress(host(), [node("192.168.55.9"), node("192.168.55.8")], undefined), "192.168.55.8");
    assert.equal(clusterAddress(host({ own: "192.168.56.1" }), [], "192.168.55.9"), "192.168.56.1");
    assert.equal(clusterAddress(host(), [], "192.168.55.9"), "192.168.55.8");
    assert.equal(clusterAddress(host({ ssh: "192.168.55.5" }), [], "192.168.55.9"), "192.168.55.5");
    assert.equal(clusterAddress(host({ addresses: [] }), [], "192.168.55.9"), "10.99.0.8");
  });
});

it("the configuration is read as it was meant, odd names and all", () => {
  const single = (name: string, address: string, ssh = address) => ({ name, address, ssh });
  const text = configText({
    inventory: "/srv/my hosts",
    ssh: ["user: ops", "become: true", `privateKeyPath: ${yamlScalar("/root/.ssh/id ed25519")} # a guess`],
    hosts: {
      masters: [
        single("m0.example.com", "192.168.55.8", "10.99.0.8"),
        { ...single("1", "fd00::1"), guess: "could\nnot # be asked" },
      ],
      etcd: [single("etcd-1", "192.168.55.41")],
      loadBalancers: [{ ...single("lb", "192.168.55.5"), logIn: { user: "no", port: 2222, become: false } }],
      nodes: [single("no", "192.168.55.31")],
    },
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
  assert.equal(settings.inventory.path, "/srv/my hosts");
  assert.equal(settings.ssh.become, true);
});

it("an old state: what loads the program is replaced, and nothing else", () => {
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
