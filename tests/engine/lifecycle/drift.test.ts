/** A refresh reports what differs, and its messages never suggest that it has run a step. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { withRetired } from "../../../providers/engine/model/change-edits.ts";
import { describeStepDrift } from "../../../providers/engine/pages/steps.ts";
import { fileFromBytes } from "../../../providers/formats/facts.ts";
import { ansibleInventory } from "../../../providers/resources/ansible-inventory/resource.ts";
import { masterConfig } from "../../../providers/resources/master-config/resource.ts";
import {
  changeWithout,
  healthyWorld,
  inventoryOfFile,
  inventoryText,
  master,
  probedAt,
  withMaster,
} from "../../support/world.ts";

const change = changeWithout(4, []);
const world = healthyWorld(4);

it("reports an API that started before a retirement edited its configuration", () => {
  const old = withMaster(world, master(1), {
    configChanged: probedAt + 60,
    loaded: { etcdUrls: ["https://192.168.55.99:2379"], masterCount: 5, edited: probedAt + 60 },
  });
  const messages = masterConfig
    .plan(old, withRetired(change, { "master-9.example.com": "192.168.55.99" }))
    .map(describeStepDrift);
  assert.equal(messages.length, 1, messages.join("\n"));
  assert.match(
    messages[0] ?? "",
    /^The API server on master-1\.example\.com was not restarted after its configuration changed\. The next run will repair this with the step "restart the API server .* out of the pools/,
  );
});

it("reports a master that is missing from the inventory", () => {
  const former = [fileFromBytes("/srv/hosts.before-101010-abcdef.cfg", Buffer.from(inventoryText(4)))];
  const messages = ansibleInventory
    .plan({ ...world, inventory: inventoryOfFile("/srv/hosts", inventoryText(3), { former }) }, change)
    .map(describeStepDrift);
  assert.equal(messages.length, 1, messages.join("\n"));
  assert.match(
    messages[0] ?? "",
    /^The inventory on this machine does not match the stack configuration\. The next run will repair this with the step "\/srv\/hosts: restore the lines of the configured master master-3\.example\.com/,
  );
});
