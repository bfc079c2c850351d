/** Finds the declared masters that are missing from the Ansible inventory. */
import type { InventoryFacts } from "../../cluster/inventory/facts.ts";
import type { HostIdentity } from "../../formats/addresses.ts";
import { isReachable } from "../../formats/facts.ts";
import { type Inventories, hostsInGroupOrder, namesInInventory } from "../../formats/inventory/files.ts";
import { groupWithDescendants } from "../../formats/inventory/model/move-to-front.ts";
import { InventoryTexts } from "../../formats/inventory/texts.ts";
import { hasRole, withRole } from "../../formats/roles.ts";
import { mastersWithoutEtcd } from "../../formats/settings.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import {
  type KnownHosts,
  halfRestoredMasters,
  newMasters,
  rejoiningMasters,
  returningHosts,
  returningMasters,
  stayingAs,
  stayingMasters,
} from "./change-hosts.ts";
import { etcdGroupList, wasUnlisted } from "./deviations.ts";
import { identityOf, stayingEtcdHosts } from "./identity.ts";
import type { Change, World } from "./world.ts";

export type DeclaredHosts = KnownHosts & Partial<Pick<Change, "settings">>;

/** A master, and the inventory group that should list it. */
export interface MissingEntry {
  readonly name: string;
  readonly group: string;
}

export const namesOfEntries = (entries: readonly MissingEntry[]): string[] => [
  ...new Set(entries.map(({ name }) => name)),
];

/** True if the master is meant to have no etcd member. A master whose member is merely down does not count. */
export const wantsNoEtcdMember = (name: string, change: DeclaredHosts): boolean =>
  (change.settings !== undefined && mastersWithoutEtcd(change.settings).includes(name)) ||
  (Object.hasOwn(returningHosts(change), name) && !hasRole(returningHosts(change), name, "etcd"));

export const clusterGroups = ["masters", "etcd", "nodes"];

/** True if a new master must stay out of the group, even if the other masters are in it. */
export const isClosedGroup = (group: string, name: string, change: DeclaredHosts): boolean =>
  /^(?:lb|nfs|glusterfs.*|new_.*)$/.test(group) || (group === "etcd" && !(name in stayingEtcdHosts(change)));

/** Returns the inventory names of each established master that stays, and that `[masters]` lists. */
export function siblingNames(inventories: Inventories, change: DeclaredHosts): string[][] {
  const masters = inventories.resolved.groups.get("masters")?.hosts ?? [];
  return stayingMasters(change)
    .filter((name) => !newMasters(change).includes(name))
    .map((name) => [...namesInInventory(inventories, identityOf(name, change))])
    .filter((names) => names.some((name) => masters.includes(name)));
}

/** For each group that a new master still has to join, returns another host's line in that group as a model. */
export function modelLines(inventories: Inventories, name: string, change: DeclaredHosts) {
  const [{ inventory, resolved }, host] = [inventories, identityOf(name, change)];
  const siblings = siblingNames(inventories, change);
  const lines = inventory.hosts.filter((line) => siblings.some((names) => names.includes(line.name)));
  const isWithin = (parent: string, group: string) => groupWithDescendants(resolved, parent).includes(group);
  const isWanted = (group: string): boolean =>
    !isClosedGroup(isWithin("etcd", group) && group !== "masters" ? "etcd" : group, name, change) &&
    hostsInGroupOrder(inventories, group, [host]).length === 0;
  const listsAll = (group: string): boolean =>
    siblings.every((names) => lines.some((line) => line.group === group && names.includes(line.name)));
  const common = lines.filter(({ group }) => isWanted(group) && listsAll(group));
  const required = clusterGroups.filter(isWanted).flatMap((parent) => {
    const candidates = [...(parent === "nodes" ? [] : inventory.hosts), ...lines, ...common];
    return candidates.findLast(({ group }) => isWithin(parent, group)) ?? [];
  });
  return [...new Map([...required, ...common].map((line) => [line.group, line])).values()];
}

/** Finds masters missing from `[masters]`, and rejoining or returning ones missing from `[etcd]`. @throws Refusal */
export function missingEntries(texts: InventoryTexts, change: DeclaredHosts): MissingEntry[] {
  const missingFrom = (group: MissingEntry["group"], names: readonly string[]): MissingEntry[] => {
    const listedNames = hostsInGroupOrder(
      texts.read(),
      group,
      names.map((name) => identityOf(name, change)),
    );
    return [...new Set(names)].filter((name) => !listedNames.includes(name)).map((name) => ({ name, group }));
  };
  const halfReturnedMasters = halfRestoredMasters(change).filter((name) => name in stayingAs(change, "etcd"));
  const members = [
    ...rejoiningMasters(change),
    ...halfReturnedMasters,
    ...Object.keys(withRole(returningHosts(change), "etcd")),
  ];
  const entries = [
    ...missingFrom("masters", [...stayingMasters(change), ...Object.keys(returningMasters(change))]),
    ...missingFrom(
      "etcd",
      members.filter((name) => !wantsNoEtcdMember(name, change) && !wasUnlisted(name, change, etcdGroupList)),
    ),
  ].filter(({ name, group }) => group === "masters" || !newMasters(change).includes(name));
  const groupsToJoin = (name: string) => modelLines(texts.read(), name, change).map(({ group }) => ({ name, group }));
  return [...entries, ...newMasters(change).flatMap(groupsToJoin)];
}

export const tryMissingEntries = ({ texts }: InventoryFacts, change: DeclaredHosts): MissingEntry[] =>
  undefinedIfRefused(() => missingEntries(texts, change)) ?? [];

/** Returns the masters that `[masters]` or `[etcd]` lacks, or none if the inventory cannot be parsed. */
export const missingMasters = (inventory: InventoryFacts, change: DeclaredHosts): string[] =>
  namesOfEntries(tryMissingEntries(inventory, change));

/** Undefined if the inventory cannot be read or parsed, or if the host is ambiguous in it. */
export const isInInventoryGroup = (host: HostIdentity, group: string, { inventory }: World): boolean | undefined =>
  isReachable(inventory)
    ? undefinedIfRefused(() => hostsInGroupOrder(inventory.texts.read(), group, [host]).length > 0)
    : undefined;

export const inventoryHost = ({ settings }: Change): string => settings.inventory.host ?? "this machine";
