/** Runs `recover` on the simulated cluster. */
import { recoveryPlanPage, recoverySummaryPage } from "../../commands/recover/pages.ts";
import {
  applyRecovery,
  backUpRecovered,
  lockRecovery,
  prepareRecovery,
  recoverySettings,
} from "../../commands/recover/run.ts";
import { planCutOff } from "../../providers/actions/recovery/plan-cut-off.ts";
import { RefusedCheck } from "../../providers/engine/lifecycle/check.ts";
import { Session } from "../../providers/engine/lifecycle/session.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import type { RecoveryRequest } from "../../providers/formats/recovery-record.ts";
import { declaredHosts, type Settings } from "../../providers/formats/settings.ts";
import { messageOf } from "../../providers/formats/text/explained-error.ts";
import type { Refusal } from "../../providers/formats/text/refusal.ts";
import { retirementChain } from "../../providers/resources/chain.ts";
import { describeStep } from "./describe.ts";
import { simulatedDriver } from "../../simulator/driver/driver.ts";
import { Interrupter, type Incident, type Stop } from "./interruption.ts";
import { watchRecovery } from "./invariants/recovery.ts";
import type { Cluster } from "../../simulator/model/cluster.ts";

export interface RecoveryRun {
  readonly refusals: readonly Refusal[];
  /** Empty unless a step failed or was killed. */
  readonly error: string;
  readonly plan: string;
  /** Empty unless the recovery finished. */
  readonly summary: string;
  readonly steps: readonly Step[];
}

export interface RecoveryOptions {
  readonly stop?: Stop | undefined;
  readonly incident?: Incident | undefined;
  /** Changes the cluster while the user reads the plan. */
  readonly afterPlan?: () => void;
}

export class RecoveryViolation extends Error {}

export async function simulateRecovery(
  cluster: Cluster,
  settings: Settings,
  request: RecoveryRequest,
  { stop, incident, afterPlan }: RecoveryOptions,
): Promise<RecoveryRun> {
  const undeclared = cluster.machines.flatMap(({ name }) => (name in declaredHosts(settings) ? [] : name));
  const [findViolations, violations] = [
    watchRecovery(cluster, request, [...undeclared, ...request.gone]),
    [] as string[],
  ];
  const audit = (step: Step): void =>
    void violations.push(...findViolations().map((text) => `${describeStep(step)}: ${text}`));
  const interrupter = new Interrupter(stop, audit, incident);
  const inSession = <T>(work: (session: Session) => Promise<T>): Promise<T> => {
    const driver = simulatedDriver(cluster, interrupter);
    const session = new Session(retirementChain, recoverySettings(settings, request.gone), driver, { only: "recover" });
    return work(session).finally(() => session.close());
  };
  const run = { refusals: [] as Refusal[], error: "", plan: "", summary: "", steps: interrupter.steps };
  let manual: string[] = [];
  try {
    const applied = await inSession(async (session) => {
      const shown = await prepareRecovery(session, request);
      afterPlan?.();
      if (afterPlan) session.forget();
      const plan = await lockRecovery(session, shown);
      [run.plan, manual] = [recoveryPlanPage(plan), planCutOff(plan.input).manual];
      const progress = await applyRecovery(session, plan);
      run.summary = recoverySummaryPage(plan, progress, session.archive);
      return plan;
    });
    await inSession((session) => backUpRecovered(session, applied));
  } catch (error) {
    if (error instanceof RefusedCheck) run.refusals = error.errors;
    else run.error = messageOf(error);
  }
  // A list that cannot be edited, or whose edit has failed, is left to the user.
  const failed = interrupter.stoppedAt?.apart ? interrupter.stoppedAt.host : "";
  const isManual = (text: string): boolean => {
    const [route, host] = /\w+ on (\S+)(?= can reach)/.exec(text) ?? [];
    return route !== undefined && (host === failed || manual.some((step) => step.includes(route)));
  };
  const violation = violations.find((text) => !isManual(text));
  if (violation !== undefined) throw new RecoveryViolation(violation);
  return run;
}
