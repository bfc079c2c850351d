/** Prints each line of the plan as it completes, with its actual duration instead of the estimate. */
import { formatDuration } from "../../providers/formats/text/duration.ts";
import type { ResourceRow } from "./pulumi-output.ts";

/** Matches a plan line such as `  4 load balancer lb-0, lb-1: remove master-3 from pools, reload       14 s`. */
const planLinePattern = /^( +\d+ .*?)( +\d+ (?:s|min))$/;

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
  readonly #started = new Set<PlanPart>();
  /** The part whose line is printed but still lacks its duration. */
  #current: PlanPart | undefined;

  /**
   * @param page the text of the plan
   * @param due the number of resources of each type, in the order of the plan's numbered lines
   */
  constructor(page: string, due: ReadonlyMap<string, number>, write: (text: string) => unknown) {
    const lines = page.split("\n");
    const texts = lines.flatMap((line, at) => {
      const [, text] = planLinePattern.exec(line) ?? [];
      return text === undefined ? [] : [/^ {20}/.test(lines[at + 1] ?? "") ? `${text} …` : text];
    });
    this.#width = Math.max(0, ...lines.filter((line) => planLinePattern.test(line)).map(({ length }) => length));
    this.#parts = new Map(
      [...due].map(([type, left], at) => [type, { text: texts[at] ?? `    ${type}`, left, seconds: 0 }]),
    );
    this.#write = write;
  }

  /** Starts a part's line with its first resource, and completes it with its last. Parallel parts are printed later. */
  take({ type, isDone, seconds }: ResourceRow): void {
    const part = this.#parts.get(type);
    if (part === undefined || part.left === 0) return;
    this.#started.add(part);
    if (isDone) {
      part.seconds += seconds;
      part.left -= 1;
    }
    this.#flush();
  }

  /** Prints an unrelated message. The line of the running part is printed again when that part continues. */
  log(text: string): void {
    if (this.#current !== undefined) this.#finishLine("…");
    this.#write(`    ${text}\n`);
  }

  /** Call this after the run has finished. A part that is still running is marked as not done. */
  stop(): void {
    if (this.#current !== undefined) this.#flush("not done");
  }

  /** @param fallback the text that completes the line of a running part; if undefined, that line stays open */
  #flush(fallback?: string): void {
    for (const part of this.#started) {
      if (part !== this.#current) this.#write(part.text);
      this.#current = part;
      const status = part.left === 0 ? formatDuration(part.seconds, "estimate") : fallback;
      if (status === undefined) return;
      this.#started.delete(part);
      this.#finishLine(status);
    }
  }

  #finishLine(status: string): void {
    this.#write(`${status.padStart(Math.max(status.length + 1, this.#width - (this.#current?.text.length ?? 0)))}\n`);
    this.#current = undefined;
  }
}
