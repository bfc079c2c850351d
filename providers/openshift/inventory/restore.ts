/** A host comes back into an inventory. */
import { Refusal } from "../../text/refusal.ts";
import { readInventory } from "./file.ts";
import { restoreToIni } from "./ini/restore.ts";
import type { GroupPlace, InventoryForm } from "./model/inventory.ts";
import { restoreToYaml } from "./yaml/restore.ts";

export interface RestoredText {
  readonly text: string;
  readonly restored: readonly GroupPlace[];
}

/**
 * Puts a host, by all its names, back into the groups it had in `previous`, where it stood: behind the nearest line above that
 * both files have in that section, else in front of the nearest below, else behind the group's last host. A group that has
 * the host already stays as it is; `line` counts in the returned text.
 * A range, a flow mapping or an anchor of YAML comes back only where the lines around it are what the removal left.
 * @throws Refusal when its place is gone or changed, or when a line cannot be understood.
 */
export function restoreNames(
  inventory: string,
  previous: string,
  names: ReadonlySet<string>,
  form: InventoryForm,
): RestoredText {
  if (form === "ini") return restoreToIni(inventory, previous, names);
  try {
    return restoreToYaml(inventory, previous, names);
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    const places = readInventory(previous, form)
      .inventory.hosts.filter(({ name }) => names.has(name))
      .map(({ group, line }) => `${group} (line ${line})`);
    throw new Refusal(
      "no-way-back",
      `${error.message}; put it back by hand, where the former file has it: ${places.join(", ")}`,
    );
  }
}
