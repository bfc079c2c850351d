/** An inventory as one text. */
import type { HostIdentity } from "../../../providers/formats/addresses.ts";
import { type RestoredText, restoreNames } from "../../../providers/formats/inventory/edit.ts";
import { readInventory } from "../../../providers/formats/inventory/file.ts";
import { namesOfHost } from "../../../providers/formats/inventory/model/host-names.ts";
import type { GroupPlace, InventoryForm } from "../../../providers/formats/inventory/model/inventory.ts";

/**
 * `drop` for the only file there is.
 * @throws Refusal naming the line, when Ansible would not understand it or it cannot be told which host it means.
 */
export function dropFromInventory(
  inventory: string,
  host: HostIdentity,
  form: InventoryForm,
): { text: string; dropped: GroupPlace[] } {
  const file = readInventory(inventory, form);
  return file.drop(namesOfHost(file.inventory, file.resolved, host));
}

/** `restoreNames` for the only file there is. */
export function restoreToInventory(
  inventory: string,
  previous: string,
  host: HostIdentity,
  form: InventoryForm,
): RestoredText {
  const namesIn = (text: string): Set<string> => {
    const file = readInventory(text, form);
    return namesOfHost(file.inventory, file.resolved, host);
  };
  return restoreNames(inventory, previous, new Set([...namesIn(inventory), ...namesIn(previous)]), form);
}
