/** Plans the removal of retired hosts from the inventory. */
import {
  aliasesByHostVars,
  editedInventory,
  leavingIdentities,
  mostInTitle,
  takingOut,
  varsOfLeaving,
} from "../../actions/inventory/leaving.ts";
import {
  type InventoryFacts,
  type InventoryFileFacts,
  editableFiles,
  hostVarsOf,
  inventoryPlace,
  surplusCopies,
} from "../../cluster/inventory/facts.ts";
import type { InventoryCommit } from "../../cluster/inventory/git.ts";
import { leavingHostNames } from "../../engine/model/change-hosts.ts";
import { inventoryHost } from "../../engine/model/inventory.ts";
import { noHostLeaves } from "../../engine/model/planner.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import { type FileReplacement, fileWithText, isReachable } from "../../formats/facts.ts";
import type { FileEdit } from "../../formats/inventory/edit.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { Refusal, FactsUnavailable, withRefusalContext } from "../../formats/text/refusal.ts";
import { type OwnChanges, findOwnChanges } from "./own-changes.ts";
import { type PlannedEdit, commitSteps, uncommittedRefusal } from "./plan-commit.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    "edit-inventory": {
      readonly edit: FileReplacement;
      readonly local: boolean;
      /** Full path of the file itself: the old one is kept beside it. */
      readonly real: string;
      /** Copies of earlier runs that go once the new file is proved: full paths. */
      readonly surplus: readonly string[];
    };
    "commit-inventory": { readonly commit: InventoryCommit };
    /** Files and folders of `host_vars`, full paths: into a folder beside them that is no host's. */
    "move-host-vars": { readonly paths: readonly string[]; readonly local: boolean };
    /** The other way round. */
    "restore-host-vars": { readonly paths: readonly string[]; readonly local: boolean };
  }
}

/** The edits of the files in the order of writing, and the steps before and after them. */
export interface InventoryPlan {
  readonly first: readonly Step[];
  readonly edits: readonly PlannedEdit[];
  readonly last: readonly Step[];
}

/** The steps for the leaving hosts alone, as if no master were missing. */
export const planInventory: Planner = (world, change) => {
  const { inventory } = world;
  if (!isReachable(inventory)) {
    if (noHostLeaves(change)) return [];
    throw new FactsUnavailable(`the inventory could not be read: ${inventory.unreachable}`);
  }
  const ownChanges = findOwnChanges(inventory, world, change);
  const earlier = [...ownChanges].filter(([, { out }]) => out.length > 0);
  return inventorySteps(inventory, planRemoval(inventory, world, change, ownChanges), new Map(earlier), change);
};

/** Masters and nodes leave every group, members `[etcd]`; the holders of the authorities are first in theirs. */
export function planRemoval(
  inventory: InventoryFacts,
  world: World,
  change: Change,
  ownChanges: OwnChanges,
): InventoryPlan {
  if (noHostLeaves(change)) return { first: [], edits: [], last: [] };
  return withRefusalContext(`${inventoryHost(change)}: ${inventoryPlace(inventory)}`, () => {
    const out = leavingHostNames(change);
    const edits = editedInventory(inventory, world, change).edits.map((edit): PlannedEdit => ({
      path: edit.path,
      text: edit.text,
      out,
      back: [],
      doing: describeEdit(edit, change),
    }));
    // a killed run must still know an alias: of its line and its variables, what holds its address goes last
    const moved = change.settings.inventory.moveHostVars ? varsOfLeaving(inventory, change) : [];
    const last = moved.length === 0 ? [] : hostVarsOf(inventory, aliasesByHostVars(inventory, change));
    const first = moved.filter((path) => !last.includes(path));
    const flaw = editRefusal(inventory, { edits, ownChanges }, world, change);
    if (flaw !== undefined) throw flaw;
    return { first: moveSteps(first, change), edits, last: moveSteps(last, change) };
  });
}

