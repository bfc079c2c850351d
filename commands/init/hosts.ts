/** Lists a cluster's hosts from its Ansible inventory. */
import { dirname, resolve } from "node:path";
import { groupBy, ownValue } from "../../providers/formats/collections.ts";
import type { Environment } from "../../providers/formats/inventory/ansible-cfg.ts";
import type { Inventories } from "../../providers/formats/inventory/files.ts";
import { ansibleHostValue, declarationsOfName } from "../../providers/formats/inventory/model/host-names.ts";
import { variableOf } from "../../providers/formats/inventory/model/resolve.ts";
import { valueAsText } from "../../providers/formats/inventory/variables.ts";
import { truncatedList } from "../../providers/formats/text/quote.ts";
import { envWithoutSecrets } from "../../providers/remote/machine/local-host.ts";
import type { SshTarget } from "../../providers/remote/ssh/settings.ts";
import { type AnsibleAccess, ansibleAccess } from "./ansible-log-in.ts";

/** Pairs each host list in the configuration with its group in the inventory. */
const groupOfKind = [
  ["masters", "masters"],
  ["etcd", "etcd"],
  ["loadBalancers", "lb"],
  ["nodes", "nodes"],
] as const;
export type InventoryGroup = (typeof groupOfKind)[number][0];

/** The number of hosts that are queried concurrently. */
export const initConcurrency = 20;

export interface InventoryHost extends AnsibleAccess {
  /** The host lists of the configuration in which the host is declared. */
  readonly kinds: readonly InventoryGroup[];
  /** The host's name in the generated configuration. */
  readonly name: string;
  /** The host's name in the inventory. */
  readonly listedAs: string;
  /** The literal value of `ansible_host`, or "" if it is not set. */
  readonly ansibleHost: string;
}

/** A master is declared only once, because its entry also covers its etcd member and its Node. */
export const kindsToDeclare = (all: readonly InventoryGroup[]): InventoryGroup[] =>
  groupOfKind
    .map(([kind]) => kind)
    .filter((kind) => all.includes(kind) && !(all.includes("masters") && (kind === "etcd" || kind === "nodes")));

/** Converts an inventory name to the closest name that the configuration accepts. */
export const declarableName = (name: string): string =>
  name
    .toLowerCase()
    .split(".")
    .map((label) => label.replaceAll(/[^a-z0-9-]/g, "-").replaceAll(/^-+|-+$/g, ""))
    .filter((label) => label !== "")
    .join(".");

/**
 * Returns each host once, with all its roles. Masters come first.
 * @param defaults values from `ansible.cfg` and the environment, for variables that the inventory does not set
 */
export function hostsOfInventory(
  { resolved, inventory, files }: Inventories,
  defaults: ReadonlyMap<string, string> = new Map(),
  environment: Environment = envWithoutSecrets(),
): InventoryHost[] {
  const listings = groupOfKind.flatMap(([kind, group]) =>
    (resolved.groups.get(group)?.hosts ?? []).map((name) => ({ kind, name })),
  );
  return [...groupBy(listings, ({ name }) => name)].flatMap(([name, entries]): InventoryHost[] => {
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
    const kinds = kindsToDeclare(entries.map(({ kind }) => kind));
    const ansibleHost = ansibleHostValue(new Map([...host.inherited, ...host.ownVariables, ...host.hostVars]));
    return [{ kinds, name: declarableName(name), listedAs: name, ansibleHost, ...ansibleAccess(name, valueOf) }];
  });
}

export const ansibleSshTarget = ({ name, reached, logIn }: InventoryHost): SshTarget => ({
  name,
  address: reached,
  logIn: { ...logIn, sshAddress: reached },
});

/** Reports hosts that are listed only in the `new_*` groups. They are not declared, as they may not work yet. */
export const scaleUpNotes = ({ resolved: { groups } }: Inventories): string[] =>
  ["masters", "etcd", "nodes"].flatMap((group) => {
    const established = new Set(groups.get(group)?.hosts);
    const names = (groups.get(`new_${group}`)?.hosts ?? []).filter((name) => !established.has(name));
    if (names.length === 0) return [];
    return `${truncatedList(names, 4)}: Not imported, because hosts in [new_${group}] may not be installed yet. If the scale-up has finished, move each host to [${group}] in the inventory and add it to the stack configuration.`;
  });

const envLookup = /^lookup\(\s*(["'])(?:ansible\.builtin\.)?env\1\s*,\s*(["'])(\w+)\2\s*\)$/;

/**
 * Replaces `{{ name }}` and `{{ lookup('env', 'NAME') }}`. Other expressions are left unchanged. So is the lookup of an
 * unset environment variable, because it may be set where Ansible runs.
 */
const renderTemplates = (value: string, variables: Environment, environment: Environment): string =>
  value.replaceAll(/\{\{([^{}]*)\}\}/g, (written, inner: string) => {
    const [, , , name] = envLookup.exec(inner.trim()) ?? [];
    return (name === undefined ? ownValue(variables, inner.trim()) : ownValue(environment, name)) ?? written;
  });
