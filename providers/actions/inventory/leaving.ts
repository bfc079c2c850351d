/** How the Ansible inventory changes when hosts leave: their entries, their `host_vars`, and the order of CA hosts. */
import type { CaName } from "../../cluster/archive/archived-ca.ts";
import { type InventoryFacts, hostVarsOf } from "../../cluster/inventory/facts.ts";
import { editInventoryFolder } from "../../cluster/inventory/ignored-files.ts";
import { caDetails } from "../../cluster/master/ca-transfer.ts";
import {
  type KnownHosts,
  leavesAs,
  leavingHostNames,
  returningMasters,
  sharesRole,
  stayingHosts,
} from "../../engine/model/change-hosts.ts";
import { identityOf, stayingEtcdHosts } from "../../engine/model/identity.ts";
import { afterReturn } from "../../engine/model/returns.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { type HostIdentity, withoutReusedAddresses } from "../../formats/addresses.ts";
import { groupBy } from "../../formats/collections.ts";
import type { EditedInventories, GroupFirstHost, LeavingIdentity } from "../../formats/inventory/edit.ts";
import { type Inventories, joinInventories, namesInInventory } from "../../formats/inventory/files.ts";
import { ansibleHostValue, anyHostMatcher } from "../../formats/inventory/model/host-names.ts";
import { noVarsFiles } from "../../formats/inventory/model/inventory.ts";
import { type KeptGroup, formatGroups, nonEtcdGroups } from "../../formats/inventory/model/leave-group.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { type CaCopy, caHolderAfter, findCaHolders, hasSameCertificate } from "../ca-holders.ts";

export const maxNamesInTitle = 5;

export const leavesAsNode = (name: string, change: KnownHosts): boolean =>
  leavesAs(name, change, "node") && !leavesAs(name, change, "master");

/** Lists the leaving hosts, each with the inventory groups that it keeps. `onlyEtcd` hosts leave just `[etcd]`. */
export const leavingIdentities = (change: KnownHosts): LeavingIdentity[] =>
  leavingHostNames(change).map((name) => {
    const identity = identityOf(name, change);
    if (!leavesAs(name, change, "master", "node")) return { ...identity, onlyEtcd: true };
    const keptGroups: KeptGroup[] = [
      ...(leavesAsNode(name, change) && name in stayingEtcdHosts(change) ? (["etcd"] as const) : []),
      ...(sharesRole(name, change, "balancer") ? (["lb"] as const) : []),
    ];
    return keptGroups.length === 0 ? identity : { ...identity, keeps: keptGroups };
  });

/** Returns the leaving hosts that will have no line left in the inventory. */
const fullyRemovedHosts = (inventories: Inventories, change: KnownHosts): LeavingIdentity[] =>
  leavingIdentities(change).filter((host) =>
    host.onlyEtcd
      ? !(host.name in stayingHosts(change)) &&
        [...namesInInventory(inventories, host)].every((name) => nonEtcdGroups(inventories, name).length === 0)
      : host.keeps === undefined,
  );

const describeGroupsToLeave = ({ onlyEtcd, keeps: keptGroups }: LeavingIdentity): string =>
  onlyEtcd ? "[etcd]" : keptGroups ? `every group except ${formatGroups(keptGroups)}` : "every group";

/** Returns a title such as `remove a from every group; remove b from [etcd]`. */
export function describeGroupRemoval(hosts: readonly LeavingIdentity[]): string {
  const rank = ({ onlyEtcd, keeps: keptGroups = [] }: LeavingIdentity): number => (onlyEtcd ? 3 : keptGroups.length);
  const sortedHosts = hosts.toSorted((a, b) => rank(a) - rank(b));
  const phrases = [...groupBy(sortedHosts, describeGroupsToLeave)].map(([groupsText, members]) => {
    const names = members.map(({ name }) => name);
    return `remove ${truncatedList(names, maxNamesInTitle)} from ${groupsText}`;
  });
  return phrases.join("; ");
}

