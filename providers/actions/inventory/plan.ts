/** Plans the removal of retired hosts from the inventory. */
import {
  describeGroupRemoval,
  editedInventory,
  findHostVarsAliases,
  leavingHostVars,
  leavingIdentities,
  maxNamesInTitle,
} from "./leaving.ts";
import {
  type InventoryFacts,
  type InventoryFileFacts,
  editableFiles,
  hostVarsOf,
  inventoryPathOf,
  oldCopiesToDelete,
} from "../../cluster/inventory/facts.ts";
import type { InventoryCommit } from "../../cluster/inventory/git.ts";
import { leavingHostNames } from "../../engine/model/change-hosts.ts";
import { inventoryHost } from "../../engine/model/inventory.ts";
import { noHostLeaves } from "../../engine/model/planner.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { type FileReplacement, fileWithText, isReachable } from "../../formats/facts.ts";
import type { FileEdit } from "../../formats/inventory/edit.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { FactsUnavailable, Refusal, withRefusalContext } from "../../formats/text/refusal.ts";
import { type PlannedEdit, commitSteps, refuseDirtyFiles } from "./plan-commit.ts";
import { type UncommittedEdits, findUncommittedEdits } from "./uncommitted-edits.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    "edit-inventory": {
      readonly edit: FileReplacement;
      readonly local: boolean;
      /** The file's full path, with symbolic links resolved. The old file is kept in the same folder. */
      readonly real: string;
      /** The full paths of old backup copies of the file, which are deleted once the new file is verified. */
      readonly surplus: readonly string[];
    };
    "commit-inventory": { readonly commit: InventoryCommit };
    /** Moves these files and folders of `host_vars` (full paths) into a subfolder that Ansible does not read. */
    "move-host-vars": { readonly paths: readonly string[]; readonly local: boolean };
    "restore-host-vars": { readonly paths: readonly string[]; readonly local: boolean };
  }
}

/** The inventory's file edits in the order in which they are written, and the steps that run before and after them. */
export interface InventoryPlan {
  readonly stepsBefore: readonly Step[];
  readonly edits: readonly PlannedEdit[];
  readonly stepsAfter: readonly Step[];
}

/** Plans only the steps that remove leaving hosts, and ignores any masters that are missing from the inventory. */
export const planInventory: Planner = (world, change) => {
  const { inventory } = world;
  if (!isReachable(inventory)) {
    if (noHostLeaves(change)) return [];
    throw new FactsUnavailable({ summary: "Could not read the Ansible inventory.", details: inventory.unreachable });
  }
  const pendingEdits = findUncommittedEdits(inventory, world, change);
  const earlierEdits = [...pendingEdits].filter(([, { out: removedHosts }]) => removedHosts.length > 0);
  return inventorySteps(inventory, planRemoval(inventory, world, change, pendingEdits), new Map(earlierEdits), change);
};

/** Plans to remove leaving hosts from their inventory groups, and to move each CA holder to the top of its group. */
export function planRemoval(
  inventory: InventoryFacts,
  world: World,
  change: Change,
  pendingEdits: UncommittedEdits,
): InventoryPlan {
  if (noHostLeaves(change)) return { stepsBefore: [], edits: [], stepsAfter: [] };
  const hostPrefix = isInventoryLocal(change) ? "" : `${inventoryHost(change)}: `;
  return withRefusalContext(hostPrefix + inventoryPathOf(inventory), () => {
    const removedHosts = leavingHostNames(change);
    const edits = editedInventory(inventory, world, change).edits.map((edit): PlannedEdit => ({
      path: edit.path,
      text: edit.text,
      out: removedHosts,
      back: [],
      description: describeEdit(edit, change),
    }));
    // Some aliases can be matched to a leaving host only by the address in their `host_vars` file. Those files are
    // moved last, so that the next run still recognizes the aliases if this run is killed.
    const moved = change.settings.inventory.moveHostVars ? leavingHostVars(inventory, change) : [];
    const lastPaths = moved.length === 0 ? [] : hostVarsOf(inventory, findHostVarsAliases(inventory, change));
    const firstPaths = moved.filter((path) => !lastPaths.includes(path));
    const { ansible } = world;
    if (edits.length > 0 && ansible !== undefined && ansible.back === undefined && "difference" in ansible) {
      throw new Refusal("ansible-disagrees", {
        summary: "The inventory cannot be edited safely.",
        details: `\`ansible-inventory\` checked the automatic edit and found a problem: ${ansible.difference}`,
        fix: `Edit the inventory manually: ${describeGroupRemoval(leavingIdentities(change))}.`,
      });
    }
    const refusal = refuseDirtyFiles(inventory, edits, pendingEdits, change);
    if (refusal !== undefined) throw refusal;
    return {
      stepsBefore: moveHostVarsSteps(firstPaths, change),
      edits,
      stepsAfter: moveHostVarsSteps(lastPaths, change),
    };
  });
}

