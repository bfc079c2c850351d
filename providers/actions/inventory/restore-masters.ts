/** Adds missing masters to the inventory's text, using their lines in the backup copies that earlier edits made. */
import type { InventoryFileFacts } from "../../cluster/inventory/facts.ts";
import { newMasters, staysAs } from "../../engine/model/change-hosts.ts";
import { etcdGroupList, wasUnlisted } from "../../engine/model/deviations.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { type MissingEntry, namesOfEntries, wantsNoEtcdMember } from "../../engine/model/inventory.ts";
import type { Change } from "../../engine/model/world.ts";
import type { HostIdentity } from "../../formats/addresses.ts";
import { fileWithText } from "../../formats/facts.ts";
import { type GroupFirstHost, restoreHostNames } from "../../formats/inventory/edit.ts";
import {
  type FileText,
  type Inventories,
  type InventoryPart,
  hostsInGroupOrder,
  namesInInventory,
  readInventories,
  scaleUpRemedy,
} from "../../formats/inventory/files.ts";
import { appendToIniGroup } from "../../formats/inventory/ini/restore.ts";
import { findDifferingKey, inventoryDifference } from "../../formats/inventory/model/compare.ts";
import { detectInventoryFormat } from "../../formats/inventory/model/inventory.ts";
import { etcdOnlyGroups } from "../../formats/inventory/model/leave-group.ts";
import { InventoryTexts } from "../../formats/inventory/texts.ts";
import { joinSentences } from "../../formats/text/explained-error.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { appendMaster } from "./add-master.ts";

export type InventoryFileTexts = InventoryTexts<InventoryFileFacts>;

const isListedIn = (texts: InventoryTexts, group: string, host: HostIdentity): boolean =>
  hostsInGroupOrder(texts.read(), group, [host]).length > 0;

interface RestoredFile extends FileText {
  /** The path of the backup copy that the restored lines come from. Undefined if the line was newly written. */
  readonly copy?: string;
}

export const withEditedFiles = (texts: InventoryFileTexts, editedFiles: readonly FileText[]): InventoryFileTexts =>
  editedFiles.length === 0
    ? texts
    : texts.other(
        texts.files.map((file) => ({
          ...file,
          ...fileWithText(file, editedFiles.find(({ path }) => path === file.path)?.text ?? file.text),
        })),
      );

/** Restores the host's lines in each file from the newest backup that has them in a wanted group. @throws Refusal */
function restoreFromCopies(
  texts: InventoryFileTexts,
  host: HostIdentity,
  isWanted?: (group: string) => boolean,
): RestoredFile[] {
  const names = allKnownNames(texts, host);
  return texts.files.flatMap(({ path, text, former = [] }): RestoredFile[] => {
    for (const copy of former) {
      const newText = restoreHostNames(text, copy.text, names, detectInventoryFormat({ path, text }), isWanted);
      if (newText !== text) return [{ path, text: newText, copy: copy.path }];
    }
    return [];
  });
}

/** Restores the host in all its former groups, but in `[etcd]` only if it runs an etcd member. @throws Refusal */
function restoreGroups(texts: InventoryFileTexts, host: HostIdentity, change: Change): RestoredFile[] {
  if (!wantsNoEtcdMember(host.name, change)) return restoreFromCopies(texts, host);
  const etcdGroups = etcdOnlyGroups(texts.read().resolved);
  const editedFiles = restoreFromCopies(texts, host, (group) => group !== "etcd" && !etcdGroups.has(group));
  const candidate = withEditedFiles(texts, editedFiles);
  if (isListedIn(candidate, "etcd", host) && !isListedIn(texts, "etcd", host))
    throw new Refusal("group-shared", {
      summary:
        "The host has no etcd member, so it must stay out of [etcd]. But one of the host's old groups is a part of [etcd].",
      fix: `List the etcd hosts directly under [etcd], not through another group (as in [etcd:children]). The next run then tries again to add ${host.name}.`,
    });
  const fullRestore = undefinedIfRefused(() => restoreFromCopies(texts, host));
  const fullInventory = fullRestore && undefinedIfRefused(() => withEditedFiles(texts, fullRestore).read());
  const variable = fullInventory && findLostVariable(fullInventory, candidate.read(), host);
  if (variable !== undefined)
    throw new Refusal("lines-not-restorable", {
      summary: `The host has no etcd member, so it must stay out of [etcd]. But only the host's old [etcd] line sets ${variable}.`,
      fix: `Add the host manually to its old groups, except [etcd]. Set ${variable} on the host's new line. The old value is in the backup copy ${fullRestore?.flatMap(({ copy }) => copy ?? []).join(" or ") ?? ""}.`,
    });
  return editedFiles;
}

