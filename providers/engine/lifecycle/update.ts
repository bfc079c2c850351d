/** Pulumi's `create` and `update` for one resource: collects facts, plans, applies the steps and verifies them. */
import { filterKeys } from "../../formats/collections.ts";
import { ExplainedError } from "../../formats/text/explained-error.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { type Ledger, isReturn, listOperations } from "../ledger/ledger.ts";
import type { Outputs } from "../model/inputs.ts";
import { hasNoOperations } from "../model/planner.ts";
import type { Step, StepRecord } from "../model/step.ts";
import type { Change, Observation, World } from "../model/world.ts";
import { renderFailure } from "../pages/error-page.ts";
import { pluralize } from "../pages/layout.ts";
import { type OutlineRow, outlineRows } from "../pages/outline.ts";
import { stepLabel } from "../pages/steps.ts";
import { type FreshPlan, applyPlanWithReadBack } from "./apply-read-back.ts";
import { describeClusterAfterFailure, isSkipped, newStepProgress, type PlannedSteps } from "./apply-steps.ts";
import { refuseSkippedResources } from "./approval.ts";
import { Interrupted } from "./interruption.ts";
import {
  describeCommandsSent,
  describeRunningSteps,
  hostsRetiredBy,
  mergedOutputs,
  pendingSteps,
  postponedHosts,
  refusalOfUnshownEdit,
} from "./outcome.ts";
import { displayRowOf, sendProgress } from "./progress-events.ts";
import type { ResourceCall, StoredWork } from "./resource-call.ts";
import { ledgerWithoutDecision, mustBeRetried, storedLedger } from "./resource-ledger.ts";
import type { StepContext } from "./session.ts";

interface UpdateHooks {
  /** Collects the facts to plan from. It may refuse the update. */
  readonly observe?: (ledger: Ledger) => Promise<Observation>;
  readonly afterSteps?: (ledger: Ledger, records: readonly StepRecord[]) => Promise<void>;
}

export class ResourceUpdate {
  readonly #call: ResourceCall;
  readonly #ledger: Ledger;
  readonly #change: Change;
  /** Includes masters whose return has finished, because a killed run may have left their retirement record here. */
  readonly #returned: readonly string[];
  readonly #record: StoredWork["record"];
  readonly #progress = newStepProgress();
  #steps: readonly Step[] = [];
  /** The position of the running step, such as `2/3 `, which is put before progress messages. */
  #position = "";

