/** The hosts of a cluster as its Ansible inventory tells them. */
import type { Inventories } from "../../providers/openshift/inventory/files.ts";
import { variableOf } from "../../providers/openshift/inventory/model/resolve.ts";
import { valueAsText } from "../../providers/openshift/inventory/variables/values.ts";
import type { SshTarget } from "../../providers/remote/ssh/settings.ts";
import { firstOfList } from "../../providers/text/quote.ts";
import { type AnsibleAccess, ansibleAccess } from "./ansible-log-in.ts";

/** Where a host is declared, and its group in the inventory. */
const groupOfKind = [
  ["masters", "masters"],
  ["etcd", "etcd"],
  ["loadBalancers", "lb"],
  ["nodes", "nodes"],
] as const;
export type InventoryGroup = (typeof groupOfKind)[number][0];

/** Hosts that are asked at the same time. */
export const hostsAtOnce = 20;

export interface InventoryHost extends AnsibleAccess {
  readonly kind: InventoryGroup;
  readonly name: string;
}

/**
 * Each host once, by the first of its groups: a master is not listed as a node too.
 * @param defaults of `ansible.cfg`, for variables that the inventory does not set
 */
export function hostsOfInventory(
  { resolved }: Inventories,
  defaults: ReadonlyMap<string, string> = new Map(),
): InventoryHost[] {
  const listed = new Set<string>();
  return groupOfKind.flatMap(([kind, group]) =>
    (resolved.groups.get(group)?.hosts ?? []).flatMap((name): InventoryHost[] => {
      const host = resolved.hosts.get(name);
      if (host === undefined || listed.has(name)) return [];
      listed.add(name);
      const valueOf = (variable: string): string | undefined => {
        const value = variableOf(host, variable);
        return value === undefined ? (defaults.get(variable) ?? "") : valueAsText(value);
      };
      return [{ kind, name, ...ansibleAccess(name, valueOf) }];
    }),
  );
}

export const targetAsAnsible = ({ name, reached, logIn }: InventoryHost): SshTarget => ({
  name,
  address: reached,
  logIn: { ...logIn, sshAddress: reached },
});

/** Hosts that stand only in the groups of a scale-up are not declared: they may not work yet. */
export const scaleUpNotes = ({ resolved: { groups } }: Inventories): string[] =>
  ["masters", "etcd", "nodes"].flatMap((group) => {
    const settled = new Set(groups.get(group)?.hosts);
    const names = (groups.get(`new_${group}`)?.hosts ?? []).filter((name) => !settled.has(name));
    if (names.length === 0) return [];
    return `${firstOfList(names, 4)}: in [new_${group}], and left out: if the scale-up is done, move the line to [${group}], and declare the host`;
  });
