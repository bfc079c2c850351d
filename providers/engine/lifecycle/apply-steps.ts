/** Carries out a plan, stage by stage, and reports its progress. */
import { Refusal, messageOf } from "../../formats/text/refusal.ts";
import { runWithFaults } from "../../remote/fault-injection/inject.ts";
import { FatalHostError } from "../../remote/host/errors.ts";
import { runConcurrently } from "../../remote/machine/concurrently.ts";
import { withTiming } from "../../remote/machine/timings.ts";
import type { StepPlace } from "../../remote/record/run-record.ts";
import { mastersOutOfPools } from "../model/pools.ts";
import { type ScheduleStage, scheduleOf } from "../model/schedule.ts";
import type { Step } from "../model/step.ts";
import type { Change } from "../model/world.ts";
import { standingNow } from "../pages/cluster-status.ts";
import { stepLabel } from "../pages/steps.ts";
import { Interrupted } from "./interruption.ts";
import type { StepRecord } from "./resource-definition.ts";
import { type Session, type StepContext, actionOf } from "./session.ts";
import { requireChangeAllowed } from "./step-context.ts";

/** Updated while the plan runs, so that whoever catches a failure knows how far it came. */
export interface StepProgress {
  /** Step → `Date.now()` at its start. A step that is begun and not done may have had any part of its effect. */
  readonly begun: Map<Step, number>;
  readonly done: Set<Step>;
  readonly records: StepRecord[];
  /** Hosts that were left behind, with the reason. */
  readonly left: Map<string, string>;
}

export interface PlannedSteps {
  /** The resource's type. */
  readonly resource: string;
  readonly steps: readonly Step[];
  /** Why a due step may not be done; asked for all steps before the first begins. */
  readonly refused: (step: Step) => Refusal | undefined;
  /** Tells which step begins: `2/3 master-0: …`, or how many hosts are done. */
  readonly begin: (text: string, step?: Step) => void;
  /** A step was proved. */
  readonly note: (step: Step, took: string) => void;
}

export const isSkipped = (step: Step, { left }: StepProgress): boolean => step.needsAllHosts === true && left.size > 0;

/** @throws Refusal before anything is touched, or the failure of a step; no other step is running by then */
export async function carryOutSteps(context: StepContext, plan: PlannedSteps, progress: StepProgress): Promise<void> {
  for (const step of plan.steps) {
    const refusal = plan.refused(step);
    if (refusal === undefined) continue;
    if (step.apart !== true) throw refusal;
    progress.left.set(step.host, refusal.message);
  }
  const stages = scheduleOf(plan.steps, context.change.settings.flannel.atOnce);
  const lastWave = stages.findLast(({ chains }) => chains[0]?.[0]?.wave !== undefined);
  const blocked = new Map<string, string>();
  for (const stage of stages) {
    if (stage.chains.flat().every((step) => isSkipped(step, progress))) continue;
    if (stage.apart) await carryOutApart(context, plan, progress, stage);
    else
      await runConcurrently(stage.chains, stage.atOnce, async (chain) => {
        const wave = chain[0]?.wave;
        try {
          for (const step of chain) await carryOutStepAloud(context, plan, progress, step);
        } catch (error) {
          if (wave === undefined) throw error;
          await requireHostAtFault(context, error);
          blocked.set(wave.node, messageOf(error));
        }
      });
    if (stage === lastWave && blocked.size > 0)
      throw new Error(await context.session.chain.endBlockedDrains(context, plan.steps, blocked));
  }
}

/** @throws what keeps the run from going on with other hosts */
async function requireHostAtFault(context: StepContext, error: unknown): Promise<void> {
  // pulumi is gone, or the lock, or the record: that is no fault of the host
  await requireChangeAllowed(context);
  context.session.record.require();
  if (error instanceof FatalHostError || error instanceof Interrupted) throw error;
}

/** Carries out one step, and reports its start and end. */
async function carryOutStepAloud(
  context: StepContext,
  plan: PlannedSteps,
  progress: StepProgress,
  step: Step,
): Promise<void> {
  const which = `${plan.steps.indexOf(step) + 1}/${plan.steps.length}`;
  plan.begin(`${which} ${stepLabel(step)} …`, step);
  const say = (text: string) => context.say(`     ${text}`);
  const took = await carryOutStep({ ...context, say }, plan, progress, step);
  context.say(`${which} done in ${took}`);
}