  constructor(call: ResourceCall) {
    const { kind, session, olds, news } = (this.#call = call);
    // An empty ledger is omitted from the inputs, so a missing `ledger` does not prove that Preflight was skipped.
    const hasDecision = "ledger" in news || session.sharedFacts.decision !== undefined;
    this.#ledger = hasDecision ? storedLedger(kind, news) : ledgerWithoutDecision(kind, olds, news);
    this.#change = call.changeOf(this.#ledger);
    this.#returned = listOperations(this.#ledger).flatMap(({ name, operation }) => (isReturn(operation) ? [name] : []));
    this.#record = filterKeys(call.work.record, (name) => !this.#returned.includes(name));
  }

  /** Work that is already done is not repeated. @returns the outputs to store */
  async run({ observe = (ledger) => this.#call.observe(ledger), afterSteps }: UpdateHooks = {}): Promise<Outputs> {
    const { kind, session, label } = this.#call;
    const sentBefore = new Map(session.connections.sentTo);
    try {
      await this.#applySteps(await observe(this.#ledger));
      const result = await this.#call.observe(this.#ledger);
      const undone = this.#verify(result);
      this.#showVerified(sentBefore);
      const postponed = this.#postpone(result.world, undone);
      session.record.ended(kind.type);
      sendProgress({ is: "end", resource: label, hasFailed: false });
      await afterSteps?.(this.#ledger, this.#progress.records);
      const endTime = new Date(session.driver.clock.now()).toISOString();
      for (const retirement of Object.values(this.#record)) retirement.at ||= endTime;
      return this.#outputs({ ...(await this.#call.liveOutputs(result)), ...postponed }, this.#returned);
    } catch (error) {
      session.record.ended(kind.type, error);
      sendProgress({ is: "end", resource: label, hasFailed: true });
      throw await this.#errorForPulumi(error);
    } finally {
      await session.connections.flushJournals();
    }
  }

  get #remaining(): Step[] {
    return this.#steps.filter((step) => !this.#progress.doneSteps.has(step));
  }

  async #applySteps({ world, change }: Observation): Promise<void> {
    const { kind, session, label } = this.#call;
    this.#steps = this.#call.plan({ world, change });
    if (this.#steps.length > 0) refuseSkippedResources(session, label);
    session.pages.startTimer();
    const showWait = (text: string): void => sendProgress({ is: "status", resource: label, text });
    const context = { session, change, sharedFacts: session.sharedFacts, log: this.#showDetail, showWait };
    const replan = kind.always === true ? undefined : this.#replan;
    for (;;) {
      const parts = [
        { type: kind.type, label, steps: this.#steps, ...(kind.summarize && { summarize: kind.summarize }) },
      ];
      const rows = outlineRows({ world, change, parts, secondsOf: () => 0 });
      const stillDue = await applyPlanWithReadBack(context, this.#remainingPlan(rows), this.#progress, replan);
      if (stillDue === undefined) return;
      this.#steps = [...this.#progress.doneSteps, ...stillDue];
    }
  }

  #remainingPlan(rows: readonly OutlineRow[]): PlannedSteps {
    const { kind, session, label, work } = this.#call;
    return {
      resource: kind.type,
      steps: this.#remaining,
      refused: (step) => refusalOfUnshownEdit(step, work),
      begin: (text, step, position = "") => {
        if (step !== undefined) session.pages.stepStarted(step);
        this.#position = position;
        this.#call.showProgress(text);
        const row = rows.find(({ steps }) => step === undefined || steps.includes(step));
        if (row) sendProgress({ is: "step", resource: label, row: displayRowOf(row), text });
      },
      note: (step, took) => {
        const entry = { step: `${kind.type}: ${step.title}`, host: step.host, took, result: "done" };
        for (const name of hostsRetiredBy(kind, step, this.#change))
          (this.#record[name] ??= { at: "", steps: [] }).steps.push(entry);
        session.pages.stepFinished(label, step);
      },
    };
  }

  readonly #replan = async (): Promise<FreshPlan> => {
    this.#call.session.forget();
    const current = await this.#call.observe(this.#ledger);
    return { ...current, due: this.#call.plan(current) };
  };

  /** Shows progress within a step. Pulumi gets it only on a terminal or with `--diff`. */
  readonly #showDetail: StepContext["log"] = (text, kind) => {
    const { log } = this.#call.session.pages;
    if (log.isVerbose) this.#call.showProgress(text);
    else if (log.command.isTty) this.#call.showProgress(`${this.#position} ${text.trim()}`.trim());
    else if (kind !== "done") sendProgress({ is: "status", resource: this.#call.label, text });
    // The row itself shows the time.
    if (kind === "done") sendProgress({ is: "status", resource: this.#call.label, text: "" });
  };

  /** Plans again. @returns the steps that are still needed @throws ExplainedError unless they can be postponed */
  #verify(result: Observation): Step[] {
    if (this.#call.kind.always === true) return [];
    const undone = this.#call.plan(result).filter((step) => !isSkipped(step, this.#progress));
    const failures = undone.flatMap((step) => (step.apart ? [] : `- ${stepLabel(step)}`));
    if (failures.length === 0) return undone;
    throw new ExplainedError({
      summary: "The steps ran, but some of them did not take effect.",
      details: ["A check of the hosts shows that these steps are still needed:", ...failures],
      fix: "Check whether a person or another tool, such as Ansible, is undoing these changes.",
    });
  }

  #showVerified(sentBefore: ReadonlyMap<string, number>): void {
    const { pages, connections } = this.#call.session;
    const count = this.#progress.doneSteps.size;
    const details = `verified that the steps took effect. ${describeCommandsSent(this.#steps, sentBefore, connections)}`;
    if (count > 0) this.#showDetail(pages.log.isVerbose ? details : `${pluralize(count, "step")} done and verified`);
  }

  /** Reports the hosts whose work is left for the next run, and returns the outputs that record them. */
  #postpone(world: World, undone: readonly Step[]): Partial<StoredWork> {
    const { kind, session, work } = this.#call;
    const isDue = !hasNoOperations(this.#change) && this.#call.hasNewInputs;
    const unreachable = filterKeys(kind.unreachableHosts?.(world) ?? {}, (host) => isDue || host in work.left);
    const left = postponedHosts(Object.entries(unreachable), undone, this.#progress.postponed);
    for (const [host, reason] of Object.entries(left)) {
      this.#call.showProgress(`postponed the work on ${host}. The next run tries again. Cause: ${reason}`);
      session.pages.addPostponedHost(host, reason);
      session.shareFacts({ hasSkippedHosts: true });
      session.record.leftBehind(kind.type, host, reason);
    }
    return { ...(kind.unreachableHosts && { left }), pending: pendingSteps(left, [...undone, ...this.#remaining]) };
  }

  #outputs(own: Outputs, returned?: readonly string[]): Outputs {
    const { kind, olds, news } = this.#call;
    const fromSteps = kind.outputsFromSteps?.(this.#progress.records, olds, returned);
    return { ...mergedOutputs(kind, news, olds), ...own, ...fromSteps, record: this.#record, unreachable: [] };
  }

  /** An error with `properties` makes Pulumi store them and the new inputs. After any other, it stores nothing. */
  async #errorForPulumi(error: unknown): Promise<Error> {
    const { kind, session, olds } = this.#call;
    const { startTimes } = this.#progress;
    const aftermath = describeRunningSteps(this.#remaining, startTimes);
    const failedSteps = this.#remaining.filter((step) => startTimes.has(step));
    if (startTimes.size > 0 && !(error instanceof Interrupted))
      aftermath.push(...(await describeClusterAfterFailure(session, this.#change, failedSteps)));
    const message = escapeControls(renderFailure(error, aftermath, session.pages.log.columns), true);
    if (this.#call.oldHosts === undefined || mustBeRetried(kind, this.#call.newOperations)) return new Error(message);
    const pending = this.#remaining.length > 0 ? this.#remaining.map(stepLabel) : [`verify ${kind.type}`];
    const properties = this.#outputs({ [kind.list]: olds[kind.list], pending });
    return Object.assign(new Error(message), { id: kind.type.toLowerCase(), properties, reasons: [message] });
  }
}
