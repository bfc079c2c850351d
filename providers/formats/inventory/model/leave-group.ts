/** Verifies inventory edits in which a host leaves only some groups, e.g. only `[etcd]`, or all but `[lb]`. */
import { reachableFrom } from "../../collections.ts";
import { Refusal } from "../../text/refusal.ts";
import { findDifferingKey } from "./compare.ts";
import { declarationsOfName } from "./host-names.ts";
import type { Inventory, Variables } from "./inventory.ts";
import { groupWithDescendants } from "./move-to-front.ts";
import type { ResolvedHost, ResolvedInventory } from "./resolve.ts";

interface ParsedInventory {
  readonly inventory: Pick<Inventory, "hosts">;
  readonly resolved: ResolvedInventory;
}

/** The openshift-ansible groups that give a host a role other than etcd. */
const otherRoleGroups = ["masters", "nodes", "lb", "nfs", "glusterfs", "glusterfs_registry"];

/** Returns `[etcd]` and its subgroups, except subgroups that also belong to another role, such as `[masters]`. */
export function etcdOnlyGroups(resolved: ResolvedInventory): Set<string> {
  const otherRoleSubgroups = new Set(otherRoleGroups.flatMap((group) => groupWithDescendants(resolved, group)));
  return new Set(
    groupWithDescendants(resolved, "etcd").filter((group) => group === "etcd" || !otherRoleSubgroups.has(group)),
  );
}

/** Returns the groups that list the host, except `[etcd]` and the subgroups that belong only to `[etcd]`. */
export const nonEtcdGroups = ({ inventory, resolved }: ParsedInventory, name: string): string[] => {
  const etcdGroups = etcdOnlyGroups(resolved);
  return declarationsOfName(inventory, name).flatMap(({ group }) => (etcdGroups.has(group) ? [] : [group]));
};

/** Verifies that the host left `[etcd]` but kept its other groups and its own variables. @throws Refusal if not */
export function verifyLeftEtcd(before: ParsedInventory, after: ResolvedInventory, name: string): void {
  const [oldHost, newHost] = [before.resolved.hosts.get(name), after.hosts.get(name)];
  const refuse = (details: string, fix: string): never => {
    const summary = `Cannot remove ${name} from [etcd] and keep it in its other inventory groups.`;
    throw new Refusal("group-shared", { summary, details, fix }, { about: name });
  };
  const otherGroups = nonEtcdGroups(before, name);
  if (newHost?.groups.includes("etcd") === true) {
    const parentGroups = otherGroups.filter((group) => groupWithDescendants(after, "etcd").includes(group));
    refuse(
      `The host is in [etcd] through the child group [${parentGroups.join("], [")}].`,
      "List the etcd hosts directly in [etcd] instead.",
    );
  }
  const keptGroups = [
    ...otherGroups.filter((group) => group !== "ungrouped"),
    ...otherRoleGroups.filter((group) => oldHost?.groups.includes(group)),
  ];
  const lostGroup = keptGroups.find((group) => newHost?.groups.includes(group) !== true);
  if (lostGroup !== undefined)
    refuse(
      `[etcd] and [${lostGroup}] share one line for this host, for example through a YAML alias. Removing that line would remove the host from both groups.`,
      `Give the host one line for [etcd], and a separate line for [${lostGroup}].`,
    );
  const key = oldHost && newHost && findDifferingKey(oldHost.ownVariables, newHost.ownVariables);
  if (key !== undefined)
    refuse(
      `The host would lose the variable ${key}, which is set only on its line in [etcd].`,
      `Move ${key} to one of the host's other lines, or to host_vars.`,
    );
}

/** An inventory group in which a host can remain after it is retired as a master or a node. */
export type KeptGroup = "etcd" | "lb";

/** Returns e.g. `[etcd] and [lb]`. */
export const formatGroups = (groups: readonly string[]): string => groups.map((group) => `[${group}]`).join(" and ");

/** Returns the groups that a host must stay in: the `keptGroups`, their subgroups and their parent groups. */
export function groupsToKeep(resolved: ResolvedInventory, keptGroups: readonly KeptGroup[]): Set<string> {
  const ancestors = reachableFrom<string>(keptGroups, (group) => resolved.groups.get(group)?.parents);
  const descendants = keptGroups.flatMap((group) => groupWithDescendants(resolved, group));
  return new Set(keptGroups.length === 0 ? [] : ["ungrouped", ...ancestors, ...descendants]);
}

/** For each role, a function that checks whether a host in that role needs an inventory variable. */
const variableTestByRole: Readonly<Record<KeptGroup, (key: string) => boolean>> = {
  etcd: (key) => !/^(?:openshift_node_|openshift_kubelet_|openshift_schedulable$|glusterfs_)/.test(key),
  lb: (key) => /^(?:ansible_|(?:r_)?openshift_loadbalancer_|openshift_(?:public_)?(?:ip|hostname)$)/.test(key),
};

/** Returns the host's own variables that its remaining roles need, and the `ansible_*` variables of its groups. */
const neededVariables = ({ ownVariables, inherited }: ResolvedHost, keptGroups: readonly KeptGroup[]): Variables =>
  new Map([
    ...[...inherited].filter(([key]) => key.startsWith("ansible_")),
    ...[...ownVariables].filter(([key]) => keptGroups.some((group) => variableTestByRole[group](key))),
  ]);

/** Verifies that the host is still in `keptGroups` with its variables, and has no other role. @throws Refusal */
export function verifyKeptGroups(
  before: ResolvedInventory,
  after: ResolvedInventory,
  name: string,
  keptGroups: readonly KeptGroup[],
): void {
  const [oldHost, newHost] = [before.hosts.get(name), after.hosts.get(name)];
  const groupList = formatGroups(keptGroups);
  const refusal = (details: string, fix: string): Refusal => {
    const summary = `Cannot keep ${name} in ${groupList} and remove it from its other inventory groups.`;
    return new Refusal("group-shared", { summary, details, fix }, { about: name });
  };
  const lostGroups = keptGroups.filter((group) => newHost?.groups.includes(group) !== true);
  if (oldHost === undefined || newHost === undefined || lostGroups.length > 0)
    throw refusal(
      `${formatGroups(lostGroups)} and another group share one line for this host, for example through a YAML alias. Removing that line would remove the host from both groups.`,
      `Give the host a separate line in ${formatGroups(lostGroups)}.`,
    );
  const extraRole = [...otherRoleGroups, "etcd"].find(
    (group) => newHost.groups.includes(group) && !keptGroups.some((keptGroup) => keptGroup === group),
  );
  if (extraRole !== undefined)
    throw refusal(
      `The host would still be in [${extraRole}]. ${groupList} and [${extraRole}] share hosts through a list of child groups (\`children\`).`,
      `List the hosts of ${groupList} and of [${extraRole}] directly in each group. Then remove the \`children\` entry that makes these groups share hosts.`,
    );
  const key = findDifferingKey(neededVariables(oldHost, keptGroups), neededVariables(newHost, keptGroups));
  if (key !== undefined)
    throw refusal(
      `The host would lose the variable ${key}, which comes from a group that it leaves.`,
      `Set ${key} on the host's line in ${groupList}.`,
    );
}
