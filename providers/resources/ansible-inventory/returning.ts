/** Computes the inventory's texts with missing masters restored, from their lines in the kept copies. */
import type { InventoryFileFacts } from "../../cluster/inventory/facts.ts";
import { staysAs } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { type MissingEntry, isWithoutMember, namesOfEntries } from "../../engine/model/inventory.ts";
import type { Change } from "../../engine/model/world.ts";
import type { HostIdentity } from "../../formats/addresses.ts";
import { fileWithText } from "../../formats/facts.ts";
import { type FirstOfGroup, restoreNames } from "../../formats/inventory/edit.ts";
import {
  type Inventories,
  type InventoryPart,
  type NamedText,
  hostsInGroupOrder,
  namesInInventory,
  readInventories,
  scaleUpRemedy,
} from "../../formats/inventory/files.ts";
import { appendToIniGroup } from "../../formats/inventory/ini/restore.ts";
import { differentKey, inventoryDifference } from "../../formats/inventory/model/compare.ts";
import { inventoryForm } from "../../formats/inventory/model/inventory.ts";
import { groupsOfEtcdAlone } from "../../formats/inventory/model/leave-group.ts";
import { InventoryTexts } from "../../formats/inventory/texts.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";

export type InventoryFileTexts = InventoryTexts<InventoryFileFacts>;

const isListedIn = (texts: InventoryTexts, group: string, host: HostIdentity): boolean =>
  hostsInGroupOrder(texts.read(), group, [host]).length > 0;

interface RestoredFile extends NamedText {
  /** The path of the kept copy that the lines come from. Undefined if the line was newly written. */
  readonly copy?: string;
}

export const withTexts = (texts: InventoryFileTexts, made: readonly NamedText[]): InventoryFileTexts =>
  made.length === 0
    ? texts
    : texts.other(
        texts.files.map((file) => ({
          ...file,
          ...fileWithText(file, made.find(({ path }) => path === file.path)?.text ?? file.text),
        })),
      );

/** Restores the host in each file, from the newest copy that lists it in a wanted group. @throws Refusal */
function restoreFromCopies(
  texts: InventoryFileTexts,
  host: HostIdentity,
  isWanted?: (group: string) => boolean,
): RestoredFile[] {
  const names = presentAndFormerNames(texts, host);
  return texts.files.flatMap(({ path, text, former = [] }): RestoredFile[] => {
    for (const copy of former) {
      const after = restoreNames(text, copy.text, names, inventoryForm({ path, text }), isWanted).text;
      if (after !== text) return [{ path, text: after, copy: copy.path }];
    }
    return [];
  });
}

/** Restores the host in all its former groups, but in `[etcd]` only if it runs an etcd member. @throws Refusal */
function restoreGroups(texts: InventoryFileTexts, host: HostIdentity, change: Change): RestoredFile[] {
  if (!isWithoutMember(host.name, change)) return restoreFromCopies(texts, host);
  const ofEtcd = groupsOfEtcdAlone(texts.read().resolved);
  const made = restoreFromCopies(texts, host, (group) => group !== "etcd" && !ofEtcd.has(group));
  const then = withTexts(texts, made);
  if (isListedIn(then, "etcd", host) && !isListedIn(texts, "etcd", host))
    throw new Refusal(
      "group-shared",
      "it has no etcd member, and its former lines would put it into [etcd] too: list the hosts of [etcd] separately",
    );
  const whole = undefinedIfRefused(() => withTexts(texts, restoreFromCopies(texts, host)).read());
  const key = whole && lostVariable(whole, then.read(), host);
  if (key !== undefined)
    throw new Refusal(
      "no-way-back",
      `it has no etcd member, and only its former line in [etcd] sets ${key}: put it back manually`,
    );
  return made;
}

/** Finds a variable that the host needs as a master, and that it would lose without its line in `[etcd]`. */
function lostVariable(whole: Inventories, without: Inventories, host: HostIdentity): string | undefined {
  const variablesIn = ({ resolved }: Inventories, name: string) =>
    new Map([...(resolved.hosts.get(name)?.own ?? [])].filter(([key]) => !key.startsWith("etcd_")));
  return [...namesInInventory(whole, host)]
    .filter((name) => without.resolved.hosts.has(name))
    .map((name) => differentKey(variablesIn(whole, name), variablesIn(without, name)))
    .find((key) => key !== undefined);
}

/** Restores the host's line in `[etcd]`, which may be in an older copy than its other lines, or writes a new line. */
function restoreEtcdLine(texts: InventoryFileTexts, host: HostIdentity): RestoredFile[] {
  const all = texts.read();
  const ofEtcd = groupsOfEtcdAlone(all.resolved);
  const made = restoreFromCopies(texts, host, (group) => group === "etcd" || ofEtcd.has(group));
  if (made.length > 0) return made;
  const names = namesInInventory(all, host);
  const name = all.resolved.groups.get("masters")?.hosts.find((listed) => names.has(listed));
  const file = all.files.findLast(({ inventory }) => inventory.hosts.some(({ group }) => group === "etcd"));
  if (name === undefined || file === undefined || inventoryForm(file) !== "ini") return [];
  return [{ path: file.path, text: appendToIniGroup(file.text, "etcd", name) }];
}