/** Finds a variable that the host needs as a master, and that it would lose without its line in `[etcd]`. */
function findLostVariable(fullInventory: Inventories, without: Inventories, host: HostIdentity): string | undefined {
  const variablesIn = ({ resolved }: Inventories, name: string) =>
    new Map([...(resolved.hosts.get(name)?.ownVariables ?? [])].filter(([variable]) => !variable.startsWith("etcd_")));
  return [...namesInInventory(fullInventory, host)]
    .filter((name) => without.resolved.hosts.has(name))
    .map((name) => findDifferingKey(variablesIn(fullInventory, name), variablesIn(without, name)))
    .find((variable) => variable !== undefined);
}

/** Restores the host's `[etcd]` line, which may be in an older backup than its other lines, or writes a new line. */
function restoreEtcdLine(texts: InventoryFileTexts, host: HostIdentity): RestoredFile[] {
  const inventories = texts.read();
  const etcdGroups = etcdOnlyGroups(inventories.resolved);
  const editedFiles = restoreFromCopies(texts, host, (group) => group === "etcd" || etcdGroups.has(group));
  if (editedFiles.length > 0) return editedFiles;
  const names = namesInInventory(inventories, host);
  const name = inventories.resolved.groups.get("masters")?.hosts.find((listedName) => names.has(listedName));
  const file = inventories.files.findLast(({ inventory }) => inventory.hosts.some(({ group }) => group === "etcd"));
  if (name === undefined || file === undefined || detectInventoryFormat(file) !== "ini") return [];
  return [{ path: file.path, text: appendToIniGroup(file.text, "etcd", name) }];
}

/** Adds a missing master to a group. @throws Refusal if its old lines must move, do not fit, or affect other hosts */
function restoreEntry(texts: InventoryFileTexts, { name, group }: MissingEntry, change: Change): RestoredFile[] {
  const host = identityOf(name, change);
  const remedy = scaleUpRemedy(texts.read(), host);
  if (remedy !== undefined) throw new Refusal("master-not-listed", { summary: remedy });
  const editedFiles = group === "etcd" ? restoreEtcdLine(texts, host) : restoreGroups(texts, host, change);
  if (editedFiles.length === 0) return [];
  const candidate = withEditedFiles(texts, editedFiles).read();
  const names = namesInInventory(candidate, host);
  // Some of the host's lines may exist already, so the two inventories are compared with the host removed from both.
  const without = ({ files: parsedFiles }: Inventories): Inventories =>
    readInventories(parsedFiles.map((part) => ({ path: part.path, text: part.drop(names) })));
  const difference = inventoryDifference(without(texts.read()).resolved, without(candidate).resolved, {
    leaving: new Set(),
  });
  if (difference !== undefined)
    throw new Refusal("lines-not-restorable", {
      summary: `An automatic restore of the host's old lines would have a side effect: ${difference}`,
      fix: "Add the host to the inventory manually.",
    });
  return editedFiles;
}

/** Returns the host's names in the inventory and its backups. An alias and its address may be in different files. */
export function allKnownNames(texts: InventoryFileTexts, host: HostIdentity): Set<string> {
  const { files } = texts;
  const maxCopies = Math.max(...files.map(({ former = [] }) => former.length));
  const oldVersions = Array.from({ length: maxCopies }, (_, n) =>
    files.map(({ path, text, former = [] }) => ({ path, text: (former[n] ?? former.at(-1))?.text ?? text })),
  );
  const names = [texts, ...oldVersions.map((version) => new InventoryTexts(version, texts))].map(
    (version) => undefinedIfRefused(() => namesInInventory(version.read(), host)) ?? [],
  );
  return new Set([host.name, ...host.addresses, ...names.flatMap((versionNames) => [...versionNames])]);
}

export interface EditedInventoryFile extends FileText {
  /** The paths of the backup copies that the restored lines come from. */
  readonly copies: readonly string[];
  /** The lines that are newly written, because the master is new or no backup copy has them. */
  readonly added: readonly MissingEntry[];
}

export interface RestoredInventory {
  readonly entries: readonly MissingEntry[];
  /** The changed inventory files, in the order in which they are written. */
  readonly files: readonly EditedInventoryFile[];
  /** The reasons why some masters cannot be restored. */
  readonly notes: readonly string[];
  /** The reasons why some new masters cannot be added. */
  readonly refusals: readonly Refusal[];
}

