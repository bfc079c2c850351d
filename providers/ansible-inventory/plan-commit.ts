/** Plans the commits for `inventory.commit`: of this run's edits, and of those that an earlier run left open. */
import { withNamesOfNodes } from "../change/nodes.ts";
import type { Step } from "../change/step.ts";
import type { Change } from "../change/world.ts";
import { fileFromBytes } from "../openshift/host/facts.ts";
import { addressesOf, asMasters, asNodes } from "../openshift/host/roles.ts";
import type { FirstOfGroup, LeavingIdentity } from "../openshift/inventory/edit.ts";
import {
  type InventoryFacts,
  type InventoryFileFacts,
  editableFiles,
  inventoryFiles,
} from "../openshift/inventory/facts.ts";
import { type Inventories, hostsInGroupOrder, namesInInventory } from "../openshift/inventory/files.ts";
import { declarationsOfName } from "../openshift/inventory/model/host-names.ts";
import { groupsKeptWithEtcd } from "../openshift/inventory/model/leave-group.ts";
import type { InventoryTexts } from "../openshift/inventory/texts.ts";
import { firstOfList } from "../text/quote.ts";
import { Refusal, unlessRefused } from "../text/refusal.ts";
import { firstsWithout, leavingIdentities, mostInTitle } from "./leaving.ts";

/** Uncommitted changes that we made: path → the hosts that they are about. */
export type OwnChanges = ReadonlyMap<string, readonly string[]>;
export const noOwnChanges: OwnChanges = new Map();

/** The files as they were committed last. */
export const committedTexts = ({ texts }: InventoryFacts): InventoryTexts<InventoryFileFacts> =>
  texts.other(
    texts.files.map((file) =>
      isUncommitted(file) ? { ...file, ...fileFromBytes(file.path, file.git?.head ?? new Uint8Array()) } : file,
    ),
  );

const isUncommitted = ({ git }: InventoryFileFacts): boolean => git?.state === "changed" && git.head !== undefined;

/** Whether there is anything that could be ours and uncommitted. */
export const hasUncommittedFiles = (inventory: InventoryFacts, change: Change): boolean =>
  change.settings.inventory.commit && inventoryFiles(inventory).some(isUncommitted);

/** The uncommitted files that equal these texts byte for byte. */
export const ownChangesAmong = (
  inventory: InventoryFacts,
  texts: ReadonlyMap<string, string>,
  hosts: readonly string[],
): OwnChanges =>
  new Map(
    inventoryFiles(inventory)
      .filter((file) => isUncommitted(file) && texts.get(file.path) === file.text)
      .map(({ path }) => [path, hosts]),
  );

/** The change with all that ever left among those that leave. */
export function withEarlierLeaving(change: Change): Change {
  const nodes = asNodes(addressesOf(change.nodesOut ?? {}));
  return {
    ...change,
    leaves: { ...change.membersOut, ...nodes, ...asMasters(change.retired ?? {}), ...change.leaves },
    called: withNamesOfNodes(change.called ?? {}, { ...change, leavingNodes: nodes }),
  };
}

/** The host is in a group that it leaves. */
function isListed(all: Inventories, host: LeavingIdentity): boolean {
  if (host.onlyEtcd) return hostsInGroupOrder(all, "etcd", [host]).length > 0;
  const kept = host.keepsEtcd && groupsKeptWithEtcd(all.resolved);
  return [...namesInInventory(all, host)].some((name) =>
    declarationsOfName(all.inventory, name).some(({ group }) => kept?.has(group) !== true),
  );
}

/** The files that differ from the commit only by the removal of retired hosts. */
export function ownRemovals(inventory: InventoryFacts, change: Change, firsts: readonly FirstOfGroup[]): OwnChanges {
  if (!hasUncommittedFiles(inventory, change)) return noOwnChanges;
  const before = committedTexts(inventory);
  const ownChanges = unlessRefused(() => {
    const [then, now] = [before.read(), inventory.texts.read()];
    const ever = withEarlierLeaving(change);
    const gone = leavingIdentities(ever).filter((host) => isListed(then, host) && !isListed(now, host));
    if (gone.length === 0) return noOwnChanges;
    const names = gone.map(({ name }) => name);
    const { edits } = before.edited(gone, firstsWithout(names, ever, firsts));
    return ownChangesAmong(inventory, new Map(edits.map(({ path, text }) => [path, text])), names);
  });
  return ownChanges ?? noOwnChanges;
}

/** @returns a refusal for a file that is to be edited and has changes that are not ours */
export function uncommittedRefusal(
  inventory: InventoryFacts,
  edits: readonly Step[],
  ownChanges: OwnChanges,
  change: Change,
): Refusal | undefined {
  if (!change.settings.inventory.commit) return undefined;
  const dirty = editableFiles(inventory).find(
    ({ path, git }) =>
      git?.state === "changed" && !ownChanges.has(path) && edits.some((step) => editedPathOf(step) === path),
  );
  return dirty === undefined
    ? undefined
    : new Refusal(
        "inventory-uncommitted",
        `${dirty.path} has changes that are not committed, and inventory.commit would commit them too: commit or stash them first`,
        { about: dirty.path },
      );
}

const editedPathOf = (step: Step): string => (step.do === "edit-inventory" ? step.edit.before.path : "");

/** One commit for each work tree. `what` ends its subject, as `retired`; `doing` describes an earlier run's edit. */
export function commitSteps(
  inventory: InventoryFacts,
  { edits, ownChanges, hosts }: { edits: readonly Step[]; ownChanges: OwnChanges; hosts: readonly string[] },
  { what, doing }: { what: string; doing: (hosts: readonly string[]) => string },
  { settings }: Change,
): Step[] {
  if (!settings.inventory.commit) return [];
  const done = [...ownChanges].map(([path, names]) => [path, `${path}: ${doing(names)}`] as const);
  const titles = new Map([...done, ...edits.map((step) => [editedPathOf(step), step.title] as const)]);
  const tracked = editableFiles(inventory).filter(
    ({ path, git }) => titles.has(path) && git !== undefined && git.state !== "untracked",
  );
  return [...new Set(tracked.flatMap(({ git }) => git?.top ?? []))].map((top): Step => {
    const files = tracked.filter(({ git }) => git?.top === top);
    const names = [
      ...new Set([...files.flatMap(({ path }) => ownChanges.get(path) ?? []), ...(edits.length > 0 ? hosts : [])]),
    ];
    const body = files.map(({ path }) => `- ${titles.get(path) ?? ""}`).join("\n");
    const paths = files.map(({ path, real = path }) => real);
    // git may refuse (a hook, no author): the edit stands, and the next run tries again
    return {
      do: "commit-inventory",
      host: "this machine",
      apart: true,
      commit: { top, paths, message: `openshift-masters: ${firstOfList(names, mostInTitle)} ${what}\n\n${body}\n` },
      title: `${top}: commit ${paths.join(", ")}`,
    };
  });
}
