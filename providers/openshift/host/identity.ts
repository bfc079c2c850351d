import { filterKeys } from "../../collections.ts";
import type { HostAddresses } from "./facts.ts";
import { type ClusterHosts, addressesOf, allWithRole, withRole } from "./roles.ts";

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

/** What a declared host is called elsewhere. */
export interface HostNames {
  /** Its Node's name, if that is not the declared one. */
  readonly node?: string;
  /** Further names and addresses, which no other declared host has. */
  readonly others: readonly string[];
  /** Where its API listens; absent: on 8443. */
  readonly apiPort?: number;
}

/** The hosts of a change, and what else they are called. */
export interface KnownHosts {
  /** All that are declared, whatever their roles. */
  readonly stays: ClusterHosts;
  /**
   * With the roles that they give up: a host that only leaves etcd may be among those that stay too. One without any
   * role has left already, and is only taken out of files.
   */
  readonly leaves: ClusterHosts;
  /** Masters whose members are joined again. Until that is done they stay without the role `etcd`. */
  readonly joins?: readonly string[];
  /** Hosts whose members are down, as acknowledged. They stay without the role `etcd`, so nothing is done there. */
  readonly down?: readonly string[];
  /** Retired masters that come back. Until that is done they neither stay nor leave. */
  readonly returns?: ClusterHosts;
  /** Nodes whose lines were deleted. They are no concern of the control plane, and so are not among `leaves`. */
  readonly leavingNodes?: ClusterHosts;
  /** Absent: none of them has another name. */
  readonly called?: Readonly<Record<string, HostNames>>;
}

/** A host with all its names. One that leaves may have given its name to another since. */
export function identityOf(name: string, { stays, leaves, returns, leavingNodes, called }: KnownHosts): HostIdentity {
  const { node = name, others = [], apiPort } = called?.[name] ?? {};
  const address = (leaves[name] ?? stays[name] ?? returns?.[name] ?? leavingNodes?.[name])?.address ?? name;
  const all = [address, ...(node === name ? [] : [node]), ...others];
  return { name, addresses: [...new Set(all)], ...(apiPort !== undefined && { apiPort }) };
}

/** Every host that has a member of etcd, or may have one. */
export const hostsOfMembers = (change: KnownHosts): HostAddresses => {
  const besides = [...(change.joins ?? []), ...(change.down ?? [])];
  return {
    ...allWithRole(change, "etcd"),
    ...filterKeys(addressesOf(change.stays), (name) => besides.includes(name)),
    ...withRole(change.returns ?? {}, "etcd"),
  };
};

/** Those of them that keep it. */
export const hostsOfStayingMembers = (change: KnownHosts): HostAddresses => hostsOfMembers({ ...change, leaves: {} });

/** The name of a declared host's Node. */
export const nodeNameOf = (name: string, { called }: Pick<KnownHosts, "called">): string =>
  called?.[name]?.node ?? name;

/** Declared names → names of their Nodes. */
export const nodeNames = (names: readonly string[], change: Pick<KnownHosts, "called">): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, nodeNameOf(name, change)]));

/** Name → address of the masters that come back. */
export const returningMasters = ({ returns = {} }: Pick<KnownHosts, "returns">): HostAddresses => addressesOf(returns);
