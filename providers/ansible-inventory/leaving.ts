/** The hosts that leave, as the inventory sees them. */
import { type KnownHosts, identityOf } from "../openshift/host/identity.ts";
import { hasRole } from "../openshift/host/roles.ts";
import type { LeavingIdentity } from "../openshift/inventory/edit.ts";
import { type Inventories, namesInInventory } from "../openshift/inventory/files.ts";
import { groupsBesideEtcd } from "../openshift/inventory/model/leave-group.ts";

/** A master leaves every group, any other host `[etcd]` alone. */
export const leavingIdentities = (change: KnownHosts): LeavingIdentity[] =>
  Object.keys(change.leaves).map((name) => ({
    ...identityOf(name, change),
    ...(!hasRole(change.leaves, name, "master") && { onlyEtcd: true }),
  }));

/** Those of which the inventory keeps no line. */
export const leavingWholly = (all: Inventories, change: KnownHosts): LeavingIdentity[] =>
  leavingIdentities(change).filter(
    (host) =>
      host.onlyEtcd !== true ||
      (!(host.name in change.stays) &&
        [...namesInInventory(all, host)].every((name) => groupsBesideEtcd(all, name).length === 0)),
  );

/** `take a out of every group and b out of [etcd]`. */
export function takingOut(hosts: readonly LeavingIdentity[]): string {
  const out = (onlyEtcd: boolean, where: string): string[] => {
    const names = hosts.filter((host) => (host.onlyEtcd ?? false) === onlyEtcd).map(({ name }) => name);
    return names.length === 0 ? [] : [`${names.join(", ")} out of ${where}`];
  };
  return `take ${[...out(false, "every group"), ...out(true, "[etcd]")].join(" and ")}`;
}
