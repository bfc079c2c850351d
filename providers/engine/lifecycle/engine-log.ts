/** Sends messages to Pulumi's log, because Pulumi would show stdout twice. Without Pulumi, they go to stdout. */
import { resolve } from "node:path";
import { PulumiArgs } from "../../formats/pulumi-args.ts";
import { disarmProse } from "../../formats/text/invocation.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { type EngineLogger, connectEngineLog } from "../../remote/library-internals.ts";
import { findEngineProcess } from "../../remote/machine/engine-command.ts";
import { engineAddress } from "../../remote/machine/engine.ts";
import { readProject } from "../../remote/machine/project-files.ts";
import { terminalColumns } from "../../remote/machine/terminal.ts";
import { pulumiIndent } from "../pages/error-page.ts";
import { isDisplayed, sendProgress } from "./progress-events.ts";

/** The maximum length of one log message, in characters. Pulumi's limit is 4 MiB. */
const maxMessageLength = 1_000_000;

export class EngineLog {
  readonly #engineAddress: string | undefined;
  readonly command: EngineCommand;
  #logger: Promise<EngineLogger> | undefined;
  readonly #shownWarnings = new Set<string>();

  constructor(address = engineAddress()) {
    this.#engineAddress = address;
    const engine = engineAddress() === undefined ? undefined : findEngineProcess();
    this.command = engineCommand(engine?.args ?? new PulumiArgs([]), engine?.stdout ?? "", ".", engine?.cwd);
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

  /** Shows the slow queries in the stack's row. Without a terminal, each change of a row is a line of output. */
  showWait(text: string, isNews: boolean): void {
    if (isDisplayed()) sendProgress({ is: "wait", text });
    else if (isNews || (this.command.isTty && !this.command.showsDiff)) this.progress("", "", text);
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
    await log(urn, escapeControls(disarmProse(text), true), isEphemeral);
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
  /** True with `--diff` or machine-readable output. The plan then shows the file edits and commands. */
  readonly showsDiff: boolean;
  readonly isRefresh: boolean;
  /** True for a preview or `up` with a refresh. That refresh queries no host, because the plan finds any drift. */
  readonly isRefreshedPlan: boolean;
  readonly isTty: boolean;
  readonly isDestroy: boolean;
  readonly expectsNoChanges: boolean;
  /** True with `--save-plan`, and if an `up` is bound to the plan of its own preview. */
  readonly savesPlan: boolean;
  /** The path of the plan that `up --plan` applies. */
  readonly planFile: string | undefined;
}

/** @param folder the project's folder, in which Pulumi starts a provider @param cwd Pulumi's own working folder */
export const engineCommand = (args: PulumiArgs, stdout: string, folder = ".", cwd = folder): EngineCommand => ({
  isDestroy: args.verb === "destroy",
  expectsNoChanges: args.isOn("expect-no-changes"),
  savesPlan: Boolean(args.value("save-plan")) || args.isStrictUp,
  planFile: args.value("plan") ? resolve(cwd, args.value("plan") ?? "") : undefined,
  showsDiff: args.isOn("diff") || args.isOn("json") || args.value("event-log") !== undefined,
  isRefresh: args.verb === "refresh",
  isRefreshedPlan: isRefreshedPlan(args, folder),
  isTty: !args.isOn("non-interactive") && /^\/dev\/(?:pts|tty)/.test(stdout),
});

/** Copies Pulumi's rules, because providers are not told. If in doubt it returns false, which only slows the run. */
function isRefreshedPlan(args: PulumiArgs, folder: string): boolean {
  if (args.verb !== "up" && args.verb !== "preview") return false;
  if (args.value("refresh")) return args.isOn("refresh");
  return undefinedIfRefused(() => readProject(folder).alwaysRefreshes) ?? false;
}
