/** Runs a plan stage by stage, and reports its progress. */
import { ExplainedError, messageOf } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { runWithFaults } from "../../remote/fault-injection/inject.ts";
import { FatalHostError } from "../../remote/host/errors.ts";
import { runConcurrently } from "../../remote/machine/concurrently.ts";
import { withTiming } from "../../remote/machine/timings.ts";
import type { StepPosition } from "../../remote/record/run-record.ts";
import { outOfPoolMessages } from "../model/pools.ts";
import { type ScheduleStage, scheduleOf } from "../model/schedule.ts";
import type { Step, StepRecord } from "../model/step.ts";
import type { Change } from "../model/world.ts";
import { describeCurrentStatus } from "../pages/cluster-status.ts";
import { pluralize } from "../pages/layout.ts";
import { stepLabel } from "../pages/steps.ts";
import { Interrupted } from "./interruption.ts";
import { awaitNeeds, needsBeforeStep } from "./needs.ts";
import { type Session, type StepContext, actionOf } from "./session.ts";
import { requireChangeAllowed } from "./step-context.ts";

/** Updated while the plan runs, so that the code that catches a failure knows which steps were done. */
export interface StepProgress {
  /** When each step started. A step that started but did not finish may have had a partial effect. */
  readonly startTimes: Map<Step, number>;
  readonly doneSteps: Set<Step>;
  readonly records: StepRecord[];
  /** The hosts whose steps are postponed to the next run, each with the reason. */
  readonly postponed: Map<string, string>;
}

export const newStepProgress = (): StepProgress => ({
  startTimes: new Map(),
  doneSteps: new Set(),
  records: [],
  postponed: new Map(),
});

export interface PlannedSteps {
  readonly resource: string;
  readonly steps: readonly Step[];
  /** Returns a refusal if the step is not allowed. It is called for all steps before the first one starts. */
  readonly refused: (step: Step) => Refusal | undefined;
  /** Reports progress: the step that starts (`2/3 master-0: …`), or the number of finished hosts. */
  readonly begin: (text: string, step?: Step, position?: string) => void;
  readonly note: (step: Step, duration: string) => void;
}

export const isSkipped = (step: Step, { postponed }: StepProgress): boolean =>
  step.needsAllHosts === true && postponed.size > 0;

/** Runs all steps. @throws Refusal before any change, or a failed step's error once no other step is running */
export async function applyPlannedSteps(
  context: StepContext,
  plan: PlannedSteps,
  progress: StepProgress,
): Promise<void> {
  for (const step of plan.steps) {
    const refusal = plan.refused(step);
    if (refusal === undefined) continue;
    if (step.apart !== true) throw refusal;
    progress.postponed.set(step.host, refusal.message);
  }
  const stages = scheduleOf(plan.steps, context.change.settings.flannel.atOnce);
  const lastDrainStage = stages.findLast(({ chains }) => chains[0]?.[0]?.wave !== undefined);
  const failedDrains = new Map<string, string>();
  const log: StepContext["log"] = (text, kind) => context.log(`     ${text}`, kind);
  for (const stage of stages) {
    if (stage.chains.flat().every((step) => isSkipped(step, progress))) continue;
    if (stage.apart) await applyPerHost(context, plan, progress, stage);
    else
      await runConcurrently(stage.chains, stage.atOnce, async (chain) => {
        const wave = chain[0]?.wave;
        try {
          for (const step of chain) {
            const position = `${plan.steps.indexOf(step) + 1}/${plan.steps.length}`;
            plan.begin(`${position} ${stepLabel(step)} …`, step, position);
            const duration = await applyAndTimeStep({ ...context, log }, plan, progress, step);
            context.log(`${position} done in ${duration}`, "done");
          }
        } catch (error) {
          if (wave === undefined) throw error;
          await throwIfFatal(context, error);
          failedDrains.set(wave.node, messageOf(error));
        }
      });
    if (stage === lastDrainStage && failedDrains.size > 0)
      throw new ExplainedError(await context.session.chain.endBlockedDrains(context, plan.steps, failedDrains));
  }
}

/** Throws if the error must stop the whole run. Other errors only stop the work on one host. */
async function throwIfFatal(context: StepContext, error: unknown): Promise<void> {
  // These two calls throw if pulumi has exited, the lock is lost or the audit record cannot be written.
  await requireChangeAllowed(context);
  context.session.record.require();
  if (error instanceof FatalHostError || error instanceof Interrupted) throw error;
}

