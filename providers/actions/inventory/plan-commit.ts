/** Plans the git commits for the setting `inventory.commit`, including edits that an earlier run did not commit. */
import { describeGroupRemoval, leavingIdentities, maxNamesInTitle } from "./leaving.ts";
import { type InventoryFacts, editableFiles } from "../../cluster/inventory/facts.ts";
import { newMasters, staysAs } from "../../engine/model/change-hosts.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change } from "../../engine/model/world.ts";
import { groupBy } from "../../formats/collections.ts";
import type { FileText } from "../../formats/inventory/files.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { describeRestore } from "./restore-masters.ts";
import { type EditedHosts, type UncommittedEdits, withRetiredAsLeaving } from "./uncommitted-edits.ts";

export interface PlannedEdit extends FileText, EditedHosts {
  /** A description of the edit, for the step's title and the commit message. */
  readonly description: string;
}

/** Returns a refusal if a file that must be edited has uncommitted changes that this program did not make. */
export function refuseDirtyFiles(
  inventory: InventoryFacts,
  edits: readonly PlannedEdit[],
  pendingEdits: UncommittedEdits,
  change: Change,
): Refusal | undefined {
  if (!change.settings.inventory.commit) return undefined;
  const dirtyFile = editableFiles(inventory).find(
    ({ path, git }) => git?.state === "changed" && !pendingEdits.has(path) && edits.some((edit) => edit.path === path),
  );
  if (dirtyFile === undefined) return undefined;
  const explanation = {
    summary: "The inventory has uncommitted changes in git.",
    details: "`inventory.commit` is enabled, so an automatic edit would commit those changes too.",
    fix: `Commit or stash the changes to ${dirtyFile.path} first.`,
  };
  return new Refusal("inventory-uncommitted", explanation, { about: dirtyFile.path });
}

function describeEarlierEdit({ out: removedNames, back }: EditedHosts, change: Change): string {
  const restoredNames = back.filter((name) => !newMasters(change).includes(name));
  const identities = leavingIdentities(withRetiredAsLeaving(change)).filter(({ name }) => removedNames.includes(name));
  return [
    ...(removedNames.length === 0 ? [] : [describeGroupRemoval(identities)]),
    ...(restoredNames.length === 0 ? [] : [describeRestore(restoredNames)]),
    ...back.filter((name) => !restoredNames.includes(name)).map((name) => `add the new master ${name}`),
  ].join("; ");
}

function commitSubject(edits: readonly EditedHosts[], change: Change): string {
  const removedNames = [...new Set(edits.flatMap((edit) => edit.out))];
  const back = groupBy([...new Set(edits.flatMap((edit) => edit.back))], (name) =>
    newMasters(change).includes(name) ? "added" : "restored",
  );
  const describeHosts = (names: readonly string[], what: string): string[] =>
    names.length === 0 ? [] : [`${truncatedList(names, maxNamesInTitle)} ${what}`];
  const outcome = removedNames.every((name) => staysAs(name, change, "master")) ? "removed from etcd" : "retired";
  return [[outcome, removedNames] as const, ...back].flatMap(([what, names]) => describeHosts(names, what)).join("; ");
}

/** Plans one commit for each git work tree. */
export function commitSteps(
  inventory: InventoryFacts,
  edits: readonly PlannedEdit[],
  pendingEdits: UncommittedEdits,
  change: Change,
): Step[] {
  if (!change.settings.inventory.commit) return [];
  const earlierEdits = [...pendingEdits].map(([path, hosts]) => ({
    ...hosts,
    path,
    description: describeEarlierEdit(hosts, change),
  }));
  const allEdits = [...earlierEdits, ...edits];
  const trackedFiles = editableFiles(inventory).filter(
    ({ path, git }) => allEdits.some((edit) => edit.path === path) && git !== undefined && git.state !== "untracked",
  );
  return [...groupBy(trackedFiles, ({ git }) => git?.top ?? "")].map(([workTree, files]): Step => {
    const editsToCommit = files.flatMap(({ path }) => allEdits.filter((edit) => edit.path === path));
    const body = editsToCommit.map(({ path, description }) => `- ${path}: ${description}`).join("\n");
    const paths = files.map(({ path, real = path }) => real);
    // If git refuses (because of a hook, or a missing author), the edit is kept and the next run retries the commit.
    return {
      do: "commit-inventory",
      host: "this machine",
      apart: true,
      commit: {
        top: workTree,
        paths,
        message: `openshift-masters: ${commitSubject(editsToCommit, change)}\n\n${body}\n`,
      },
      title: `commit ${paths.join(", ")} to the git repository ${workTree}`,
    };
  });
}
