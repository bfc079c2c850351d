/** Looks at earlier versions of the inventory: in its git work tree, and in the copies that we kept. */
import { inventoryFiles } from "../../cluster/inventory/facts.ts";
import type { InventoryProbes } from "../../engine/lifecycle/probes.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { isReachable } from "../../formats/facts.ts";
import { thisMachine } from "../../remote/machine/local-host.ts";
import { hasUncommittedFiles } from "./own-changes.ts";

/** Adds git's facts to a local inventory, and the kept copies if uncommitted changes may be ours. */
export async function askWorkTree(
  { inventory }: World,
  change: Change,
  probes: Pick<InventoryProbes, "git" | "inventoryCopies">,
): Promise<Partial<World>> {
  if (!isReachable(inventory) || change.settings.inventory.host !== undefined) return {};
  const known = await probes.git(inventory);
  const isRead =
    inventoryFiles(known).some(({ former }) => former !== undefined) || !hasUncommittedFiles(known, change);
  return { inventory: isRead ? known : await probes.inventoryCopies(thisMachine, known) };
}
