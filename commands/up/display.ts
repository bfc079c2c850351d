/** Shows the progress of a run of pulumi, from the events that its providers send. */
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { styleText } from "node:util";
import { type TimedProgressEvent, progressFileVariable } from "../../providers/engine/lifecycle/progress-events.ts";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { tryOrUndefined } from "../../providers/formats/text/explained-error.ts";
import { pulumiCli } from "../../providers/formats/text/own-command.ts";
import type { Screen } from "../../tools/progress.ts";
import { printCommandsWith } from "../show-commands.ts";
import { PlanRows, type RowState, type ScreenLine } from "./rows.ts";

const colours: Partial<Record<RowState, Parameters<typeof styleText>[0]>> = {
  running: "bold",
  done: "green",
  failed: "red",
  stopped: "yellow",
};

const redrawMs = 200;

/** On a terminal, the rows are redrawn in place. Elsewhere, each row is printed when it has finished. */
export class ProgressDisplay {
  readonly #screen: Screen & { readonly rows?: number };
  readonly #hasColours: boolean;
  readonly rows = new PlanRows();
  readonly #folder = mkdtempSync(join(tmpdir(), "openshift-masters-"));
  readonly #file = join(this.#folder, "progress.jsonl");
  readonly #descriptor = openSync(this.#file, "a+", 0o600);
  readonly #timer = setInterval(() => this.#draw(), redrawMs);
  readonly #startedAt = Date.now();
  #unread = Buffer.alloc(0);
  #drawnWidths: number[] = [];
  #drawnText = "";
  readonly #printedRows = new Set<string>();

  constructor(screen: Screen & { readonly rows?: number }, hasColours: boolean) {
    [this.#screen, this.#hasColours] = [screen, hasColours];
    process.once("exit", this.#removeFile);
    printCommandsWith((text) => this.#replaceWith([], text));
  }

  /** The variables with which pulumi must be started. */
  get environment(): Record<string, string> {
    return { [progressFileVariable]: this.#file };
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
    const lines = this.rows.hasStarted ? this.#unprintedRows(() => true) : [];
    this.#replaceWith([], this.#render(lines) + (this.rows.hasStarted ? "\n" : ""));
    closeSync(this.#descriptor);
    process.removeListener("exit", this.#removeFile);
    this.#removeFile();
  }

  readonly #removeFile = (): void => rmSync(this.#folder, { recursive: true, force: true });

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
      if (event !== undefined) this.rows.take(event);
    }
  }

  #unprintedRows(isDue: (state: RowState | undefined) => boolean): ScreenLine[] {
    const lines = this.rows.rowLines(this.#width, Date.now());
    return lines.filter(
      ({ text, state }) => isDue(state) && !this.#printedRows.has(text) && this.#printedRows.add(text),
    );
  }

  #draw(): void {
    this.#readEvents();
    const printed = this.#screen.isTTY ? [] : this.#unprintedRows((state) => state === "done");
    const idleText = `checking the cluster (${formatDuration((Date.now() - this.#startedAt) / 1000)} since the start)`;
    const live = this.#screen.isTTY
      ? this.rows.liveLines(this.#width, (this.#screen.rows || 24) - 1, Date.now(), idleText)
      : [];
    this.#replaceWith(live, this.#render(printed));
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
