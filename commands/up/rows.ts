/** The state of each row of the plan during an update, and the lines that show it. */
import type { DisplayRow, TimedProgressEvent } from "../../providers/engine/lifecycle/progress-events.ts";
import { truncateLines, wrapText } from "../../providers/engine/pages/layout.ts";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { escapeAsOneLine } from "../../providers/formats/text/quote.ts";

/** `skipped` means that the run succeeded without the row, because its work turned out to be done. */
export type RowState = "waiting" | "running" | "done" | "failed" | "stopped" | "skipped" | "not run";

export interface ScreenLine {
  readonly text: string;
  readonly state?: RowState;
}

interface Row extends DisplayRow {
  state: RowState;
  /** The state that a log has shown last. */
  logged: RowState;
  /** The resources that have not finished their part of the row. */
  readonly open: Set<string>;
  from?: number;
  until?: number;
}

interface Activity {
  readonly row?: Row;
  readonly step?: string;
  readonly status?: string;
}

const secondInterruption = "A second Ctrl-C kills Pulumi at once, and may leave its state locked.";

const [stateWidth, actionWidth, timeWidth] = [8, 14, 11];

/** Cuts a line within a word if it must, because a line that the terminal wraps cannot be redrawn. */
const clip = (text: string, width: number): string =>
  text.length <= width ? text : `${text.slice(0, Math.max(0, width - 1))}…`;

function wrapIndented(text: string, indent: number, width: number, limit: number): ScreenLine[] {
  const lines = truncateLines(wrapText(escapeAsOneLine(text), width - indent), limit, width - indent);
  return lines.map((line) => ({ text: clip(" ".repeat(indent) + line, width) }));
}

export class PlanRows {
  /** The ID of the last plan that a preview has made. */
  planId: string | undefined;
  /** What happens after Ctrl-C. */
  interruption: string | undefined;
  /** Set once a provider has failed because of Ctrl-C, which its error says. */
  hasStopped = false;
  #wait = "";
  readonly #rows: Row[] = [];
  readonly #activities = new Map<string, Activity>();

  get hasStarted(): boolean {
    return this.#rows.some(({ from }) => from !== undefined);
  }

  take(event: TimedProgressEvent): void {
    switch (event.is) {
      case "plan":
        this.planId = event.id;
        this.#activities.clear();
        // The process that made the plan may have exited before it could report the end of its queries.
        this.#wait = "";
        this.#rows.splice(0, Infinity, ...event.rows.map(newRow));
        return;
      case "step":
        this.#begin(event);
        return;
      case "status":
        // A check has no end of its own, so its status lasts until another resource reports.
        this.#forgetChecks();
        this.#activities.set(event.resource, { ...this.#activities.get(event.resource), status: event.text });
        return;
      case "wait":
        this.#wait = event.text;
        return;
      case "end":
        this.#leaveRow(event.resource, event.at, event.hasFailed);
        return;
      case "stopped":
        this.hasStopped = true;
        return;
      case "interrupted":
        this.interruption = event.text;
    }
  }

  #forgetChecks(): void {
    for (const [resource, { row }] of this.#activities) if (row === undefined) this.#activities.delete(resource);
  }

  #begin({ row: shown, resource, text, at }: TimedProgressEvent & { is: "step" }): void {
    const row = this.#rows.find(({ key }) => key === shown.key) ?? newRow(shown);
    if (!this.#rows.includes(row))
      this.#rows.splice(this.#rows.findLastIndex(({ from }) => from !== undefined) + 1, 0, row);
    if (this.#activities.get(resource)?.row !== row) this.#leaveRow(resource, at, false);
    if (row.state !== "failed") row.state = "running";
    // Without a preview, each load balancer describes only its own part of their row.
    if (!row.resources.includes(resource))
      Object.assign(row, { on: `${row.on}; ${shown.on}`, resources: [...row.resources, resource] });
    row.from ??= at;
    row.open.add(resource);
    this.#activities.set(resource, { row, step: text.replace(/ …$/, "") });
  }

  #leaveRow(resource: string, at: number, hasFailed: boolean): void {
    const { row } = this.#activities.get(resource) ?? {};
    this.#activities.delete(resource);
    if (row === undefined) return;
    row.open.delete(resource);
    row.until = at;
    if (hasFailed) row.state = this.interruption === undefined ? "failed" : "stopped";
    else if (row.open.size === 0 && row.state === "running") row.state = "done";
  }

