/** If a command's response is lost, checks on the hosts whether its step took effect. The step is not retried. */
import { messageOf } from "../../formats/text/refusal.ts";
import { unknownOutcomes } from "../../remote/host/errors.ts";
import { requireEngine } from "../../remote/machine/engine.ts";
import { isStillDue } from "../model/read-back.ts";
import type { Step } from "../model/step.ts";
import type { Change, World } from "../model/world.ts";
import { stepLabel } from "../pages/steps.ts";
import { type PlannedSteps, type StepProgress, carryOutSteps } from "./apply-steps.ts";
import { type Chain, type StepContext, actionOf } from "./session.ts";

const interval = 2;

export interface FreshPlan {
  readonly world: World;
  readonly change: Change;
  readonly due: readonly Step[];
}

/** Returns the reason why the step does not count as done, or undefined if it does. */
export const reasonUndone = (step: Step, { world, change, due }: FreshPlan, chain: Chain): string | undefined =>
  isStillDue(step, due) ? "the hosts show it undone" : actionOf(step, chain).whyUnverified?.(step, world, change);

/** Returns how long to wait for a step's effect. A command may keep running after its connection is lost. */
function patienceFor(step: Step, lost: unknown, chain: Chain): number {
  // If the lost response was a load balancer's, no command is running on the master itself.
  const isOwn = unknownOutcomes(lost).some(({ host }) => host === step.host);
  return (isOwn ? actionOf(step, chain).settleSeconds : undefined) ?? 10;
}

/**
 * Polls the hosts until the `open` (started but unfinished) steps have taken effect, and returns the remaining steps.
 * @throws Error after the time limit, with the original failure and what the hosts show
 */
async function readStepsBack(
  open: readonly Step[],
  lost: unknown,
  look: () => Promise<FreshPlan>,
  { session, say }: StepContext,
): Promise<readonly Step[]> {
  const { clock } = session.driver;
  const end = clock.now() + Math.max(...open.map((step) => patienceFor(step, lost, session.chain))) * 1000;
  say(
    `the answer was lost (${messageOf(lost)}); reading back what the hosts show of: ${open.map(stepLabel).join("; ")}`,
  );
  for (;;) {
    await requireEngine();
    const { wrong, due } = await lookForUndone(open, look, session.chain);
    if (wrong.length === 0) {
      say("the answer was lost; the hosts show it done");
      return due;
    }
    if (clock.now() >= end)
      throw new Error(
        `${messageOf(lost)}\nread back: ${wrong.join("; ")}; it is not repeated in this run: the next \`pulumi up\` looks again, and does what is still due`,
        { cause: lost },
      );
    await clock.sleep(interval);
  }
}

/**
 * Runs a plan, and checks a step's effect if its response is lost.
 * @param replan undefined for steps whose effect cannot be seen on the hosts
 * @returns the remaining steps after such a check, or undefined if the plan ran to completion
 */
export async function carryOutOrReadBack(
  context: StepContext,
  plan: PlannedSteps,
  progress: StepProgress,
  look: (() => Promise<FreshPlan>) | undefined,
): Promise<readonly Step[] | undefined> {
  try {
    await carryOutSteps(context, plan, progress);
    return undefined;
  } catch (error) {
    const open = plan.steps.filter(
      (step) => step.apart !== true && progress.begun.has(step) && !progress.done.has(step),
    );
    if (look === undefined || unknownOutcomes(error).length === 0 || open.length === 0) throw error;
    const left = await readStepsBack(open, error, look, context);
    for (const step of open) {
      progress.done.add(step);
      context.session.record.readBack(plan.resource, step);
      plan.note(step, "not known: its answer was lost");
    }
    return left;
  }
}

async function lookForUndone(
  open: readonly Step[],
  look: () => Promise<FreshPlan>,
  chain: Chain,
): Promise<{ wrong: string[]; due: readonly Step[] }> {
  try {
    const fresh = await look();
    const wrong = open.flatMap((step) => {
      const why = reasonUndone(step, fresh, chain);
      return why === undefined ? [] : [`${stepLabel(step)}: ${why}`];
    });
    return { wrong, due: fresh.due };
  } catch (error) {
    return { wrong: [messageOf(error)], due: [] };
  }
}