/** @throws Refusal if the host's lines have to be moved, no longer fit in the file, or would affect another host */
function restoreEntry(texts: InventoryFileTexts, { name, group }: MissingEntry, change: Change): RestoredFile[] {
  const host = identityOf(name, change);
  const remedy = scaleUpRemedy(texts.read(), host);
  if (remedy !== undefined) throw new Refusal("master-not-listed", remedy);
  const made = group === "etcd" ? restoreEtcdLine(texts, host) : restoreGroups(texts, host, change);
  if (made.length === 0) return [];
  const then = withTexts(texts, made).read();
  const names = namesInInventory(then, host);
  // Some of the host's lines may exist already, so the two inventories are compared with the host removed from both.
  const without = ({ files: parts }: Inventories): Inventories =>
    readInventories(parts.map((part) => ({ path: part.path, text: part.drop(names).text })));
  const difference = inventoryDifference(without(texts.read()).resolved, without(then).resolved, {
    leaving: new Set(),
  });
  if (difference !== undefined)
    throw new Refusal("no-way-back", `its former lines would change more than it (${difference}): put it back by hand`);
  return made;
}

/** Returns the host's names in the current files and kept copies. Its alias and address may be in separate files. */
export function presentAndFormerNames(texts: InventoryFileTexts, host: HostIdentity): Set<string> {
  const { files } = texts;
  const most = Math.max(...files.map(({ former = [] }) => former.length));
  const then = Array.from({ length: most }, (_, n) =>
    files.map(({ path, text, former = [] }) => ({ path, text: (former[n] ?? former.at(-1))?.text ?? text })),
  );
  const names = [texts, ...then.map((version) => new InventoryTexts(version, texts))].map(
    (version) => undefinedIfRefused(() => namesInInventory(version.read(), host)) ?? [],
  );
  return new Set([host.name, ...host.addresses, ...names.flatMap((some) => [...some])]);
}

export interface FileWithMasters extends NamedText {
  /** The paths of the kept copies that the restored lines come from. */
  readonly copies: readonly string[];
  /** The masters that get a new line in `[etcd]`, because no kept copy has a line for them. */
  readonly added: readonly string[];
}

export interface RestoredInventory {
  readonly entries: readonly MissingEntry[];
  /** The changed files, in the order in which they are written. */
  readonly files: readonly FileWithMasters[];
  /** The reasons why some masters cannot be restored. */
  readonly notes: readonly string[];
}

/** @param order the CA holders, which must be first in their groups */
export function restoreMasters(
  texts: InventoryFileTexts,
  missing: readonly MissingEntry[],
  change: Change,
  order: readonly FirstOfGroup[],
): RestoredInventory {
  const [entries, notes]: [MissingEntry[], string[]] = [[], []];
  const sources: (RestoredFile & MissingEntry)[] = [];
  let now = texts;
  for (const name of namesOfEntries(missing))
    for (const group of ["masters", "etcd"] as const) {
      const lacks = `${name} works and is not in [${group}] of the inventory`;
      try {
        if (!isDue({ name, group }, missing, now, change)) continue;
        const made = restoreEntry(now, { name, group }, change);
        if (made.length === 0) {
          notes.push(`${lacks}, and no kept copy has it: put it there by hand`);
          break;
        }
        sources.push(...made.map((file) => ({ ...file, name, group })));
        entries.push({ name, group });
        now = withTexts(now, made);
      } catch (error) {
        if (!(error instanceof Refusal)) throw error;
        notes.push(`${lacks}: ${error.message}`);
        break;
      }
    }
  const parts = entries.length === 0 ? [] : mastersLast(now.edited([], order).after, namesOfEntries(entries), change);
  const files = parts.flatMap(({ path, text }) => {
    const some = sources.filter((source) => source.path === path);
    const copies = [...new Set(some.flatMap(({ copy }) => copy ?? []))];
    const added = namesOfEntries(some.filter(({ copy }) => copy === undefined));
    return some.length === 0 ? [] : [{ path, text, copies, added }];
  });
  return { entries, files, notes };
}

/** A restored master that runs an etcd member must also be added to `[etcd]`, if the inventory has that group. */
function isDue(
  { name, group }: MissingEntry,
  missing: readonly MissingEntry[],
  now: InventoryFileTexts,
  change: Change,
): boolean {
  const hasMember = staysAs(name, change, "etcd") && !isWithoutMember(name, change);
  const isWanted =
    missing.some((entry) => entry.name === name && entry.group === group) ||
    (group === "etcd" && hasMember && (now.read().resolved.groups.get(group)?.hosts.length ?? 0) > 0);
  return isWanted && !isListedIn(now, group, identityOf(name, change));
}

/** The file with `[masters]` is written last, so that after a kill the next run still finds the host missing. */
function mastersLast(all: Inventories, hosts: readonly string[], change: Change): InventoryPart[] {
  const names = new Set(hosts.flatMap((name) => [...namesInInventory(all, identityOf(name, change))]));
  const isLast = ({ inventory }: InventoryPart): boolean =>
    inventory.hosts.some((entry) => entry.group === "masters" && names.has(entry.name));
  return all.files.toSorted((a, b) => Number(isLast(a)) - Number(isLast(b)));
}

export const puttingBack = (hosts: readonly string[]): string =>
  hosts.length === 1
    ? `put ${hosts.join()} back, which works and is declared, with its lines`
    : `put ${hosts.join(", ")} back, which work and are declared, with their lines`;