  /** Settles the rows that are still open when Pulumi exits. */
  finish(hasSucceeded: boolean, now: number): void {
    this.#activities.clear();
    for (const row of this.#rows) {
      if (row.state === "waiting") row.state = hasSucceeded ? "skipped" : "not run";
      if (row.state === "running")
        Object.assign(row, {
          state: hasSucceeded ? "done" : "stopped",
          until: hasSucceeded ? (row.until ?? now) : now,
        });
    }
  }

  /** For a log, returns a line for each row that has started or ended since the last call. */
  newLogLines(now: number): ScreenLine[] {
    return this.#rows.flatMap((row, at) => {
      if (row.logged === row.state) return [];
      row.logged = row.state;
      const hasEnded = row.from !== undefined && row.state !== "running";
      return logLine(row, at, hasEnded ? elapsedTime(row, now) : row.on);
    });
  }

  /** For a log, says in one line what the run is waiting for. */
  waitLine(now: number, idleText: string): ScreenLine {
    const [activity] = [...this.#activities.values()].toSorted((a, b) => Number(!a.row) - Number(!b.row));
    const { row, step = "", status = "" } = activity ?? {};
    const text = [step, status.trim(), this.#wait].filter((part) => part !== "").join("; ");
    if (row === undefined) return { text: escapeAsOneLine(`${idleText}${text === "" ? "" : `: ${text}`}`) };
    return logLine(row, this.#rows.indexOf(row), `for ${elapsedTime(row, now)}: ${text}`);
  }

  /** Returns one line for each row. */
  rowLines(width: number, now: number): ScreenLine[] {
    return this.#rows.map((row, at) => {
      const { what, on, state } = row;
      const [start, time] = [rowStart(row, at), elapsedTime(row, now)];
      const room = Math.max(0, Math.min(width, 100) - start.length - timeWidth - 1);
      const text = clip(escapeAsOneLine(what).padEnd(actionWidth) + escapeAsOneLine(on), room).padEnd(room);
      return { text: clip(`${start}${text} ${time.padStart(timeWidth)}`.trimEnd(), width), state };
    });
  }

  /** Returns the rows with what the running ones are doing. If they exceed the height, those nearest to them remain. */
  liveLines(width: number, height: number, now: number, idleText: string): ScreenLine[] {
    const indent = width < 60 ? 4 : 4 + stateWidth;
    const activities = [...this.#activities.values()];
    const detailsOf = (row: Row): ScreenLine[] =>
      activities
        .filter((activity) => activity.row === row)
        .flatMap(({ step = "", status = "" }) => [step, status])
        .flatMap((text) => wrapIndented(text, indent, width, 3));
    const rowLines = this.hasStarted ? this.rowLines(width, now) : [];
    const blocks = this.#rows.flatMap((row, at) => (rowLines[at] ? [[rowLines[at], ...detailsOf(row)]] : []));
    const checks = activities.flatMap(({ row, status }) => (row === undefined ? (status ?? []) : []));
    const footer = [
      ...(activities.length === 0 ? [idleText] : checks),
      ...(this.#wait === "" ? [] : [this.#wait]),
      ...(this.interruption === undefined ? [] : [this.interruption, secondInterruption]),
    ].flatMap((text) => wrapIndented(text, 0, width, 6));
    const running = this.#rows.findIndex(({ state }) => state === "running");
    const current = running >= 0 ? running : this.#rows.findLastIndex(({ from }) => from !== undefined);
    const room = Math.max(1, height - footer.length);
    for (let hidden = 0; hidden < current && blocks.flat().length > room; hidden += 1) blocks.shift();
    return [...blocks.flat().slice(0, room), ...footer].slice(0, height);
  }
}

const newRow = (row: DisplayRow): Row => ({
  ...row,
  state: "waiting",
  logged: "waiting",
  open: new Set(row.resources),
});

const rowStart = ({ state }: Row, at: number): string => `${String(at + 1).padStart(3)} ${state.padEnd(stateWidth)}`;

const elapsedTime = ({ state, from, until }: Row, now: number): string =>
  from === undefined ? "" : formatDuration(((state === "running" ? now : (until ?? now)) - from) / 1000);

const logLine = (row: Row, at: number, text: string): ScreenLine => ({
  text: rowStart(row, at) + escapeAsOneLine(row.what).padEnd(actionWidth) + escapeAsOneLine(text),
  state: row.state,
});
