/** A parsed inventory file, either INI or YAML, and the edits that it supports. */
import { dropFromIni, inventoryFromIni, moveToFrontInIni } from "./ini/edit.ts";
import { readIni } from "./ini/read.ts";
import type { GroupLocation, Inventory, InventoryFormat } from "./model/inventory.ts";
import type { MoveToFront } from "./model/move-to-front.ts";
import { type ResolvedInventory, resolveInventory } from "./model/resolve.ts";
import { readYamlPairs } from "./yaml/read.ts";
import { dropFromYaml } from "./yaml/remove.ts";
import { moveToFrontInYaml } from "./yaml/to-front.ts";

export interface InventoryFile {
  readonly text: string;
  readonly inventory: Inventory;
  /** The hosts and groups that result from this file alone. @throws Refusal for an undeclared group or a cycle */
  readonly resolved: ResolvedInventory;
  /**
   * Removes the named hosts from `groups` (default: all), and preserves everything else. `m[1:3]` without m2 becomes
   * `m1` and `m3`, both with its variables. Source: OpenShift 3.11 Day Two guide, "Decommissioning a master host".
   */
  drop(names: ReadonlySet<string>, groups?: ReadonlySet<string>): { text: string; dropped: GroupLocation[] };
  toFront(move: MoveToFront): string;
}

/** Parses one inventory file. @throws Refusal with the number of the line that cannot be parsed */
export function readInventory(text: string, format: InventoryFormat): InventoryFile {
  if (format === "ini") {
    const lines = readIni(text);
    return createInventoryFile(
      text,
      inventoryFromIni(lines),
      (names, groups) => dropFromIni(lines, names, groups),
      (move) => moveToFrontInIni(lines, move),
    );
  }
  const file = readYamlPairs(text);
  return createInventoryFile(
    text,
    file.inventory,
    (names, groups) => dropFromYaml(file, names, groups),
    (move) => moveToFrontInYaml(file, move),
  );
}

function createInventoryFile(
  text: string,
  inventory: Inventory,
  removeHosts: InventoryFile["drop"],
  moveToFront: InventoryFile["toFront"],
): InventoryFile {
  let cachedResolution: ResolvedInventory | undefined;
  return {
    text,
    inventory,
    drop: removeHosts,
    toFront: moveToFront,
    get resolved() {
      return (cachedResolution ??= resolveInventory([inventory]));
    },
  };
}
