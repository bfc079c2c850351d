/** Captures a run's plans, refusals, notes and printed pages, so that a test can inspect them. */
import { type EngineCommand, type RunLog, engineCommand } from "../../providers/engine/lifecycle/engine-log.ts";
import { RunPages } from "../../providers/engine/lifecycle/run-pages.ts";
import type { PreflightResult } from "../../providers/engine/model/check-result.ts";
import { describeCauses } from "../../providers/engine/model/health/findings.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import { PulumiArgs } from "../../providers/formats/pulumi-args.ts";
import type { Refusal } from "../../providers/formats/text/refusal.ts";

class CapturedLog implements RunLog {
  readonly hasEngine = true;
  readonly isVerbose = false;
  readonly columns = Infinity;
  readonly command: EngineCommand;
  readonly pages: string[] = [];

  constructor(command: Partial<EngineCommand>) {
    this.command = { ...engineCommand(new PulumiArgs([]), ""), ...command };
  }

  progress(): void {
    // Progress lines are not captured.
  }

  showWait(): void {
    // No simulated query is slow.
  }

  print(text: string): Promise<void> {
    this.pages.push(text);
    return Promise.resolve();
  }

  warn(text: string): void {
    this.pages.push(`Warning: ${text}`);
  }
}

export class CapturedPages extends RunPages {
  readonly refusals: Refusal[] = [];
  readonly notes: string[] = [];
  /** The plan of each resource, keyed by label. A plan is shown only if its resource is going to be updated. */
  readonly plans = new Map<string, readonly Step[]>();
  readonly #printed: readonly string[];

  constructor(archive: string, command: Partial<EngineCommand> = {}) {
    const log = new CapturedLog(command);
    super(archive, log);
    this.#printed = log.pages;
  }

  get text(): string {
    return this.#printed.join("\n");
  }

  override addPreflightResult(label: string, result: PreflightResult): void {
    const { refusals, notes, left = [], room = [], dependents = [], degraded = [] } = result;
    this.refusals.push(...refusals);
    this.notes.push(...notes, ...left, ...room, ...dependents, ...describeCauses(degraded));
    super.addPreflightResult(label, result);
  }

  override addPlan(...[kind, label, steps, due]: Parameters<RunPages["addPlan"]>): void {
    this.plans.set(label, steps);
    super.addPlan(kind, label, steps, due);
  }
}
