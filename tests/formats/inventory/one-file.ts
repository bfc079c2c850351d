/** Test helpers that apply the inventory editors to a single file. */
import type { HostIdentity } from "../../../providers/formats/addresses.ts";
import { type RestoredText, restoreHostNames } from "../../../providers/formats/inventory/edit.ts";
import { readInventory } from "../../../providers/formats/inventory/file.ts";
import { namesOfHost } from "../../../providers/formats/inventory/model/host-names.ts";
import type { GroupLocation, InventoryFormat } from "../../../providers/formats/inventory/model/inventory.ts";

/** Calls `drop` on a single file. @throws Refusal if a line is invalid, or it is unclear which host it refers to */
export function dropFromInventory(
  inventory: string,
  host: HostIdentity,
  form: InventoryFormat,
): { text: string; dropped: GroupLocation[] } {
  const file = readInventory(inventory, form);
  return file.drop(namesOfHost(file.inventory, file.resolved, host));
}

/** Calls `restoreHostNames` on a single file. */
export function restoreToInventory(
  inventory: string,
  previous: string,
  host: HostIdentity,
  form: InventoryFormat,
): RestoredText {
  const namesIn = (text: string): Set<string> => {
    const file = readInventory(text, form);
    return namesOfHost(file.inventory, file.resolved, host);
  };
  return restoreHostNames(inventory, previous, new Set([...namesIn(inventory), ...namesIn(previous)]), form);
}
