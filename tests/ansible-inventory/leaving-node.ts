import type { Change, World } from "../../providers/change/world.ts";
import { filterKeys } from "../../providers/collections.ts";
import { withLeaving, withNodesLeaving, withStaying } from "../../providers/openshift/host/change-edits.ts";
import { leavingHosts, stayingHosts } from "../../providers/openshift/host/change-hosts.ts";
import type { HostAddresses } from "../../providers/openshift/host/facts.ts";
import { asMembers, asNodes } from "../../providers/openshift/host/roles.ts";
import type { InventoryFacts } from "../../providers/openshift/inventory/facts.ts";
import { inventoryOfFile, removalPlanOf } from "../change/world.ts";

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
        { ...filterKeys(stayingHosts(from), (name) => !(name in nodes)), ...(keepsMember && asMembers(nodes)) },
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
