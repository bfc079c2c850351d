/** A host leaves one group of an inventory, and stays what it is in the others. */
import { Refusal } from "../../../text/refusal.ts";
import { differentKey } from "./compare.ts";
import { groupWithDescendants } from "./first.ts";
import type { Inventory } from "./inventory.ts";
import type { ResolvedInventory } from "./resolve.ts";

interface ReadInventory {
  readonly inventory: Pick<Inventory, "hosts">;
  readonly resolved: ResolvedInventory;
}

/** Groups that give a host another role in openshift-ansible. */
const otherRoles = ["masters", "nodes", "lb", "nfs", "glusterfs", "glusterfs_registry"];

/** The groups whose lines say no more than that a host is in `[etcd]`. */
export function groupsOfEtcdAlone(resolved: ResolvedInventory): Set<string> {
  const shared = new Set(otherRoles.flatMap((group) => groupWithDescendants(resolved, group)));
  return new Set(groupWithDescendants(resolved, "etcd").filter((group) => group === "etcd" || !shared.has(group)));
}

/** The groups besides that have lines of this name. */
export const groupsBesideEtcd = ({ inventory, resolved }: ReadInventory, name: string): string[] => {
  const own = groupsOfEtcdAlone(resolved);
  return inventory.hosts.flatMap((entry) => (entry.name === name && !own.has(entry.group) ? [entry.group] : []));
};

/**
 * The name is out of `[etcd]`, and has its other groups and its own variables as before.
 * @throws Refusal that says what to write apart
 */
export function proveLeftEtcd(before: ReadInventory, after: ResolvedInventory, name: string): void {
  const [was, now] = [before.resolved.hosts.get(name), after.hosts.get(name)];
  const refuse = (why: string): never => {
    throw new Refusal("group-shared", `${name} is to leave [etcd] alone, and ${why}`, { about: name });
  };
  const others = groupsBesideEtcd(before, name);
  if (now?.groups.includes("etcd") === true) {
    const through = others.filter((group) => groupWithDescendants(after, "etcd").includes(group));
    refuse(`[etcd] has it through [${through.join("], [")}]: list the hosts of [etcd] one by one instead`);
  }
  const kept = [
    ...others.filter((group) => group !== "ungrouped"),
    ...otherRoles.filter((group) => was?.groups.includes(group)),
  ];
  const lost = kept.find((group) => now?.groups.includes(group) !== true);
  if (lost !== undefined) refuse(`would leave [${lost}] too, since both share its line: write them apart`);
  const key = was && now && differentKey(was.own, now.own);
  if (key !== undefined)
    refuse(`only its line there sets ${key}: move that to one of its other lines, or to host_vars`);
}
