/** Prints each line of the plan when it is done, with the time that it took instead of the estimate. */
import { roundDuration } from "../../providers/pages/layout.ts";
import type { ResourceRow } from "./pulumi-output.ts";

/** `  3 balancers     lb-0, lb-1: master-3 out of the pools, reload        10 s` */
const estimated = /^( +\d+ .*?)( +\d+ (?:s|min))$/;

interface PlanPart {
  readonly text: string;
  /** How many resources have yet to do it. */
  left: number;
  seconds: number;
}

export class PlanProgress {
  readonly #parts: ReadonlyMap<string, PlanPart>;
  readonly #width: number;
  readonly #write: (text: string) => unknown;
  /** Its line has no end yet. */
  #now: PlanPart | undefined;

  /**
   * @param page of the plan
   * @param due the resources behind its numbered lines: type → how many
   */
  constructor(page: string, due: ReadonlyMap<string, number>, write: (text: string) => unknown) {
    const lines = page.split("\n");
    const texts = lines.flatMap((line, at) => {
      const [, text] = estimated.exec(line) ?? [];
      return text === undefined ? [] : [/^ {20}/.test(lines[at + 1] ?? "") ? `${text} …` : text];
    });
    this.#width = Math.max(0, ...lines.filter((line) => estimated.test(line)).map(({ length }) => length));
    this.#parts = new Map(
      [...due].map(([type, left], at) => [type, { text: texts[at] ?? `    ${type}`, left, seconds: 0 }]),
    );
    this.#write = write;
  }

  /** A line is written as its part begins, and ended with its last resource. */
  take({ type, isDone, seconds }: ResourceRow): void {
    const part = this.#parts.get(type);
    if (part === undefined || part.left === 0) return;
    if (part !== this.#now) {
      this.stop();
      this.#now = part;
      this.#write(part.text);
    }
    if (!isDone) return;
    part.seconds += seconds;
    part.left -= 1;
    if (part.left === 0) this.#end(roundDuration(part.seconds));
  }

  /** Something else is written in between: the line of the part that is under way comes again when it goes on. */
  say(text: string): void {
    if (this.#now !== undefined) this.#end("…");
    this.#write(`    ${text}\n`);
  }

  /** Nothing more comes: a part that is under way has not ended well. */
  stop(): void {
    if (this.#now !== undefined) this.#end("not done");
  }

  #end(how: string): void {
    this.#write(`${how.padStart(Math.max(how.length + 1, this.#width - (this.#now?.text.length ?? 0)))}\n`);
    this.#now = undefined;
  }
}