/** @param ownChanges are committed together with the edits */
export const inventorySteps = (
  inventory: InventoryFacts,
  { first, edits, last }: InventoryPlan,
  ownChanges: OwnChanges,
  change: Change,
): Step[] => [
  ...first,
  ...editSteps(inventory, edits, change),
  ...commitSteps(inventory, edits, ownChanges, change),
  ...last,
];

function editRefusal(
  inventory: InventoryFacts,
  { edits, ownChanges }: { edits: readonly PlannedEdit[]; ownChanges: OwnChanges },
  { ansible }: World,
  change: Change,
): Refusal | undefined {
  if (edits.length === 0) return undefined;
  return ansible !== undefined && ansible.back === undefined && "difference" in ansible
    ? new Refusal(
        "ansible-disagrees",
        `ansible-inventory does not agree with the edit: ${ansible.difference}; take the host out by hand`,
      )
    : uncommittedRefusal(inventory, edits, ownChanges, change);
}
const isLocal = ({ settings }: Change): boolean => settings.inventory.host === undefined;

function moveSteps(paths: readonly string[], change: Change): Step[] {
  if (paths.length === 0) return [];
  const title = `${truncatedList(paths, mostInTitle)}: move aside, into the folder retired-<run> there, which Ansible takes for no host's`;
  const more = paths.length > mostInTitle && { notes: [`the others: ${paths.slice(mostInTitle).join(", ")}`] };
  return [{ do: "move-host-vars", host: inventoryHost(change), local: isLocal(change), paths, title, ...more }];
}

function editSteps(inventory: InventoryFacts, edits: readonly PlannedEdit[], change: Change): Step[] {
  return edits.flatMap((edit, at) => {
    const file = editableFiles(inventory).find((candidate) => candidate.path === edit.path);
    if (file === undefined) return [];
    const isOfFile = ({ path }: PlannedEdit): boolean => path === file.path;
    const before = fileWithText(file, edits.slice(0, at).findLast(isOfFile)?.text ?? file.text);
    // a later edit takes its lines from the kept copies, so only the last one prunes them
    const kept = edits.findLastIndex(isOfFile) > at && { kept: [] };
    const step = inventoryEditStep({ ...file, ...before, ...kept }, edit.text, edit.doing, change);
    if (inventory.strays?.includes(file) !== true) return [step];
    const why = "openshift-ansible's playbooks read this file, though a bare ansible does not";
    return [{ ...step, notes: [why, ...(step.notes ?? [])] }];
  });
}

const describeEdit = ({ dropped, moved }: FileEdit, change: Change): string =>
  [
    ...(dropped ? [takingOut(leavingIdentities(change))] : []),
    ...moved.map(({ group, host: { name } }) => `put ${name} first in [${group}], since it holds the CA`),
  ].join(", ");

function gitNotes({ git }: InventoryFileFacts, change: Change): string[] {
  if (git === undefined) return [];
  const where = `the file is in the git work tree ${git.top}`;
  if (git.state === "untracked") return [`${where} and not tracked: it is not committed`];
  if (change.settings.inventory.commit) return [];
  return git.state === "changed"
    ? [`${where}, with changes that are not committed: nothing is committed`]
    : [`${where}: commit the change, or have it committed by inventory.commit`];
}

function inventoryEditStep(file: InventoryFileFacts, after: string, doing: string, change: Change): Step {
  const { keep } = change.settings.backup;
  const surplus = surplusCopies(file, keep);
  return {
    do: "edit-inventory",
    host: inventoryHost(change),
    edit: { before: { path: file.path, text: file.text, sha256: file.sha256 }, after },
    local: isLocal(change),
    real: file.real ?? file.path,
    surplus,
    title: `${file.path}: ${doing}`,
    notes: [
      `the file as it was is kept beside it; ${keep} such copies are, the newest${surplus.length === 0 ? "" : `, so once the new file is proved these go: ${surplus.join(", ")}`}`,
      ...gitNotes(file, change),
    ],
  };
}
