/** Removes retired hosts from the Ansible inventory (vendor's guide, sections 5.2.1.3 step 5 and 5.2.1.4 step 3). */
import { inventoryReturnNotes, planRemovalAndReturn } from "../../actions/inventory/plan-return.ts";
import { planInventory } from "../../actions/inventory/plan.ts";
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { editNeed, writeNeeds } from "../../engine/model/need.ts";
import { everyRole } from "../../engine/model/nodes.ts";
import { isReachable } from "../../formats/facts.ts";
import { inventoryGroups } from "../../formats/inventory/files.ts";
import { declaredHosts } from "../../formats/settings.ts";
import { commitInventory, moveHostVars, replaceInventoryFile, restoreHostVars } from "./apply.ts";

export const ansibleInventory = {
  type: "AnsibleInventory",
  name: "inventory",
  /** `path` is a file or a folder. If it is empty, Ansible's default inventory is used. */
  inputs: ({ inventory: { path = "" } }) => ({ path }),
  declares: (settings) =>
    Object.entries(declaredHosts({ ...settings, loadBalancers: {} })).map(
      ([name, { roles }]) => `host ${name} (${roles.join(", ")})`,
    ),
  outputs: ["inventory"],
  list: "masters",
  roles: everyRole,
  updateOn: ["path"],
  extraFacts: ["ansible", "git", "returnFacts"],
  plan: planRemovalAndReturn,
  summarize: (steps) => {
    const files = steps.flatMap((step) => (step.do === "edit-inventory" ? [step.edit.before.path] : []));
    return { what: "inventory", on: files.length > 0 ? `edit ${files.join(", ")}` : (steps[0]?.title ?? "") };
  },
  removals: () => [{ from: "the cluster", onlyIfListedIn: "group", plan: planInventory }],
  actions: {
    "edit-inventory": {
      apply: replaceInventoryFile,
      needs: ({ host, edit }) => [editNeed(host, edit)],
      changes: "host",
    },
    "commit-inventory": { apply: commitInventory, changes: "host" },
    "move-host-vars": { apply: moveHostVars, needs: ({ host, paths }) => writeNeeds(host, ...paths), changes: "host" },
    "restore-host-vars": {
      apply: restoreHostVars,
      needs: ({ host, paths }) => writeNeeds(host, ...paths),
      changes: "host",
    },
  },
  notes: inventoryReturnNotes,
  renewsOutputs: "always",
  liveOutputs: (world) => {
    if (!isReachable(world.inventory)) return {};
    const groups = inventoryGroups(world.inventory.texts.read());
    return {
      inventory: { masters: groups["masters"] ?? [], nodes: groups["nodes"] ?? [], etcd: groups["etcd"] ?? [] },
    };
  },
} satisfies ResourceDefinition<{ path: string }, { inventory: Record<"masters" | "nodes" | "etcd", string[]> }>;
