/** Collects the inventory's git status, and checks the planned edit with `ansible-inventory`. */
import { allInventoryNames, leavingIdentities } from "../../actions/inventory/leaving.ts";
import type { ExpectedHosts } from "../../cluster/inventory/ansible-check.ts";
import { verifyWithAnsible } from "../../cluster/inventory/collect.ts";
import { type InventoryFacts, editableFiles, inventoryFiles } from "../../cluster/inventory/facts.ts";
import type { FactSource } from "../../engine/lifecycle/fact-access.ts";
import type { InventoryProbes } from "../../engine/lifecycle/probes.ts";
import { identityOf } from "../../engine/model/identity.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { isReachable } from "../../formats/facts.ts";
import { findLeavingNames } from "../../formats/inventory/edit.ts";
import { namesInInventory } from "../../formats/inventory/files.ts";
import { groupsToKeep } from "../../formats/inventory/model/leave-group.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import type { ScriptRunner } from "../../remote/host/host.ts";
import { localRunner } from "../../remote/machine/local-host.ts";
import type { PlannedEdit } from "../../actions/inventory/plan-commit.ts";
import { planRestoreAfterRemovals } from "../../actions/inventory/plan-return.ts";
import { planRemoval } from "../../actions/inventory/plan.ts";
import { withEditedFiles } from "../../actions/inventory/restore-masters.ts";
import { findUncommittedEdits, hasUncommittedFiles } from "../../actions/inventory/uncommitted-edits.ts";

/** Caches Ansible's output for each run, by the hash of its input, because Ansible takes seconds to start. */
const outputCacheByRun = new WeakMap<FactSource, Map<string, string>>();

/** Checks the planned inventory edits, if any, with Ansible. Returns the result as `World.ansible`. Never throws. */
export async function collectAnsibleCheck(session: FactSource, world: World, change: Change): Promise<Partial<World>> {
  const { host, address } = change.settings.inventory;
  const machine = host === undefined ? localRunner : session.host(host, address ?? host);
  const known = outputCacheByRun.get(session) ?? new Map<string, string>();
  outputCacheByRun.set(session, known);
  return checkEditsWithAnsible(machine, world, change, known, session.driver.probes);
}

export async function checkEditsWithAnsible(
  machine: ScriptRunner,
  world: World,
  change: Change,
  known = new Map<string, string>(),
  probes: Pick<InventoryProbes, "ansible"> = { ansible: verifyWithAnsible },
): Promise<Partial<World>> {
  const { inventory } = world;
  if (!isReachable(inventory)) return {};
  const checkWithAnsible = (facts: InventoryFacts, fileEdits: readonly PlannedEdit[], expected: ExpectedHosts) => {
    const edits = fileEdits.flatMap(({ path, text }) =>
      editableFiles(facts).flatMap((before) => (before.path === path ? [{ before, after: text }] : [])),
    );
    return probes.ansible(machine, { inventory: facts, edits, expected, outputCache: known });
  };
  try {
    const pendingEdits = findUncommittedEdits(inventory, world, change);
    const removals = planRemoval(inventory, world, change, pendingEdits).edits;
    const removalResult =
      removals.length === 0
        ? undefined
        : await checkWithAnsible(inventory, removals, expectedRemovals(inventory, change));
    if (removalResult !== undefined && "difference" in removalResult) return { ansible: removalResult };
    const { edits } = planRestoreAfterRemovals(removals, { inventory, world, change }, pendingEdits);
    if (edits[0] === undefined) return removalResult === undefined ? {} : { ansible: removalResult };
    // Restored masters are checked separately from removed hosts, so it is clear which edit caused a difference.
    const { back } = edits[0];
    const reducedInventory = { ...inventory, texts: withEditedFiles(inventory.texts, removals) };
    const finalInventory = withEditedFiles(reducedInventory.texts, edits).read();
    const names = new Set(back.flatMap((name) => [...namesInInventory(finalInventory, identityOf(name, change))]));
    const returnResult = await checkWithAnsible(reducedInventory, edits, { names, back: true });
    const result = "agrees" in returnResult ? (removalResult ?? returnResult) : returnResult;
    return { ansible: { ...result, back, ...(removalResult && { alsoRemovesHosts: true }) } };
  } catch (error) {
    return { ansible: { unanswered: messageOf(error) } };
  }
}

function expectedRemovals(inventory: InventoryFacts, change: Change): ExpectedHosts {
  const hosts = leavingIdentities(change);
  const etcdOnlyHosts = hosts.filter((host) => host.onlyEtcd);
  const etcdNames = allInventoryNames(inventory, etcdOnlyHosts);
  const inventories = inventory.texts.read();
  const keptGroups = new Map(
    [...findLeavingNames(inventories, hosts).keeps].map(([name, kept]) => [
      name,
      groupsToKeep(inventories.resolved, kept),
    ]),
  );
  return { names: allInventoryNames(inventory, hosts), onlyEtcd: etcdNames, keeps: keptGroups, back: false };
}

/** Adds the git status to a local inventory. If it has uncommitted changes, its backup copies are read too. */
export async function collectGitStatus(
  { inventory }: World,
  change: Change,
  probes: Pick<InventoryProbes, "git" | "inventoryCopies">,
): Promise<Partial<World>> {
  if (!isReachable(inventory) || change.settings.inventory.host !== undefined) return {};
  const known = await probes.git(inventory);
  const canSkipBackups =
    inventoryFiles(known).some(({ former }) => former !== undefined) || !hasUncommittedFiles(known, change);
  return { inventory: canSkipBackups ? known : await probes.inventoryCopies(localRunner, known) };
}
