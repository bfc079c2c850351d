/** Prints each line of the plan as it completes, with its actual duration instead of the estimate. */
import { formatDuration } from "../../providers/formats/text/duration.ts";
import type { ResourceRow } from "./pulumi-output.ts";

/** Matches a plan line such as `  4 balancers     lb-0, lb-1: master-3 out of the pools, reload        10 s`. */
const estimated = /^( +\d+ .*?)( +\d+ (?:s|min))$/;

interface PlanPart {
  readonly text: string;
  /** The number of resources that have not finished this part yet. */
  left: number;
  seconds: number;
}

export class PlanProgress {
  readonly #parts: ReadonlyMap<string, PlanPart>;
  readonly #width: number;
  readonly #write: (text: string) => unknown;
  /** The parts that have started and whose lines are not complete yet, in the order in which they started. */
  readonly #begun = new Set<PlanPart>();
  /** The part whose line is printed but still lacks its duration. */
  #now: PlanPart | undefined;

  /**
   * @param page the text of the plan
   * @param due the number of resources of each type, in the order of the plan's numbered lines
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

  /** Starts a part's line with its first resource, and completes it with its last. Parallel parts are printed later. */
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

  /** Prints an unrelated message. The line of the running part is printed again when that part continues. */
  say(text: string): void {
    if (this.#now !== undefined) this.#end("…");
    this.#write(`    ${text}\n`);
  }

  /** Call this after the run has finished. A part that is still running is marked as not done. */
  stop(): void {
    if (this.#now !== undefined) this.#tell("not done");
  }

  /** @param fallback the text that completes the line of a running part; if undefined, that line stays open */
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
