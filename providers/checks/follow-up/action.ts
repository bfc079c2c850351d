/** Defines the manual follow-up actions that remain after retirements. */
import { groupBy } from "../../formats/collections.ts";
import { disarm } from "../../formats/text/invocation.ts";

/** The kinds of action, in the recommended order. A retirement counts as complete when only `wipe-disk` is left. */
const actionKinds = [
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
  /** An instruction, such as "Finish the retirement". It does not include host names. */
  readonly title: string;
  /** The retired hosts that the action concerns. */
  readonly retired: readonly string[];
  /** The hosts on which to perform the action. Empty if it applies to the cluster or the stack. */
  readonly on: readonly string[];
  readonly details: readonly string[];
  /** Commands to run as root on each host in `on`, or in the project directory if `on` is empty. */
  readonly commands: readonly string[];
}

export const newAction = (
  kind: FollowUpAction["kind"],
  title: string,
  fields: Partial<Omit<FollowUpAction, "kind" | "title">>,
): FollowUpAction => ({ kind, title, retired: [], on: [], details: [], commands: [], ...fields });

const distinctValues = (lists: readonly (readonly string[])[]): string[] => [...new Set(lists.flat())];

export function groupActions(actions: readonly FollowUpAction[]): FollowUpAction[] {
  const groups = groupBy(actions, ({ kind, title, commands }) => JSON.stringify([kind, title, commands]));
  return [...groups.values()]
    .map((group) => ({
      ...group[0],
      retired: distinctValues(group.map(({ retired }) => retired)),
      on: distinctValues(group.map(({ on }) => on)),
      details: distinctValues(group.map(({ details }) => details)),
      commands: group[0].commands.map(disarm),
    }))
    .toSorted((a, b) => actionKinds.indexOf(a.kind) - actionKinds.indexOf(b.kind));
}
