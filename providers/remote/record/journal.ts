/** Lines for a host's journal. They go with the next command that is sent there, and cost none of their own. */
import { randomBytes } from "node:crypto";
import { escapeControls } from "../../formats/text/quote.ts";
import { journalFlaw, journalScript } from "./journal-script.ts";

/** Random, so that no host can know it beforehand. */
const mark = `openshift-masters-journal-${randomBytes(6).toString("hex")}`;

/** The most lines that go with one command, which must fit into one argument of 128 KiB. */
const mostAtOnce = 20;

/** Lines that go with a command. */
export interface CarriedLines {
  /** Goes in front of the command's script. */
  readonly script: string;
  /** Takes an error of the journal out of the command's stderr. */
  readonly heard: (stderr: string) => string;
  /** The command was not sent: the lines wait again. */
  readonly back: () => void;
}

export const noLines: CarriedLines = { script: "", heard: (stderr) => stderr, back: () => undefined };

export class Journal {
  /** The host's name. */
  readonly host: string;
  readonly #flawed: (host: string, why: string) => void;
  #waiting: string[] = [];
  #broken = false;

  /** @param flawed called once when the journal cannot be written; it gets no more lines then */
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
