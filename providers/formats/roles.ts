import { mapValues, ownValue } from "./collections.ts";
import type { HostAddresses } from "./facts.ts";

export type Role = "master" | "etcd" | "node" | "balancer";

export interface ClusterHost {
  readonly address: string;
  readonly roles: readonly Role[];
}

/** The cluster's hosts, keyed by their names in the stack's configuration. */
export type ClusterHosts = Readonly<Record<string, ClusterHost>>;

/** A master is also a node, and is assumed to run etcd until a query of the host shows otherwise. */
const allRoles: readonly Role[] = ["master", "etcd", "node"];

export const asMasters = (hosts: HostAddresses): ClusterHosts =>
  mapValues(hosts, (address) => ({ address, roles: allRoles }));

/** Gives the hosts only the role `etcd`. This is used when a host leaves etcd but keeps its other roles. */
export const asEtcdMembers = (hosts: HostAddresses): ClusterHosts =>
  mapValues(hosts, (address): ClusterHost => ({ address, roles: ["etcd"] }));

export const asNodes = (hosts: HostAddresses): ClusterHosts =>
  mapValues(hosts, (address): ClusterHost => ({ address, roles: ["node"] }));

export const withoutEtcdRole = (hosts: ClusterHosts, names: readonly string[]): ClusterHosts =>
  mapValues(hosts, (host, name) =>
    names.includes(name) ? { ...host, roles: host.roles.filter((role) => role !== "etcd") } : host,
  );

export const hasAnyRole = ({ roles }: ClusterHost, wantedRoles: readonly Role[]): boolean =>
  wantedRoles.some((role) => roles.includes(role));

export function hasRole(hosts: ClusterHosts, name: string, ...wantedRoles: readonly Role[]): boolean {
  const host = ownValue(hosts, name);
  return host !== undefined && hasAnyRole(host, wantedRoles);
}

/** Returns the names and addresses of the hosts that have at least one of the roles, in their original order. */
export const withRole = (hosts: ClusterHosts, ...wantedRoles: readonly Role[]): HostAddresses =>
  mapValues(hosts, (host) => (hasAnyRole(host, wantedRoles) ? host.address : undefined));

/** Checks whether some master has no etcd member, or some etcd member runs on a host that is not a master. */
export const hasSeparateEtcd = (hosts: ClusterHosts): boolean =>
  Object.values(hosts).some(({ roles }) => roles.includes("etcd") !== roles.includes("master"));

export const addressesOf = (hosts: Readonly<Record<string, { readonly address: string }>>): Record<string, string> =>
  Object.fromEntries(Object.entries(hosts).map(([name, { address }]) => [name, address]));
