/** If a command's response is lost, checks on the hosts whether its step took effect. The step is not retried. */
import { ExplainedError, messageOf } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { unknownOutcomeErrors } from "../../remote/host/errors.ts";
import { requireEngineAlive } from "../../remote/machine/engine.ts";
import { capitalizeReason } from "../model/check-result.ts";
import { isStillDue } from "../model/read-back.ts";
import type { Step } from "../model/step.ts";
import type { Observation } from "../model/world.ts";
import { stepLabel } from "../pages/steps.ts";
import { type PlannedSteps, type StepProgress, applyPlannedSteps } from "./apply-steps.ts";
import { type Chain, type StepContext, actionOf } from "./session.ts";

const pollSeconds = 2;

export interface FreshPlan extends Observation {
  readonly due: readonly Step[];
}

export const reasonNotDone = (step: Step, { world, change, due }: FreshPlan, chain: Chain): string | undefined =>
  isStillDue(step, due) ? "the step has not taken effect" : actionOf(step, chain).whyUnverified?.(step, world, change);

/** Returns how long to wait for a step's effect, because a command may keep running after its connection is lost. */
function settleSecondsOf(step: Step, error: unknown, chain: Chain): number {
  // If the lost response came from another host, such as a load balancer, nothing is still running on `step.host`.
  const isFromStepHost = unknownOutcomeErrors(error).some(({ host }) => host === step.host);
  return (isFromStepHost ? actionOf(step, chain).settleSeconds : undefined) ?? 10;
}

/**
 * Polls the hosts until the started but unfinished steps have taken effect, and returns the remaining steps.
 * @throws ExplainedError after the time limit, with the original failure and what the hosts show
 */
async function awaitStepEffects(
  startedSteps: readonly Step[],
  error: unknown,
  replan: () => Promise<FreshPlan>,
  { session, log }: StepContext,
): Promise<readonly Step[]> {
  const { clock } = session.driver;
  const deadline =
    clock.now() + Math.max(...startedSteps.map((step) => settleSecondsOf(step, error, session.chain))) * 1000;
  log(
    `got no result from a command; checking whether the step took effect (${startedSteps.map(stepLabel).join("; ")}). Cause: ${messageOf(error)}`,
  );
  for (;;) {
    await requireEngineAlive();
    const { problems, due } = await checkStepEffects(startedSteps, replan, session.chain);
    if (problems.length === 0) {
      log("verified that the step took effect, although its command returned no result");
      return due;
    }
    if (clock.now() >= deadline)
      throw new ExplainedError(
        {
          summary: "Could not confirm that a step was completed.",
          details: [
            "A command returned no result. A later check of the hosts found:",
            ...problems.map((problem) => `- ${problem}`),
            `Cause: ${messageOf(error)}`,
          ],
          fix: `Run \`${pulumiCli("up")}\` again. The new run checks the hosts, and repeats the step only if it is still needed.`,
        },
        { cause: error },
      );
    await clock.sleep(pollSeconds);
  }
}

/**
 * Runs a plan, and checks a step's effect if its response is lost.
 * @param replan undefined for steps whose effect cannot be seen on the hosts
 * @returns the remaining steps after such a check, or undefined if the plan ran to completion
 */
export async function applyPlanWithReadBack(
  context: StepContext,
  plan: PlannedSteps,
  progress: StepProgress,
  replan: (() => Promise<FreshPlan>) | undefined,
): Promise<readonly Step[] | undefined> {
  try {
    await applyPlannedSteps(context, plan, progress);
    return undefined;
  } catch (error) {
    const startedSteps = plan.steps.filter(
      (step) => step.apart !== true && progress.startTimes.has(step) && !progress.doneSteps.has(step),
    );
    if (replan === undefined || unknownOutcomeErrors(error).length === 0 || startedSteps.length === 0) throw error;
    const remainingSteps = await awaitStepEffects(startedSteps, error, replan, context);
    for (const step of startedSteps) {
      progress.doneSteps.add(step);
      context.session.record.readBack(plan.resource, step);
      plan.note(step, "an unknown time (the response was lost, but a later check showed that the step is done)");
    }
    return remainingSteps;
  }
}

async function checkStepEffects(
  startedSteps: readonly Step[],
  replan: () => Promise<FreshPlan>,
  chain: Chain,
): Promise<{ problems: string[]; due: readonly Step[] }> {
  try {
    const freshPlan = await replan();
    const problems = startedSteps.flatMap((step) => {
      const reason = reasonNotDone(step, freshPlan, chain);
      return reason === undefined
        ? []
        : [`${capitalizeReason(reason).replace(/\.$/, "")}. The step was "${step.title}", on ${step.host}.`];
    });
    return { problems, due: freshPlan.due };
  } catch (error) {
    return { problems: [messageOf(error)], due: [] };
  }
}
