/** Shows the progress of a run of pulumi, from the events that its providers send. */
import { closeSync, openSync, readFileSync } from "node:fs";
import { styleText } from "node:util";
import { type TimedProgressEvent, progressFileVariable } from "../../providers/engine/lifecycle/progress-events.ts";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { tryOrUndefined } from "../../providers/formats/text/explained-error.ts";
import { pulumiCli } from "../../providers/formats/text/own-command.ts";
import { escapeAsOneLine } from "../../providers/formats/text/quote.ts";
import type { Screen } from "../../tools/progress.ts";
import { sharedFile } from "../shared-file.ts";
import { printCommandsWith } from "../show-commands.ts";
import { PlanRows, type RowState, type ScreenLine } from "./rows.ts";

const colours: Partial<Record<RowState, Parameters<typeof styleText>[0]>> = {
  running: "bold",
  done: "green",
  failed: "red",
  stopped: "yellow",
};

const redrawMs = 200;

/** In a log, a wait gets its first line after 15 s of silence, and then one in every minute. */
const [firstWaitMs, nextWaitMs] = [15_000, 60_000];

/** A CI job may have a terminal, but nobody who watches it or answers a question. */
export const isWatched = (screen: Screen, env = process.env): boolean =>
  screen.isTTY === true && env["TERM"] !== "dumb" && !env["CI"];

/** On a terminal, the rows are redrawn in place. A log gets a line when a row starts or ends, and while it waits. */
export class ProgressDisplay {
  readonly #screen: Screen & { readonly rows?: number };
  readonly #isLive: boolean;
  readonly #hasColours: boolean;
  readonly rows = new PlanRows();
  readonly #file = sharedFile("progress.jsonl");
  readonly #descriptor = openSync(this.#file.path, "a+", 0o600);
  readonly #timer = setInterval(() => this.#draw(), redrawMs);
  readonly #startedAt = Date.now();
  #unread = Buffer.alloc(0);
  #drawnWidths: number[] = [];
  #drawnText = "";
  #waitLineDueAt = Date.now() + firstWaitMs;
  #loggedInterruption: string | undefined;

  constructor(screen: Screen & { readonly rows?: number }, isLive = isWatched(screen), hasColours = true) {
    [this.#screen, this.#isLive, this.#hasColours] = [screen, isLive, isLive && hasColours && !process.env["NO_COLOR"]];
    process.once("exit", this.#file.remove);
    // The commands belong on stderr, so they pass through here only if they would disturb the redrawn rows.
    if (isLive && process.stderr.isTTY) printCommandsWith((text) => this.#replaceWith([], text));
  }

  /** The variables with which pulumi must be started. */
  get environment(): Record<string, string> {
    return { [progressFileVariable]: this.#file.path };
  }

  get hasBegun(): boolean {
    return this.rows.planId !== undefined || this.rows.hasStarted;
  }

  /** Prints a text above the rows. */
  print(text: string): void {
    this.#replaceWith([], text === "" ? "" : `${text}\n\n`);
  }

  /** Says what Ctrl-C does, unless the provider has said so with more detail. */
  showInterruption(): void {
    this.rows.interruption ??= `Interrupted. No further step will start. Run \`${pulumiCli("up")}\` to continue.`;
    this.#draw();
  }

  /** Leaves the final state of the rows on the screen. */
  finish(hasSucceeded: boolean): void {
    clearInterval(this.#timer);
    printCommandsWith();
    this.#readEvents();
    this.rows.finish(hasSucceeded, Date.now());
    const lines = this.#isLive ? this.rows.rowLines(this.#width, Date.now()) : this.rows.newLogLines(Date.now());
    this.#replaceWith([], this.rows.hasStarted ? `${this.#render(lines)}\n` : "");
    closeSync(this.#descriptor);
    process.removeListener("exit", this.#file.remove);
    this.#file.remove();
  }

  /** One column stays free, because some terminals wrap a full line. */
  get #width(): number {
    return (this.#screen.columns || 80) - 1;
  }

  #readEvents(): void {
    const bytes = Buffer.concat([this.#unread, readFileSync(this.#descriptor)]);
    const end = bytes.lastIndexOf("\n") + 1;
    this.#unread = bytes.subarray(end);
    for (const line of bytes.toString("utf8", 0, end).split("\n")) {
      // A full disk can leave half a line.
      const event = tryOrUndefined(() => JSON.parse(line) as TimedProgressEvent);
      if (event === undefined) continue;
      this.rows.take(event);
      if (!this.#isLive) this.#log(this.rows.newLogLines(event.at), firstWaitMs);
    }
  }

  #log(lines: readonly ScreenLine[], silenceMs: number): void {
    if (lines.length === 0) return;
    this.#screen.write(this.#render(lines));
    this.#waitLineDueAt = Date.now() + silenceMs;
  }

  #draw(): void {
    this.#readEvents();
    const [now, { interruption }] = [Date.now(), this.rows];
    const idleText = `checking the cluster (${formatDuration((now - this.#startedAt) / 1000)} since the start)`;
    if (this.#isLive) this.#replaceWith(this.rows.liveLines(this.#width, (this.#screen.rows || 24) - 1, now, idleText));
    else if (interruption !== this.#loggedInterruption)
      this.#log([{ text: escapeAsOneLine((this.#loggedInterruption = interruption) ?? "") }], firstWaitMs);
    else if (now >= this.#waitLineDueAt) this.#log([this.rows.waitLine(now, idleText)], nextWaitMs);
  }

  #render(lines: readonly ScreenLine[]): string {
    return lines
      .map(({ text, state }) => {
        const colour = this.#hasColours && state && colours[state];
        return `${colour ? text.replace(state, styleText(colour, state)) : text}\n`;
      })
      .join("");
  }

  /** Erases the lines that were drawn last. A terminal that has become narrower may have wrapped them. */
  #replaceWith(lines: readonly ScreenLine[], permanentText = ""): void {
    const height = this.#drawnWidths.reduce((sum, width) => sum + Math.max(1, Math.ceil(width / (this.#width + 1))), 0);
    this.#drawnWidths = lines.map(({ text }) => text.length);
    const text = permanentText + this.#render(lines);
    if (text === this.#drawnText) return;
    this.#drawnText = this.#render(lines);
    // Each line is erased on its own. After a whole screen is erased, tmux keeps a copy of it in its history.
    this.#screen.write(height === 0 ? text : `\r\x1b[K${"\x1b[A\x1b[K".repeat(height)}${text}`);
  }
}