export const inventorySteps = (
  inventory: InventoryFacts,
  { stepsBefore, edits, stepsAfter }: InventoryPlan,
  pendingEdits: UncommittedEdits,
  change: Change,
): Step[] => [
  ...stepsBefore,
  ...editSteps(inventory, edits, change),
  ...commitSteps(inventory, edits, pendingEdits, change),
  ...stepsAfter,
];

export const isInventoryLocal = ({ settings }: Change): boolean => settings.inventory.host === undefined;

function moveHostVarsSteps(paths: readonly string[], change: Change): Step[] {
  if (paths.length === 0) return [];
  const title = `move ${truncatedList(paths, maxNamesInTitle)} into the subfolder retired-<run>, which Ansible ignores`;
  const rest =
    paths.length > maxNamesInTitle ? [`The rest of the list: ${paths.slice(maxNamesInTitle).join(", ")}.`] : [];
  const notes = [...rest, "The subfolder is listed in host_vars/.gitignore."];
  return [{ do: "move-host-vars", host: inventoryHost(change), local: isInventoryLocal(change), paths, title, notes }];
}

function editSteps(inventory: InventoryFacts, edits: readonly PlannedEdit[], change: Change): Step[] {
  return edits.flatMap((edit, index) => {
    const file = editableFiles(inventory).find((candidate) => candidate.path === edit.path);
    if (file === undefined) return [];
    const isSameFile = ({ path }: PlannedEdit): boolean => path === file.path;
    const oldFile = fileWithText(file, edits.slice(0, index).findLast(isSameFile)?.text ?? file.text);
    // A later edit may need lines from the file's backup copies, so only the file's last edit deletes old copies.
    const pruneOverride = edits.findLastIndex(isSameFile) > index && { kept: [] };
    const step = inventoryEditStep({ ...file, ...oldFile, ...pruneOverride }, edit.text, edit.description, change);
    if (inventory.ignoredFiles?.includes(file) !== true) return [step];
    const reason =
      "The path has a suffix that Ansible normally skips, such as .bak or .orig. But the openshift-ansible playbooks do read this file, so it is edited too.";
    return [{ ...step, notes: [reason, ...(step.notes ?? [])] }];
  });
}

const describeEdit = ({ dropped, moved }: FileEdit, change: Change): string =>
  [
    ...(dropped ? [describeGroupRemoval(leavingIdentities(change))] : []),
    ...moved.map(
      ({ group, host: { name } }) => `move ${name} to the top of [${group}] (the first host must have the CA)`,
    ),
  ].join(", ");

function gitNotes({ git }: InventoryFileFacts, change: Change): string[] {
  if (git === undefined) return [];
  if (git.state === "untracked")
    return [`The edit will not be committed, because the git repository ${git.top} does not track this file.`];
  if (change.settings.inventory.commit) return [];
  return git.state === "changed"
    ? [`Commit the edit yourself. The file already has other uncommitted changes in the git repository ${git.top}.`]
    : [`The file is in the git repository ${git.top}. Commit the edit yourself, or enable \`inventory.commit\`.`];
}

function inventoryEditStep(file: InventoryFileFacts, newText: string, description: string, change: Change): Step {
  const { keep } = change.settings.backup;
  const copiesToDelete = oldCopiesToDelete(file, keep);
  return {
    do: "edit-inventory",
    host: inventoryHost(change),
    edit: { before: { path: file.path, text: file.text, sha256: file.sha256 }, after: newText },
    local: isInventoryLocal(change),
    real: file.real ?? file.path,
    surplus: copiesToDelete,
    title: `${file.path}: ${description}`,
    notes: [
      `A backup copy of the file is saved in the same folder, and listed in .gitignore there. Only the newest ${pluralize(keep, "copy is", "copies are")} kept.${copiesToDelete.length === 0 ? "" : ` After the edit is verified, this step deletes the older ${copiesToDelete.length === 1 ? "copy" : "copies"} ${copiesToDelete.join(", ")}.`}`,
      ...gitNotes(file, change),
    ],
  };
}
