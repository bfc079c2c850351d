/** Queues audit lines for a host's journal. They are sent with the next command, to avoid an extra round trip. */
import { randomBytes } from "node:crypto";
import { escapeAsOneLine } from "../../formats/text/quote.ts";
import { journalScript, splitJournalError } from "./journal-script.ts";

/** Marks a journal error in a command's stderr. It is random, so that a host cannot predict it. */
const errorMarker = `openshift-masters-journal-${randomBytes(6).toString("hex")}`;

/** Limits the journal lines sent with one command, because the command must fit in one argument of 128 KiB. */
const maxLinesPerCommand = 20;

/** Audit lines for a host's journal that are sent together with another command. */
export interface JournalBatch {
  /** The shell code to prepend to the command's script. */
  readonly script: string;
  /** Reports a failed journal write if the command's stderr shows one, and returns stderr without that message. */
  readonly stripJournalError: (stderr: string) => string;
  /** Puts the lines back in the queue. Call it if the command was not sent. */
  readonly requeue: () => void;
}

export const emptyJournalBatch: JournalBatch = {
  script: "",
  stripJournalError: (stderr) => stderr,
  requeue: () => undefined,
};

export class Journal {
  readonly #onFailure: (reason: string) => void;
  #queue: string[] = [];
  #hasFailed = false;

  /** @param onFailure called once if the journal cannot be written, after which new lines are dropped */
  constructor(onFailure: (reason: string) => void) {
    this.#onFailure = onFailure;
  }

  get hasQueuedLines(): boolean {
    return this.#queue.length > 0;
  }

  add(line: string): void {
    if (!this.#hasFailed) this.#queue.push(line);
  }

  take(): JournalBatch {
    if (this.#queue.length === 0) return emptyJournalBatch;
    const lines = this.#queue.splice(0, maxLinesPerCommand);
    return {
      script: journalScript(lines, errorMarker),
      stripJournalError: (stderr) => {
        const { problem, rest } = splitJournalError(stderr, errorMarker);
        if (problem !== undefined) this.fail(problem);
        return rest;
      },
      requeue: () => this.#queue.unshift(...(this.#hasFailed ? [] : lines)),
    };
  }

  /** Reports that this journal cannot be written, and drops all queued and future lines. */
  fail(reason: string): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#queue = [];
    this.#onFailure(escapeAsOneLine(reason));
  }
}
