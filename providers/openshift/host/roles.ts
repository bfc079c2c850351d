/** The roles of a cluster's hosts. */
import { filterKeys, mapValues } from "../../collections.ts";
import type { HostAddresses } from "./facts.ts";

export type Role = "master" | "etcd" | "node" | "balancer";

export interface ClusterHost {
  readonly address: string;
  readonly roles: readonly Role[];
}

/** By their declared names. */
export type ClusterHosts = Readonly<Record<string, ClusterHost>>;

interface StaysAndLeaves {
  readonly stays: ClusterHosts;
  readonly leaves: ClusterHosts;
}

/** A master is a node too, and a host of etcd until it is seen that it has none. */
const masterRoles: readonly Role[] = ["master", "etcd", "node"];

/** Masters by their addresses. */
export const asMasters = (hosts: HostAddresses): ClusterHosts =>
  Object.fromEntries(Object.entries(hosts).map(([name, address]) => [name, { address, roles: masterRoles }]));

/** Hosts of which only the member of etcd leaves. */
export const asMembers = (hosts: HostAddresses): ClusterHosts =>
  mapValues(hosts, (address): ClusterHost => ({ address, roles: ["etcd"] }));

export const asNodes = (hosts: HostAddresses): ClusterHosts =>
  mapValues(hosts, (address): ClusterHost => ({ address, roles: ["node"] }));

export const withoutEtcdRole = (hosts: ClusterHosts, names: readonly string[]): ClusterHosts =>
  mapValues(hosts, (host, name) =>
    names.includes(name) ? { ...host, roles: host.roles.filter((role) => role !== "etcd") } : host,
  );

const hasAnyRole = ({ roles }: ClusterHost, wanted: readonly Role[]): boolean =>
  wanted.some((role) => roles.includes(role));

/** The host of that name is among them, and has one of the roles. */
export function hasRole(hosts: ClusterHosts, name: string, ...wanted: readonly Role[]): boolean {
  const host = Object.hasOwn(hosts, name) ? hosts[name] : undefined;
  return host !== undefined && hasAnyRole(host, wanted);
}

/** Name → address of those that have one of the roles, in their order. */
export const withRole = (hosts: ClusterHosts, ...wanted: readonly Role[]): HostAddresses =>
  mapValues(hosts, (host) => (hasAnyRole(host, wanted) ? host.address : undefined));

/** Names of the masters that stay, in the declared order. */
export const stayingMasters = ({ stays }: { readonly stays: ClusterHosts }): string[] =>
  Object.keys(withRole(stays, "master"));

/** Names of the masters that leave. */
export const leavingMasters = ({ leaves }: { readonly leaves: ClusterHosts }): string[] =>
  Object.keys(withRole(leaves, "master"));

/** Names of the hosts that leave etcd, and stay what else they are. */
export const leavingMembers = ({ leaves }: { readonly leaves: ClusterHosts }): string[] =>
  Object.keys(withRole(leaves, "etcd")).filter((name) => !hasRole(leaves, name, "master"));

/** Names of the masters and hosts of etcd whose lines were deleted. */
export const retiringHosts = ({ stays, leaves }: StaysAndLeaves): string[] =>
  Object.keys(withRole(leaves, "master", "etcd")).filter(
    (name) => hasRole(leaves, name, "master") || !hasRole(stays, name, "master"),
  );

/** Names of the hosts that leave, and are not declared as anything else. */
export const undeclaredLeaving = ({ stays, leaves }: StaysAndLeaves): string[] =>
  Object.keys(leaves).filter((name) => hasRole(leaves, name, "master") || !(name in stays));

/** The change as far as hosts leave in this role. */
export const leavingAs = <T extends { readonly leaves: ClusterHosts }>(change: T, role: Role): T => ({
  ...change,
  leaves: filterKeys(change.leaves, (name) => hasRole(change.leaves, name, role)),
});

/** The same of all hosts of a change: those that stay, then those that leave. */
export function allWithRole({ stays, leaves }: StaysAndLeaves, ...wanted: readonly Role[]): HostAddresses {
  const staying = withRole(stays, ...wanted);
  // a name that a staying host has taken over means the staying host
  return { ...staying, ...withRole(leaves, ...wanted), ...staying };
}

/** Some masters have no member of etcd, or other hosts have one. */
export const isEtcdApart = (hosts: ClusterHosts): boolean =>
  Object.values(hosts).some(({ roles }) => roles.includes("etcd") !== roles.includes("master"));

/** Name → address. */
export const addressesOf = (hosts: Readonly<Record<string, { readonly address: string }>>): Record<string, string> =>
  Object.fromEntries(Object.entries(hosts).map(([name, { address }]) => [name, address]));
