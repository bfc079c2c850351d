/** Tests AnsibleInventory's plan for the removal of a master. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { withLeaving, withRetired } from "../../../providers/engine/model/change-edits.ts";
import { leavingHosts } from "../../../providers/engine/model/change-hosts.ts";
import type { Change } from "../../../providers/engine/model/world.ts";
import { addressesOf } from "../../../providers/formats/roles.ts";
import { FactsUnavailable } from "../../../providers/formats/text/refusal.ts";
import { planInventory } from "../../../providers/actions/inventory/plan.ts";
import { inventoryOfFile, inventoryText, removalPlanOf } from "../../support/world.ts";
import { onlyStep } from "../plan-helpers.ts";

describe("retiring one of four masters", () => {
  const { world, change } = removalPlanOf(4, [3]);

  it("needs a readable inventory only while a host is leaving", () => {
    const since: Change = withRetired(withLeaving(change, {}), addressesOf(leavingHosts(change)));
    assert.deepEqual(planInventory(world, since), []);
    assert.deepEqual(planInventory({ ...world, inventory: { unreachable: "no such file" } }, since), []);
    assert.throws(
      () => planInventory({ ...world, inventory: { unreachable: "no such file" } }, change),
      FactsUnavailable,
    );
  });

  it("edits an inventory on this machine", () => {
    const step = onlyStep(planInventory(world, change));
    assert.ok(step.do === "edit-inventory");
    assert.deepEqual([step.host, step.local], ["this machine", true]);
    assert.equal(step.edit.after, inventoryText(3));
  });
  it("edits a YAML inventory on another host", () => {
    const yaml =
      "all:\n  children:\n    masters:\n      hosts:\n        master-0.example.com:\n        master-3.example.com:\n";
    const inventory = {
      path: "/etc/ansible/hosts.yml",
      host: "admin.example.com",
      address: "10.0.0.4",
      moveHostVars: false,
      commit: false,
    };
    const there = { ...change, settings: { ...change.settings, inventory } };
    const step = onlyStep(planInventory({ ...world, inventory: inventoryOfFile(inventory.path, yaml) }, there));
    assert.ok(step.do === "edit-inventory");
    assert.deepEqual([step.host, step.local], ["admin.example.com", false]);
    assert.equal(step.edit.after, yaml.replace("        master-3.example.com:\n", ""));
  });

  it("plans nothing if the inventory no longer lists the leaving host", () =>
    assert.deepEqual(planInventory({ ...world, inventory: inventoryOfFile("/h", inventoryText(3)) }, change), []));
});
