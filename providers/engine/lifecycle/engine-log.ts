/** Messages for people go through the engine's log: it would show printed lines twice. Without it they are printed. */
import { existsSync, readFileSync, readlinkSync } from "node:fs";
import { escapeControls } from "../../formats/text/quote.ts";
import { type EngineLogger, connectEngineLog } from "../../remote/library-internals.ts";
import { engineAddress } from "../../remote/machine/engine.ts";
import { isRefreshedPlan } from "./refresh-option.ts";

/** Characters of one message; the engine's limit is 4 MiB. */
const longestMessage = 1_000_000;

export class EngineLog {
  readonly #engine: string | undefined;
  readonly command: EngineCommand;
  #logger: Promise<EngineLogger> | undefined;
  readonly #warned = new Set<string>();

  constructor(engine = engineAddress()) {
    this.#engine = engine;
    this.command = engineCommand() ?? { diff: false, refreshes: false, plansDrift: false, terminal: false };
  }

  get hasEngine(): boolean {
    return this.#engine !== undefined;
  }

  /** Every detail is shown: without an engine, or with `--diff`. */
  get showsAll(): boolean {
    return !this.hasEngine || this.command.diff;
  }

  /**
   * Shows what a resource is doing: beside its row, or as a line in a pipeline's log and with `--diff`. It is not
   * awaited, since a stopped engine must not stop the work.
   * @param label names the resource where there is no row
   */
  now(urn: string | undefined, label: string, text: string): void {
    if (!this.hasEngine) printLines(label, text);
    else if (this.command.diff) void this.#log("", withLabel(label, text), false);
    else if (urn !== undefined) void this.#log(urn, rowText(text.trim().split("\n")[0] ?? ""), true);
  }

  /** Logs a text that stays; the engine shows it last, beside the stack. */
  async page(text: string): Promise<void> {
    if (text === "") return;
    if (!this.hasEngine) printLines("", text);
    else
      for (let from = 0; from < text.length; from += longestMessage)
        await this.#log("", text.slice(from, from + longestMessage), false);
  }

  /** Logs a warning, once in a run. Without an engine it goes to stderr. */
  warn(text: string): void {
    if (this.#warned.has(text)) return;
    this.#warned.add(text);
    if (this.hasEngine) void this.page(`Warning: ${text}`);
    else console.error(`Warning: ${escapeControls(text, true)}`);
  }

  async #log(urn: string, text: string, ephemeral: boolean): Promise<void> {
    const log = await (this.#logger ??= connectEngineLog(this.#engine ?? ""));
    await log(urn, escapeControls(text, true), ephemeral);
  }
}

export type RunLog = Pick<EngineLog, keyof EngineLog>;

export const withLabel = (label: string, text: string): string =>
  text
    .split("\n")
    .map((line) => (label === "" ? line : `[${label}] ${line}`))
    .join("\n");

/** A row has room for one line. */
const rowText = (line: string): string => (line.length > 120 ? `${line.slice(0, 119)}…` : line);

/** For tests and benchmarks, which drive the resources without an engine. */
function printLines(label: string, text: string): void {
  for (const line of withLabel(label, text).split("\n")) console.log(escapeControls(line));
}

/** How the `pulumi` that started this process was called. */
export interface EngineCommand {
  /** `--diff`, or output that programs read: every file and command. */
  readonly diff: boolean;
  /** `pulumi refresh`: nothing is planned. */
  readonly refreshes: boolean;
  /** A preview or an `up` with a refresh: that refresh queries no host, and the plan finds the drift. */
  readonly plansDrift: boolean;
  /** The output goes to a terminal; otherwise each line of progress stays in a log. */
  readonly terminal: boolean;
}

/** Undefined without an engine, and where there is no /proc that tells. */
function engineCommand(): EngineCommand | undefined {
  if (engineAddress() === undefined) return undefined;
  try {
    for (let pid = process.ppid; pid > 1; pid = parentOf(pid)) {
      const [program = "", ...words] = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
      if (!/(?:^|\/)pulumi$/.test(program)) continue;
      return {
        diff: words.some((word) => /^(?:--diff(?:=true)?|--json(?:=true)?|-j|--event-log(?:=.*)?)$/.test(word)),
        refreshes: words.includes("refresh"),
        plansDrift: isRefreshedPlan(words, process.env, readProjectFile()),
        terminal: !words.includes("--non-interactive") && /^\/dev\/(?:pts|tty)/.test(readlinkSync(`/proc/${pid}/fd/1`)),
      };
    }
  } catch {
    return undefined;
  }
  return undefined;
}

/** The engine starts a provider in the project's folder. */
const readProjectFile = (): string =>
  ["Pulumi.json", "Pulumi.yaml", "Pulumi.yml"].filter(existsSync).map((path) => readFileSync(path, "utf8"))[0] ?? "";

const parentOf = (pid: number): number =>
  Number(
    readFileSync(`/proc/${pid}/stat`, "utf8")
      .replace(/^[^]*\) /, "")
      .split(" ")[1],
  );
