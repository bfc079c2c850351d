/**
 * Runs an operation on the lab while faults are injected and clients send requests. Each `up` gets the next fault of
 * every step, and stops at the first that it cannot recover from. A plain `up` continues, until one succeeds.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { everyHost } from "../../lab/cluster.ts";
import { savedOptions, stackFiles } from "../../lab/stack.ts";
import { sumOf } from "../../providers/formats/collections.ts";
import type { FaultKind } from "../../providers/remote/fault-injection/faults.ts";
import { transcriptPathIn } from "../../providers/remote/record/transcript.ts";
import type { JournalEntry } from "../../simulator/model/cluster.ts";
import { underClientLoad } from "../lab/members.ts";
import type { TestStack } from "../lab/stack.ts";
import { begunStepsIn } from "../simulation/operations.ts";
import { isFullGrid } from "../support/samples.ts";
import { duplicatesBetween, effectsOn, watchControllers, watchQuorum } from "./effects.ts";
import { type OperationRecord, saveOperationRecord } from "./fault-record.ts";
import { type FaultPoint, FaultSchedule, everyFault, isKill, sampledFaults } from "./fault-schedule.ts";
import {
  type GridOperation,
  type GridOperationName,
  faultStepName,
  gridOperations,
  stepsToKill,
} from "./operations.ts";
import { type TriggeredFault, type WatchedRun, parseTriggeredFaults, toFaultRow } from "./triggered-faults.ts";

/** The limit on runs for one operation. The full grid needs up to ten for each step. */
const maxRuns = isFullGrid ? 400 : 60;

export interface FaultedRunOptions {
  /** The masters that stay in service, each with its etcd member. */
  readonly staying: readonly string[];
  /** Called after each run that a fault has stopped. */
  readonly afterFault?: (fault: FaultPoint) => Promise<void>;
}

/** Runs `up`, and records when each part of its output arrived. */
async function watchRun(stack: TestStack, faults: readonly string[]): Promise<WatchedRun> {
  const started = Date.now();
  const marks: { at: number; length: number }[] = [];
  const ran = await stack.withFaults(faults, () =>
    stack.watchedUp((output) => marks.push({ at: (Date.now() - started) / 1000, length: output.length })),
  );
  if (ran.code === -1) await stack.cancel();
  return { ...ran, marks };
}

const begunSteps = (): JournalEntry["steps"] =>
  begunStepsIn(readFileSync(transcriptPathIn(stackFiles.archive), "utf8"));

