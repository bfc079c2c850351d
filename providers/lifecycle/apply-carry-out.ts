/** A plan is carried out: its steps in their order, hosts that go apart beside each other, and told as it goes. */
import { stepActions } from "../chain.ts";
import { type StepAction, type StepContext, permitChange } from "../change/apply-context.ts";
import { type ScheduleStage, scheduleOf } from "../change/schedule.ts";
import { stepLabel } from "../change/show.ts";
import type { Step, Steps } from "../change/step.ts";
import type { Change } from "../change/world.ts";
import { mastersOutOfPools } from "../master-config/plan.ts";
import { standingNow } from "../pages/outline.ts";
import { runWithFaults } from "../remote/fault-injection/inject.ts";
import { Harm } from "../remote/host/errors.ts";
import { runConcurrently } from "../remote/machine/concurrently.ts";
import type { StepPlace } from "../remote/record/run-record.ts";
import { Refusal, messageOf } from "../text/refusal.ts";
import { Interrupted } from "./interruption.ts";
import type { Session } from "./session.ts";

/** How far it went; kept while it goes, so that whoever catches a failure knows. */
export interface StepProgress {
  /** With Date.now() of their beginning. Those that are not done besides may have been done by half, or whole. */
  readonly begun: Map<Step, number>;
  readonly done: Set<Step>;
  readonly records: { step: Step; record: object }[];
  /** Hosts that were left behind, with the reason. */
  readonly left: Map<string, string>;
}

export interface PlannedSteps {
  /** The resource's type. */
  readonly resource: string;
  readonly steps: readonly Step[];
  /** Why the step may not be done, although it is due; nothing is begun before that is known of all. */
  readonly refused: (step: Step) => Refusal | undefined;
  /** Tells which step begins: `2/3 master-0: …`, or how many hosts are done. */
  readonly begin: (text: string, step?: Step) => void;
  /** A step was proved. */
  readonly note: (step: Step, took: string) => void;
}

/**
 * Carries out the steps.
 * @param so told of every step that is done, and of hosts that are left behind
 * @throws Refusal before anything is touched; else what the step of a host failed with that may not be left behind. Nothing runs any more then
 */
export async function carryOutSteps(context: StepContext, order: PlannedSteps, so: StepProgress): Promise<void> {
  for (const step of order.steps) {
    const refusal = order.refused(step);
    if (refusal === undefined) continue;
    if (step.apart !== true) throw refusal;
    so.left.set(step.host, refusal.message);
  }
  for (const stage of scheduleOf(order.steps, context.change.settings.flannel.atOnce))
    if (stage.apart) await carryOutApart(context, order, so, stage);
    else
      await runConcurrently(stage.chains, stage.atOnce, async (chain) => {
        for (const step of chain) await carryOutStepAloud(context, order, so, step);
      });
}

/** One step, told as it begins and ends. */
async function carryOutStepAloud(
  context: StepContext,
  order: PlannedSteps,
  so: StepProgress,
  step: Step,
): Promise<void> {
  const which = `${order.steps.indexOf(step) + 1}/${order.steps.length}`;
  order.begin(`${which} ${stepLabel(step)} …`, step);
  const say = (text: string) => context.say(`     ${text}`);
  const took = await carryOutStep({ ...context, say }, order, so, step);
  context.say(`${which} done in ${took}`);
}

/** @returns how long it took */
async function carryOutStep(
  context: StepContext,
  { resource, steps, note }: PlannedSteps,
  so: StepProgress,
  step: Step,
): Promise<string> {
  context.session.interruption.require();
  const started = Date.now();
  const point = { resource, number: steps.indexOf(step) + 1, does: step.do, host: step.host };
  const place = { resource, number: point.number, of: steps.length };
  const cut = () => context.session.connections.cut(step.host);
  so.begun.set(step, started);
  const remembered = await runWithFaults(point, () => applyStep(context, step, place), cut);
  if (remembered !== undefined) so.records.push({ step, record: remembered });
  const took = `${((Date.now() - started) / 1000).toFixed(1)} s`;
  note(step, took);
  so.done.add(step);
  return took;
}

/** Hosts beside each other; one that fails is left behind, unless nobody may go on, or what hurt it may hurt the next. */
async function carryOutApart(
  context: StepContext,
  order: PlannedSteps,
  so: StepProgress,
  { chains, atOnce }: ScheduleStage,
): Promise<void> {
  const total = chains.length;
  const { count, stop } = countingHosts(total, so, order.begin);
  order.begin(`${total} ${total === 1 ? "host" : "hosts"}, at most ${atOnce} at the same time …`);
  try {
    await runConcurrently(chains, atOnce, async (chain) => {
      const host = chain[0]?.host ?? "";
      try {
        if (!so.left.has(host))
          for (const step of chain)
            await carryOutStep({ ...context, say: (text) => context.say(`     ${text}`) }, order, so, step);
      } catch (error) {
        // pulumi is gone, or the lock, or the record: that is no fault of the host
        await permitChange(context);
        context.session.record.require();
        if (error instanceof Harm || error instanceof Interrupted) throw error;
        so.left.set(host, messageOf(error));
      }
      if (so.left.has(host)) context.say(`     left behind: ${host}: ${so.left.get(host) ?? ""}`);
      count();
    });
  } finally {
    stop();
  }
}

/** Tells every 10 hosts, or after 10 s, how far it is. */
function countingHosts(
  total: number,
  so: StepProgress,
  say: (text: string) => void,
): { count: () => void; stop: () => void } {
  let [ended, told] = [0, Date.now()];
  const tell = () => {
    told = Date.now();
    say(`${ended} of ${total} hosts${so.left.size === 0 ? "" : `, ${so.left.size} left behind`}`);
  };
  const timer = setInterval(() => {
    if (Date.now() - told >= 9500) tell();
  }, 10_000);
  const count = () => {
    ended += 1;
    if (ended % 10 === 0 || ended === total) tell();
  };
  return { count, stop: () => clearInterval(timer) };
}

/**
 * Does one step.
 * @param place where in the run it is: then it is written down in the record
 * @returns what the step leaves to be remembered: the record of a backup or snapshot, or a report
 * @throws RemoteError or Error when it is not done and proved; Refusal when it may not be done
 */
export function applyStep(context: StepContext, step: Step, place?: StepPlace): Promise<object | undefined> {
  const action = stepActions[step.do] as StepAction<keyof Steps>;
  return context.session.step(
    async () => {
      await permitChange(context);
      const work = async () => {
        const left = await action.apply(context, step);
        return typeof left === "object" && left !== null ? left : undefined;
      };
      return place === undefined ? work() : context.session.record.step(place, step, work);
    },
    step.host,
    action.changes,
  );
}

/** Seconds that a cluster in trouble has to answer. */
const secondsToAnswer = 20;

/** After a failure: how the cluster stands, and what comes next. Empty where nobody reads it. */
export async function clusterAfterFailure(session: Session, change: Change): Promise<string> {
  if (!session.telling.voice.isHeard) return "";
  session.forget();
  const seen = await Promise.race([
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
  return `\nthe cluster now: ${seen}\nnothing else was begun; mend the cause, then \`pulumi up\` goes on from here`;
}
