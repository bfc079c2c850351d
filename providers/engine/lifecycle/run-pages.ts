/** Collects what the resources of a run report, and shows it as the plan, the drift report or the final summary. */
import { filterKeys } from "../../formats/collections.ts";
import { formatDuration } from "../../formats/text/duration.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { describeOrigin } from "../../remote/record/origin.ts";
import {
  halfRestoredMasters,
  leavingMembers,
  newMasters,
  rejoiningMasters,
  retiringHosts,
  returningHosts,
  stayingMasters,
  staysAs,
} from "../model/change-hosts.ts";
import type { PreflightResult } from "../model/check-result.ts";
import { type Finding, componentOf, describeCauses } from "../model/health/findings.ts";
import { findMasterFaults } from "../model/health/health.ts";
import { leavingNodeNames } from "../model/nodes.ts";
import { afterReturn } from "../model/returns.ts";
import type { Step, StepRecord } from "../model/step.ts";
import type { Change, Observation, World } from "../model/world.ts";
import { describeCurrentStatus } from "../pages/cluster-status.ts";
import type { RetirementRecord } from "../pages/follow-up.ts";
import {
  type Plan,
  type PlannedResource,
  dependentsInChange,
  describeOldLeftovers,
  goneMasterWarnings,
  newlyAdoptedMasters,
  newlyLeavingHosts,
  outlineRows,
} from "../pages/outline.ts";
import { renderPlan } from "../pages/plan-page.ts";
import { areOnlyBackups, stepLabel } from "../pages/steps.ts";
import {
  type ClusterVerification,
  type RunSummaryInput,
  type SummaryOutput,
  renderRunSummary,
  summaryOutput,
} from "../pages/summary-page.ts";
import { EngineLog, type RunLog, withLabel } from "./engine-log.ts";
import { displayRowOf, isDisplayed, sendProgress } from "./progress-events.ts";
import { loadStepEstimator } from "./step-durations.ts";

interface ResourcePlan extends PlannedResource {
  readonly label: string;
  due: boolean;
  open: readonly string[];
}

/** Pulumi checks parallel resources in any order, so their output is sorted. */
const sortByLabel = <T extends { readonly label: string }>(items: readonly T[], labels: readonly string[]): T[] =>
  items.toSorted((a, b) => labels.indexOf(a.label) - labels.indexOf(b.label));

export class RunPages {
  readonly log: RunLog;
  isPreview = false;
  /** Set once the final summary has been shown. */
  summary: SummaryOutput | undefined;
  readonly #backupFolder: string;
  readonly #resourcePlans: ResourcePlan[] = [];
  readonly #details: { label: string; text: string }[] = [];
  readonly #driftLines: string[] = [];
  readonly #notes = new Set<string>();
  readonly #manualTasks = new Set<string>();
  #capacityNotes: readonly string[] = [];
  #initialFaults: readonly Finding[] = [];
  readonly #doneSteps: { label: string; step: Step }[] = [];
  readonly #postponedHosts: Record<string, string> = {};
  readonly #findings = new Set<string>();
  #startedAt = 0;
  readonly #stepStartTimes = new Map<Step, number>();

  constructor(archive: string, log: RunLog = new EngineLog()) {
    this.log = log;
    this.#backupFolder = archive;
  }

  addPreflightResult(
    label: string,
    { notes, routine = [], left = [], room = [], dependents = [], degraded = [] }: PreflightResult,
  ): void {
    for (const line of describeCauses(degraded)) this.addDetail(label, `degraded: ${line}`);
    if (degraded.length > 0) this.#initialFaults = degraded;
    for (const line of dependents) this.addDetail(label, `dependent: ${line}`);
    if (room.length > 0) this.#capacityNotes = room;
    for (const note of notes) {
      this.addDetail(label, `note: ${note}`);
      if (!routine.includes(note)) this.#notes.add(note);
    }
    for (const item of left) this.#manualTasks.add(item);
  }

  addNote(text: string): void {
    this.#notes.add(text);
  }

  /** Records a resource's plan. @param due whether the steps will run; for backups, `markPending` may set it later */
  addPlan(
    { type, beside, summarize }: Pick<PlannedResource, "type" | "beside" | "summarize">,
    label: string,
    steps: readonly Step[],
    due: boolean,
  ): void {
    this.#resourcePlans.push({ type, beside, label, steps, due, open: [], ...(summarize && { summarize }) });
  }

  planOf(label: string): Readonly<ResourcePlan> | undefined {
    return this.#resourcePlans.findLast((part) => part.label === label);
  }

  /** Marks a resource as needing an update because an earlier run left steps unfinished. */
  markPending(label: string, open: readonly string[]): void {
    for (const part of this.#resourcePlans) {
      if (part.label !== label || part.open.length > 0) continue;
      Object.assign(part, { due: true, open });
      if (this.log.hasEngine)
        this.addDetail(label, open.map((item) => `pending since an earlier run: ${item}`).join("\n"));
    }
  }

  /** Adds text that only `--diff` shows. A preview prints it before the plan, and other runs print it immediately. */
  addDetail(label: string, text: string): void {
    if (!this.log.hasEngine || (this.log.command.showsDiff && !this.isPreview))
      this.log.progress(undefined, label, text);
    else if (this.log.command.showsDiff) this.#details.push({ label, text });
  }

  /** Records drift since the last `up`. Only `pulumi refresh` shows it, because a plan shows the repair instead. */
  addDrift(label: string, text: string): void {
    if (!this.log.hasEngine) this.log.progress(undefined, label, text);
    else this.#driftLines.push(`[${label}] ${text}`);
  }