/** @returns how long it took */
async function carryOutStep(
  context: StepContext,
  { resource, steps, note }: PlannedSteps,
  progress: StepProgress,
  step: Step,
): Promise<string> {
  context.session.interruption.require();
  const started = Date.now();
  const point = { resource, number: steps.indexOf(step) + 1, does: step.do, host: step.host };
  const place = { resource, number: point.number, of: steps.length };
  const cut = () => context.session.connections.cut(step.host);
  progress.begun.set(step, started);
  const remembered = await withTiming("step", step.do, () =>
    runWithFaults(point, () => applyStep(context, step, place), cut),
  );
  if (remembered !== undefined) progress.records.push({ step, record: remembered });
  const took = `${((Date.now() - started) / 1000).toFixed(1)} s`;
  note(step, took);
  progress.done.add(step);
  return took;
}

/** Works on several hosts at once. One that fails is left behind, unless its failure may hit the next one too. */
async function carryOutApart(
  context: StepContext,
  plan: PlannedSteps,
  progress: StepProgress,
  { chains, atOnce }: ScheduleStage,
): Promise<void> {
  const total = chains.length;
  const { count, stop } = countingHosts(total, progress, plan.begin);
  plan.begin(`${total} ${total === 1 ? "host" : "hosts"}, at most ${atOnce} at the same time …`);
  try {
    await runConcurrently(chains, atOnce, async (chain) => {
      const host = chain[0]?.host ?? "";
      try {
        if (!progress.left.has(host))
          for (const step of chain)
            await carryOutStep({ ...context, say: (text) => context.say(`     ${text}`) }, plan, progress, step);
      } catch (error) {
        await requireHostAtFault(context, error);
        progress.left.set(host, messageOf(error));
      }
      if (progress.left.has(host)) context.say(`     left behind: ${host}: ${progress.left.get(host) ?? ""}`);
      count();
    });
  } finally {
    stop();
  }
}

/** Tells every 10 hosts, or after 10 s, how far it is. */
function countingHosts(
  total: number,
  progress: StepProgress,
  say: (text: string) => void,
): { count: () => void; stop: () => void } {
  let [ended, reportedAt] = [0, Date.now()];
  const tell = () => {
    reportedAt = Date.now();
    say(`${ended} of ${total} hosts${progress.left.size === 0 ? "" : `, ${progress.left.size} left behind`}`);
  };
  const timer = setInterval(() => {
    if (Date.now() - reportedAt >= 9500) tell();
  }, 10_000);
  const count = () => {
    ended += 1;
    if (ended % 10 === 0 || ended === total) tell();
  };
  return { count, stop: () => clearInterval(timer) };
}

/**
 * Does one step.
 * @param place its position in the run; if given, the step is recorded
 * @returns what the outputs keep: the record of a backup or snapshot, or a report
 * @throws RemoteError or Error when it is not done and proved; Refusal when it may not be done
 */
export function applyStep(context: StepContext, step: Step, place?: StepPlace): Promise<object | undefined> {
  const action = actionOf(step, context.session.chain);
  return context.session.step(
    async () => {
      await requireChangeAllowed(context);
      const work = async () => {
        const result = await context.session.driver.apply(context, step);
        return typeof result === "object" && result !== null ? result : undefined;
      };
      return place === undefined ? work() : context.session.record.step(place, step, work);
    },
    step.host,
    typeof action.changes === "function" ? action.changes(step) : action.changes,
  );
}

/** Seconds that a cluster in trouble has to answer. */
const secondsToAnswer = 20;

/** After a failure: how the cluster stands, and what comes next. Empty where nobody reads it. */
export async function clusterAfterFailure(session: Session, change: Change): Promise<string> {
  if (!session.pages.log.hasEngine) return "";
  session.forget();
  const standing = await Promise.race([
    session
      .look(change)
      .then(
        (now) => [standingNow(now.world, change), ...mastersOutOfPools(now.world, now.change)].join("\n"),
        messageOf,
      ),
    new Promise<string>((resolve) =>
      setTimeout(resolve, secondsToAnswer * 1000, `it does not answer within ${secondsToAnswer} s`).unref(),
    ),
  ]);
  return `\nthe cluster now: ${standing}\nnothing else was begun; mend the cause, then \`pulumi up\` goes on from here`;
}
