/** The hosts of a cluster as its Ansible inventory tells them, and their addresses once they were asked. */
import { filterKeys } from "../../providers/collections.ts";
import type { ClusterNode } from "../../providers/openshift/cluster/facts.ts";
import { canonicalAddress, isIpLiteral } from "../../providers/openshift/host/addresses.ts";
import type { Inventories } from "../../providers/openshift/inventory/files.ts";
import { pythonString } from "../../providers/openshift/inventory/model/host-names.ts";
import { variableOf } from "../../providers/openshift/inventory/model/resolve.ts";

export const hostGroups = ["masters", "etcd", "loadBalancers", "nodes"] as const;
export type InventoryGroup = (typeof hostGroups)[number];

/** How Ansible logs in to a host, as far as the inventory tells. */
export interface AnsibleLogIn {
  readonly user?: string;
  readonly port?: number;
  readonly become?: boolean;
  readonly privateKeyPath?: string;
}

function logInFromInventory(inventories: Pick<Inventories, "resolved">, name: string): AnsibleLogIn {
  const variable = inventoryVariables(inventories, name);
  const user = variable("ansible_user", "ansible_ssh_user");
  const port = Number(variable("ansible_port", "ansible_ssh_port") ?? 22);
  const become = /^(?:true|yes|1)$/i.test(variable("ansible_become") ?? "") && user !== "root";
  const key = variable("ansible_ssh_private_key_file");
  return {
    ...(user !== undefined && { user }),
    port,
    become,
    ...(key !== undefined && { privateKeyPath: key }),
  };
}

/** Where a host's log-in differs from the common one. */
export const logInDifferences = (its: AnsibleLogIn, common: AnsibleLogIn): AnsibleLogIn =>
  filterKeys({ ...its }, (key, value) => value !== common[key as keyof AnsibleLogIn]);

/** A host of the inventory. */
export interface InventoryHost {
  readonly kind: InventoryGroup;
  readonly name: string;
  /** Where Ansible reaches it: a name or an address. */
  readonly reached: string;
  /** `openshift_ip`: its address for the cluster. */
  readonly own: string | undefined;
  readonly logIn: AnsibleLogIn;
}

/** Each host once, by the first of its groups: a master is not listed as a node too. */
export function hostsOfInventory({ resolved }: Inventories): InventoryHost[] {
  const groups = { masters: "masters", etcd: "etcd", loadBalancers: "lb", nodes: "nodes" } as const;
  const listed = new Set<string>();
  return hostGroups.flatMap((kind) =>
    (resolved.groups.get(groups[kind])?.hosts ?? []).flatMap((name): InventoryHost[] => {
      if (listed.has(name)) return [];
      listed.add(name);
      const variable = inventoryVariables({ resolved }, name);
      const reached = variable("ansible_host", "ansible_ssh_host") ?? name;
      return [{ kind, name, reached, own: variable("openshift_ip"), logIn: logInFromInventory({ resolved }, name) }];
    }),
  );
}

/** What the inventory says of a host: the first of these variables that has a plain value. */
const inventoryVariables =
  ({ resolved }: Pick<Inventories, "resolved">, name: string) =>
  (...keys: readonly string[]): string | undefined => {
    const host = resolved.hosts.get(name);
    const texts = keys.map((key) => pythonString((host && variableOf(host, key))?.text ?? ""));
    return texts.find((text) => text !== "" && !text.includes("{{"));
  };

/** A host with what it said itself. */
export interface AskedHost extends InventoryHost {
  /** The address that SSH uses. */
  readonly ssh: string;
  /** All of its addresses; none where it could not be asked. */
  readonly addresses: readonly string[];
}

/** By which address the cluster knows it: that of its Node, else the one nearest to the masters'. */
export function clusterAddress(host: AskedHost, nodes: readonly ClusterNode[], near: string | undefined): string {
  const addresses = new Set([host.ssh, ...host.addresses].map(canonicalAddress));
  const node = nodes.find(({ address = "" }) => address !== "" && addresses.has(canonicalAddress(address)));
  if (node?.address !== undefined) return node.address;
  if (host.own !== undefined && isIpLiteral(host.own)) return host.own;
  if (near === undefined || sameBits(host.ssh, near) >= 24) return host.ssh;
  return host.addresses.reduce(
    (best, address) => (sameBits(address, near) > sameBits(best, near) ? address : best),
    host.ssh,
  );
}

/** How many leading bits two IPv4 addresses share. */
function sameBits(a: string, b: string): number {
  const [left, right] = [addressAsNumber(a), addressAsNumber(b)];
  return left === undefined || right === undefined ? 0 : Math.clz32(left ^ right);
}

const addressAsNumber = (address: string): number | undefined =>
  /^(?:\d{1,3}\.){3}\d{1,3}$/.test(address)
    ? address.split(".").reduce((sum, part) => sum * 256 + Number(part), 0)
    : undefined;
