/** Checks what a step needs on fresh facts just before the step, for any driver. */
import { explanationText } from "../../formats/text/explained-error.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { requireEngineAlive } from "../../remote/machine/engine.ts";
import type { Need, RecheckedNeed } from "../model/need.ts";
import type { Step } from "../model/step.ts";
import { type Chain, type NeedRule, type StepContext, actionOf } from "./session.ts";
import { requireChangeAllowed } from "./step-context.ts";

export const backoffSeconds = (attempt: number): number => Math.min(2 ** attempt, 16);

export const needsBeforeStep = (step: Step, chain: Chain): Need<RecheckedNeed>[] =>
  (actionOf(step, chain).needs?.(step) ?? []).filter((need): need is Need<RecheckedNeed> => need.is in chain.needRules);

/** Waits until all needs are met together. A step calls this again before each retry. @throws Refusal if they are not */
export async function awaitNeeds(context: StepContext, step: Step): Promise<void> {
  const { session } = context;
  const { whenRefused } = actionOf(step, session.chain);
  const { clock } = session.driver;
  const unmetSince = new Map<string, number>();
  for (let attempt = 0; ; attempt += 1) {
    const unmet = await firstUnmet(context, needsBeforeStep(step, session.chain));
    if (unmet === undefined) return requireChangeAllowed(context);
    const { key, code, reasons, waitSeconds = 0 } = unmet;
    const startedAt = unmetSince.get(key) ?? clock.now();
    unmetSince.set(key, startedAt);
    const secondsLeft = waitSeconds - (clock.now() - startedAt) / 1000;
    const outcome = whenRefused?.(step) ?? `The step on ${step.host} was not started`;
    if (secondsLeft <= 0) throw Refusal.ofAll(code, reasons, `${outcome}, because a safety check failed.`);
    const problems = reasons.map(({ explanation }) => explanationText({ ...explanation, fix: undefined }));
    context.log(`waiting up to ${Math.ceil(secondsLeft)} s for this problem to clear: ${problems.join(" ")}`, "wait");
    await clock.sleep(Math.min(backoffSeconds(attempt), secondsLeft));
    session.interruption.throwIfCancelled();
    await requireEngineAlive();
  }
}

/** Checks all needs at the same time, so that no answer is much older than another. */
async function firstUnmet(context: StepContext, needs: readonly Need<RecheckedNeed>[]) {
  const ruleOf = ({ is }: Need<RecheckedNeed>) => context.session.chain.needRules[is] as NeedRule<RecheckedNeed>;
  for (const need of needs) context.session.forget(ruleOf(need).facts, "balancer" in need ? need.balancer : need.host);
  const checks = needs.map((need) => ({ need, pendingVerdict: ruleOf(need).check(context, need) }));
  // A check may throw because an earlier need is not met, so the results count in the order of the needs.
  await Promise.allSettled(checks.map(({ pendingVerdict }) => pendingVerdict));
  for (const { need, pendingVerdict } of checks) {
    const verdict = await pendingVerdict;
    if (verdict.reasons.length > 0) return { ...verdict, key: JSON.stringify(need), code: ruleOf(need).code };
  }
  return undefined;
}
