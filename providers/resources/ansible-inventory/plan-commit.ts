/** Plans the commits for `inventory.commit`: of this run's edits, and of those that an earlier run left open. */
import { leavingIdentities, mostInTitle, takingOut } from "../../actions/inventory/leaving.ts";
import { type InventoryFacts, editableFiles } from "../../cluster/inventory/facts.ts";
import { staysAs } from "../../engine/model/change-hosts.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change } from "../../engine/model/world.ts";
import { groupBy } from "../../formats/collections.ts";
import type { NamedText } from "../../formats/inventory/files.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { type EditedHosts, type OwnChanges, withEarlierLeaving } from "./own-changes.ts";
import { puttingBack } from "./returning.ts";

/** The new text of a file. */
export interface PlannedEdit extends NamedText, EditedHosts {
  /** What it does, in words. */
  readonly doing: string;
}

/** @returns a refusal for a file that is to be edited and has changes that are not ours */
export function uncommittedRefusal(
  inventory: InventoryFacts,
  edits: readonly PlannedEdit[],
  ownChanges: OwnChanges,
  change: Change,
): Refusal | undefined {
  if (!change.settings.inventory.commit) return undefined;
  const dirty = editableFiles(inventory).find(
    ({ path, git }) => git?.state === "changed" && !ownChanges.has(path) && edits.some((edit) => edit.path === path),
  );
  return dirty === undefined
    ? undefined
    : new Refusal(
        "inventory-uncommitted",
        `${dirty.path} has changes that are not committed, and inventory.commit would commit them too: commit or stash them first`,
        { about: dirty.path },
      );
}

function describeEarlierEdit({ out, back }: EditedHosts, change: Change): string {
  const leaving = leavingIdentities(withEarlierLeaving(change)).filter(({ name }) => out.includes(name));
  return [...(out.length === 0 ? [] : [takingOut(leaving)]), ...(back.length === 0 ? [] : [puttingBack(back)])].join(
    "; ",
  );
}

/** `a retired; b put back`. */
function commitSubject(edits: readonly EditedHosts[], change: Change): string {
  const out = [...new Set(edits.flatMap((edit) => edit.out))];
  const back = [...new Set(edits.flatMap((edit) => edit.back))];
  const part = (names: readonly string[], what: string): string[] =>
    names.length === 0 ? [] : [`${truncatedList(names, mostInTitle)} ${what}`];
  const left = out.every((name) => staysAs(name, change, "master")) ? "out of etcd" : "retired";
  return [...part(out, left), ...part(back, "put back")].join("; ");
}

/** One commit for each work tree. */
export function commitSteps(
  inventory: InventoryFacts,
  edits: readonly PlannedEdit[],
  ownChanges: OwnChanges,
  change: Change,
): Step[] {
  if (!change.settings.inventory.commit) return [];
  const earlier = [...ownChanges].map(([path, hosts]) => ({
    ...hosts,
    path,
    doing: describeEarlierEdit(hosts, change),
  }));
  const all = [...earlier, ...edits];
  const tracked = editableFiles(inventory).filter(
    ({ path, git }) => all.some((edit) => edit.path === path) && git !== undefined && git.state !== "untracked",
  );
  return [...groupBy(tracked, ({ git }) => git?.top ?? "")].map(([top, files]): Step => {
    const committed = files.flatMap(({ path }) => all.filter((edit) => edit.path === path));
    const body = committed.map(({ path, doing }) => `- ${path}: ${doing}`).join("\n");
    const paths = files.map(({ path, real = path }) => real);
    // git may refuse (a hook, no author): the edit stands, and the next run tries again
    return {
      do: "commit-inventory",
      host: "this machine",
      apart: true,
      commit: { top, paths, message: `openshift-masters: ${commitSubject(committed, change)}\n\n${body}\n` },
      title: `${top}: commit ${paths.join(", ")}`,
    };
  });
}
