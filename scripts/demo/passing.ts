/** Prints each line of the plan when it is done, with the time that it took instead of the estimate. */
import { formatDuration } from "../../providers/formats/text/duration.ts";
import type { ResourceRow } from "./pulumi-output.ts";

/** `  4 balancers     lb-0, lb-1: master-3 out of the pools, reload        10 s` */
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
  /** Parts that have begun and whose lines are not ended for good, in that order. */
  readonly #begun = new Set<PlanPart>();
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

  /** A line is written as its part begins, and ended with its last resource; one that runs beside it comes after it. */
  take({ type, isDone, seconds }: ResourceRow): void {
    const part = this.#parts.get(type);
    if (part === undefined || part.left === 0) return;
    this.#begun.add(part);
    if (isDone) {
      part.seconds += seconds;
      part.left -= 1;
    }
    this.#tell();
  }

  /** Something else is written in between: the line of the part that is under way comes again when it goes on. */
  say(text: string): void {
    if (this.#now !== undefined) this.#end("…");
    this.#write(`    ${text}\n`);
  }

  /** Nothing more comes: a part that is under way has not ended well. */
  stop(): void {
    if (this.#now !== undefined) this.#tell("not done");
  }

  /** @param instead ends the line of a part that is under way; without it, that line stays open */
  #tell(instead?: string): void {
    for (const part of this.#begun) {
      if (part !== this.#now) this.#write(part.text);
      this.#now = part;
      const how = part.left === 0 ? formatDuration(part.seconds, "estimate") : instead;
      if (how === undefined) return;
      this.#begun.delete(part);
      this.#end(how);
    }
  }

  #end(how: string): void {
    this.#write(`${how.padStart(Math.max(how.length + 1, this.#width - (this.#now?.text.length ?? 0)))}\n`);
    this.#now = undefined;
  }
}
