/** Moves a host to the front of an inventory group. openshift-ansible assumes that the first host holds the CA. */
import type { HostIdentity } from "../../addresses.ts";
import { reachableFrom } from "../../collections.ts";
import { Refusal } from "../../text/refusal.ts";
import { namesOfHost } from "./host-names.ts";
import type { Inventory } from "./inventory.ts";
import type { ResolvedInventory } from "./resolve.ts";

export interface MoveToFront {
  /** The group in which the host's line is moved: the requested group, or else its first child group that has hosts. */
  readonly ownerGroup: string;
  readonly name: string;
}

/** Tells the user why a host must be the first of its group. */
export const firstHostReason = (name: string): string =>
  `${name} has the CA. openshift-ansible looks for the CA on the group's first host.`;

/**
 * Plans the move of a host to the front of a group. Returns undefined if it is already first or not in the group.
 * @throws Refusal if the group's first host comes from a child group that does not contain this host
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
  const ownerGroup = groupWithDescendants(resolved, group).find((each) =>
    inventory.hosts.some((entry) => entry.group === each),
  );
  const isInGroup = inventory.hosts.some((each) => each.group === ownerGroup && each.name === name);
  if (ownerGroup !== undefined && isInGroup) return { ownerGroup, name };
  const isListedDirectly = ownerGroup === group;
  throw new Refusal(
    "first-in-other-group",
    {
      summary: `Cannot make ${name} the first host of [${group}] in the inventory.`,
      details: [
        firstHostReason(name),
        isListedDirectly
          ? `Ansible puts the hosts that are listed directly in [${group}] first. ${name} is only in a child group.`
          : `The first hosts of [${group}] come from its child group [${ownerGroup ?? ""}]. ${name} is not listed in that child group.`,
      ],
      fix: isListedDirectly
        ? `Manually add ${name} at the top of [${group}].`
        : `If ${name} belongs in [${ownerGroup ?? ""}], manually add it at the top of [${ownerGroup ?? ""}]. Otherwise, move the child group of ${name} to the top of the children of [${group}].`,
    },
    { about: group },
  );
}

/** Returns the group and its descendants breadth-first, which is the order in which Ansible collects their hosts. */
export const groupWithDescendants = (resolved: ResolvedInventory, group: string): string[] =>
  reachableFrom([group], (each) => resolved.groups.get(each)?.children);

/**
 * Returns every host that some version of Ansible may see first in a group. Before 2.8, the child groups come before
 * the group's own hosts, and in no fixed order (`Group._get_hosts` iterates over a set).
 */
export function possibleFirstHosts(
  inventory: Pick<Inventory, "hosts">,
  resolved: ResolvedInventory,
  group: string,
): string[] {
  const firstHostOf = (each: string): string | undefined => inventory.hosts.find((entry) => entry.group === each)?.name;
  return [...new Set(groupWithDescendants(resolved, group).flatMap((each) => firstHostOf(each) ?? []))];
}
