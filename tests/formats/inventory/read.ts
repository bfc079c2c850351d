/** Test helpers that return an inventory's groups, the first host of a group, and a host's variables. */
import { inventoryGroups, readInventories } from "../../../providers/formats/inventory/files.ts";
import type { InventoryFormat, Variables } from "../../../providers/formats/inventory/model/inventory.ts";
import type { ResolvedHost } from "../../../providers/formats/inventory/model/resolve.ts";
import { resolveOneFile } from "./one-file.ts";

export const groupsIn = (text: string, form: InventoryFormat): Record<string, string[]> =>
  inventoryGroups(readInventories([{ path: form === "yaml" ? ".yml" : ".ini", text }]));

/** A group's own hosts come before those of its children. Returns undefined for an empty group. */
export const firstHostIn = (text: string, form: InventoryFormat, group: string): string | undefined =>
  resolveOneFile(text, form).groups.get(group)?.hosts[0];

/** Returns the variables of the host's groups, overridden by the host's own. */
export const mergedVariables = ({ ownVariables, inherited }: ResolvedHost): Variables =>
  new Map([...inherited, ...ownVariables]);
