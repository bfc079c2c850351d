/** Finds the edits that an earlier run made and did not commit, by replaying them on the committed files. */
import { caHoldersByGroup, caHostsToPutFirst, caHostsAfterReturn, leavingIdentities } from "./leaving.ts";
import { type InventoryFacts, type InventoryFileFacts, inventoryFiles } from "../../cluster/inventory/facts.ts";
import { withHostNames, withLeaving, withNodesLeaving } from "../../engine/model/change-edits.ts";
import {
  aliasesByHost,
  isLeaving,
  leavingHosts,
  removedMembers,
  retiredMasters,
  retiredNodeBindings,
} from "../../engine/model/change-hosts.ts";
import { missingEntries, namesOfEntries } from "../../engine/model/inventory.ts";
import { withNamesOfNodes } from "../../engine/model/nodes.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { fileFromBytes } from "../../formats/facts.ts";
import type { LeavingIdentity } from "../../formats/inventory/edit.ts";
import { type Inventories, type FileText, hostsInGroupOrder, namesInInventory } from "../../formats/inventory/files.ts";
import { declarationsOfName } from "../../formats/inventory/model/host-names.ts";
import { groupsToKeep } from "../../formats/inventory/model/leave-group.ts";
import { addressesOf, asMasters, asNodes } from "../../formats/roles.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { type InventoryFileTexts, restoreMasters, withEditedFiles } from "./restore-masters.ts";

/** The hosts that an edit removes from the inventory (`out`), and the hosts that it restores (`back`). */
export interface EditedHosts {
  readonly out: readonly string[];
  readonly back: readonly string[];
}

/** The uncommitted edits that this program made, by file path. */
export type UncommittedEdits = ReadonlyMap<string, EditedHosts>;

const committedTexts = ({ texts }: InventoryFacts): InventoryFileTexts =>
  texts.other(
    texts.files.map((file) =>
      isUncommitted(file) ? { ...file, ...fileFromBytes(file.path, file.git?.head ?? new Uint8Array()) } : file,
    ),
  );

const isUncommitted = ({ git }: InventoryFileFacts): boolean => git?.state === "changed" && git.head !== undefined;

export const hasUncommittedFiles = (inventory: InventoryFacts, change: Change): boolean =>
  change.settings.inventory.commit && inventoryFiles(inventory).some(isUncommitted);

/** Returns the Change with all hosts that were retired earlier added to its leaving hosts. */
export function withRetiredAsLeaving(change: Change): Change {
  const nodes = asNodes(addressesOf(retiredNodeBindings(change)));
  const leavingByName = {
    ...removedMembers(change),
    ...nodes,
    ...asMasters(retiredMasters(change)),
    ...leavingHosts(change),
  };
  const names = aliasesByHost(withNamesOfNodes(withNodesLeaving(change, nodes), aliasesByHost(change)));
  return withHostNames(withLeaving(change, leavingByName), names);
}

/** Checks whether the inventory still lists the host in a group that the host must be removed from. */
function isStillListed(all: Inventories, host: LeavingIdentity): boolean {
  if (host.onlyEtcd) return hostsInGroupOrder(all, "etcd", [host]).length > 0;
  const keptGroups = groupsToKeep(all.resolved, host.keeps ?? []);
  return [...namesInInventory(all, host)].some((name) =>
    declarationsOfName(all.inventory, name).some(({ group }) => !keptGroups.has(group)),
  );
}

/** A killed run may have edited all items in one file, or only the finished items. Returns both possible lists. */
function candidateItemLists<T>(all: readonly T[], isFinished: (item: T) => boolean): (readonly T[])[] {
  const finishedItems = all.filter(isFinished);
  return finishedItems.length === all.length ? [all] : [finishedItems, all];
}

/** The inventory that results from replaying this program's edits on the committed files. */
interface ReplayedInventory {
  readonly texts: InventoryFileTexts;
  readonly changes: UncommittedEdits;
}

const editsByPath = (files: readonly FileText[], hosts: (path: string) => EditedHosts): UncommittedEdits =>
  new Map(files.map(({ path }) => [path, hosts(path)]));

function replayRemovals(inventory: InventoryFacts, world: World, change: Change): ReplayedInventory[] {
  const gitTexts = committedTexts(inventory);
  const changeWithRetired = withRetiredAsLeaving(change);
  const isUnlisted = (host: LeavingIdentity): boolean => !isStillListed(inventory.texts.read(), host);
  const listedHosts = leavingIdentities(changeWithRetired).filter(
    (host) => isStillListed(gitTexts.read(), host) && (isLeaving(host.name, change) || isUnlisted(host)),
  );
  return candidateItemLists(listedHosts, isUnlisted).flatMap((hosts) => {
    const hostNames = hosts.map(({ name }) => name);
    const caHolders = caHostsToPutFirst(hostNames, changeWithRetired, caHoldersByGroup(world, change));
    const edits = hostNames.length === 0 ? [] : undefinedIfRefused(() => gitTexts.planEdits(hosts, caHolders).edits);
    return edits
      ? [{ texts: withEditedFiles(gitTexts, edits), changes: editsByPath(edits, () => ({ out: hostNames, back: [] })) }]
      : [];
  });
}

function replayReturns(
  { texts, changes }: ReplayedInventory,
  inventory: InventoryFacts,
  world: World,
  change: Change,
): ReplayedInventory[] {
  const missingEntriesNow = missingEntries(inventory.texts, change);
  const entries = candidateItemLists(
    missingEntries(texts, change),
    ({ name, group }) => !missingEntriesNow.some((entry) => entry.name === name && entry.group === group),
  );
  return entries
    .filter((subset) => subset.length > 0)
    .map((subset) => {
      const { files, entries: done } = restoreMasters(texts, subset, change, caHostsAfterReturn(world, change));
      const hosts = (path: string): EditedHosts => ({ out: changes.get(path)?.out ?? [], back: namesOfEntries(done) });
      return { texts: withEditedFiles(texts, files), changes: editsByPath(files, hosts) };
    });
}

/** Finds the files whose only difference from the last commit is that this program removed or restored hosts. */
export function findUncommittedEdits(inventory: InventoryFacts, world: World, change: Change): UncommittedEdits {
  if (!hasUncommittedFiles(inventory, change)) return new Map();
  const replays = (undefinedIfRefused(() => replayRemovals(inventory, world, change)) ?? []).flatMap((replay) => [
    replay,
    ...(undefinedIfRefused(() => replayReturns(replay, inventory, world, change)) ?? []),
  ]);
  return new Map(
    inventoryFiles(inventory).flatMap((file, index) => {
      const matchingReplay = replays.find(
        ({ texts, changes }) => changes.has(file.path) && texts.files[index]?.text === file.text,
      );
      const hosts = matchingReplay?.changes.get(file.path);
      return hosts !== undefined && isUncommitted(file) ? [[file.path, hosts] as const] : [];
    }),
  );
}
