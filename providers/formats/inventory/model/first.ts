/** Makes a host the first of a group, which openshift-ansible takes for the holder of a certificate authority. */
import type { HostIdentity } from "../../addresses.ts";
import { Refusal } from "../../text/refusal.ts";
import { namesOfHost } from "./host-names.ts";
import type { Inventory } from "./inventory.ts";
import type { ResolvedInventory } from "./resolve.ts";

/** A host that is to come to the front. */
export interface MoveToFront {
  /** The group whose own lines give the first host: itself, or the child that comes first. */
  readonly owner: string;
  readonly name: string;
}

/**
 * Undefined when the host is first already, or not in the group at all.
 * @throws Refusal when the group gets its first host from a child that the host is not in
 */
export function findMoveToFront(
  inventory: Pick<Inventory, "hosts">,
  resolved: ResolvedInventory,
  group: string,
  host: HostIdentity,
): MoveToFront | undefined {
  const members = resolved.groups.get(group)?.hosts ?? [];
  const names = namesOfHost(inventory, resolved, host);
  const name = members.find((each) => names.has(each));
  if (name === undefined || name === members[0]) return undefined;
  const owner = groupWithDescendants(resolved, group).find((each) =>
    inventory.hosts.some((entry) => entry.group === each),
  );
  const isInOwner = inventory.hosts.some((each) => each.group === owner && each.name === name);
  if (owner !== undefined && isInOwner) return { owner, name };
  throw new Refusal(
    "first-in-other-group",
    `${name} is to be the first of [${group}] in the inventory, which takes its first host from [${owner ?? ""}], and ` +
      `${name} is not in that; put it there in front, or name its group first, by hand`,
    { about: group },
  );
}

/** The group, its children, their children: in the order in which Ansible asks them for hosts. */
export function groupWithDescendants(resolved: ResolvedInventory, group: string): string[] {
  const order = new Set([group]);
  for (const each of order) for (const child of resolved.groups.get(each)?.children ?? []) order.add(child);
  return [...order];
}
