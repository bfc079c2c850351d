/** Finds the declared masters that are missing from the Ansible inventory. */
import type { InventoryFacts } from "../../cluster/inventory/facts.ts";
import type { HostIdentity } from "../../formats/addresses.ts";
import { isReachable } from "../../formats/facts.ts";
import { hostsInGroupOrder } from "../../formats/inventory/files.ts";
import { InventoryTexts } from "../../formats/inventory/texts.ts";
import { hasRole, withRole } from "../../formats/roles.ts";
import { mastersWithoutEtcd } from "../../formats/settings.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import {
  type KnownHosts,
  halfRestoredMasters,
  rejoiningMasters,
  returningHosts,
  returningMasters,
  stayingAs,
  stayingMasters,
} from "./change-hosts.ts";
import { etcdGroupList, wasUnlisted } from "./deviations.ts";
import { identityOf } from "./identity.ts";
import type { Change, World } from "./world.ts";

export type DeclaredHosts = KnownHosts & Partial<Pick<Change, "settings">>;

/** A master, and the inventory group that should list it. */
export interface MissingEntry {
  readonly name: string;
  readonly group: "masters" | "etcd";
}

export const namesOfEntries = (entries: readonly MissingEntry[]): string[] => [
  ...new Set(entries.map(({ name }) => name)),
];

/** True if the master is meant to have no etcd member. A master whose member is merely down does not count. */
export const wantsNoEtcdMember = (name: string, change: DeclaredHosts): boolean =>
  (change.settings !== undefined && mastersWithoutEtcd(change.settings).includes(name)) ||
  (Object.hasOwn(returningHosts(change), name) && !hasRole(returningHosts(change), name, "etcd"));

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
  return [
    ...missingFrom("masters", [...stayingMasters(change), ...Object.keys(returningMasters(change))]),
    ...missingFrom(
      "etcd",
      members.filter((name) => !wantsNoEtcdMember(name, change) && !wasUnlisted(name, change, etcdGroupList)),
    ),
  ];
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
