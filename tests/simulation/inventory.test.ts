/** Tests the inventory when a run has both removals and returns, and when a retired master's `etcd` setting changes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { smallClusterRisks } from "../../simulator/config.ts";
import { killAt } from "../harness/interruption.ts";
import { terminate } from "../../simulator/model/install.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { afterEachKill, assertNoAction, masterName, nodeName, oneLineOf, quickUp } from "./support.ts";

const [m1, m3, node1] = [masterName(1), masterName(3), nodeName(1)];
const adopted = (): Promise<Stack> =>
  adoptedStack({ nodes: 2 }, { retireNodes: true, acknowledge: [...smallClusterRisks] });
const isIn = ({ cluster }: Stack, group: string, name: string): boolean => cluster.inventoryGroup(group).includes(name);

describe("one run removes a host and restores a master", () => {
  async function returnWithDeadNode(): Promise<Stack> {
    const stack = await adopted();
    await quickUp(stack.deleteLine(m3));
    terminate(stack.cluster, stack.cluster.machine(node1));
    return stack.deleteLine(node1).putLine(m3);
  }

  it("[slow] a master returns while the line of a node without a Node object is deleted", async () => {
    const stack = await returnWithDeadNode();
    const { steps, plan } = await stack.mustUp();
    assert.equal(steps.filter((step) => step.do === "edit-inventory").length, 1);
    assert.match(plan, /masters: 3 → 4/);
    assert.deepEqual([isIn(stack, "masters", m3), isIn(stack, "nodes", node1)], [true, false]);
  });

  for (const when of ["before", "after"] as const)
    it(`[slow] with inventory.commit, killed ${when} the edit`, async () => {
      const stack = await returnWithDeadNode();
      const { inventory } = stack.cluster;
      inventory.committed = inventory.text;
      stack.configure({ inventory: { ...stack.config.inventory, commit: true } });
      await quickUp(stack, killAt("edit-inventory", when));
      await stack.mustUp();
      assert.deepEqual([isIn(stack, "masters", m3), isIn(stack, "nodes", node1)], [true, false]);
      assert.equal(stack.cluster.inventory.committed, stack.cluster.inventory.text);
    });

  it("[slow] a master is retired while a working master is missing from the inventory", async () => {
    const stack = await adopted();
    await quickUp(stack.deleteLine(node1));
    const { inventory } = stack.cluster;
    inventory.text = inventory.text.replaceAll(new RegExp(`^${m1}.*\n`, "gm"), "");
    await stack.deleteLine(m3).mustUp();
    assert.deepEqual(
      [isIn(stack, "masters", m1), isIn(stack, "etcd", m1), isIn(stack, "masters", m3)],
      [true, true, false],
    );
  });
});

describe("a returning master is listed in [etcd] only if it has a member", () => {
  for (const when of [undefined, "before", "after"] as const)
    it(`[slow] with \`etcd: false\` it is never listed${when === undefined ? "" : `, killed ${when} the edit`}`, async () => {
      const stack = await adopted();
      await quickUp(stack.deleteLine(m3));
      await quickUp(stack.putLine(m3, { etcd: false }), when && killAt("edit-inventory", when));
      assert.ok(!isIn(stack, "etcd", m3));
      await quickUp(stack);
      assert.deepEqual([isIn(stack, "masters", m3), isIn(stack, "etcd", m3)], [true, false]);
    });

  for (const copies of ["all", "the newest"])
    it(`[slow] it is listed if it was retired with \`etcd: false\` and returns with a member, with ${copies} of the copies kept`, async () => {
      const start = await adopted();
      await quickUp(start.putLine(m3, { etcd: false }));
      await quickUp(start.deleteLine(m3));
      if (copies !== "all") start.cluster.inventory.keptCopies.splice(1);
      await afterEachKill(start.putLine(m3), async (stack) => {
        await quickUp(stack);
        assert.ok(isIn(stack, "etcd", m3));
        await assertNoAction(stack);
      });
    });
});

it("[slow] the plan warns if all node lines are deleted, and shows a Node name that differs from the declared name", async () => {
  const stack = await adopted();
  const { address } = stack.cluster.machine(node1);
  const others = stack.deleteLine(node1).config.nodes;
  await quickUp(stack.configure({ nodes: { ...others, worker: { address } } }));
  stack.cluster.pods = [];
  const { plan } = await stack.configure({ nodes: {} }).up();
  assert.match(
    oneLineOf(plan),
    /^Retire 2 nodes: worker \(Node node-1\.example\.com\), node-0 Warning: .* 2 of the 2 Nodes/,
  );
});
