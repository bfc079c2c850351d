/** Decides which newly declared masters must be added to the pools or host lists that their scale-up missed. */
import { type DecisionInput, settleOperation } from "../../engine/ledger/decision.ts";
import {
  type Operation,
  type Operations,
  isUnfinished,
  mayHaveFinished,
  newOperation,
} from "../../engine/ledger/ledger.ts";
import { withAdopted, withLeaving, withRejoining, withReturning } from "../../engine/model/change-edits.ts";
import { clusterPlanners } from "../../engine/model/resource-plans.ts";
import type { Step } from "../../engine/model/step.ts";
import { mapValues } from "../../formats/collections.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";

/** Checks whether adopting the master needs a step that `isRelevant` accepts. Returns true if planning is refused. */
export function needsAdoptionStep(
  name: string,
  { world, change, plans }: DecisionInput,
  isRelevant: (step: Step) => boolean,
): boolean {
  const adoptionChange = withAdopted(withRejoining(withLeaving(withReturning(change, {}), {}), []), [name]);
  return clusterPlanners(change, plans).some(
    (plan) => undefinedIfRefused(() => plan(world, adoptionChange))?.some(isRelevant) ?? true,
  );
}

/** Decides which masters to adopt. Returning masters are skipped, and so is the first run, which changes nothing. */
export function decideAdoptions(input: DecisionInput, returns: Operations<"master">): Operations<"master"> {
  const { ledger, change, isFirstRun, newId } = input;
  return mapValues(change.settings.masters, ({ address }, name): Operation<"master"> | undefined => {
    if (isFirstRun || name in returns) return undefined;
    const { lines, operations: { master: lastOperation } = {} } = ledger.hosts[name] ?? {};
    const resumeOrFinish = (adoption: Operation<"master">, isRelevant: (step: Step) => boolean): Operation<"master"> =>
      needsAdoptionStep(name, input, isRelevant) ? { ...adoption, state: "open" } : settleOperation(adoption, input);
    // Adopt only if a list lacks the master. A disabled haproxy server or a postponed restart may be intentional.
    if (lines?.master === undefined)
      return resumeOrFinish(
        newOperation("adoption", newId("master", name), address),
        (step) => step.do === "edit" || step.do === "balance",
      );
    if (lastOperation === undefined || !isUnfinished(lastOperation)) return lastOperation;
    return resumeOrFinish(lastOperation, (step) => step.do !== "put-back" || !mayHaveFinished(lastOperation));
  });
}
