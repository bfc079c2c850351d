/** Tests the removal of nodes from the inventory. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkInventory } from "../../../providers/checks/inventory.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import type { HostAddresses } from "../../../providers/formats/facts.ts";
import { planInventory } from "../../../providers/actions/inventory/plan.ts";
import { largeInventory } from "../../formats/inventory/large.ts";
import { cpuMilliseconds } from "../../support/cpu-time.ts";
import { fileFactsOf, inventoryOfFile, inventoryText, master, mastersOf, removalPlanOf } from "../../support/world.ts";
import { retiredNode, retiringNodes, worldWithInventory } from "./leaving-node.ts";

const withoutNode = inventoryText(3).replace(/^node-0.*\n/m, "");

const textAfter = (steps: readonly Step[]): string | undefined =>
  steps.find((step) => step.do === "edit-inventory")?.edit.after;
const notesOf = (seen: World, change: Change): readonly string[] =>
  checkInventory(seen, change, mastersOf(3), [], []).notes ?? [];

it("a node is removed from every group, and the CA holder is moved to the top only if a master leaves too", () => {
  const text = (inventory: string): string =>
    inventory.replace(`[masters]\n${master(0)}\n${master(1)}\n`, `[masters]\n${master(1)}\n${master(0)}\n`);
  const steps = planInventory(
    worldWithInventory(`${text(inventoryText(3))}[infra]\n192.0.2.9\n`),
    retiringNodes(retiredNode),
  );
  assert.deepEqual(
    steps.map(({ title }) => title),
    ["/h: remove node-0.example.com from every group"],
  );
  assert.equal(textAfter(steps), `${text(withoutNode)}[infra]\n`);
  const { world: four, change: from } = removalPlanOf(4, [3]);
  const inventory = inventoryOfFile("/h", text(inventoryText(4)));
  assert.equal(textAfter(planInventory({ ...four, inventory }, retiringNodes(retiredNode, { from }))), withoutNode);
});

describe("a node that keeps its etcd member", () => {
  const etcd = "[etcd]\nnode-0.example.com\n";
  const change = retiringNodes(retiredNode, { keepsMember: true, moveHostVars: true });

  it("stays in [etcd] with its host_vars", () => {
    const seen = worldWithInventory(inventoryText(3) + etcd, { hostVars: ["/host_vars/node-0.example.com"] });
    const steps = planInventory(seen, change);
    assert.deepEqual(
      steps.map(({ title }) => title),
      ["/h: remove node-0.example.com from every group except [etcd]"],
    );
    assert.equal(textAfter(steps), withoutNode + etcd);
    assert.equal(planInventory(seen, retiringNodes(retiredNode, { moveHostVars: true }))[0]?.do, "move-host-vars");
  });

  it("may be listed in [etcd] of a backup file that the playbooks read, but not in its [nodes]", () => {
    const beside = (text: string) =>
      worldWithInventory(inventoryText(3) + etcd, { ignoredFiles: [fileFactsOf("/h.bak", text)] });
    assert.equal(planInventory(beside(etcd), change).length, 1);
    assert.throws(() => planInventory(beside("[nodes]\nnode-0.example.com\n"), change), {
      code: "inventory-backup-files",
    });
  });
});

it("a node that is not found in the inventory is reported if it has a Node, or if a template may hide it", () => {
  const told = (text: string, nodes: HostAddresses): string =>
    notesOf(worldWithInventory(text), retiringNodes(nodes)).join("\n");
  assert.equal(told(inventoryText(3), retiredNode), "");
  assert.match(
    told(withoutNode, retiredNode),
    /Could not find node-0\.example\.com in the inventory by name or by address\. .* remove it from the inventory manually/,
  );
  assert.equal(told(withoutNode, { gone: "192.0.2.8" }), "");
  assert.match(
    told(`${withoutNode}w ansible_host="{{ x }}"\n`, { gone: "192.0.2.8" }),
    /Could not find gone in the inventory .* If the inventory host w is the same machine, .* cannot read the ansible_host of w: the value is a template/,
  );
});

it("a variable that still refers to a node is reported, in any spelling", () => {
  const values = ["NODE-0.example.com.", "//node\\-0\\.example\\.com(:|$)", "a\\n192.0.2.9:80", "192.0.2.90"];
  const isTold = (value: string): boolean =>
    notesOf(worldWithInventory(`${inventoryText(3)}[nodes:vars]\nx=${value}\n`), retiringNodes(retiredNode))
      .join()
      .includes("still refers to the retired host node-0");
  assert.deepEqual(values.map(isTold), [true, true, true, false]);
});

describe("many nodes", () => {
  const every25th = (count: number): HostAddresses =>
    Object.fromEntries(
      Array.from({ length: count }, (_, n) => [`node-${n * 25}.example.com`, `192.0.${n >> 8}.${n % 256}`]),
    );
  const nodes = every25th(40);
  const hostVars = Object.keys(nodes).map((name) => `/host_vars/${name}.yml`);

  it("are removed from a host range, with short titles and few notes", () => {
    const seen = worldWithInventory(`${withoutNode}node-[0:999].example.com\n`, { hostVars });
    const steps = planInventory(seen, retiringNodes(nodes, { moveHostVars: true }));
    const ranges = Array.from({ length: 40 }, (_, n) => `node-[${n * 25 + 1}:${n * 25 + 24}].example.com\n`);
    assert.equal(textAfter(steps), withoutNode + ranges.join(""));
    assert.deepEqual(steps.find((step) => step.do === "move-host-vars")?.paths, hostVars);
    for (const { title } of steps) assert.match(title, /^.{1,200} and 35 more\b/);
    const notes = notesOf(seen, retiringNodes(nodes));
    assert.equal(notes.length, 11);
    assert.match(notes.at(-1) ?? "", /^30 more files or folders in host_vars/);
  });

  // The limit is several times the usual duration. Searching the whole inventory for each node would far exceed it.
  it("[slow] 400 of 10,000 nodes are planned and checked quickly", () => {
    const [{ text }, change] = [largeInventory(10_000), retiringNodes(every25th(400))];
    const took = cpuMilliseconds(2500, () => {
      const seen = worldWithInventory(text, { hostVars });
      assert.equal(textAfter(planInventory(seen, change))?.split("\n").length, text.split("\n").length - 400);
      notesOf(seen, change);
    });
    assert.ok(took < 2500, `${took.toFixed(0)} ms`);
  });
});