async function applyAndTimeStep(
  context: StepContext,
  { resource, steps, note }: PlannedSteps,
  progress: StepProgress,
  step: Step,
): Promise<string> {
  context.session.interruption.throwIfCancelled();
  const startedAt = Date.now();
  const faultPoint = { resource, number: steps.indexOf(step) + 1, does: step.do, host: step.host };
  const stepPosition = { resource, number: faultPoint.number, of: steps.length };
  const disconnect = () => context.session.connections.dropConnection(step.host);
  progress.startTimes.set(step, startedAt);
  const result = await withTiming("step", step.do, () =>
    runWithFaults(faultPoint, () => applyStep(context, step, stepPosition), disconnect),
  );
  if (result !== undefined) progress.records.push({ step, record: result });
  const duration = `${((Date.now() - startedAt) / 1000).toFixed(1)} s`;
  note(step, duration);
  progress.doneSteps.add(step);
  return duration;
}

/** Works on several hosts in parallel. A host that fails is skipped until the next run, unless the error is fatal. */
async function applyPerHost(
  context: StepContext,
  plan: PlannedSteps,
  progress: StepProgress,
  { chains, atOnce }: ScheduleStage,
): Promise<void> {
  const total = chains.length;
  let [doneCount, reportedAt] = [0, Date.now()];
  // Progress is reported after every 10 hosts, and after 10 s without a report.
  const report = () => {
    reportedAt = Date.now();
    const { size } = progress.postponed;
    plan.begin(`processed ${doneCount} of ${total} hosts${size === 0 ? "" : `, ${size} postponed`}`);
  };
  const timer = setInterval(() => {
    if (Date.now() - reportedAt >= 9500) report();
  }, 10_000);
  plan.begin(`working on ${pluralize(total, "host")}, at most ${atOnce} at a time …`);
  try {
    await runConcurrently(chains, atOnce, async (chain) => {
      const host = chain[0]?.host ?? "";
      try {
        if (!progress.postponed.has(host))
          for (const step of chain)
            await applyAndTimeStep({ ...context, log: (text) => context.log(`     ${text}`) }, plan, progress, step);
      } catch (error) {
        await throwIfFatal(context, error);
        progress.postponed.set(host, messageOf(error));
      }
      if (progress.postponed.has(host))
        context.log(`     postponed ${host}: ${progress.postponed.get(host) ?? ""}`, "wait");
      doneCount += 1;
      if (doneCount % 10 === 0 || doneCount === total) report();
    });
  } finally {
    clearInterval(timer);
  }
}

/**
 * Runs one step, and returns its result for the outputs: the record of a backup or snapshot, or a report.
 * @param stepPosition the step's position in the run; if given, the step is written to the audit record
 * @throws Refusal if the step is not allowed; RemoteError or Error if it fails or cannot be verified
 */
export function applyStep(context: StepContext, step: Step, stepPosition?: StepPosition): Promise<object | undefined> {
  const action = actionOf(step, context.session.chain);
  return context.session.step(
    async () => {
      await requireChangeAllowed(context);
      const runStep = async () => {
        const ownContext = {
          ...context,
          duringOutage: step.duringOutage,
          change: action.sees?.(context.change, step) ?? context.change,
        };
        if (needsBeforeStep(step, context.session.chain).length > 0) await awaitNeeds(ownContext, step);
        const result = await context.session.driver.apply(ownContext, step);
        return typeof result === "object" && result !== null ? result : undefined;
      };
      return stepPosition === undefined ? runStep() : context.session.record.step(stepPosition, step, runStep);
    },
    step.host,
    typeof action.changes === "function" ? action.changes(step) : action.changes,
  );
}

const statusTimeoutSeconds = 20;

/** Describes the cluster's status after a failure, and what to do next. Empty if not running under Pulumi. */
export async function describeClusterAfterFailure(
  session: Session,
  change: Change,
  failedSteps: readonly Step[],
): Promise<string[]> {
  if (!session.pages.log.hasEngine) return [];
  session.forget();
  const latest = await Promise.race([
    session.collectFacts(change).catch((error: unknown) => `unknown. ${messageOf(error)}`),
    new Promise<string>((resolve) =>
      setTimeout(
        resolve,
        statusTimeoutSeconds * 1000,
        `unknown (no response within ${statusTimeoutSeconds} s)`,
      ).unref(),
    ),
  ]);
  const retry = `No further step was started. Fix the cause, then run \`${pulumiCli("up")}\` to continue.`;
  if (typeof latest === "string") return [`Cluster status: ${latest}`, retry];
  const status = [describeCurrentStatus(latest.world, change), ...outOfPoolMessages(latest.world, latest.change)];
  const advice = failedSteps.flatMap(
    (step) => actionOf(step, session.chain).adviceAfterFailure?.(step, latest.world, latest.change) ?? [],
  );
  return [`Cluster status: ${status.join("\n")}`, retry, ...advice];
}