/** Adds the missing masters to the inventory's text. @param caHolders the hosts that must be first in their groups */
export function restoreMasters(
  texts: InventoryFileTexts,
  missingHosts: readonly MissingEntry[],
  change: Change,
  caHolders: readonly GroupFirstHost[],
): RestoredInventory {
  const [entries, notes, refusals]: [MissingEntry[], string[], Refusal[]] = [[], [], []];
  const restoredFiles: (RestoredFile & MissingEntry)[] = [];
  let currentTexts = texts;
  const isNew = (name: string): boolean => newMasters(change).includes(name);
  for (const name of namesOfEntries(missingHosts).filter((each) => !isNew(each)))
    for (const group of ["masters", "etcd"] as const) {
      const problem = `${name} is a configured master, but is missing from [${group}] in the inventory.`;
      try {
        if (!needsGroupEntry({ name, group }, missingHosts, currentTexts, change)) continue;
        const editedFiles = restoreEntry(currentTexts, { name, group }, change);
        if (editedFiles.length === 0) {
          notes.push(`${problem} No backup copy of the inventory lists it, so add it manually.`);
          break;
        }
        restoredFiles.push(...editedFiles.map((file) => ({ ...file, name, group })));
        entries.push({ name, group });
        currentTexts = withEditedFiles(currentTexts, editedFiles);
      } catch (error) {
        if (!(error instanceof Refusal)) throw error;
        notes.push(`${problem} ${describeObstacle(error)}`);
        break;
      }
    }
  // Only a restored line can displace a group's first host.
  const firstHosts = entries.length === 0 ? [] : caHolders;
  for (const name of namesOfEntries(missingHosts).filter(isNew))
    try {
      const { after, lines, notes: manualSteps } = appendMaster(currentTexts.read(), name, change);
      for (const { path, text } of after.files)
        for (const { group, file = path } of lines) if (file === path) restoredFiles.push({ path, text, name, group });
      entries.push(...lines.map(({ group }) => ({ name, group })));
      notes.push(...manualSteps);
      currentTexts = withEditedFiles(currentTexts, after.files);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      refusals.push(cannotAdd(name, error.message));
    }
  const parsedFiles =
    entries.length === 0
      ? []
      : sortMastersFileLast(currentTexts.planEdits([], firstHosts).after, namesOfEntries(entries), change);
  const files = parsedFiles.flatMap(({ path, text }) => {
    const matching = restoredFiles.filter((source) => source.path === path);
    const copies = [...new Set(matching.flatMap(({ copy }) => copy ?? []))];
    const added = matching.filter(({ copy }) => copy === undefined);
    return matching.length === 0 ? [] : [{ path, text, copies, added }];
  });
  return { entries, files, notes, refusals };
}

export function cannotAdd(name: string, reason: string): Refusal {
  const summary = `Cannot add the new master ${name} to the Ansible inventory.`;
  const fix = "Add it manually, as the last host of the other masters' groups.";
  return new Refusal("master-not-listed", { summary, details: escapeControls(reason), fix }, { about: name });
}

/** A restored master that runs an etcd member must also be added to `[etcd]`, if the inventory has that group. */
function needsGroupEntry(
  { name, group }: MissingEntry,
  missingHosts: readonly MissingEntry[],
  currentTexts: InventoryFileTexts,
  change: Change,
): boolean {
  if (group === "etcd" && wasUnlisted(name, change, etcdGroupList)) return false;
  const hasEtcdMember = staysAs(name, change, "etcd") && !wantsNoEtcdMember(name, change);
  const isWanted =
    missingHosts.some((entry) => entry.name === name && entry.group === group) ||
    (group === "etcd" && hasEtcdMember && (currentTexts.read().resolved.groups.get(group)?.hosts.length ?? 0) > 0);
  return isWanted && !isListedIn(currentTexts, group, identityOf(name, change));
}

/** Puts the file with `[masters]` last, so that if this run is killed, the next run still finds the master missing. */
function sortMastersFileLast(inventories: Inventories, hosts: readonly string[], change: Change): InventoryPart[] {
  const names = new Set(hosts.flatMap((name) => [...namesInInventory(inventories, identityOf(name, change))]));
  const hasMasterEntry = ({ inventory }: InventoryPart): boolean =>
    inventory.hosts.some((entry) => entry.group === "masters" && names.has(entry.name));
  return inventories.files.toSorted((a, b) => Number(hasMasterEntry(a)) - Number(hasMasterEntry(b)));
}

export const describeRestore = (hosts: readonly string[]): string =>
  `restore the lines of the configured ${hosts.length === 1 ? "master" : "masters"} ${hosts.join(", ")}`;

/** Puts the advice to add the host manually before the reason, because the plan truncates long notes. */
function describeObstacle({ code, message, explanation: { summary, details = [], fix = [] } }: Refusal): string {
  return code === "lines-not-restorable" ? joinSentences([fix, summary, details].flat()) : message;
}
