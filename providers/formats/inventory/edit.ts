/** Removes hosts from an inventory of one or more files, verifies the result, and restores removed hosts. */
import type { HostIdentity } from "../addresses.ts";
import { Refusal } from "../text/refusal.ts";
import { type InventoryFile, readInventory } from "./file.ts";
import {
  type FileText,
  type Inventories,
  type InventoryPart,
  joinInventories,
  namesInInventory,
  readInventoryPart,
} from "./files.ts";
import { restoreToIni } from "./ini/restore.ts";
import { verifyInventoryEdit } from "./model/compare.ts";
import { anyHostMatcher, setsAddress } from "./model/host-names.ts";
import type { InventoryFormat } from "./model/inventory.ts";
import { type KeptGroup, etcdOnlyGroups, groupsToKeep, verifyKeptGroups, verifyLeftEtcd } from "./model/leave-group.ts";
import { findMoveToFront, firstHostReason } from "./model/move-to-front.ts";
import { restoreToYaml } from "./yaml/restore.ts";

export interface GroupFirstHost {
  readonly group: string;
  readonly host: HostIdentity;
}

export interface LeavingIdentity extends HostIdentity {
  /** If set, the host is removed only from `[etcd]`. */
  readonly onlyEtcd?: true;
  /** If set, the host is removed from every inventory group except the groups listed here. */
  readonly keeps?: readonly KeptGroup[];
}

/** The inventory names of the leaving hosts. They leave all groups (`wholly`), only `[etcd]`, or all but `keeps`. */
export interface LeavingNames {
  readonly wholly: ReadonlySet<string>;
  readonly onlyEtcd: ReadonlySet<string>;
  readonly keeps: ReadonlyMap<string, readonly KeptGroup[]>;
}

/** Finds the leaving hosts' inventory names, and the groups that they stay in. @throws Refusal if one is ambiguous */
export function findLeavingNames(inventories: Inventories, leavingHosts: readonly LeavingIdentity[]): LeavingNames {
  const names = { wholly: new Set<string>(), onlyEtcd: new Set<string>(), keeps: new Map<string, KeptGroup[]>() };
  for (const host of leavingHosts)
    for (const name of namesInInventory(inventories, host)) {
      const kept = (host.keeps ?? []).filter((group) => inventories.resolved.hosts.get(name)?.groups.includes(group));
      if (kept.length > 0) names.keeps.set(name, kept);
      else names[host.onlyEtcd ? "onlyEtcd" : "wholly"].add(name);
    }
  return names;
}

export interface FileEdit {
  readonly path: string;
  readonly text: string;
  /** Whether the edit removed a leaving host from this inventory file. */
  readonly dropped: boolean;
  /** The hosts that were moved to the front of a group. */
  readonly moved: readonly GroupFirstHost[];
}

export interface EditedInventories {
  /** One edit for each changed file, in the order in which the files must be written. */
  readonly edits: readonly FileEdit[];
  readonly after: Inventories;
}

/**
 * Removes the hosts from every group and under all their names, and moves the hosts that hold a CA to the front. Files
 * that map a name to an address are written last, so that an interrupted edit can still identify the host.
 * @throws Refusal if a line cannot be parsed or edited, or the edit would change anything else
 */
export function editInventories(
  before: Inventories,
  leavingHosts: readonly LeavingIdentity[],
  firstHosts: readonly GroupFirstHost[] = [],
): EditedInventories {
  const { wholly: names, onlyEtcd, keeps } = findLeavingNames(before, leavingHosts);
  const partlyLeavingNames = new Set([...onlyEtcd, ...keeps.keys()]);
  let after = removeFromEtcd(removeHostNames(before, names), onlyEtcd);
  for (const [name, kept] of keeps) after = keepOnlyInGroups(after, name, kept);
  const textsAfterRemoval = after.files.map(({ text }) => text);
  const movedHosts: (GroupFirstHost & { path: string })[] = [];
  for (const firstHost of firstHosts) {
    const move = findMoveToFront(after.inventory, after.resolved, firstHost.group, firstHost.host);
    if (move === undefined) continue;
    const listsHostInGroup = ({ inventory }: Inventories["files"][number], name?: string) =>
      inventory.hosts.some((entry) => entry.group === move.ownerGroup && (name === undefined || entry.name === name));
    const file = after.files.find((part) => listsHostInGroup(part));
    if (file === undefined || !listsHostInGroup(file, move.name))
      throw new Refusal(
        "first-in-other-file",
        {
          summary: `Cannot make ${move.name} the first host of [${firstHost.group}] in the inventory.`,
          details: [
            firstHostReason(move.name),
            `The first hosts of the group are in ${file?.path ?? "one file"}, but ${move.name} is listed in another file of the inventory folder.`,
          ],
          fix: `Manually move the line of ${move.name} to the top of [${move.ownerGroup}] in ${file?.path ?? "the first file"}.`,
        },
        { about: firstHost.group },
      );
    movedHosts.push({ ...firstHost, path: file.path });
    after = withFileTexts(after, (part) => (part === file ? file.toFront(move) : part.text));
  }
  if (after.files.every(({ text }, index) => text === before.files[index]?.text)) return { edits: [], after };
  const movedNames = movedHosts.flatMap(({ host }) => [...namesInInventory(before, host)]);
  verifyInventoryEdit(before.resolved, after.resolved, {
    leaving: names,
    partlyLeaving: partlyLeavingNames,
    moved: new Set(movedNames),
  });
  for (const { group, host } of movedHosts) {
    const current = after.resolved.groups.get(group)?.hosts[0] ?? "no host";
    if (!namesInInventory(before, host).has(current))
      throw new Refusal(
        "first-shares-lines",
        {
          summary: `Cannot make ${host.name} the first host of [${group}] in the inventory.`,
          details: [
            firstHostReason(host.name),
            `[${group}] and another group use the same list of hosts, through a child group or a YAML alias. The automatic edit would put ${current} first instead.`,
          ],
          fix: `Manually give each of these groups its own list of hosts. Put ${host.name} first in [${group}].`,
        },
        { about: group },
      );
  }
  const isLeavingAddress = anyHostMatcher(leavingHosts);
  const mapsNameToAddress = ({ path }: FileText): boolean =>
    before.files.some(
      (file) =>
        file.path === path &&
        file.inventory.hosts.some(
          ({ name, variables }) =>
            (names.has(name) || partlyLeavingNames.has(name)) && (setsAddress(variables) || isLeavingAddress(name)),
        ),
    );
  const edits = after.files
    .map(({ path, text }, index): FileEdit => ({
      path,
      text,
      dropped: textsAfterRemoval[index] !== before.files[index]?.text,
      moved: movedHosts.filter((entry) => entry.path === path).map(({ group, host }) => ({ group, host })),
    }))
    .filter(({ text }, index) => text !== before.files[index]?.text)
    .toSorted((a, b) => Number(mapsNameToAddress(a)) - Number(mapsNameToAddress(b)));
  return { edits, after };
}

