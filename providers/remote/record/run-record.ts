/**
 * The record of a run. Each thing is written down before it is done, so that a killed run shows in it. Only a run that
 * changes something has one. When a line cannot be written, that is reported at once; the step in hand goes on, and no
 * other is begun.
 */
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal, messageOf } from "../../formats/text/refusal.ts";
import { type RunResult, type StepBegins, type StepResult, beginningAndEnd, maskedReason } from "./entries.ts";
import type { Journal } from "./journal.ts";
import { type OpenStep, type RecordableCommand, type RecordedOutcome, runInStep } from "./open-step.ts";
import { packageVersion, programVersion, runOrigin } from "./origin.ts";
import { RecordWriter } from "./writer.ts";

/** A step's place in the run. */
export interface StepPlace {
  readonly resource: string;
  /** From 1. */
  readonly number: number;
  readonly of: number;
}

/** What a step is, as far as it is written down. */
export interface StepToRecord {
  readonly do: string;
  readonly host: string;
  readonly title: string;
  readonly apart?: true;
}

/** Whom the run is about: names. */
export interface RunSubject {
  readonly leaves: readonly string[];
  readonly stays: readonly string[];
  readonly members?: readonly string[];
  readonly nodes?: readonly string[];
  readonly returns?: readonly string[];
  readonly joins?: readonly string[];
  readonly adopts?: readonly string[];
  readonly only?: "backup";
}

const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export class RunRecord {
  readonly #writer: RecordWriter;
  #since = 0;
  #begun: Promise<void> | undefined;
  #isOpen = false;
  #underWay = 0;
  #failed = false;
  #isInterrupted = false;

  /**
   * @param archive folder of the backups on this machine
   * @param run its id
   * @param say prints a line about what cannot be written
   */
  constructor(archive: string, run: string, say: (text: string) => void = console.log) {
    this.#writer = new RecordWriter(archive, run, (text) => say(`[record] ${escapeControls(text)}`));
  }

  /** Before anything is touched. @throws Refusal when the transcript cannot be written */
  prepare(): void {
    try {
      this.#writer.prepare();
    } catch (error) {
      throw this.#refusal(error);
    }
  }

  /** Writes the run's first line, once. @throws Refusal when it cannot be written */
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
    for (const signal of signals) process.once(signal, this.#signalled);
  }

  /** The engine ends its providers by SIGINT when it needs them no more; any other signal ends the run too. */
  readonly #signalled = (signal: NodeJS.Signals): void => {
    this.end();
    process.kill(process.pid, signal);
  };

  #refusal(cause: unknown): Refusal {
    return new Refusal(
      "record-unwritable",
      `the record of this run cannot be written to ${this.#writer.path} (${messageOf(cause)}): nothing was touched; make it writable, or name another folder in backup.archive`,
    );
  }

  /** @throws Error when lines are missing: no further step may begin */
  require(): void {
    this.#writer.require();
  }

  /**
   * Does a step with its beginning, its commands and its end written down.
   * @throws what the work throws; Error when the beginning cannot be written: nothing of the step was done
   */
  async step<T>(place: StepPlace, step: StepToRecord, work: () => Promise<T>): Promise<T> {
    const { do: does, host, title } = step;
    const about = { step: this.#writer.next(), ...place, does, host, title: recordedText(title) };
    const written = new WrittenStep(this.#writer, about);
    this.require();
    this.#underWay += 1;
    try {
      const done = await runInStep(written, work);
      written.end("done");
      return done;
    } catch (error) {
      written.end(step.apart === true ? "left behind" : "failed", error);
      throw error;
    } finally {
      this.#underWay -= 1;
    }
  }

  /** A resource has ended, or failed with this error. */
  ended(resource: string, error?: unknown): void {
    if (!this.#isOpen) return;
    this.#failed ||= error !== undefined;
    const failed =
      error === undefined ? { result: "done" as const } : { result: "failed" as const, reason: recordedReason(error) };
    this.#writer.write({ kind: "resource", state: "end", resource, ...failed });
  }

  leftBehind(resource: string, host: string, why: string): void {
    if (this.#isOpen)
      this.#writer.write({ kind: "host", state: "left behind", resource, host, reason: recordedReason(why) });
  }

  /** A step is recorded as failed, since its answer was lost, and now the host shows that it was done. */
  readBack(resource: string, { host, title }: { readonly host: string; readonly title: string }): void {
    if (this.#isOpen)
      this.#writer.write({
        kind: "host",
        state: "read back",
        resource,
        host,
        reason: `it shows done: ${recordedText(title)}`,
      });
  }

  /** The run's backups were booted: what came of it. */
  booted(host: string, result: string): void {
    if (this.#isOpen)
      this.#writer.write({
        kind: "host",
        state: "booted",
        resource: "EtcdSnapshot",
        host,
        reason: recordedText(result),
      });
  }

  /** The administrator ends the run after the step in hand. */
  interrupt(): void {
    this.#isInterrupted = true;
  }

  /** Writes the run's last line, once, if the run has begun. */
  end(result: RunResult = this.#result()): void {
    if (!this.#isOpen) return;
    this.#writer.write({ kind: "run", state: "end", result, seconds: secondsSince(this.#since) }, true);
    this.#isOpen = false;
    for (const signal of signals) process.removeListener(signal, this.#signalled);
  }

  #result(): RunResult {
    if (this.#underWay > 0 || this.#isInterrupted) return "interrupted";
    return this.#failed ? "failed" : "done";
  }
}

/** An error as one line for the record, secrets masked. */
const recordedReason = (error: unknown): string => escapeControls(maskedReason(messageOf(error)));

const recordedText = (text: string): string => beginningAndEnd(escapeControls(text), 400, " … ");

/** @param then a `performance.now()` */
export const secondsSince = (then: number): number => Math.round(performance.now() - then) / 1000;

export type StepDescription = Omit<StepBegins, "kind" | "state">;

class WrittenStep implements OpenStep {
  readonly #writer: RecordWriter;
  readonly #about: StepDescription;
  readonly #since = performance.now();
  readonly #begins;
  readonly #touched = new Set<Journal>();

  /** Writes its beginning. */
  constructor(writer: RecordWriter, about: StepDescription) {
    this.#writer = writer;
    this.#about = about;
    this.#begins = writer.write({ kind: "step", state: "begin", ...about });
  }

  command({ host, journal, what, script: command }: RecordableCommand): (ended: RecordedOutcome) => void {
    const about = { id: this.#writer.next(), step: this.#about.step, host, what: recordedText(what) } as const;
    const since = performance.now();
    this.#writer.write({ kind: "command", state: "begin", ...about, command });
    if (journal !== undefined && !this.#touched.has(journal)) this.#writer.tell(journal, this.#begins);
    if (journal !== undefined) this.#touched.add(journal);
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
    for (const journal of this.#touched) this.#writer.tell(journal, end);
  }
}
