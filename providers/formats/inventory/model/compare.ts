/** What an edit of an inventory changes for Ansible. Messages hold no values: any may be a secret. */
import { truncatedList } from "../../text/quote.ts";
import { Refusal } from "../../text/refusal.ts";
import type { VariableValue, Variables } from "./inventory.ts";
import type { ResolvedGroup, ResolvedHost, ResolvedInventory } from "./resolve.ts";

/** What may change. */
export interface IntendedChange {
  /** The names that leave. */
  readonly leaving: ReadonlySet<string>;
  /** The names that move to the front of a group; their order is not compared. */
  readonly moved?: ReadonlySet<string>;
  /** The names that leave some of their groups; they are not compared. */
  readonly partly?: ReadonlySet<string>;
}

/**
 * The leaving hosts are gone, and nothing else is different: every other host has its groups and variables, every group
 * its variables, parents and order.
 * @throws Refusal naming the first difference
 */
export function proveEdit(before: ResolvedInventory, after: ResolvedInventory, intended: IntendedChange): void {
  const difference = inventoryDifference(before, after, intended);
  if (difference !== undefined)
    throw new Refusal(
      "edit-changes-others",
      `taking out ${truncatedList([...intended.leaving, ...(intended.partly ?? [])], 5)} would change the inventory otherwise: ${difference}; edit it by hand`,
    );
}

/** The first difference that was not intended, in words. */
export function inventoryDifference(
  before: ResolvedInventory,
  after: ResolvedInventory,
  intended: IntendedChange,
): string | undefined {
  const compared = new Map<Variables, Variables>();
  for (const [name, host] of before.hosts) {
    if (intended.partly?.has(name) === true) continue;
    const now = after.hosts.get(name);
    if (intended.leaving.has(name)) {
      if (now) return `${name} would still be in ${now.groups.filter((group) => group !== "all").join(", ")}`;
      continue;
    }
    const change = now ? hostDifference(host, now, compared) : "would be gone";
    if (change !== undefined) return `${name} ${change}`;
  }
  const added = [...after.hosts.keys()].find((name) => !before.hosts.has(name));
  if (added !== undefined) return `${added} would be added`;
  for (const [name, group] of before.groups) {
    const now = after.groups.get(name);
    const change = now ? groupDifference(group, now, intended) : "would be gone";
    if (change !== undefined) return `the group ${name} ${change}`;
  }
  return undefined;
}

/** @param compared inherited variables that were compared and found equal: most hosts share theirs */
function hostDifference(
  before: ResolvedHost,
  after: ResolvedHost,
  compared: Map<Variables, Variables>,
): string | undefined {
  const lost = before.groups.find((group) => !after.groups.includes(group));
  if (lost !== undefined) return `would leave the group ${lost}`;
  const joined = after.groups.find((group) => !before.groups.includes(group));
  if (joined !== undefined) return `would join the group ${joined}`;
  const isKnown = compared.get(before.inherited) === after.inherited;
  const key =
    differentKey(before.own, after.own) ?? (isKnown ? undefined : differentKey(before.inherited, after.inherited));
  if (key === undefined) compared.set(before.inherited, after.inherited);
  return key === undefined ? undefined : `would have another value of ${key}`;
}

function groupDifference(
  before: ResolvedGroup,
  after: ResolvedGroup,
  { leaving, moved, partly }: IntendedChange,
): string | undefined {
  const key = differentKey(before.variables, after.variables);
  if (key !== undefined) return `would have another value of ${key}`;
  if (before.priority !== after.priority) return "would have another priority";
  if (!isSameOrder(before.parents.toSorted(), after.parents.toSorted())) return "would have other parents";
  const order = (names: readonly string[]): string[] =>
    names.filter((name) => !leaving.has(name) && moved?.has(name) !== true && partly?.has(name) !== true);
  return isSameOrder(order(before.hosts), order(after.hosts)) ? undefined : "would have its hosts in another order";
}

const isSameOrder = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((each, at) => each === b[at]);

/** A key that has not the same value in both. */
export function differentKey(before: Variables, after: Variables): string | undefined {
  if (before === after) return undefined;
  const gone = [...after.keys()].find((key) => !before.has(key));
  if (gone !== undefined) return gone;
  for (const [key, value] of before) if (!isSameValue(value, after.get(key))) return key;
  return undefined;
}

/** The mappings below them count too, so that it holds for either `hash_behaviour` of Ansible. */
const isSameValue = (a: VariableValue | undefined, b: VariableValue | undefined): boolean =>
  a === b || (a !== undefined && a.text === b?.text && a.form === b.form && isSameValue(a.over, b.over));