/** @throws Refusal if removing a host from `[etcd]` would also change its other groups or its variables */
function removeFromEtcd(before: Inventories, names: ReadonlySet<string>): Inventories {
  if (names.size === 0) return before;
  const after = removeHostNames(before, names, etcdOnlyGroups(before.resolved));
  for (const name of names) verifyLeftEtcd(before, after.resolved, name);
  return after;
}

/** Removes a host from all groups except `groups`. @throws Refusal if it would lose one of these, or a variable */
function keepOnlyInGroups(before: Inventories, name: string, groups: readonly KeptGroup[]): Inventories {
  const kept = groupsToKeep(before.resolved, groups);
  const groupsToLeave = new Set([...before.resolved.groups.keys()].filter((group) => !kept.has(group)));
  const after = removeHostNames(before, new Set([name]), groupsToLeave);
  verifyKeptGroups(before.resolved, after.resolved, name, groups);
  return after;
}

const removeHostNames = (current: Inventories, names: ReadonlySet<string>, groups?: ReadonlySet<string>): Inventories =>
  withFileTexts(current, (file) => file.drop(names, groups));

export function withFileTexts(current: Inventories, textOf: (file: InventoryPart) => string): Inventories {
  const texts = current.files.map(textOf);
  if (current.files.every(({ text }, index) => text === texts[index])) return current;
  return joinInventories(
    current.files.map((file, index) => {
      const text = texts[index] ?? file.text;
      return text === file.text ? file : readInventoryPart({ path: file.path, text }, current.files.length > 1);
    }),
    current.varsFiles,
  );
}

/**
 * Puts a host back into the groups that it had in `formerText`, next to the lines that were its neighbors, or else at
 * the group's end. A range, flow mapping or YAML anchor is restored only if the lines around it are unchanged.
 * @throws Refusal if the host's former position no longer exists or has changed, or a line cannot be parsed
 */
export function restoreHostNames(
  inventory: string,
  formerText: string,
  names: ReadonlySet<string>,
  format: InventoryFormat,
  isWantedGroup: (group: string) => boolean = () => true,
): string {
  if (format === "ini") return restoreToIni(inventory, formerText, names, isWantedGroup);
  try {
    return restoreToYaml(inventory, withoutUnwantedGroups(inventory, formerText, names, isWantedGroup), names);
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    const formerPlaces = readInventory(formerText, format)
      .inventory.hosts.filter(({ name, group }) => names.has(name) && isWantedGroup(group))
      .map(({ group, line }) => `${group} (line ${line})`);
    throw new Refusal("lines-not-restorable", {
      summary: "The host cannot be added back automatically.",
      details: `Cause: ${error.message}`,
      fix: [
        "Add the host to the inventory manually.",
        `The inventory's backup (\`.before-*\`, in the same folder) lists the host in these groups: ${formerPlaces.join(", ")}.`,
      ],
    });
  }
}

/** Returns the former YAML inventory, with the host removed from the groups that it must not rejoin. */
function withoutUnwantedGroups(
  inventory: string,
  formerText: string,
  names: ReadonlySet<string>,
  isWantedGroup: (group: string) => boolean,
): string {
  const groupsIn = (file: InventoryFile): string[] =>
    file.inventory.hosts.filter(({ name }) => names.has(name)).map(({ group }) => group);
  const formerFile = readInventory(formerText, "yaml");
  const skipGroups = new Set(groupsIn(formerFile).filter((group) => !isWantedGroup(group)));
  if (skipGroups.size > 0) for (const group of groupsIn(readInventory(inventory, "yaml"))) skipGroups.delete(group);
  return skipGroups.size === 0 ? formerText : formerFile.drop(names, skipGroups);
}
