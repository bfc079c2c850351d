/** Where the inventory is, and which declared masters it lacks. */
import type { InventoryFacts } from "../../cluster/inventory/facts.ts";
import { hostsInGroupOrder } from "../../formats/inventory/files.ts";
import { InventoryTexts } from "../../formats/inventory/texts.ts";
import { hasRole, withRole } from "../../formats/roles.ts";
import { mastersWithoutEtcd } from "../../formats/settings.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import {
  type KnownHosts,
  rejoiningMasters,
  returningHosts,
  returningMasters,
  stayingAs,
  stayingMasters,
} from "./change-hosts.ts";
import { identityOf } from "./identity.ts";
import type { Change } from "./world.ts";

export type DeclaredHosts = KnownHosts & Partial<Pick<Change, "settings">>;

/** A master, and a group that is to list it and does not. */
export interface MissingEntry {
  readonly name: string;
  readonly group: "masters" | "etcd";
}

export const namesOfEntries = (entries: readonly MissingEntry[]): string[] => [
  ...new Set(entries.map(({ name }) => name)),
];

/** A master whose member is down stays without the role `etcd`, so only its line tells that it has none. */
export const isWithoutMember = (name: string, change: DeclaredHosts): boolean =>
  (change.settings !== undefined && mastersWithoutEtcd(change.settings).includes(name)) ||
  (Object.hasOwn(returningHosts(change), name) && !hasRole(returningHosts(change), name, "etcd"));

/** `[masters]` must list every master; `[etcd]` those whose members join or come back. @throws Refusal */
export function missingEntries(texts: InventoryTexts, change: DeclaredHosts): MissingEntry[] {
  const lacking = (group: MissingEntry["group"], names: readonly string[]): MissingEntry[] => {
    const listed = hostsInGroupOrder(
      texts.read(),
      group,
      names.map((name) => identityOf(name, change)),
    );
    return [...new Set(names)].filter((name) => !listed.includes(name)).map((name) => ({ name, group }));
  };
  const halfBack = Object.keys(stayingAs(change, "etcd")).filter(
    (name) => change.hosts[name]?.operations?.adoption?.after === "return",
  );
  const members = [...rejoiningMasters(change), ...halfBack, ...Object.keys(withRole(returningHosts(change), "etcd"))];
  return [
    ...lacking("masters", [...stayingMasters(change), ...Object.keys(returningMasters(change))]),
    ...lacking(
      "etcd",
      members.filter((name) => !isWithoutMember(name, change)),
    ),
  ];
}

export const missingIn = ({ texts }: InventoryFacts, change: DeclaredHosts): MissingEntry[] =>
  undefinedIfRefused(() => missingEntries(texts, change)) ?? [];

/** Masters that `[masters]` lacks, and those that `[etcd]` lacks as their members join; none if it is not understood. */
export const missingMasters = (inventory: InventoryFacts, change: DeclaredHosts): string[] =>
  namesOfEntries(missingIn(inventory, change));

export const inventoryHost = ({ settings }: Change): string => settings.inventory.host ?? "this machine";