  async showDrift(): Promise<void> {
    if (this.log.hasEngine && this.log.command.isRefresh) await this.log.print(this.#driftLines.splice(0).join("\n"));
  }

  /** Combines the plans of all resources, in the order of `labels`. */
  async wholePlan(world: World, change: Change, before: Plan["before"], labels: readonly string[]): Promise<Plan> {
    const parts = sortByLabel(this.#resourcePlans, labels).filter(({ due }) => due);
    return {
      world,
      change,
      before,
      parts,
      notes: [...describeOldLeftovers({ change, before, parts }), ...this.#notes],
      left: [...this.#manualTasks],
      room: this.#capacityNotes,
      degraded: describeCauses(this.#initialFaults),
      secondsOf: await loadStepEstimator(this.#backupFolder),
    };
  }

  async showPlan(plan: Plan, id: string, labels: readonly string[]): Promise<void> {
    const diffHint = this.log.command.showsDiff ? [] : ["add --diff to see the file edits and commands"];
    const page = renderPlan(plan, [`plan ${id}`, ...diffHint].join(" · "));
    sendProgress({ is: "plan", id, rows: outlineRows(plan).map(displayRowOf) });
    const details = sortByLabel(this.#details, labels).map(({ label, text }) => withLabel(label, text));
    await this.log.print([...details, ...(details.length === 0 ? [] : [""]), page].join("\n"));
  }

  startTimer(): void {
    this.#startedAt ||= Date.now();
  }
  stepStarted(step: Step): void {
    this.#stepStartTimes.set(step, Date.now());
  }

  /** After Ctrl-C, reports the running step that has the most time remaining, because the run waits for it. */
  async showInterruption(): Promise<void> {
    const runningSteps = [...this.#stepStartTimes];
    const secondsOf = await loadStepEstimator(this.#backupFolder);
    const [slowestStep] = runningSteps
      .map(([step, startedAt]) => ({ step, left: secondsOf(step) - (Date.now() - startedAt) / 1000 }))
      .toSorted((a, b) => b.left - a.left);
    if (slowestStep === undefined) return;
    const { step, left } = slowestStep;
    const timeHint = left > 1 ? ` (about ${formatDuration(left, "estimate")} more)` : "";
    const text = `Interrupted. Waiting for the running step to finish${timeHint} on ${stepLabel(step)}. No further step will start. Run \`${pulumiCli("up")}\` to continue.`;
    if (isDisplayed()) sendProgress({ is: "interrupted", text });
    else await this.log.print(text);
  }
  stepFinished(label: string, step: Step): void {
    this.#stepStartTimes.delete(step);
    this.#doneSteps.push({ label, step });
  }
  addPostponedHost(host: string, reason: string): void {
    this.#postponedHosts[host] = reason;
  }
  /** Records a problem that does not stop the run. It is also shown immediately, because the run may not finish. */
  addFinding(note: string): void {
    if (!this.#findings.has(note)) void this.log.print(`Note: ${note}`);
    this.#findings.add(note);
  }
  get hasSummary(): boolean {
    return this.log.hasEngine && this.#doneSteps.length > 0;
  }

  /** Whether the run has steps, as far as its resources have been checked. */
  get hasSteps(): boolean {
    if (!this.isPreview) return this.hasSummary;
    return this.log.hasEngine && this.#resourcePlans.some(({ due, steps }) => due && steps.length > 0);
  }

  /** Returns a fault that the masters did not have before the first step. */
  newFault({ world, change }: Observation): Finding | undefined {
    return findMasterFaults(world, afterReturn(change)).find(
      (fault) => !this.#initialFaults.some((old) => old.host === fault.host && componentOf(old) === componentOf(fault)),
    );
  }

  /** Shows the final summary after the last resource of an update. Call it only if `hasSummary` is true. */
  async showSummary(
    { world, change }: Observation,
    faults: readonly Finding[],
    before: Plan["before"],
    records: readonly StepRecord[],
    now: Date,
  ): Promise<void> {
    const summary: RunSummaryInput = {
      retired: retiringHosts(change).filter(
        (name) => before !== undefined && newlyLeavingHosts(change, before).includes(name),
      ),
      retiredNodes: leavingNodeNames(change),
      outOfEtcd: leavingMembers(change).filter((name) => staysAs(name, change, "master")),
      joined: rejoiningMasters(change),
      returned: [
        ...Object.keys(filterKeys(returningHosts(change), (_name, { isReinstalled }) => !isReinstalled)),
        ...halfRestoredMasters(change),
      ],
      replaced: Object.keys(filterKeys(returningHosts(change), (_name, { isReinstalled }) => Boolean(isReinstalled))),
      adopted: before === undefined ? stayingMasters(change) : [],
      added: newlyAdoptedMasters(change, before),
      built: newMasters(change),
      hasOnlyBackups: areOnlyBackups(this.#doneSteps.map(({ step }) => step)),
      seconds: (Date.now() - this.#startedAt) / 1000,
      status: describeCurrentStatus(world, afterReturn(change)),
      degraded: describeCauses(faults),
      backupDir: this.#doneSteps.some(({ step }) => step.do === "backup") ? this.#backupFolder : undefined,
      troubles: records.flatMap(({ step, record }) =>
        step.do === "prove-cluster" ? (record as ClusterVerification).troubles : [],
      ),
      notes: [...this.#findings],
      reports: records.flatMap(({ step, record }) =>
        step.do === "report" ? { findings: step.findings, record: record as RetirementRecord } : [],
      ),
      postponed: this.#postponedHosts,
      warnings: goneMasterWarnings({ world, change }),
      dependents: dependentsInChange(change),
    };
    this.summary = summaryOutput(summary, describeOrigin(), now);
    await this.log.print(renderRunSummary(summary));
  }
}
