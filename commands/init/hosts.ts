/** The hosts of a cluster as its Ansible inventory tells them. */
import { dirname, resolve } from "node:path";
import { groupBy } from "../../providers/formats/collections.ts";
import type { Inventories } from "../../providers/formats/inventory/files.ts";
import { ansibleHostIn, declarationsOfName } from "../../providers/formats/inventory/model/host-names.ts";
import { variableOf } from "../../providers/formats/inventory/model/resolve.ts";
import { valueAsText } from "../../providers/formats/inventory/variables.ts";
import { truncatedList } from "../../providers/formats/text/quote.ts";
import { administratorsEnvironment } from "../../providers/remote/machine/local-host.ts";
import type { SshTarget } from "../../providers/remote/ssh/settings.ts";
import { type AnsibleAccess, ansibleAccess } from "./ansible-log-in.ts";
import { renderTemplates } from "./templates.ts";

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
  /** The lists that get its line. */
  readonly kinds: readonly InventoryGroup[];
  /** As it is declared. */
  readonly name: string;
  /** As the inventory has it. */
  readonly listedAs: string;
  /** Its `ansible_host` as it is written; empty without one. */
  readonly ansibleHost: string;
}

/** A master's line covers its etcd member and its Node. */
export const kindsToDeclare = (all: readonly InventoryGroup[]): InventoryGroup[] =>
  groupOfKind
    .map(([kind]) => kind)
    .filter((kind) => all.includes(kind) && !(all.includes("masters") && (kind === "etcd" || kind === "nodes")));

/** The nearest name that the configuration accepts. */
const declarableName = (name: string): string =>
  name
    .toLowerCase()
    .split(".")
    .map((label) => label.replaceAll(/[^a-z0-9-]/g, "-").replaceAll(/^-+|-+$/g, ""))
    .filter((label) => label !== "")
    .join(".");

/**
 * Each name once, with all its roles; masters come first.
 * @param defaults of `ansible.cfg` and the environment, for variables that the inventory does not set
 */
export function hostsOfInventory(
  { resolved, inventory, files }: Inventories,
  defaults: ReadonlyMap<string, string> = new Map(),
): InventoryHost[] {
  const listings = groupOfKind.flatMap(([kind, group]) =>
    (resolved.groups.get(group)?.hosts ?? []).map((name) => ({ kind, name })),
  );
  const environment = administratorsEnvironment();
  return [...groupBy(listings, ({ name }) => name)].flatMap(([name, some]): InventoryHost[] => {
    const host = resolved.hosts.get(name);
    if (host === undefined) return [];
    const file = declarationsOfName(inventory, name)[0]?.file ?? files[0]?.path ?? "";
    const magicVariables = { inventory_dir: dirname(resolve(file)), inventory_hostname: name };
    const valueOf = (variable: string): string | undefined => {
      const value = variableOf(host, variable);
      if (value === undefined) return defaults.get(variable) ?? "";
      const text = valueAsText(value);
      return text && renderTemplates(text, magicVariables, environment);
    };
    const kinds = kindsToDeclare(some.map(({ kind }) => kind));
    const ansibleHost = ansibleHostIn(new Map([...host.inherited, ...host.own, ...host.beside]));
    return [{ kinds, name: declarableName(name), listedAs: name, ansibleHost, ...ansibleAccess(name, valueOf) }];
  });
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
    return `${truncatedList(names, 4)}: in [new_${group}], and left out: if the scale-up is done, move the line to [${group}], and declare the host`;
  });
