/** Queues audit lines for a host's journal. They are sent with the next command, to avoid an extra round trip. */
import { randomBytes } from "node:crypto";
import { escapeControls } from "../../formats/text/quote.ts";
import { journalFlaw, journalScript } from "./journal-script.ts";

/** The marker is random, so that a host cannot predict it. */
const mark = `openshift-masters-journal-${randomBytes(6).toString("hex")}`;

/** The number of lines is limited because the whole command must fit in one argument of 128 KiB. */
const mostAtOnce = 20;

/** Journal lines that are sent along with a command. */
export interface CarriedLines {
  /** The shell code to prepend to the command's script. */
  readonly script: string;
  /** Handles any journal error in the command's stderr, and returns stderr without that error. */
  readonly heard: (stderr: string) => string;
  /** Puts the lines back in the queue. Call it if the command was not sent. */
  readonly back: () => void;
}

export const noLines: CarriedLines = { script: "", heard: (stderr) => stderr, back: () => undefined };

export class Journal {
  readonly host: string;
  readonly #flawed: (host: string, why: string) => void;
  #waiting: string[] = [];
  #broken = false;

  /** @param onFailure called once if the journal cannot be written, after which new lines are dropped */
  constructor(host: string, flawed: (host: string, why: string) => void) {
    this.host = host;
    this.#flawed = flawed;
  }

  get isWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  add(line: string): void {
    if (!this.#broken) this.#waiting.push(line);
  }

  take(): CarriedLines {
    if (this.#waiting.length === 0) return noLines;
    const lines = this.#waiting.splice(0, mostAtOnce);
    return {
      script: journalScript(lines, mark),
      heard: (stderr) => this.#heard(stderr),
      back: () => this.#waiting.unshift(...(this.#broken ? [] : lines)),
    };
  }

  /** Stops writing to this journal. */
  fail(why: string): void {
    if (this.#broken) return;
    this.#broken = true;
    this.#waiting = [];
    this.#flawed(this.host, escapeControls(why));
  }

  #heard(stderr: string): string {
    const { flaw, rest } = journalFlaw(stderr, mark);
    if (flaw !== undefined) this.fail(flaw);
    return rest;
  }
}
