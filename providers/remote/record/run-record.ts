/**
 * The audit record of a run. Only runs that change something have one. Each action is recorded before it starts, so the
 * record shows where a killed run stopped. If a line cannot be written, a warning is printed immediately, the current
 * step finishes, and no further step starts.
 */
import { messageOf } from "../../formats/text/explained-error.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import {
  type HostEventEntry,
  type RunBeginEntry,
  type RunHosts,
  type RunResult,
  type StepBeginEntry,
  type StepResult,
  maskedReason,
  truncateMiddle,
} from "./entries.ts";
import type { Journal } from "./journal.ts";
import { type RecordableCommand, type RecordedOutcome, runInStep } from "./open-step.ts";
import { ciJob, packageVersion, programVersion, projectCommit, runOrigin, runStack } from "./origin.ts";
import { RecordWriter } from "./writer.ts";

export type StepPosition = Pick<StepBeginEntry, "resource" | "number" | "of">;

export interface StepToRecord {
  readonly do: string;
  readonly host: string;
  readonly title: string;
  readonly apart?: true;
}

export type AffectedHosts = RunHosts &
  Pick<RunBeginEntry, "only" | "adoption" | "preliminary" | "accepted" | "savedPlan">;

const stopSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export class RunRecord {
  readonly #writer: RecordWriter;
  #startedAt = 0;
  #beginPromise: Promise<void> | undefined;
  #isOpen = false;
  #runningSteps = 0;
  #hasFailed = false;
  #isInterrupted = false;

  /** `backupFolder` is where the audit record is written. `log` prints warnings about failed writes. */
  constructor(backupFolder: string, run: string, log: (text: string) => void = console.log) {
    this.#writer = new RecordWriter(backupFolder, run, (text) => log(`Warning: ${escapeControls(text)}`));
  }

  /** Creates the audit file. Call this before anything is changed. @throws Refusal if it cannot be written */
  prepare(): void {
    try {
      this.#writer.transcript.prepare();
    } catch (error) {
      throw this.#refusal(error);
    }
  }

  /** Writes the run's first audit line, unless that was done already. @throws Refusal if it cannot be written */
  begin(hosts: AffectedHosts): Promise<void> {
    this.#beginPromise ??= this.#begin(hosts).catch((error: unknown) => {
      this.#beginPromise = undefined;
      throw this.#refusal(error);
    });
    return this.#beginPromise;
  }

  async #begin(hosts: AffectedHosts): Promise<void> {
    const { file, ...stack } = runStack();
    const [program, commit] = await Promise.all([programVersion(), projectCommit(file)]);
    this.#startedAt = performance.now();
    const origin = { ...runOrigin(), ...stack, program, version: packageVersion() };
    this.#writer.writeFirst({ kind: "run", state: "begin", ...origin, accepted: [], ...hosts, ...commit, ...ciJob() });
    this.#isOpen = true;
    for (const signal of stopSignals) process.on(signal, this.#onSignal);
  }

  /** Writes the run's last audit line before a signal ends the process. Pulumi normally stops a provider with SIGINT. */
  readonly #onSignal = (signal: NodeJS.Signals): void => {
    this.end();
    process.kill(process.pid, signal);
  };

  #refusal(cause: unknown): Refusal {
    return new Refusal("record-unwritable", {
      summary: "Could not write the audit record, so nothing was changed.",
      details: `Writing to ${this.#writer.transcript.path} failed: ${messageOf(cause)}`,
      fix: "Make sure that the path is a regular, writable file, and that its disk has free space. Or set `backup.archive` to another folder.",
    });
  }

  /** Throws if audit lines could not be written, in which case no further step may start. */
  require(): void {
    this.#writer.throwIfWriteFailed();
  }

  /**
   * Runs a step, and records its start, its commands and its result.
   * @throws the error from `work`; Error if the start cannot be recorded, in which case the step is not run
   */
  async step<T>(position: StepPosition, step: StepToRecord, work: () => Promise<T>): Promise<T> {
    const { do: does, host, title } = step;
    const details = { step: this.#writer.nextId(), ...position, does, host, title: textForRecord(title) };
    const written = beginStep(this.#writer, details);
    this.require();
    this.#runningSteps += 1;
    try {
      const workResult = await runInStep(written, work);
      written.end("done");
      return workResult;
    } catch (error) {
      written.end(step.apart === true ? "left behind" : "failed", error);
      throw error;
    } finally {
      this.#runningSteps -= 1;
    }
  }

  /** Records that a resource has finished, or has failed with `error`. */
  ended(resource: string, error?: unknown): void {
    if (!this.#isOpen) return;
    this.#hasFailed ||= error !== undefined;
    const reason = error === undefined ? undefined : { reason: reasonForRecord(error) };
    this.#writer.write({ kind: "resource", state: "end", resource, result: reason ? "failed" : "done", ...reason });
  }

  leftBehind(resource: string, host: string, reason: string): void {
    this.#writeHostEvent("left behind", resource, host, reasonForRecord(reason));
  }

  /** Records that a step did succeed, although it was first recorded as failed because the host's response was lost. */
  readBack(resource: string, { host, title }: { readonly host: string; readonly title: string }): void {
    this.#writeHostEvent(
      "read back",
      resource,
      host,
      `the host's response was lost, but a check showed that the step took effect. The step was "${textForRecord(title)}"`,
    );
  }

  /** Records the result of the backup drill, a test that boots a control plane from this run's backups. */
  recordBackupDrill(host: string, result: string): void {
    this.#writeHostEvent("booted", "EtcdSnapshot", host, textForRecord(result));
  }

  #writeHostEvent(state: HostEventEntry["state"], resource: string, host: string, reason: string): void {
    if (this.#isOpen) this.#writer.write({ kind: "host", state, resource, host, reason });
  }

  /** Notes that the user asked to stop the run after the current step. */
  interrupt(): void {
    this.#isInterrupted = true;
  }

  /** Writes the run's last audit line, unless the run never started or has already finished. */
  end(result: RunResult = this.#result()): void {
    if (!this.#isOpen) return;
    this.#writer.write({ kind: "run", state: "end", result, seconds: secondsSince(this.#startedAt) }, true);
    this.#isOpen = false;
    for (const signal of stopSignals) process.removeListener(signal, this.#onSignal);
  }

  #result(): RunResult {
    if (this.#runningSteps > 0 || this.#isInterrupted) return "interrupted";
    return this.#hasFailed ? "failed" : "done";
  }
}

const reasonForRecord = (error: unknown): string => escapeControls(maskedReason(messageOf(error)));

const textForRecord = (text: string): string => truncateMiddle(escapeControls(text), 400, " … ");

/** Returns the seconds since `startedAt`, which is an earlier value of `performance.now()`. */
const secondsSince = (startedAt: number): number => Math.round(performance.now() - startedAt) / 1000;

/** Writes a step's first line. A host's journal gets the step's lines only if the step sends it a command. */
function beginStep(writer: RecordWriter, step: Omit<StepBeginEntry, "kind" | "state">) {
  const [stepStartedAt, journals] = [performance.now(), new Set<Journal>()];
  const beginEntry = writer.write({ kind: "step", state: "begin", ...step });
  return {
    command({ host, journal, what, script: command }: RecordableCommand): (outcome: RecordedOutcome) => void {
      const details = { id: writer.nextId(), step: step.step, host, what: textForRecord(what) } as const;
      const startedAt = performance.now();
      writer.write({ kind: "command", state: "begin", ...details, command });
      if (journal !== undefined && !journals.has(journal)) writer.queueForJournal(journal, beginEntry);
      if (journal !== undefined) journals.add(journal);
      return (outcome) => {
        const seconds = secondsSince(startedAt);
        const end = { kind: "command", state: "end", ...details, ...outcome, seconds } as const;
        const written = writer.write(end);
        if (journal !== undefined) writer.queueForJournal(journal, { ...written, ...end, command });
      };
    },
    end(result: StepResult, error?: unknown): void {
      const reason = error === undefined ? {} : { reason: reasonForRecord(error) };
      const seconds = secondsSince(stepStartedAt);
      const end = writer.write({ kind: "step", state: "end", ...step, result, ...reason, seconds });
      for (const journal of journals) writer.queueForJournal(journal, end);
    },
  };
}
