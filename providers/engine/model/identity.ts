import type { HostIdentity } from "../../formats/addresses.ts";
import { mapValues, ownValue } from "../../formats/collections.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { withRole } from "../../formats/roles.ts";
import { type KnownHosts, addressInChange, allWithRole, leavingAs, returningHosts, stayingAs } from "./change-hosts.ts";

/** A host with all its names. */
export function identityOf(name: string, change: KnownHosts): HostIdentity {
  const { node = name, others = [], apiPort } = ownValue(change.hosts, name)?.names ?? {};
  const address = addressInChange(name, change) ?? name;
  const all = [address, ...(node === name ? [] : [node]), ...others];
  return { name, addresses: [...new Set(all)], ...(apiPort !== undefined && { apiPort }) };
}

/** Hosts that have a member, or get one, although they lack the role `etcd` for now. */
const otherHostsOfMembers = (change: KnownHosts): HostAddresses => ({
  ...mapValues(change.hosts, ({ keeps, operations, isMemberDown }) =>
    (operations?.rejoin ?? isMemberDown) ? keeps?.address : undefined,
  ),
  ...withRole(returningHosts(change), "etcd"),
});

/** Every host that has a member of etcd, or may have one. */
export const hostsOfMembers = (change: KnownHosts): HostAddresses => ({
  ...allWithRole(change, "etcd"),
  ...otherHostsOfMembers(change),
});

/** Those of them that keep it. */
export const hostsOfStayingMembers = (change: KnownHosts): HostAddresses => ({
  ...stayingAs(change, "etcd"),
  ...otherHostsOfMembers(change),
});

/** The name of a declared host's Node. */
export const nodeNameOf = (name: string, { hosts }: KnownHosts): string => ownValue(hosts, name)?.names?.node ?? name;

/** The names that the cluster has for the Nodes of the leaving hosts. */
export const nodesBeingRemoved = (change: KnownHosts): ReadonlySet<string> =>
  new Set(Object.keys(leavingAs(change, "node")).map((name) => nodeNameOf(name, change)));

/** Declared names → names of their Nodes. */
export const nodeNames = (names: readonly string[], change: KnownHosts): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, nodeNameOf(name, change)]));

/** How a machine id differs from the known one; undefined if it does not. */
export const describeMachineChange = (id: string, known: string | undefined): string | undefined =>
  known !== undefined && /^[0-9a-f]+$/.test(id) && id !== known
    ? `its machine id is ${id}, and was ${known}`
    : undefined;
