/** Decides which newly declared masters must be added to the pools or host lists that their scale-up missed. */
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

/** Checks whether adopting the master needs a matching step. A plan that cannot be computed counts as needing one. */
export function needsAdoptionStep(
  name: string,
  world: World,
  change: Change,
  isRelevant: (step: Step) => boolean,
): boolean {
  const onlyThisHost = withAdopted(withRejoining(withLeaving(withReturning(change, {}), {}), []), [name]);
  return clusterPlans(change).some(
    (plan) => undefinedIfRefused(() => plan(world, onlyThisHost))?.some(isRelevant) ?? true,
  );
}

/** Skips the masters in `returns`, and the first run: adopting a whole cluster changes nothing and needs no operation. */
export function decideAdoptions(input: DecisionInput, returns: Operations<"master">): Operations<"master"> {
  const { ledger, world, change, isFirstRun, newId } = input;
  return mapValues(change.settings.masters, ({ address }, name): Operation<"master"> | undefined => {
    if (isFirstRun || name in returns) return undefined;
    const { lines, operations: { master: last } = {} } = ledger.hosts[name] ?? {};
    const advance = (adoption: Operation<"master">, isRelevant: (step: Step) => boolean): Operation<"master"> =>
      needsAdoptionStep(name, world, change, isRelevant)
        ? { ...adoption, state: "open" }
        : settleOperation(adoption, input);
    // Only edits count. A disabled server, or a restart that was already pending, may be an administrator's change.
    if (lines?.master === undefined)
      return advance(
        { id: newId("master", name), address, roles: masterRoles, state: "open", direction: "in", source: "scale-up" },
        (step) => step.do === "edit" || step.do === "balance",
      );
    if (last === undefined || !isUnfinished(last)) return last;
    return advance(last, (step) => step.do !== "put-back" || !forbidsStarts(last));
  });
}
