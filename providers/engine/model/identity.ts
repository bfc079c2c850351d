import type { HostIdentity } from "../../formats/addresses.ts";
import { mapValues, ownValue } from "../../formats/collections.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { withRole } from "../../formats/roles.ts";
import {
  type KnownHosts,
  addressInChange,
  allWithRole,
  leavesAs,
  leavingAs,
  returningHosts,
  stayingAs,
} from "./change-hosts.ts";

export function identityOf(name: string, change: KnownHosts): HostIdentity {
  const { node = name, others = [], apiPort } = ownValue(change.hosts, name)?.names ?? {};
  const address = addressInChange(name, change) ?? name;
  const addresses = [address, ...(node === name ? [] : [node]), ...others];
  const identity = { name, addresses: [...new Set(addresses)], ...(apiPort !== undefined && { apiPort }) };
  const reused = ownValue(change.hosts, name)?.reusedAddresses;
  if (reused === undefined) return identity;
  const group = leavesAs(name, change, "master") ? "masters" : leavesAs(name, change, "etcd") ? "etcd" : undefined;
  return { ...identity, reused: { addresses: reused, ...(group && { group }) } };
}

/** Returns the hosts whose etcd member is down or about to join, so they do not have the role `etcd` for now. */
const inactiveEtcdHosts = (change: KnownHosts): HostAddresses => ({
  ...mapValues(change.hosts, ({ keeps, operations, isMemberDown }) =>
    (operations?.rejoin ?? isMemberDown) ? keeps?.address : undefined,
  ),
  ...withRole(returningHosts(change), "etcd"),
});

export const allEtcdHosts = (change: KnownHosts): HostAddresses => ({
  ...allWithRole(change, "etcd"),
  ...inactiveEtcdHosts(change),
});

export const stayingEtcdHosts = (change: KnownHosts): HostAddresses => ({
  ...stayingAs(change, "etcd"),
  ...inactiveEtcdHosts(change),
});

export const nodeNameOf = (name: string, { hosts }: KnownHosts): string => ownValue(hosts, name)?.names?.node ?? name;

export const nodesBeingRemoved = (change: KnownHosts): ReadonlySet<string> =>
  new Set(Object.keys(leavingAs(change, "node")).map((name) => nodeNameOf(name, change)));

export const nodeNamesByHost = (names: readonly string[], change: KnownHosts): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, nodeNameOf(name, change)]));
