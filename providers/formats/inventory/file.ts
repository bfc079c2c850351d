/** A parsed inventory file, either INI or YAML, and the edits that it supports. */
import { dropFromIni, inventoryFromIni, moveToFrontInIni } from "./ini/edit.ts";
import { readIni } from "./ini/read.ts";
import { appendToIniGroup } from "./ini/restore.ts";
import type { Inventory, InventoryFormat } from "./model/inventory.ts";
import type { MoveToFront } from "./model/move-to-front.ts";
import { readYamlPairs } from "./yaml/read.ts";
import { dropFromYaml } from "./yaml/remove.ts";
import { appendToYamlGroup } from "./yaml/restore.ts";
import { moveToFrontInYaml } from "./yaml/to-front.ts";

export interface InventoryFile {
  readonly text: string;
  readonly inventory: Inventory;
  /**
   * Removes the named hosts from `groups` (default: all), and preserves everything else. `m[1:3]` without m2 becomes
   * `m1` and `m3`, both with its variables. Source: OpenShift 3.11 Day Two guide, "Decommissioning a master host".
   */
  drop(names: ReadonlySet<string>, groups?: ReadonlySet<string>): string;
  toFront(move: MoveToFront): string;
  /** Adds a host after the group's last host. A group without hosts is not changed. */
  append(group: string, name: string, variables: Map<string, string>): string;
}

/** Parses one inventory file. @throws Refusal with the number of the line that cannot be parsed */
export function readInventory(text: string, format: InventoryFormat): InventoryFile {
  if (format === "ini") {
    const lines = readIni(text);
    return {
      text,
      inventory: inventoryFromIni(lines),
      drop: (names, groups) => dropFromIni(lines, names, groups),
      toFront: (move) => moveToFrontInIni(lines, move),
      append: (...entry) => appendToIniGroup(text, ...entry),
    };
  }
  const file = readYamlPairs(text);
  return {
    text,
    inventory: file.inventory,
    drop: (names, groups) => dropFromYaml(file, names, groups),
    toFront: (move) => moveToFrontInYaml(file, move),
    append: (...entry) => appendToYamlGroup(file, ...entry),
  };
}
