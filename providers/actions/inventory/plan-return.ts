/** Plans to add healthy masters that are missing from the inventory, using their lines in its backup copies. */
import { type InventoryFacts, hostVarsOf, originalHostVarsPath } from "../../cluster/inventory/facts.ts";
import { withOnlyStaying } from "../../engine/model/change-edits.ts";
import { newMasters, returningMasters, stayingHosts, staysAs } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { type MissingEntry, inventoryHost, namesOfEntries, tryMissingEntries } from "../../engine/model/inventory.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import { filterKeys, groupBy } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import { type Refusal, refusalTexts, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { caHostsAfterReturn } from "./leaving.ts";
import { type PlannedEdit, refuseDirtyFiles } from "./plan-commit.ts";
import { type InventoryPlan, inventorySteps, isInventoryLocal, planInventory, planRemoval } from "./plan.ts";
import {
  type EditedInventoryFile,
  cannotAdd,
  describeRestore,
  allKnownNames,
  restoreMasters,
  withEditedFiles,
} from "./restore-masters.ts";
import { type UncommittedEdits, findUncommittedEdits } from "./uncommitted-edits.ts";

function isHealthyMaster(world: World, name: string, change: Change): boolean {
  const facts = world.hosts[name];
  return (
    isReachable(facts) && facts.readiness.ready && (!staysAs(name, change, "etcd") || facts.etcd?.healthy === true)
  );
}

const describeReturn = ({ copies, added }: EditedInventoryFile, hosts: readonly string[]): string =>
  [
    ...(copies.length === 0 ? [] : [`${describeRestore(hosts)} from ${copies.join(", ")}`]),
    ...[...groupBy(added, ({ name }) => name)].map(
      ([name, entries]) => `add ${name} to ${entries.map(({ group }) => `[${group}]`).join(", ")}`,
    ),
  ].join("; ");

type RestorePlan = InventoryPlan & { readonly notes: readonly string[]; readonly refusals: readonly Refusal[] };
const noEdits: RestorePlan = { stepsBefore: [], edits: [], stepsAfter: [], notes: [], refusals: [] };

/** Plans to restore missing masters in the inventory as it will be once the edits in `removals` are applied. */
export function planRestoreAfterRemovals(
  removals: readonly PlannedEdit[],
  { inventory, world, change }: { inventory: InventoryFacts; world: World; change: Change },
  pendingEdits: UncommittedEdits,
): RestorePlan {
  const isNew = (name: string): boolean => newMasters(change).includes(name);
  const absentHosts = tryMissingEntries(inventory, change).filter(
    ({ name }) => name in returningMasters(change) || isNew(name) || isHealthyMaster(world, name, change),
  );
  if (absentHosts.length === 0) return noEdits;
  const texts = withEditedFiles(inventory.texts, removals);
  const { entries, files, notes, refusals } = restoreMasters(
    texts,
    absentHosts,
    change,
    caHostsAfterReturn(world, change),
  );
  const back = namesOfEntries(entries);
  const restored = back.filter((name) => !isNew(name));
  const edits = files.map((file): PlannedEdit => ({
    path: file.path,
    text: file.text,
    out: [],
    back,
    description: describeReturn(file, restored),
  }));
  const { ansible } = world;
  const dirtyFileRefusal = refuseDirtyFiles(inventory, edits, pendingEdits, change);
  const problem =
    ansible?.back !== undefined && "difference" in ansible
      ? `Add ${back.join(", ")} manually${back.some(isNew) ? "" : ", in the same groups as before"}. According to \`ansible-inventory\`, the automatic edit would give a wrong result: ${ansible.difference}.`
      : dirtyFileRefusal && `${dirtyFileRefusal.message} The next run then makes the edit for you.`;
  const stepsBefore = planHostVarsRestore(inventory, absentHosts, change);
  if (problem === undefined || entries[0] === undefined) return { stepsBefore, edits, stepsAfter: [], notes, refusals };
  const note = `This run cannot add ${back.join(", ")} to [${entries[0].group}] in the inventory. ${problem}`;
  const allRefusals = [...refusals, ...back.filter(isNew).map((name) => cannotAdd(name, problem))];
  return { ...noEdits, notes: back.every(isNew) ? notes : [...notes, note], refusals: allRefusals };
}

