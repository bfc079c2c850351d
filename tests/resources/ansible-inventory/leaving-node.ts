import type { InventoryFacts } from "../../../providers/cluster/inventory/facts.ts";
import { withLeaving, withNodesLeaving, withStaying } from "../../../providers/engine/model/change-edits.ts";
import { leavingHosts, stayingHosts } from "../../../providers/engine/model/change-hosts.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { filterKeys } from "../../../providers/formats/collections.ts";
import type { HostAddresses } from "../../../providers/formats/facts.ts";
import { asEtcdMembers, asNodes } from "../../../providers/formats/roles.ts";
import { inventoryOfFile, removalPlanOf } from "../../support/world.ts";

const { world, change: atRest } = removalPlanOf(3, []);
export const retiredNode = { "node-0.example.com": "192.0.2.9" };
export function retiringNodes(
  nodes: HostAddresses,
  { keepsMember = false, moveHostVars = false, from = atRest } = {},
): Change {
  return withNodesLeaving(
    withLeaving(
      withStaying(
        { ...from, settings: { ...from.settings, inventory: { ...from.settings.inventory, moveHostVars } } },
        { ...filterKeys(stayingHosts(from), (name) => !(name in nodes)), ...(keepsMember && asEtcdMembers(nodes)) },
      ),
      { ...leavingHosts(from), ...asNodes(nodes) },
    ),
    asNodes(nodes),
  );
}
export const worldWithInventory = (text: string, more: Partial<InventoryFacts> = {}, path = "/h"): World => ({
  ...world,
  inventory: { ...inventoryOfFile(path, text), ...more },
});
