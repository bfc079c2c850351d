/** After a lost answer the hosts are asked whether the step is done. If not, this run never repeats it. */
import { messageOf } from "../../formats/text/refusal.ts";
import { unknownOutcomes } from "../../remote/host/errors.ts";
import { requireEngine } from "../../remote/machine/engine.ts";
import { isStillDue } from "../model/read-back.ts";
import type { Step } from "../model/step.ts";
import type { Change, World } from "../model/world.ts";
import { stepLabel } from "../pages/steps.ts";
import { type PlannedSteps, type StepProgress, carryOutSteps } from "./apply-steps.ts";
import { type Chain, type StepContext, actionOf } from "./session.ts";

/** Seconds between two looks. */
const interval = 2;

/** Fresh facts, and the steps that are due according to them. */
export interface FreshPlan {
  readonly world: World;
  readonly change: Change;
  readonly due: readonly Step[];
}

/** Why the hosts do not show that the step was done; undefined: they do. */
export const reasonUndone = (step: Step, { world, change, due }: FreshPlan, chain: Chain): string | undefined =>
  isStillDue(step, due) ? "the hosts show it undone" : actionOf(step, chain).whyUnverified?.(step, world, change);

/** Seconds to wait for a step's effect: a command that was cut off here may go on running on the host. */
function patienceFor(step: Step, lost: unknown, chain: Chain): number {
  // if a load balancer's answer was lost, no command is under way on the master itself
  const isOwn = unknownOutcomes(lost).some(({ host }) => host === step.host);
  return (isOwn ? actionOf(step, chain).settleSeconds : undefined) ?? 10;
}

/**
 * Looks until the hosts show the steps done, for as long as they may take.
 * @param open steps that were begun and have no end
 * @param look asks the hosts, and plans anew
 * @returns the steps that are left
 * @throws Error with the step, what it failed with (host and elapsed time), and what was read back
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
 * Carries out a plan, and reads a step back if its answer is lost.
 * @param look undefined for steps whose effect the hosts do not show
 * @returns the steps that are left after reading back; undefined when the plan ran to its end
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