/** Plans to move a returning master's newest saved `host_vars` files back, unless new files have replaced them. */
function planHostVarsRestore(inventory: InventoryFacts, absentHosts: readonly MissingEntry[], change: Change): Step[] {
  const { movedHostVars = [] } = inventory;
  const unlistedMasters = absentHosts.filter(
    ({ name, group }) => group === "masters" && name in returningMasters(change) && !newMasters(change).includes(name),
  );
  const paths = (movedHostVars.length === 0 ? [] : unlistedMasters).flatMap(({ name }) => {
    const names = allKnownNames(inventory.texts, identityOf(name, change));
    const existingPaths = hostVarsOf(inventory, names);
    const savedVars = groupBy(hostVarsOf({ ...inventory, hostVars: movedHostVars }, names), originalHostVarsPath);
    return [...savedVars].flatMap(([varsPath, [newestCopy]]) => (existingPaths.includes(varsPath) ? [] : newestCopy));
  });
  if (paths.length === 0) return [];
  const title = `move ${paths.join(", ")} back into host_vars`;
  return [{ do: "restore-host-vars", host: inventoryHost(change), local: isInventoryLocal(change), paths, title }];
}

/** Plans only the steps that restore missing masters, and ignores any leaving hosts. */
export function planInventoryReturn(world: World, change: Change): Step[] {
  const { inventory } = world;
  if (!isReachable(inventory)) return [];
  const pendingEdits = findUncommittedEdits(inventory, world, change);
  const plan = planRestoreAfterRemovals([], { inventory, world, change }, pendingEdits);
  const earlierEdits = [...pendingEdits].filter(([, { back }]) => back.length > 0);
  return inventorySteps(inventory, plan, new Map(earlierEdits), change);
}

/** Returns the World with the returning masters added to the inventory. Inventory order decides the CA holders. */
export function withMastersInInventory(world: World, change: Change): World {
  const { inventory } = world;
  if (!isReachable(inventory)) return world;
  const plan = () =>
    planRestoreAfterRemovals([], { inventory, world, change }, findUncommittedEdits(inventory, world, change));
  const texts = withEditedFiles(inventory.texts, undefinedIfRefused(plan)?.edits ?? []);
  return { ...world, inventory: { ...inventory, texts } };
}

/** Returns the reasons why missing masters cannot be restored in the inventory. A Pulumi refresh reports them. */
export function inventoryReturnNotes(world: World, whole: Change, skipped: readonly string[] = []): string[] {
  const others = filterKeys(stayingHosts(whole), (name) => !skipped.includes(name));
  const change = skipped.length === 0 ? whole : withOnlyStaying(whole, others);
  const { notes, refusals } = planMissingMasters(world, change);
  return [...notes, ...refusalTexts(refusals)];
}

export function planMissingMasters(world: World, change: Change): RestorePlan {
  const { inventory } = world;
  if (!isReachable(inventory) || tryMissingEntries(inventory, change).length === 0) return noEdits;
  const pendingEdits = findUncommittedEdits(inventory, world, change);
  const removals = undefinedIfRefused(() => planRemoval(inventory, world, change, pendingEdits).edits) ?? [];
  return planRestoreAfterRemovals(removals, { inventory, world, change }, pendingEdits);
}

export const planRemovalAndReturn: Planner = (world, change) => {
  const { inventory } = world;
  if (!isReachable(inventory)) return planInventory(world, change);
  const pendingEdits = findUncommittedEdits(inventory, world, change);
  const removalPlan = planRemoval(inventory, world, change, pendingEdits);
  const back = planRestoreAfterRemovals(removalPlan.edits, { inventory, world, change }, pendingEdits);
  const edits = mergeEdits(removalPlan.edits, back.edits);
  return inventorySteps(
    inventory,
    { stepsBefore: [...removalPlan.stepsBefore, ...back.stepsBefore], edits, stepsAfter: removalPlan.stepsAfter },
    pendingEdits,
    change,
  );
};

/**
 * Merges the edits that remove hosts with the later edits that restore hosts, so that each file is written once. Both
 * lists keep their order, so that the next run can finish an interrupted one. If they conflict, a file is written
 * twice.
 */
function mergeEdits(removals: readonly PlannedEdit[], restoreEdits: readonly PlannedEdit[]): PlannedEdit[] {
  const pendingRemovals = [...removals];
  const mergedEdits = restoreEdits.flatMap((edit) => {
    const earlierRemovals = pendingRemovals.splice(0, pendingRemovals.findIndex(({ path }) => path === edit.path) + 1);
    const sameFileRemoval = earlierRemovals.pop();
    if (sameFileRemoval === undefined) return [edit];
    return [
      ...earlierRemovals,
      { ...edit, out: sameFileRemoval.out, description: `${sameFileRemoval.description}; ${edit.description}` },
    ];
  });
  return [...mergedEdits, ...pendingRemovals];
}
