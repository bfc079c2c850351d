/** Functions that copy a Change and replace one field in all its hosts. Hosts without a new value lose the field. */
import { filterKeys, mapValues, ownValue } from "../../formats/collections.ts";
import { type ClusterHosts, type Role, withoutEtcdRole } from "../../formats/roles.ts";
import {
  type ChangeHost,
  type HostOperations,
  type KnownHosts,
  type LostRoles,
  leavesAs,
  leavingHosts,
  stayingHosts,
} from "./change-hosts.ts";

type ByName<V> = Readonly<Record<string, V>>;
type HostsEditor<V> = <T extends KnownHosts>(change: T, values: ByName<NonNullable<V>>) => T;

/** Returns a copy with one value replaced or removed, or undefined if the copy would be empty. */
function withValue<T extends object, K extends keyof T>(
  fields: T | undefined,
  key: K,
  value: T[K] | undefined,
): T | undefined {
  if (fields?.[key] === value) return fields;
  const result = filterKeys({ ...fields, [key]: value }, (_key, field) => field !== undefined);
  return Object.keys(result).length === 0 ? undefined : (result as T);
}

const editHosts =
  <V>(update: (host: ChangeHost | undefined, value: V | undefined) => ChangeHost | undefined): HostsEditor<V> =>
  (change, values) => ({
    ...change,
    hosts: mapValues<unknown, ChangeHost>({ ...change.hosts, ...values }, (_host, name) =>
      update(ownValue(change.hosts, name), ownValue(values, name)),
    ),
  });

const editField = <K extends keyof ChangeHost>(key: K): HostsEditor<ChangeHost[K]> =>
  editHosts<ChangeHost[K]>((host, value) => withValue(host, key, value));

const editOperation = <K extends keyof HostOperations>(kind: K): HostsEditor<HostOperations[K]> =>
  editHosts<HostOperations[K]>((host, value) =>
    withValue(host, "operations", withValue(host?.operations, kind, value)),
  );

const editLostRole = <K extends keyof LostRoles>(role: K): HostsEditor<LostRoles[K]> =>
  editHosts<LostRoles[K]>((host, value) => withValue(host, "lost", withValue(host?.lost, role, value)));

/** Adapts an edit function so that it takes a list of host names, and sets the same value for each host. */
const withSameValue =
  <V>(edit: HostsEditor<V>, value: NonNullable<V>) =>
  <T extends KnownHosts>(change: T, names: readonly string[]): T =>
    edit(change, Object.fromEntries(names.map((name) => [name, value])));

/** Sets the hosts that remain in the cluster, and moves them to the front of `hosts` in the given order. */
export function withStaying<T extends KnownHosts>(change: T, hosts: ClusterHosts): T {
  const editedChange = editField("keeps")(change, hosts);
  return { ...editedChange, hosts: { ...hosts, ...editedChange.hosts } };
}

export const withLeaving = editOperation("removal");
export const withNodesLeaving = editOperation("nodeRemoval");
export const withReturning = editOperation("return");
export const withAdopted = withSameValue(editOperation("adoption"), { after: "scale-up" });
export const withAdoptions = editOperation("adoption");
export const withRetired = editLostRole("master");
export const withRetiredNodes = editLostRole("node");
export const withHostNames = editField("names");
export const withReusedAddresses = editField("reusedAddresses");
export const withLogIns = editField("logIn");

const dropEtcdRole = <T extends KnownHosts>(change: T, names: readonly string[]): T =>
  names.length === 0 ? change : withStaying(change, withoutEtcdRole(stayingHosts(change), names));

/** Marks masters as rejoining etcd. They lack the role `etcd` until they have joined. */
export const withRejoining = <T extends KnownHosts>(change: T, names: readonly string[]): T =>
  withSameValue(editOperation("rejoin"), true)(dropEtcdRole(change, names), names);

/** Marks the etcd members of these hosts as down, and removes their role `etcd`. */
export const withMembersMarkedDown = <T extends KnownHosts>(change: T, names: readonly string[]): T =>
  withSameValue(editField("isMemberDown"), true)(dropEtcdRole(change, names), names);

/** Returns a copy of the change that keeps only the removals of hosts that lose this role. */
export const onlyLeavingAs = <T extends KnownHosts>(change: T, role: Role): T =>
  withLeaving(
    change,
    filterKeys(leavingHosts(change), (name) => leavesAs(name, change, role)),
  );

/** Returns a change without any operation, in which only these hosts remain. */
export function withOnlyStaying<T extends KnownHosts>(change: T, hosts: ClusterHosts): T {
  const known = mapValues(change.hosts, ({ names, logIn, deviations }) => ({
    ...(names && { names }),
    ...(logIn && { logIn }),
    ...(deviations && { deviations }),
  }));
  return withStaying({ ...change, hosts: known }, hosts);
}
