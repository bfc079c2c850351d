/** Compares an inventory before and after an edit. Messages never contain values, because any value may be secret. */
import { truncatedList } from "../../text/quote.ts";
import { Refusal } from "../../text/refusal.ts";
import type { VariableValue, Variables } from "./inventory.ts";
import type { ResolvedGroup, ResolvedHost, ResolvedInventory } from "./resolve.ts";

/** The differences that an edit is allowed to make. */
export interface IntendedChange {
  readonly leaving: ReadonlySet<string>;
  /** The hosts that move to the front of a group. Their position is ignored when the inventories are compared. */
  readonly moved?: ReadonlySet<string>;
  /** The hosts that leave only some of their groups. They are ignored when the inventories are compared. */
  readonly partlyLeaving?: ReadonlySet<string>;
}

/** Verifies that the leaving hosts are gone and nothing else changed. @throws Refusal with the first difference */
export function verifyInventoryEdit(
  before: ResolvedInventory,
  after: ResolvedInventory,
  intendedChange: IntendedChange,
): void {
  const difference = inventoryDifference(before, after, intendedChange);
  if (difference !== undefined)
    throw new Refusal("edit-changes-others", {
      summary: `Cannot safely remove ${truncatedList([...intendedChange.leaving, ...(intendedChange.partlyLeaving ?? [])], 5)} from the inventory.`,
      details: `The automatic edit would have an unintended result: ${difference}.`,
      fix: "Edit the inventory manually.",
    });
}

/** Describes the first unintended difference in hosts, groups, variables or order. Undefined if there is none. */
export function inventoryDifference(
  before: ResolvedInventory,
  after: ResolvedInventory,
  intendedChange: IntendedChange,
): string | undefined {
  const equalPairCache = new Map<Variables, Variables>();
  for (const [name, host] of before.hosts) {
    if (intendedChange.partlyLeaving?.has(name) === true) continue;
    const newEntry = after.hosts.get(name);
    if (intendedChange.leaving.has(name)) {
      if (newEntry) return `${name} would still be in ${newEntry.groups.filter((group) => group !== "all").join(", ")}`;
      continue;
    }
    const change = newEntry ? hostDifference(host, newEntry, equalPairCache) : "would be removed";
    if (change !== undefined) return `${name} ${change}`;
  }
  const addedHost = [...after.hosts.keys()].find((name) => !before.hosts.has(name));
  if (addedHost !== undefined) return `${addedHost} would be added`;
  for (const [name, group] of before.groups) {
    const newEntry = after.groups.get(name);
    const change = newEntry ? groupDifference(group, newEntry, intendedChange) : "would be removed";
    if (change !== undefined) return `the group ${name} ${change}`;
  }
  return undefined;
}

/** @param equalPairCache the group variables that were already found equal; most hosts share the same objects */
function hostDifference(
  before: ResolvedHost,
  after: ResolvedHost,
  equalPairCache: Map<Variables, Variables>,
): string | undefined {
  const lostGroup = before.groups.find((group) => !after.groups.includes(group));
  if (lostGroup !== undefined) return `would leave the group ${lostGroup}`;
  const joinedGroup = after.groups.find((group) => !before.groups.includes(group));
  if (joinedGroup !== undefined) return `would join the group ${joinedGroup}`;
  const isKnownEqual = equalPairCache.get(before.inherited) === after.inherited;
  const key =
    findDifferingKey(before.ownVariables, after.ownVariables) ??
    (isKnownEqual ? undefined : findDifferingKey(before.inherited, after.inherited));
  if (key === undefined) equalPairCache.set(before.inherited, after.inherited);
  return key === undefined ? undefined : `would get a different value for ${key}`;
}

function groupDifference(
  before: ResolvedGroup,
  after: ResolvedGroup,
  { leaving, moved, partlyLeaving }: IntendedChange,
): string | undefined {
  const key = findDifferingKey(before.variables, after.variables);
  if (key !== undefined) return `would get a different value for ${key}`;
  if (before.priority !== after.priority) return "would get a different priority";
  if (!isSameOrder(before.parents.toSorted(), after.parents.toSorted())) return "would get different parent groups";
  const hostsToCompare = (names: readonly string[]): string[] =>
    names.filter((name) => !leaving.has(name) && moved?.has(name) !== true && partlyLeaving?.has(name) !== true);
  return isSameOrder(hostsToCompare(before.hosts), hostsToCompare(after.hosts))
    ? undefined
    : "would list its hosts in a different order";
}

const isSameOrder = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((item, index) => item === b[index]);

export function findDifferingKey(before: Variables, after: Variables): string | undefined {
  if (before === after) return undefined;
  const addedKey = [...after.keys()].find((key) => !before.has(key));
  if (addedKey !== undefined) return addedKey;
  for (const [key, value] of before) if (!isSameValue(value, after.get(key))) return key;
  return undefined;
}

/** Compares two values and the earlier mappings that they override, since Ansible may be set to merge mappings. */
const isSameValue = (a: VariableValue | undefined, b: VariableValue | undefined): boolean =>
  a === b || (a !== undefined && a.text === b?.text && a.form === b.form && isSameValue(a.over, b.over));
