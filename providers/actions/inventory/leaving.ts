/** The hosts that leave, as the inventory sees them. */
import {
  type KnownHosts,
  keepsBalancer,
  leavesAs,
  leavingHostNames,
  stayingHosts,
} from "../../engine/model/change-hosts.ts";
import { hostsOfStayingMembers, identityOf } from "../../engine/model/identity.ts";
import { groupBy } from "../../formats/collections.ts";
import type { FirstOfGroup, LeavingIdentity } from "../../formats/inventory/edit.ts";
import { type Inventories, namesInInventory } from "../../formats/inventory/files.ts";
import { type KeptGroup, formatGroups, groupsBesideEtcd } from "../../formats/inventory/model/leave-group.ts";
import { firstOfList } from "../../formats/text/quote.ts";

/** So many hosts or paths are named in a title. */
export const mostInTitle = 5;

export const leavesAsNode = (name: string, change: KnownHosts): boolean =>
  leavesAs(name, change, "node") && !leavesAs(name, change, "master");

/** Masters and nodes leave every group but those of the roles that they keep; other hosts leave only `[etcd]`. */
export const leavingIdentities = (change: KnownHosts): LeavingIdentity[] =>
  leavingHostNames(change).map((name) => {
    const identity = identityOf(name, change);
    if (!leavesAs(name, change, "master", "node")) return { ...identity, onlyEtcd: true };
    const isStaying = leavesAsNode(name, change) && Object.hasOwn(stayingHosts(change), name);
    const keeps: KeptGroup[] = [
      ...(isStaying && name in hostsOfStayingMembers(change) ? (["etcd"] as const) : []),
      ...(keepsBalancer(name, change) ? (["lb"] as const) : []),
    ];
    return keeps.length === 0 ? identity : { ...identity, keeps };
  });

/** Those of which the inventory keeps no line. */
export const leavingWholly = (all: Inventories, change: KnownHosts): LeavingIdentity[] =>
  leavingIdentities(change).filter((host) =>
    host.onlyEtcd
      ? !(host.name in stayingHosts(change)) &&
        [...namesInInventory(all, host)].every((name) => groupsBesideEtcd(all, name).length === 0)
      : host.keeps === undefined,
  );

const groupsLeftBy = ({ onlyEtcd, keeps }: LeavingIdentity): string =>
  onlyEtcd ? "[etcd]" : keeps ? `every group but ${formatGroups(keeps)}` : "every group";

/** `take a out of every group and b out of [etcd]`. */
export function takingOut(hosts: readonly LeavingIdentity[]): string {
  const rank = ({ onlyEtcd, keeps = [] }: LeavingIdentity): number => (onlyEtcd ? 3 : keeps.length);
  const parts = [
    ...groupBy(
      hosts.toSorted((a, b) => rank(a) - rank(b)),
      groupsLeftBy,
    ),
  ].map(([where, some]) => {
    const names = some.map(({ name }) => name);
    return `${firstOfList(names, mostInTitle)} out of ${where}`;
  });
  return `take ${parts.join(" and ")}`;
}

/** The holders of the authorities are put first only when a master or a member is among the hosts that leave. */
export const firstsWithout = (
  names: readonly string[],
  change: KnownHosts,
  holders: readonly FirstOfGroup[],
): readonly FirstOfGroup[] => (names.every((name) => leavesAsNode(name, change)) ? [] : holders);
