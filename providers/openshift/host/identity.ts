import { mapValues, ownValue } from "../../collections.ts";
import { type KnownHosts, allWithRole, returningHosts, stayingAs } from "./change-hosts.ts";
import type { HostAddresses } from "./facts.ts";
import { withRole } from "./roles.ts";

/** A host as the pure editors see it: its exact names and every address it is known by. */
export interface HostIdentity {
  /** As it is declared, e.g. `master-3.example.com`. */
  readonly name: string;
  /** IP addresses and further exact names of the host; never patterns. */
  readonly addresses: readonly string[];
  /** Where its API listens; absent: on 8443. */
  readonly apiPort?: number;
}

/** The port of a master's API where nobody has chosen another. */
export const usualApiPort = 8443;
export const hostApiPort = ({ apiPort = usualApiPort }: Pick<HostIdentity, "apiPort">): number => apiPort;

/** A host with all its names. One that leaves may have given its name to another since. */
export function identityOf(name: string, { hosts }: KnownHosts): HostIdentity {
  const { keeps, operations = {}, names } = ownValue(hosts, name) ?? {};
  const { node = name, others = [], apiPort } = names ?? {};
  const address = (operations.removal ?? keeps ?? operations.return ?? operations.nodeRemoval)?.address ?? name;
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

/** Declared names → names of their Nodes. */
export const nodeNames = (names: readonly string[], change: KnownHosts): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, nodeNameOf(name, change)]));
