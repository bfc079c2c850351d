/** The resource's plan: hosts leave the inventory, and masters are put back, in one run. */
import type { Planner } from "../../engine/model/world.ts";
import { isReachable } from "../../formats/facts.ts";
import { findOwnChanges } from "./own-changes.ts";
import type { PlannedEdit } from "./plan-commit.ts";
import { planReturnAfter } from "./plan-return.ts";
import { inventorySteps, planInventory, planRemoval } from "./plan.ts";

export const planRemovalAndReturn: Planner = (world, change) => {
  const { inventory } = world;
  if (!isReachable(inventory)) return planInventory(world, change);
  const ownChanges = findOwnChanges(inventory, world, change);
  const out = planRemoval(inventory, world, change, ownChanges);
  const back = planReturnAfter(out.edits, { inventory, world, change }, ownChanges);
  const edits = mergeEdits(out.edits, back.edits);
  return inventorySteps(inventory, { first: [...out.first, ...back.first], edits, last: out.last }, ownChanges, change);
};

/**
 * One edit for each file, as far as both lists keep their order: that order is what lets the next run finish after a
 * kill. Where the orders conflict, a file is edited twice.
 * @param returns their texts include the removals
 */
function mergeEdits(removals: readonly PlannedEdit[], returns: readonly PlannedEdit[]): PlannedEdit[] {
  const waiting = [...removals];
  const merged = returns.flatMap((edit) => {
    const due = waiting.splice(0, waiting.findIndex(({ path }) => path === edit.path) + 1);
    const same = due.pop();
    return [...due, same === undefined ? edit : { ...edit, out: same.out, doing: `${same.doing}; ${edit.doing}` }];
  });
  return [...merged, ...waiting];
}
