/**
 * The audit record of a run. Only runs that change something have one. Each action is recorded before it starts, so the
 * record shows where a killed run stopped. If a line cannot be written, a warning is printed immediately, the current
 * step finishes, and no further step starts.
 */
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal, messageOf } from "../../formats/text/refusal.ts";
import {
  type HostNote,
  type RunBegins,
  type RunResult,
  type StepBegins,
  type StepResult,
  truncateMiddle,
  maskedReason,
} from "./entries.ts";
import type { Journal } from "./journal.ts";
import { type OpenStep, type RecordableCommand, type RecordedOutcome, runInStep } from "./open-step.ts";
import { packageVersion, programVersion, runOrigin } from "./origin.ts";
import { RecordWriter } from "./writer.ts";

export type StepPlace = Pick<StepBegins, "resource" | "number" | "of">;

/** The fields of a step that the audit record needs. */
export interface StepToRecord {
  readonly do: string;
  readonly host: string;
  readonly title: string;
  readonly apart?: true;
}

/** The hosts that a run affects, by name. */
export type RunSubject = Pick<
  RunBegins,
  "leaves" | "stays" | "members" | "nodes" | "returns" | "joins" | "adopts" | "only"
>;

const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export class RunRecord {
  readonly #writer: RecordWriter;
  #since = 0;
  #begun: Promise<void> | undefined;
  #isOpen = false;
  #runningSteps = 0;
  #failed = false;
  #isInterrupted = false;

  /** `backupFolder` is where the audit record is written. `log` prints warnings about failed writes. */
  constructor(archive: string, run: string, log: (text: string) => void = console.log) {
    this.#writer = new RecordWriter(archive, run, (text) => log(`[record] ${escapeControls(text)}`));
  }

  /** Creates the audit file. Call this before anything is changed. @throws Refusal if it cannot be written */
  prepare(): void {
    try {
      this.#writer.prepare();
    } catch (error) {
      throw this.#refusal(error);
    }
  }

  /** Writes the run's first audit line, unless that was done already. @throws Refusal if it cannot be written */
  begin(subject: RunSubject): Promise<void> {
    this.#begun ??= this.#begin(subject).catch((error: unknown) => {
      this.#begun = undefined;
      throw this.#refusal(error);
    });
    return this.#begun;
  }

  async #begin(subject: RunSubject): Promise<void> {
    const program = await programVersion();
    this.#since = performance.now();
    this.#writer.open({ kind: "run", state: "begin", ...runOrigin(), program, version: packageVersion(), ...subject });
    this.#isOpen = true;
    for (const signal of signals) process.once(signal, this.#onSignal);
  }

  /** Writes the run's last line before the process dies. SIGINT is also how Pulumi normally stops a provider. */
  readonly #onSignal = (signal: NodeJS.Signals): void => {
    this.end();
    process.kill(process.pid, signal);
  };

  #refusal(cause: unknown): Refusal {
    return new Refusal(
      "record-unwritable",
      `the record of this run cannot be written to ${this.#writer.path} (${messageOf(cause)}): nothing was touched; make it writable, or name another folder in backup.archive`,
    );
  }

  /** Throws if audit lines could not be written, in which case no further step may start. */
  require(): void {
    this.#writer.require();
  }

  /**
   * Runs a step, and records its start, its commands and its result.
   * @throws the error from `work`; Error if the start cannot be recorded, in which case the step is not run
   */
  async step<T>(place: StepPlace, step: StepToRecord, work: () => Promise<T>): Promise<T> {
    const { do: does, host, title } = step;
    const about = { step: this.#writer.next(), ...place, does, host, title: recordedText(title) };
    const written = new RecordedStep(this.#writer, about);
    this.require();
    this.#runningSteps += 1;
    try {
      const done = await runInStep(written, work);
      written.end("done");
      return done;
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
    this.#failed ||= error !== undefined;
    const failed =
      error === undefined ? { result: "done" as const } : { result: "failed" as const, reason: recordedReason(error) };
    this.#writer.write({ kind: "resource", state: "end", resource, ...failed });
  }

  leftBehind(resource: string, host: string, why: string): void {
    this.#writeHostNote("left behind", resource, host, recordedReason(why));
  }

  /** Records that a step did succeed, although it was first recorded as failed because the host's response was lost. */
  readBack(resource: string, { host, title }: { readonly host: string; readonly title: string }): void {
    this.#writeHostNote("read back", resource, host, `it shows done: ${recordedText(title)}`);
  }

  /** Records the result of the backup drill, which boots a control plane from this run's backups. */
  booted(host: string, result: string): void {
    this.#writeHostNote("booted", "EtcdSnapshot", host, recordedText(result));
  }

  #writeHostNote(state: HostNote["state"], resource: string, host: string, reason: string): void {
    if (this.#isOpen) this.#writer.write({ kind: "host", state, resource, host, reason });
  }

  /** Notes that the user asked to stop the run after the current step. */
  interrupt(): void {
    this.#isInterrupted = true;
  }

  /** Writes the run's last audit line, unless the run never started or has already finished. */
  end(result: RunResult = this.#result()): void {
    if (!this.#isOpen) return;
    this.#writer.write({ kind: "run", state: "end", result, seconds: secondsSince(this.#since) }, true);
    this.#isOpen = false;
    for (const signal of signals) process.removeListener(signal, this.#onSignal);
  }

  #result(): RunResult {
    if (this.#runningSteps > 0 || this.#isInterrupted) return "interrupted";
    return this.#failed ? "failed" : "done";
  }
}

/** Formats an error as a single line for the audit record, with secrets masked. */
const recordedReason = (error: unknown): string => escapeControls(maskedReason(messageOf(error)));

const recordedText = (text: string): string => truncateMiddle(escapeControls(text), 400, " … ");

/** Returns the seconds since `then`, which is an earlier value of `performance.now()`. */
const secondsSince = (then: number): number => Math.round(performance.now() - then) / 1000;

export type StepDescription = Omit<StepBegins, "kind" | "state">;

class RecordedStep implements OpenStep {
  readonly #writer: RecordWriter;
  readonly #about: StepDescription;
  readonly #since = performance.now();
  readonly #begins;
  readonly #journals = new Set<Journal>();

  /** Writes the step's `begin` entry. */
  constructor(writer: RecordWriter, about: StepDescription) {
    this.#writer = writer;
    this.#about = about;
    this.#begins = writer.write({ kind: "step", state: "begin", ...about });
  }

  command({ host, journal, what, script: command }: RecordableCommand): (ended: RecordedOutcome) => void {
    const about = { id: this.#writer.next(), step: this.#about.step, host, what: recordedText(what) } as const;
    const since = performance.now();
    this.#writer.write({ kind: "command", state: "begin", ...about, command });
    if (journal !== undefined && !this.#journals.has(journal)) this.#writer.tell(journal, this.#begins);
    if (journal !== undefined) this.#journals.add(journal);
    return (ended) => {
      const end = { kind: "command", state: "end", ...about, ...ended, seconds: secondsSince(since) } as const;
      const written = this.#writer.write(end);
      if (journal !== undefined) this.#writer.tell(journal, { ...written, ...end, command });
    };
  }

  end(result: StepResult, error?: unknown): void {
    const reason = error === undefined ? {} : { reason: recordedReason(error) };
    const seconds = secondsSince(this.#since);
    const end = this.#writer.write({ kind: "step", state: "end", ...this.#about, result, ...reason, seconds });
    for (const journal of this.#journals) this.#writer.tell(journal, end);
  }
}