export class FaultedOperation {
  readonly #name: GridOperationName;
  readonly #operation: GridOperation;
  readonly #modelled: JournalEntry["steps"];
  readonly #steps: readonly string[];
  readonly #schedule: FaultSchedule;
  readonly #begun: JournalEntry["steps"][number][] = [];
  readonly #problems: string[] = [];
  readonly #record: OperationRecord = {
    at: new Date().toISOString().slice(0, 10),
    runs: 0,
    repeatedRuns: 0,
    requests: 0,
    acknowledged: 0,
    longestGap: 0,
    endedControllers: 0,
    faults: [],
  };

  constructor(name: GridOperationName, modelled: JournalEntry["steps"]) {
    this.#name = name;
    this.#operation = gridOperations[name];
    this.#modelled = modelled;
    this.#steps = stepsToKill(name, modelled);
    const { occasionalSteps = [], faults } = this.#operation;
    const steps = [...this.#steps, ...occasionalSteps];
    this.#schedule = new FaultSchedule(isFullGrid ? everyFault(steps) : sampledFaults(steps, faults));
  }

  get pendingFaults(): string[] {
    return this.#schedule.pending(this.#steps);
  }

  /** Carries out the operation that the stack's configuration requests. Returns the output of the last run. */
  async run(stack: TestStack, options: FaultedRunOptions): Promise<string> {
    const { staying } = options;
    const [before, earlierSteps] = [await effectsOn(staying), begunSteps().length];
    const quorum = watchQuorum(staying.map((host) => everyHost[host] ?? ""));
    const controllers = await watchControllers(staying);
    let output = "";
    const [load] = await Promise.allSettled([
      underClientLoad(this.#name, staying, async () => (output = await this.#runUntilDone(stack, options))),
    ]);
    const [gaps, ended] = await Promise.all([quorum.stop(), controllers.stop()]);
    if (load.status === "rejected") throw load.reason;

    this.#schedule.dropImpossibleFaults();
    this.#begun.push(...begunSteps().slice(earlierSteps));
    this.#problems.push(...duplicatesBetween([before, await effectsOn(staying)], this.#operation.expected, ended));
    if (gaps.lost > 0) this.#problems.push(`etcd had no quorum for ${gaps.longest} s`);
    this.#record.requests += load.value.requests;
    this.#record.acknowledged += load.value.acknowledged;
    this.#record.longestGap = Math.max(this.#record.longestGap, gaps.longest);
    this.#record.endedControllers += sumOf(Object.values(ended), (count) => count);
    return output;
  }

  async #runUntilDone(stack: TestStack, { afterFault }: FaultedRunOptions): Promise<string> {
    let unresolved: TriggeredFault[] = [];
    let hasFailedBefore = false;
    for (let count = 0; count < maxRuns; count += 1) {
      const run = await watchRun(stack, this.#schedule.next());
      const faults = parseTriggeredFaults(run);
      this.#record.runs += 1;
      const names = faults.map(({ kind, phase, step }) => `${kind} ${phase} ${step}`).join(", ");
      console.log(`${names || "no fault"}: exit code ${run.code} after ${run.took.toFixed(0)} s`);
      if (run.code !== 0 && faults.length === 0) {
        // One such failure is allowed, because a command of the previous run may still have to finish.
        assert.ok(!hasFailedBefore, `two runs in a row failed without a fault:\n${run.output.slice(-6000)}`);
        console.log(run.output.slice(-3000));
        hasFailedBefore = true;
        this.#record.repeatedRuns += 1;
        continue;
      }
      hasFailedBefore = false;
      for (const fault of faults) {
        this.#schedule.markInjected(fault);
        this.#checkOutput(fault, run.output);
      }
      const recovered = [...unresolved, ...faults.filter(({ inRun }) => inRun !== undefined)];
      this.#record.faults.push(...recovered.map((fault) => toFaultRow(fault, run)));
      if (run.code === 0) return run.output;
      unresolved = faults.filter(({ inRun }) => inRun === undefined);
      for (const fault of unresolved) await afterFault?.(fault);
    }
    return assert.fail(`the ${this.#name} has not finished after ${maxRuns} runs`);
  }

  #checkOutput({ step, phase, kind }: FaultPoint, output: string): void {
    const expected = this.#operation.faults[step];
    if (isFullGrid || phase !== "in" || expected?.kind !== kind) return;
    if (expected.shows?.test(output) === false || expected.omits?.test(output) === true)
      this.#problems.push(`unexpected output after ${kind} in ${step}:\n${output.slice(-3000)}`);
  }

  /** Asserts what must hold for every operation, and records the results of a sample that has passed. */
  assertAndRecord(): void {
    const { faults, labOnlySteps = [], occasionalSteps = [] } = this.#operation;
    const hasMet = (step: string, matches: (kind: FaultKind) => boolean): boolean =>
      this.#record.faults.some((row) => row.step === step && matches(row.kind));
    const missing = isFullGrid
      ? this.pendingFaults
      : [
          ...this.#steps.filter((step) => !hasMet(step, isKill)).map((step) => `a kill at ${step}`),
          ...Object.entries(faults).flatMap(([step, { kind }]) =>
            hasMet(step, (met) => met === kind) ? [] : `${kind} at ${step}`,
          ),
        ];
    const modelledOnLab = this.#begun.filter(
      (step) => ![...labOnlySteps, ...occasionalSteps].includes(faultStepName(step)),
    );
    assert.deepEqual(
      { problems: this.#problems, missing, steps: distinctSteps(modelledOnLab) },
      { problems: [], missing: [], steps: distinctSteps(this.#modelled) },
    );
    if (!isFullGrid && savedOptions().programs === undefined) saveOperationRecord(this.#name, this.#record);
  }
}

/** Lists each kind of step once for each host. The snapshot's host is left out, because it depends on the leader. */
const distinctSteps = (steps: JournalEntry["steps"]): string[] =>
  [
    ...new Set(steps.map((step) => `${faultStepName(step)}${step.does === "snapshot" ? "" : ` on ${step.host}`}`)),
  ].sort();
