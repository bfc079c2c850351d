/** Hosts whose address has changed, or now belongs to another machine. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { hostsFilePath } from "../../providers/formats/hosts-file.ts";
import { killAt } from "../harness/interruption.ts";
import { Cluster } from "../../simulator/model/cluster.ts";
import { addNode, changeAddress, editHaproxies, setPower, site } from "../../simulator/model/install.ts";
import { type Machine, textOf } from "../../simulator/model/machine.ts";
import { backendText, haproxyPath } from "../../simulator/model/texts.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { Stack } from "../harness/stack.ts";
import { assertNoAction, assertNoUpdate, filesOfSite, masterName, oneLineOf, quickUp, refusalOfUp } from "./support.ts";

const { name, address: oldAddress } = site.master(3);
const address = "192.168.55.77";

async function withMovedMaster(): Promise<Stack> {
  const stack = await adoptedStack();
  changeAddress(stack.cluster, stack.cluster.machine(name), address);
  return stack;
}

test("[slow] a master's entry is corrected after its address has changed, and it is retired and restored there", async () => {
  const stack = await withMovedMaster();
  assert.match(await refusalOfUp(stack), /correct the address to 192\.168\.55\.77/);
  await assertNoAction(stack.putLine(name, { address }));
  await assertNoUpdate(stack);
  await quickUp(stack.deleteLine(name));
  assert.doesNotMatch(JSON.stringify(filesOfSite(stack.cluster, name)), /192\.168\.55\.77/);
  await quickUp(stack.putLine(name, { address }));
  assert.ok(stack.cluster.serves(stack.cluster.machine(name)));
});

test("[slow] a master without a member can change its address, and rejoin etcd", async () => {
  const stack = await adoptedStack();
  await quickUp(stack.putLine(name, { address: oldAddress, etcd: false }));
  changeAddress(stack.cluster, stack.cluster.machine(name), address);
  await assertNoAction(stack.putLine(name, { address, etcd: false }));
  await quickUp(stack.putLine(name, { address }));
  assert.equal(stack.cluster.voters.length, 4);
});

test("a new address is refused while a pool has the old one, or another machine answers", async () => {
  const stack = (await withMovedMaster()).putLine(name, { address });
  editHaproxies(stack.cluster, (text) => text.replace(address, oldAddress));
  assert.match(await refusalOfUp(stack), /haproxy on lb-0\.example\.com still has 192\.168\.55\.21/);
  editHaproxies(stack.cluster, (text) => text.replace(oldAddress, address));
  await assertNoAction(stack.copy());
  stack.cluster.machine(name).id = "b".repeat(32);
  assert.match(await refusalOfUp(stack), /is a different machine now/);
});

test("[slow] a master that serves at a new address is not gone, and the refusal has its new entry", async () => {
  const stack = (await withMovedMaster()).deleteLine(name);
  assert.match(await refusalOfUp(stack), /is Ready at 192\.168\.55\.77.*put its entry back/);
  assert.match(
    await refusalOfUp(stack.acknowledge(`host-gone:${name}`)),
    /still running.*is Ready at 192\.168\.55\.77/,
  );
});

const leavers = {
  master: { host: site.master(3), shape: {} },
  "etcd host": { host: site.etcd(3), shape: { members: [0, 1, 2, 3].map(site.etcd) } },
  node: { host: site.node(1), shape: { nodes: 2 } },
};

/** Lists a machine in the inventory, in pools and in /etc/hosts. @returns a check that it is still listed */
function listEverywhere(cluster: Cluster, other: Machine): () => void {
  const servers = [other, { name: "wiki-2", address: "192.168.55.99" }];
  const pools = [80, 8443].map((port) => backendText(`wiki${port}`, servers, port)).join("");
  const [entry, hostsLine] = [`[web]\nwiki ansible_host=${other.address}\n`, `${other.address} wiki\n`];
  const master = cluster.machine(masterName(0));
  editHaproxies(cluster, (text) => text + pools);
  cluster.inventory.text += entry;
  cluster.edit(master, hostsFilePath, (text) => text + hostsLine);
  const skipsProxy = () => textOf(master, masterPaths.masterEnv).includes(other.address);
  const skippedProxy = skipsProxy();
  return () => {
    for (const balancer of cluster.balancers)
      assert.ok(textOf(balancer, haproxyPath).endsWith(pools), textOf(balancer, haproxyPath));
    assert.ok(cluster.inventory.text.includes(entry));
    assert.ok(textOf(master, hostsFilePath).includes(hostsLine));
    assert.equal(skipsProxy(), skippedProxy);
  };
}

for (const [role, { host, shape }] of Object.entries(leavers))
  test(`[slow] the machine that has the address of a dead ${role} stays in every file, even if it is off in the second run`, async () => {
    const stack = await adoptedStack(
      { ...shape, clones: true, hostsFiles: true },
      { retireNodes: true, etcHosts: "clean" },
    );
    const other = stack.cluster.addMachine("wiki.example.com", host.address);
    stack.cluster.settle();
    const assertListed = listEverywhere(stack.cluster, other);
    stack.deleteLine(host.name).acknowledge(`host-gone:${host.name}`);
    const { plan } = await stack.copy().mustUp();
    assert.match(oneLineOf(plan), /Another machine now has 192\.168\.55\.\d+, the address of/);
    await quickUp(stack, killAt(0));
    setPower(stack.cluster, other, false);
    await quickUp(stack);
    await assertNoUpdate(stack);
    assertListed();
    assert.ok(!stack.cluster.inventory.text.includes(host.name));
    assert.ok(!JSON.stringify(filesOfSite(stack.cluster)).includes(`${host.address}:2379`));
  });

test("[slow] a Node that has the address of a dead master is recognized without SSH", async () => {
  const stack = await adoptedStack({ flannel: false, hostsFiles: true });
  const { cluster } = stack;
  cluster.inventory.text = cluster.inventory.text.replaceAll(name, `ocp-m3 ansible_host=${oldAddress}`);
  const other = addNode(cluster, { name: "wiki.example.com", address: oldAddress });
  other.ssh = false;
  const assertListed = listEverywhere(cluster, other);
  await quickUp(stack.deleteLine(name).acknowledge(`host-gone:${name}`));
  assertListed();
  assert.doesNotMatch(cluster.inventory.text, /ocp-m3/);
  for (const balancer of cluster.balancers) assert.equal(textOf(balancer, haproxyPath).split(oldAddress).length - 1, 2);
});