/** Returns the CA hosts to list first in their inventory groups. Empty unless a master or an etcd member leaves. */
export const caHostsToPutFirst = (
  names: readonly string[],
  change: KnownHosts,
  caHosts: readonly GroupFirstHost[],
): readonly GroupFirstHost[] => (names.every((name) => leavesAsNode(name, change)) ? [] : caHosts);

export function allInventoryNames(inventory: InventoryFacts, identities: readonly HostIdentity[]): Set<string> {
  const inventories = inventory.texts.read();
  return new Set(
    identities.flatMap((host) => [
      host.name,
      ...withoutReusedAddresses(host).addresses,
      ...namesInInventory(inventories, host),
    ]),
  );
}

/** Returns the leaving hosts' files and folders in `host_vars`, under every name that the inventory uses for them. */
export function leavingHostVars(inventory: InventoryFacts, change: Change): string[] {
  if ((inventory.hostVars ?? []).length === 0) return [];
  const names = allInventoryNames(inventory, fullyRemovedHosts(inventory.texts.read(), change));
  return hostVarsOf(inventory, new Set([...names, ...findHostVarsAliases(inventory, change)]));
}

/** Finds the aliases of leaving hosts that are known only from `host_vars` files, even if the inventory omits them. */
export function findHostVarsAliases({ texts }: InventoryFacts, change: Change): Set<string> {
  const { hosts } = texts.varsFiles;
  if (hosts.size === 0) return new Set();
  const inventories = texts.read();
  const bareInventories = joinInventories(inventories.files, noVarsFiles);
  const unlistedHosts = [...hosts].filter(
    ([name]) => !inventories.resolved.hosts.has(name) && !(name in stayingHosts(change)),
  );
  const removedHosts = fullyRemovedHosts(inventories, change);
  const isLeavingHost = anyHostMatcher(removedHosts);
  return new Set([
    ...removedHosts.flatMap((host) => {
      const namesWithoutVars = undefinedIfRefused(() => namesInInventory(bareInventories, host));
      return [...namesInInventory(inventories, host)].filter((name) => namesWithoutVars?.has(name) !== true);
    }),
    ...unlistedHosts.filter(([, variables]) => isLeavingHost(ansibleHostValue(variables))).map(([name]) => name),
  ]);
}

export const editedInventory = (inventory: InventoryFacts, world: World, change: Change): EditedInventories =>
  editInventoryFolder(inventory, leavingIdentities(change), caHostsAfterRemoval(world, change));

export const caHoldersByGroup = (world: World, change: Change): GroupFirstHost[] =>
  (["openshift", "etcd"] as const satisfies readonly CaName[]).flatMap((name) => {
    const caHost = caHolderAfter(world, change, name);
    return caHost === undefined ? [] : [{ group: caDetails[name].group, host: identityOf(caHost, change) }];
  });

const caHostsAfterRemoval = (world: World, change: Change): readonly GroupFirstHost[] =>
  caHostsToPutFirst(leavingHostNames(change), change, caHoldersByGroup(world, change));

/**
 * Returns the CA hosts that must stay first in their inventory groups when a master returns. The returning master may
 * become first again only if the CA has issued no certificate since it left, and this run removes no host.
 */
export function caHostsAfterReturn(world: World, change: Change): readonly GroupFirstHost[] {
  const removalCaHosts = caHostsAfterRemoval(world, change);
  if (removalCaHosts.length > 0) return removalCaHosts;
  return caHoldersByGroup(world, change).filter(({ group }) => {
    const { holder, liveCopies: held } = findCaHolders(
      world,
      afterReturn(change),
      group === "etcd" ? "etcd" : "openshift",
    );
    const isNewestCopy = ({ serial, certificate }: CaCopy): boolean =>
      serial === holder?.serial && hasSameCertificate(certificate, holder.certificate);
    return !held.some((copy) => copy.host in returningMasters(change) && isNewestCopy(copy));
  });
}
