/**
 * The answer of a step was lost: the hosts are asked what became of it. What they show done is done; what they show undone is never repeated in the same run.
 */
import { stepActions } from "../chain.ts";
import type { StepAction, StepContext } from "../change/apply-context.ts";
import { isStillDue } from "../change/read-back.ts";
import { stepLabel } from "../change/show.ts";
import type { Step, Steps } from "../change/step.ts";
import type { Change, World } from "../change/world.ts";
import { unknownOutcomes } from "../remote/host/errors.ts";
import { waitSeconds } from "../remote/machine/clock.ts";
import { requireEngine } from "../remote/machine/engine.ts";
import { messageOf } from "../text/refusal.ts";
import { type PlannedSteps, type StepProgress, carryOutSteps } from "./apply-carry-out.ts";

/** Seconds between two looks. */
const interval = 2;

/** What was seen, and what is still to be done by it. */
export interface FreshPlan {
  readonly world: World;
  readonly change: Change;
  readonly due: readonly Step[];
}

const actionOf = (step: Step): StepAction<keyof Steps> => stepActions[step.do] as StepAction<keyof Steps>;

/** Why the hosts do not show that the step was done; undefined: they do. */
export const reasonUndone = (step: Step, { world, change, due }: FreshPlan): string | undefined =>
  isStillDue(step, due) ? "the hosts show it undone" : actionOf(step).unproved?.(step, world, change);

/** Seconds that what a host was told may take to show: what was cut off here may go on over there. */
function patienceFor(step: Step, lost: unknown): number {
  // of a load balancer, nothing was told to the master itself, or it has been done
  const isOwn = unknownOutcomes(lost).some(({ host }) => host === step.host);
  return (isOwn ? actionOf(step).patience : undefined) ?? 10;
}

/**
 * Looks until the hosts show the steps done, for as long as they may take.
 * @param open steps that were begun and have no end
 * @param look asks the hosts, and plans anew
 * @returns the steps that are left
 * @throws Error with the step, what it failed with (host and elapsed time), and what was read back
 */
export async function readStepsBack(
  open: readonly Step[],
  lost: unknown,
  look: () => Promise<FreshPlan>,
  say: (text: string) => void,
): Promise<readonly Step[]> {
  const end = Date.now() + Math.max(...open.map((step) => patienceFor(step, lost))) * 1000;
  say(
    `the answer was lost (${messageOf(lost)}); reading back what the hosts show of: ${open.map(stepLabel).join("; ")}`,
  );
  for (;;) {
    await requireEngine();
    const { wrong, due } = await lookForUndone(open, look);
    if (wrong.length === 0) {
      say("the answer was lost; the hosts show it done");
      return due;
    }
    if (Date.now() >= end)
      throw new Error(
        `${messageOf(lost)}\nread back: ${wrong.join("; ")}; it is not repeated in this run: the next \`pulumi up\` looks again, and does what is still due`,
        { cause: lost },
      );
    await waitSeconds(interval);
  }
}

/**
 * Carries an order out. Where an answer is lost, it is read back what became of the step.
 * @param look undefined: what the steps do does not follow from what the hosts show
 * @returns what is left to do then; undefined: it went to its end
 */
export async function carryOutOrReadBack(
  context: StepContext,
  order: PlannedSteps,
  so: StepProgress,
  look: (() => Promise<FreshPlan>) | undefined,
): Promise<readonly Step[] | undefined> {
  try {
    await carryOutSteps(context, order, so);
    return undefined;
  } catch (error) {
    const open = order.steps.filter((step) => step.apart !== true && so.begun.has(step) && !so.done.has(step));
    if (look === undefined || unknownOutcomes(error).length === 0 || open.length === 0) throw error;
    const left = await readStepsBack(open, error, look, context.say);
    for (const step of open) {
      so.done.add(step);
      context.session.record.readBack(order.resource, step);
      order.note(step, "not known: its answer was lost");
    }
    return left;
  }
}

async function lookForUndone(
  open: readonly Step[],
  look: () => Promise<FreshPlan>,
): Promise<{ wrong: string[]; due: readonly Step[] }> {
  try {
    const seen = await look();
    const wrong = open.flatMap((step) => {
      const why = reasonUndone(step, seen);
      return why === undefined ? [] : [`${stepLabel(step)}: ${why}`];
    });
    return { wrong, due: seen.due };
  } catch (error) {
    return { wrong: [messageOf(error)], due: [] };
  }
}
