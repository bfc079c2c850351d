/** Tests Ansible's check of the edit that removes a node from the inventory. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { World } from "../../../providers/engine/model/world.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";
import { checkEditsWithAnsible } from "../../../providers/resources/ansible-inventory/collect.ts";
import { inventoryText } from "../../support/world.ts";
import { retiredNode, retiringNodes, worldWithInventory } from "./leaving-node.ts";

describe("a node that keeps its etcd member", () => {
  const etcd = "[etcd]\nnode-0.example.com\n";
  const change = retiringNodes(retiredNode, { keepsMember: true, moveHostVars: true });

  it("ansible-inventory is not run again for the same content once it has confirmed the edit", async () => {
    let questions = 0;
    const machine: typeof localRunner = {
      ...localRunner,
      ask: (script, options) => localRunner.ask((questions += 1) === 1 ? "true" : script, options),
    };
    const known = new Map<string, string>();
    const agrees = async (text: string) =>
      "agrees" in ((await checkEditsWithAnsible(machine, worldWithInventory(text), change, known)).ansible ?? {});
    const text = inventoryText(3) + etcd;
    assert.deepEqual([await agrees(text), await agrees(text), await agrees(text), questions], [false, true, true, 2]);
    assert.deepEqual([await agrees(text.replace("[etcd]", "\n[etcd]")), questions], [true, 3]);
  });

  it("ansible-inventory confirms the edit, unless a different edit is expected", async () => {
    const yaml = "etcd:\n  hosts:\n    node-0.example.com:\nnodes:\n  hosts:\n    node-[0:2].example.com:\n";
    const verdictOn = async (seen: World) => (await checkEditsWithAnsible(localRunner, seen, change)).ansible;
    assert.deepEqual(await verdictOn(worldWithInventory(inventoryText(3) + etcd)), { agrees: true });
    assert.deepEqual(await verdictOn(worldWithInventory(yaml, {}, "/h.yml")), {
      agrees: true,
      firstEtcdHost: "node-0.example.com",
    });
    const answerTo = async (from: string, to: string) => {
      const machine: typeof localRunner = {
        ...localRunner,
        ask: (script, options) => {
          const input = String(options.stdin);
          const stdin = input.slice(0, yaml.length) + input.slice(yaml.length).replace(from, to);
          return localRunner.ask(script, { ...options, stdin });
        },
      };
      return (await checkEditsWithAnsible(machine, worldWithInventory(yaml, {}, "/h.yml"), change)).ansible;
    };
    assert.deepEqual(await answerTo("node-0", "node-1"), {
      difference: "node-0.example.com would be removed from the group etcd",
    });
    assert.deepEqual(await answerTo("[1:2]", "[0:2]"), {
      difference: "node-0.example.com would still be in the group nodes",
    });
  });
});
