/** One thing that is left to do after retirements. */
import { groupBy } from "../../formats/collections.ts";

/** In the order in which they are best done. Only the last may be left when a retirement counts as complete. */
export const actionKinds = [
  "finish-retirement",
  "check-again",
  "restart-apis",
  "move-data",
  "remove-references",
  "destroy-credentials",
  "review-credentials",
  "wipe-disk",
] as const;

export interface FollowUpAction {
  readonly kind: (typeof actionKinds)[number];
  /** An imperative, without the hosts. */
  readonly title: string;
  /** The retired hosts that it is about. */
  readonly retired: readonly string[];
  /** The hosts on which it is done; empty for the cluster or the stack. */
  readonly on: readonly string[];
  readonly details: readonly string[];
  /** To be pasted as root on each of those hosts, or without hosts in the project's folder. */
  readonly commands: readonly string[];
}

export const newAction = (
  kind: FollowUpAction["kind"],
  title: string,
  fields: Partial<Omit<FollowUpAction, "kind" | "title">>,
): FollowUpAction => ({ kind, title, retired: [], on: [], details: [], commands: [], ...fields });

const union = (lists: readonly (readonly string[])[]): string[] => [...new Set(lists.flat())];

/** Actions with the same title and commands become one, for all their hosts. */
export function groupActions(actions: readonly FollowUpAction[]): FollowUpAction[] {
  const groups = groupBy(actions, ({ kind, title, commands }) => JSON.stringify([kind, title, commands]));
  return [...groups.values()]
    .map((same) => ({
      ...same[0],
      retired: union(same.map(({ retired }) => retired)),
      on: union(same.map(({ on }) => on)),
      details: union(same.map(({ details }) => details)),
    }))
    .toSorted((a, b) => actionKinds.indexOf(a.kind) - actionKinds.indexOf(b.kind));
}
