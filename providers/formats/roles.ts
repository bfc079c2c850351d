/** The roles of a cluster's hosts. */
import { mapValues } from "./collections.ts";
import type { HostAddresses } from "./facts.ts";

export type Role = "master" | "etcd" | "node" | "balancer";

export interface ClusterHost {
  readonly address: string;
  readonly roles: readonly Role[];
}

/** By their declared names. */
export type ClusterHosts = Readonly<Record<string, ClusterHost>>;

/** A master is a node too, and a host of etcd until it is seen that it has none. */
const allRoles: readonly Role[] = ["master", "etcd", "node"];

/** Masters by their addresses. */
export const asMasters = (hosts: HostAddresses): ClusterHosts =>
  Object.fromEntries(Object.entries(hosts).map(([name, address]) => [name, { address, roles: allRoles }]));

/** Hosts of which only the member of etcd leaves. */
export const asMembers = (hosts: HostAddresses): ClusterHosts =>
  mapValues(hosts, (address): ClusterHost => ({ address, roles: ["etcd"] }));

export const asNodes = (hosts: HostAddresses): ClusterHosts =>
  mapValues(hosts, (address): ClusterHost => ({ address, roles: ["node"] }));

export const withoutEtcdRole = (hosts: ClusterHosts, names: readonly string[]): ClusterHosts =>
  mapValues(hosts, (host, name) =>
    names.includes(name) ? { ...host, roles: host.roles.filter((role) => role !== "etcd") } : host,
  );

export const hasAnyRole = ({ roles }: ClusterHost, wanted: readonly Role[]): boolean =>
  wanted.some((role) => roles.includes(role));

/** The host of that name is among them, and has one of the roles. */
export function hasRole(hosts: ClusterHosts, name: string, ...wanted: readonly Role[]): boolean {
  const host = Object.hasOwn(hosts, name) ? hosts[name] : undefined;
  return host !== undefined && hasAnyRole(host, wanted);
}

/** Name → address of those that have one of the roles, in their order. */
export const withRole = (hosts: ClusterHosts, ...wanted: readonly Role[]): HostAddresses =>
  mapValues(hosts, (host) => (hasAnyRole(host, wanted) ? host.address : undefined));

/** Some masters have no member of etcd, or other hosts have one. */
export const isEtcdApart = (hosts: ClusterHosts): boolean =>
  Object.values(hosts).some(({ roles }) => roles.includes("etcd") !== roles.includes("master"));

/** Name → address. */
export const addressesOf = (hosts: Readonly<Record<string, { readonly address: string }>>): Record<string, string> =>
  Object.fromEntries(Object.entries(hosts).map(([name, { address }]) => [name, address]));
