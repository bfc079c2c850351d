/** A host leaves `[etcd]` and stays what it is in the other groups, or the other way round. */
import { Refusal } from "../../../text/refusal.ts";
import { differentKey } from "./compare.ts";
import { groupWithDescendants } from "./first.ts";
import { declarationsOfName } from "./host-names.ts";
import type { Inventory, Variables } from "./inventory.ts";
import type { ResolvedHost, ResolvedInventory } from "./resolve.ts";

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
  return declarationsOfName(inventory, name).flatMap(({ group }) => (own.has(group) ? [] : [group]));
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

/** The groups whose lines a host of etcd keeps: `[etcd]`, those below it, and those that it is in by that anyway. */
export function groupsKeptWithEtcd(resolved: ResolvedInventory): Set<string> {
  const above = new Set(["etcd"]);
  for (const group of above) for (const parent of resolved.groups.get(group)?.parents ?? []) above.add(parent);
  return new Set(["ungrouped", ...above, ...groupWithDescendants(resolved, "etcd")]);
}

/** Variables that mean nothing to a host that is no node. */
const nodeVariable = /^(?:openshift_node_|openshift_kubelet_|openshift_schedulable$|glusterfs_)/;

/** Its own variables, and how its groups have Ansible log in to it. */
const variablesOfMember = ({ own, inherited }: ResolvedHost): Variables =>
  new Map([
    ...[...inherited].filter(([key]) => key.startsWith("ansible_")),
    ...[...own].filter(([key]) => !nodeVariable.test(key)),
  ]);

/**
 * The name is in `[etcd]` as before, with what it needs there, and has no other role.
 * @throws Refusal that says what to write apart
 */
export function proveKeptEtcd(before: ResolvedInventory, after: ResolvedInventory, name: string): void {
  const [was, now] = [before.hosts.get(name), after.hosts.get(name)];
  const refusal = (why: string): Refusal =>
    new Refusal("group-shared", `${name} is to stay in [etcd] alone, and ${why}`, { about: name });
  if (was === undefined || now?.groups.includes("etcd") !== true)
    throw refusal("would leave [etcd] too, since another group shares its line: write them apart");
  const role = otherRoles.find((group) => now.groups.includes(group));
  if (role !== undefined)
    throw refusal(`its line there puts it into [${role}] too: list the hosts of [etcd] and of [${role}] apart`);
  const key = differentKey(variablesOfMember(was), variablesOfMember(now));
  if (key !== undefined) throw refusal(`has its ${key} from a group that it leaves: set that on its line in [etcd]`);
}
