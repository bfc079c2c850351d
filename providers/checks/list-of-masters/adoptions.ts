/** Which newly declared masters are completed by this change: their scale-up has left them out of pools or lists. */
import { type DecisionInput, settleOperation } from "../../engine/ledger/decision.ts";
import {
  type Operation,
  type Operations,
  isUnfinished,
  masterRoles,
  forbidsStarts,
} from "../../engine/ledger/ledger.ts";
import { withAdopted, withLeaving, withRejoining, withReturning } from "../../engine/model/change-edits.ts";
import { clusterPlans } from "../../engine/model/planner.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { mapValues } from "../../formats/collections.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";

/** Would completing the master take such a step? Doubt counts as yes. */
export function lacksCompletion(name: string, world: World, change: Change, counts: (step: Step) => boolean): boolean {
  const alone = withAdopted(withRejoining(withLeaving(withReturning(change, {}), {}), []), [name]);
  return clusterPlans(change).some((plan) => undefinedIfRefused(() => plan(world, alone))?.some(counts) ?? true);
}

/**
 * Adopting a whole cluster changes nothing, and is not an operation.
 * @param returns the masters that come back instead
 */
export function decideAdoptions(situation: DecisionInput, returns: Operations<"master">): Operations<"master"> {
  const { ledger, world, change, isFirstRun, newId } = situation;
  return mapValues(change.settings.masters, ({ address }, name): Operation<"master"> | undefined => {
    if (isFirstRun || name in returns) return undefined;
    const { lines, operations: { master: last } = {} } = ledger.hosts[name] ?? {};
    const advance = (adoption: Operation<"master">, counts: (step: Step) => boolean): Operation<"master"> =>
      lacksCompletion(name, world, change, counts)
        ? { ...adoption, state: "open" }
        : settleOperation(adoption, situation);
    // a disabled server may be an administrator's doing, and so may a restart that is due before any edit of ours
    if (lines?.master === undefined)
      return advance(
        { id: newId("master", name), address, roles: masterRoles, state: "open", direction: "in", source: "scale-up" },
        (step) => step.do === "edit" || step.do === "balance",
      );
    if (last === undefined || !isUnfinished(last)) return last;
    return advance(last, (step) => step.do !== "put-back" || !forbidsStarts(last));
  });
}
