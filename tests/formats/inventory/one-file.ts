/** Test helpers that apply the inventory editors to a single file. */
import type { HostIdentity } from "../../../providers/formats/addresses.ts";
import {
  type FileEdit,
  type GroupFirstHost,
  type LeavingIdentity,
  editInventories,
  restoreHostNames,
} from "../../../providers/formats/inventory/edit.ts";
import { readInventory } from "../../../providers/formats/inventory/file.ts";
import { readInventories } from "../../../providers/formats/inventory/files.ts";
import { namesOfHost } from "../../../providers/formats/inventory/model/host-names.ts";
import type { InventoryFormat } from "../../../providers/formats/inventory/model/inventory.ts";
import { type ResolvedInventory, resolveInventory } from "../../../providers/formats/inventory/model/resolve.ts";

export const resolveOneFile = (text: string, form: InventoryFormat): ResolvedInventory =>
  resolveInventory([readInventory(text, form).inventory]);

const namesIn = (text: string, host: HostIdentity, form: InventoryFormat): Set<string> => {
  const { inventory } = readInventory(text, form);
  return namesOfHost(inventory, resolveInventory([inventory]), host);
};

/** Calls `drop` on a single file, and lists the lines that had the host. @throws Refusal as `drop` and `namesOfHost` do */
export function dropFromInventory(
  text: string,
  host: HostIdentity,
  form: InventoryFormat,
): { text: string; dropped: { group: string; line: number }[] } {
  const file = readInventory(text, form);
  const names = namesOfHost(file.inventory, resolveInventory([file.inventory]), host);
  const dropped = file.inventory.hosts.flatMap(({ name, group, line }) => (names.has(name) ? { group, line } : []));
  return { text: file.drop(names), dropped: dropped.sort((a, b) => a.line - b.line) };
}

/** Calls `editInventories` on a single file. */
export function editInventory(
  text: string,
  format: InventoryFormat,
  leavingHosts: readonly LeavingIdentity[],
  firstHosts: readonly GroupFirstHost[] = [],
): Omit<FileEdit, "path"> {
  const before = readInventories([{ path: format === "yaml" ? ".yml" : ".ini", text }]);
  return editInventories(before, leavingHosts, firstHosts).edits[0] ?? { text, dropped: false, moved: [] };
}

/** Calls `restoreHostNames` on a single file. */
export function restoreToInventory(
  inventory: string,
  previous: string,
  host: HostIdentity,
  form: InventoryFormat,
): { text: string } {
  const names = new Set([...namesIn(inventory, host, form), ...namesIn(previous, host, form)]);
  return { text: restoreHostNames(inventory, previous, names, form) };
}
