/** Sends messages to Pulumi's log, because Pulumi would show stdout twice. Without Pulumi, they go to stdout. */
import { existsSync, readFileSync, readlinkSync } from "node:fs";
import { escapeControls } from "../../formats/text/quote.ts";
import { type EngineLogger, connectEngineLog } from "../../remote/library-internals.ts";
import { engineAddress } from "../../remote/machine/engine.ts";
import { terminalColumns } from "../../remote/machine/terminal.ts";
import { pulumiIndent } from "../pages/error-page.ts";
import { isRefreshedPlan } from "./refresh-option.ts";

/** The maximum length of one log message, in characters. Pulumi's limit is 4 MiB. */
const maxMessageLength = 1_000_000;

export class EngineLog {
  readonly #engineAddress: string | undefined;
  readonly command: EngineCommand;
  #logger: Promise<EngineLogger> | undefined;
  readonly #shownWarnings = new Set<string>();

  constructor(address = engineAddress()) {
    this.#engineAddress = address;
    this.command = engineCommand() ?? { showsDiff: false, isRefresh: false, isRefreshedPlan: false, isTty: false };
  }

  get hasEngine(): boolean {
    return this.#engineAddress !== undefined;
  }

  get isVerbose(): boolean {
    return !this.hasEngine || this.command.showsDiff;
  }

  /** The width to which errors are wrapped. Without Pulumi, only tests and benchmarks read them. */
  get columns(): number {
    return this.hasEngine ? terminalColumns() - pulumiIndent : Infinity;
  }

  /** Shows progress in the resource's row or as a log line. Does not wait, so a stopped Pulumi cannot block the run. */
  progress(urn: string | undefined, label: string, text: string): void {
    if (!this.hasEngine) printLines(label, text);
    else if (this.command.showsDiff) void this.#log("", withLabel(label, text), false);
    else if (urn !== undefined) void this.#log(urn, truncateForRow(text.trim().split("\n")[0] ?? ""), true);
  }

  /** Logs a permanent message. Pulumi shows it at the end, under the stack. */
  async print(text: string): Promise<void> {
    if (text === "") return;
    if (!this.hasEngine) printLines("", text);
    else
      for (let offset = 0; offset < text.length; offset += maxMessageLength)
        await this.#log("", text.slice(offset, offset + maxMessageLength), false);
  }

  /** Logs each warning only once per run. Outside Pulumi, warnings go to stderr. */
  warn(text: string): void {
    if (this.#shownWarnings.has(text)) return;
    this.#shownWarnings.add(text);
    if (this.hasEngine) void this.print(`Warning: ${text}`);
    else console.error(`Warning: ${escapeControls(text, true)}`);
  }

  async #log(urn: string, text: string, isEphemeral: boolean): Promise<void> {
    const log = await (this.#logger ??= connectEngineLog(this.#engineAddress ?? ""));
    await log(urn, escapeControls(text, true), isEphemeral);
  }
}

export type RunLog = Pick<EngineLog, keyof EngineLog>;

export const withLabel = (label: string, text: string): string =>
  text
    .split("\n")
    .map((line) => (label === "" ? line : `[${label}] ${line}`))
    .join("\n");

const truncateForRow = (line: string): string => (line.length > 120 ? `${line.slice(0, 119)}…` : line);

/** Prints to stdout for tests and benchmarks, which run the resources without Pulumi. */
function printLines(label: string, text: string): void {
  for (const line of withLabel(label, text).split("\n")) console.log(escapeControls(line));
}

/** The options of the `pulumi` command that started this process. */
export interface EngineCommand {
  /** True with `--diff` or machine-readable output. The plan then shows every file edit and command. */
  readonly showsDiff: boolean;
  readonly isRefresh: boolean;
  /** True for a preview or `up` with a refresh. That refresh queries no host, because the plan finds any drift. */
  readonly isRefreshedPlan: boolean;
  readonly isTty: boolean;
}

/** Reads the options of the parent `pulumi` process. Undefined if there is none, or if /proc cannot be read. */
function engineCommand(): EngineCommand | undefined {
  if (engineAddress() === undefined) return undefined;
  try {
    for (let pid = process.ppid; pid > 1; pid = parentPidOf(pid)) {
      const [program = "", ...args] = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
      if (!/(?:^|\/)pulumi$/.test(program)) continue;
      return {
        showsDiff: args.some((arg) => /^(?:--diff(?:=true)?|--json(?:=true)?|-j|--event-log(?:=.*)?)$/.test(arg)),
        isRefresh: args.includes("refresh"),
        isRefreshedPlan: isRefreshedPlan(args, process.env, readProjectFile()),
        isTty: !args.includes("--non-interactive") && /^\/dev\/(?:pts|tty)/.test(readlinkSync(`/proc/${pid}/fd/1`)),
      };
    }
  } catch {
    return undefined;
  }
  return undefined;
}

/** Reads Pulumi's project file from the current folder, because Pulumi starts a provider in the project's folder. */
const readProjectFile = (): string =>
  ["Pulumi.json", "Pulumi.yaml", "Pulumi.yml"].filter(existsSync).map((path) => readFileSync(path, "utf8"))[0] ?? "";

const parentPidOf = (pid: number): number =>
  Number(
    readFileSync(`/proc/${pid}/stat`, "utf8")
      .replace(/^[^]*\) /, "")
      .split(" ")[1],
  );
