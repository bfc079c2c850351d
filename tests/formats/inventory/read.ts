/** What an inventory means, for the tests: its groups, who is first in one, and a host's variables. */
import { readInventory } from "../../../providers/formats/inventory/file.ts";
import { inventoryGroups, readInventories } from "../../../providers/formats/inventory/files.ts";
import type { InventoryForm, Variables } from "../../../providers/formats/inventory/model/inventory.ts";
import type { ResolvedHost } from "../../../providers/formats/inventory/model/resolve.ts";

export const groupsIn = (text: string, form: InventoryForm): Record<string, string[]> =>
  inventoryGroups(readInventories([{ path: form === "yaml" ? ".yml" : ".ini", text }]));

/** In file order, a group's own hosts before its children's; undefined for none. */
export const firstHostIn = (text: string, form: InventoryForm, group: string): string | undefined =>
  readInventory(text, form).resolved.groups.get(group)?.hosts[0];

/** Those of its groups, and over them its own. */
export const mergedVariables = ({ own, inherited }: ResolvedHost): Variables => new Map([...inherited, ...own]);
