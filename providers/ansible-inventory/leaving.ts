/** The hosts that leave, as the inventory sees them. */
import { type KnownHosts, leavesAs, leavingHostNames, stayingHosts } from "../openshift/host/change-hosts.ts";
import { identityOf } from "../openshift/host/identity.ts";
import type { FirstOfGroup, LeavingIdentity } from "../openshift/inventory/edit.ts";
import { type Inventories, namesInInventory } from "../openshift/inventory/files.ts";
import { groupsBesideEtcd } from "../openshift/inventory/model/leave-group.ts";
import { firstOfList } from "../text/quote.ts";

/** So many hosts or paths are named in a title. */
export const mostInTitle = 5;

export const leavesAsNode = (name: string, change: KnownHosts): boolean =>
  leavesAs(name, change, "node") && !leavesAs(name, change, "master");

/** Masters and nodes leave every group, but a node that keeps its member stays in `[etcd]`; others leave that alone. */
export const leavingIdentities = (change: KnownHosts): LeavingIdentity[] =>
  leavingHostNames(change).map((name) => ({
    ...identityOf(name, change),
    ...(!leavesAs(name, change, "master", "node") && { onlyEtcd: true }),
    ...(leavesAsNode(name, change) && Object.hasOwn(stayingHosts(change), name) && { keepsEtcd: true }),
  }));

/** Those of which the inventory keeps no line. */
export const leavingWholly = (all: Inventories, change: KnownHosts): LeavingIdentity[] =>
  leavingIdentities(change).filter((host) =>
    host.onlyEtcd
      ? !(host.name in stayingHosts(change)) &&
        [...namesInInventory(all, host)].every((name) => groupsBesideEtcd(all, name).length === 0)
      : host.keepsEtcd !== true,
  );

const groupsLeftBy = ({ onlyEtcd, keepsEtcd }: LeavingIdentity): string =>
  onlyEtcd ? "[etcd]" : keepsEtcd ? "every group but [etcd]" : "every group";

/** `take a out of every group and b out of [etcd]`. */
export function takingOut(hosts: readonly LeavingIdentity[]): string {
  const parts = ["every group", "every group but [etcd]", "[etcd]"].flatMap((where) => {
    const names = hosts.filter((host) => groupsLeftBy(host) === where).map(({ name }) => name);
    return names.length === 0 ? [] : [`${firstOfList(names, mostInTitle)} out of ${where}`];
  });
  return `take ${parts.join(" and ")}`;
}

/** The holders of the authorities are put first only when a master or a member is among the hosts that leave. */
export const firstsWithout = (
  names: readonly string[],
  change: KnownHosts,
  holders: readonly FirstOfGroup[],
): readonly FirstOfGroup[] => (names.every((name) => leavesAsNode(name, change)) ? [] : holders);
