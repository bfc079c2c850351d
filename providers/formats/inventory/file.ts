/** An inventory file in either form, read once, and what may be made of it. */
import { dropFromIni, inventoryOfIni, toFrontOfIni } from "./ini/edit.ts";
import { readIni } from "./ini/read.ts";
import type { MoveToFront } from "./model/first.ts";
import type { GroupPlace, Inventory, InventoryForm } from "./model/inventory.ts";
import { type ResolvedInventory, resolveInventory } from "./model/resolve.ts";
import { dropFromYaml } from "./yaml/cut.ts";
import { readYamlPairs } from "./yaml/read.ts";
import { toFrontOfYaml } from "./yaml/to-front.ts";

export interface InventoryFile {
  readonly text: string;
  readonly inventory: Inventory;
  /** What this file alone means. @throws Refusal naming the line of an undeclared group or a cycle */
  readonly resolved: ResolvedInventory;
  /**
   * Without these names in `groups`, or else in any group; groups, their order, variables and comments stay, and so
   * does every other byte. A range loses only these hosts: `m[1:3]` becomes `m1` and `m3`, with the range's variables.
   * Nothing dropped: the text is the one given. Source: OpenShift 3.11 Day Two Operations Guide, "Decommissioning a
   * master host".
   */
  drop(names: ReadonlySet<string>, groups?: ReadonlySet<string>): { text: string; dropped: GroupPlace[] };
  toFront(move: MoveToFront): string;
}

/** @throws Refusal naming the line that cannot be understood */
export function readInventory(text: string, form: InventoryForm): InventoryFile {
  if (form === "ini") {
    const lines = readIni(text);
    return asFile(
      text,
      inventoryOfIni(lines),
      (names, groups) => dropFromIni(lines, names, groups),
      (move) => toFrontOfIni(lines, move),
    );
  }
  const file = readYamlPairs(text);
  return asFile(
    text,
    file.inventory,
    (names, groups) => dropFromYaml(file, names, groups),
    (move) => toFrontOfYaml(file, move),
  );
}

function asFile(
  text: string,
  inventory: Inventory,
  drop: InventoryFile["drop"],
  toFront: InventoryFile["toFront"],
): InventoryFile {
  let resolved: ResolvedInventory | undefined;
  return {
    text,
    inventory,
    drop,
    toFront,
    get resolved() {
      return (resolved ??= resolveInventory([inventory]));
    },
  };
}
