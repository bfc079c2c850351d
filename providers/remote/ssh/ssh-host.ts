import { performance } from "node:perf_hooks";
import type { ClientChannel } from "ssh2";
import { explanationsOf } from "../../formats/text/explained-error.ts";
import { withCommandFault } from "../fault-injection/inject.ts";
import { RemoteError } from "../host/errors.ts";
import {
  type LockHoldingCommand,
  type HoldOptions,
  type RemoteHost,
  type CommandResult,
  type CommandOptions,
  type StreamOptions,
  defaultOutputLimit,
  isAcceptedExit,
} from "../host/host.ts";
import { waitAtMost } from "../machine/clock.ts";
import { reportIfSlow } from "../machine/slow-queries.ts";
import { withTiming } from "../machine/timings.ts";
import { type JournalBatch, emptyJournalBatch } from "../record/journal.ts";
import { recordCommandStart, outcomeOfError, recordCommand, type RecordableCommand } from "../record/open-step.ts";
import { sshCommandLine, parseSudoError, type CommandLineOptions } from "./command-line.ts";
import { logCommand } from "./command-log.ts";
import { deferred } from "./deferred.ts";
import { stopCommand } from "./exec.ts";
import { readFirstLine, keepTail, streamOutput, type AbortReason } from "./output.ts";
import { sendCommand, type CommandKind, type SentCommand, type HostContext, secretsToRedact } from "./send-command.ts";
import type { SshTarget } from "./settings.ts";

export class SshHost implements RemoteHost {
  readonly name: string;
  readonly address: string;
  readonly #context: HostContext;

  constructor(target: SshTarget, context: HostContext) {
    this.name = target.name;
    this.address = target.address;
    this.#context = context;
  }

  ask(script: string, options: CommandOptions): Promise<CommandResult> {
    return withTiming("command", `${this.name}: ${options.what}`, () =>
      reportIfSlow(this.name, options.what, () => this.#send(script, options, "query")),
    );
  }

  run(script: string, options: CommandOptions): Promise<CommandResult> {
    return recordCommand(this.#commandToRecord(script, options), () =>
      withTiming("command", `${this.name}: ${options.what}`, () =>
        this.#send(...withCommandFault(this.name, script, options), "change"),
      ),
    );
  }

  async #send(script: string, options: CommandOptions, kind: "query" | "change"): Promise<CommandResult> {
    const lineOptions = { deadline: options.deadline, stdin: options.stdin !== undefined };
    const command = await this.#begin(kind, script, options, lineOptions);
    const limit = options.limit ?? defaultOutputLimit;
    const remainingMs = command.sentAt + options.deadline * 1000 - performance.now();
    const result = await command.collect({ stdin: options.stdin, deadline: remainingMs, limit });
    const took = performance.now() - command.sentAt;
    const stderr = command.journalBatch.stripJournalError(result.stderr.toString("utf8"));
    const output = failureOutput(result.stdout, stderr);
    if (result.cut === "limit")
      throw command.fail({
        outcome: "unknown",
        seen: `the command printed more than ${limit} bytes and was stopped`,
        output,
      });
    // The host's `timeout` can fire just before our timer, so a failure after the deadline also counts as a timeout.
    if (result.cut === "deadline" || (result.code !== 0 && !result.lost && took >= options.deadline * 1000))
      throw command.fail({
        outcome: "unknown",
        seen: describeTimeout(options.deadline),
        output,
      });
    if (result.stdinError !== undefined)
      throw command.fail({
        outcome: "unknown",
        seen: `the command was stopped because its input could not be read on this machine: ${result.stdinError.message}`,
        output,
        cause: result.stdinError,
      });
    if (
      result.code === null ||
      this.#wasNotStarted(command, result.code, stderr) ||
      !isAcceptedExit(result.code, options.ok)
    )
      throw command.exitError(result, output);
    return { code: result.code, stdout: result.stdout.toString("utf8"), bytes: result.stdout, stderr, took };
  }

  async stream(script: string, options: StreamOptions): ReturnType<RemoteHost["stream"]> {
    const ended = recordCommandStart(this.#commandToRecord(script, options));
    try {
      const outputStream = await this.#stream(script, options);
      outputStream.done.then(
        ({ code }) => ended({ outcome: "done", exit: code }),
        (error: unknown) => ended(outcomeOfError(error)),
      );
      return outputStream;
    } catch (error) {
      ended(outcomeOfError(error));
      throw error;
    }
  }

  async #stream(originalScript: string, originalOptions: StreamOptions): ReturnType<RemoteHost["stream"]> {
    const [script, options] = withCommandFault(this.name, originalScript, originalOptions);
    const command = await this.#begin("change", script, options, { deadline: options.deadline, stdin: false });
    const seen: Record<AbortReason, string> = {
      deadline: describeTimeout(options.deadline),
      idle: `the command printed nothing for ${options.idle} s and was stopped`,
      reader:
        "this machine stopped receiving the data that the host was sending, so the command on the host was stopped",
    };
    const abortFailure = deferred<never>();
    const limits = { deadline: options.deadline * 1000, idle: options.idle * 1000 };
    const { stdout, stderr: rawStderr } = streamOutput(command.running, limits, (reason) =>
      abortFailure.reject(
        command.fail({
          outcome: "unknown",
          seen: seen[reason],
          remedy:
            reason === "reader"
              ? "Look for another error on this machine, such as a full disk. Fix it, then try again."
              : undefined,
          output: stderr(),
        }),
      ),
    );
    const stderr = () => command.journalBatch.stripJournalError(rawStderr());
    const exitResult = command.running.ended.then((end) => {
      if (end.code === null || this.#wasNotStarted(command, end.code, stderr())) throw command.exitError(end, stderr());
      // A failure after the deadline counts as a timeout, because the host's `timeout` can fire before our timer.
      if (end.code !== 0 && performance.now() - command.sentAt >= options.deadline * 1000)
        throw command.fail({ outcome: "unknown", seen: seen.deadline, output: stderr() });
      return { code: end.code, stderr: stderr() };
    });
    const done = Promise.race([exitResult, abortFailure.promise]);
    done.then(
      () => stdout.end(),
      (error: unknown) => stdout.destroy(error instanceof Error ? error : new Error(String(error))),
    );
    return { stdout, done };
  }

  async hold(script: string, options: HoldOptions): Promise<LockHoldingCommand> {
    // Use a separate connection. With `MaxSessions 1`, this command would otherwise block all other commands.
    const lockContext = { ...this.#context, open: this.#context.openForLock };
    const command = await this.#begin("hold", script, options, { stdin: true }, emptyJournalBatch, lockContext);
    const { channel, ended } = command.running;
    const stderr = keepTail(channel.stderr);
    const firstLine = Promise.race([readFirstLine(channel), ended.then((end) => ({ end }))]);
    const line = await waitAtMost(options.deadline, firstLine);
    if (typeof line === "object" && "end" in line) throw command.exitError(line.end, stderr());
    if (line === "late" || line === undefined) {
      void stopCommand(command.running);
      channel.end();
      if (line === "late")
        throw command.fail({ outcome: "unknown", seen: describeTimeout(options.deadline), output: stderr() });
      throw command.fail({
        outcome: "unknown",
        seen: "the host sent 64 KiB of unexpected text instead of confirming the lock",
        details: "This run does not hold the lock.",
        remedy: "Check that the shell's startup files on the host, such as ~/.bashrc, print nothing. Then try again.",
        output: stderr(),
      });
    }
    let isReleased = false;
    const lost = deferred<RemoteError>();
    void ended.then((end) => {
      if (!isReleased) lost.resolve(command.exitError(end, stderr()));
    });
    const release = () => {
      if (isReleased) return;
      isReleased = true;
      channel.end();
      const closeTimer = setTimeout(() => channel.close(), 1000);
      void ended.then(() => clearTimeout(closeTimer));
    };
    return { line: line.text, ask: createChannelRequester(channel), lost: lost.promise, release };
  }

  /** Sends a script. The same command first writes any audit lines that are queued for the host's journal. */
  async #begin(
    kind: CommandKind,
    script: string,
    options: { what: string; deadline: number; secrets?: readonly string[] },
    lineOptions: Omit<CommandLineOptions, "become">,
    journalBatch = this.#context.journal.take(),
    context = this.#context,
  ): Promise<SentCommand & { journalBatch: JournalBatch }> {
    const { become } = this.#context.settings;
    const line = (prefix: string): string =>
      sshCommandLine(prefix + journalBatch.script + script, { become, ...lineOptions });
    const { what, deadline, secrets } = options;
    const request = { kind, what, script, line, deadline, secrets };
    const logEnd = logCommand(this.name, what, script, secretsToRedact(context.settings, secrets));
    const command = await sendCommand(context, request).catch((error: unknown) => {
      logEnd(`not started (${explanationsOf(error)[0]?.summary ?? ""})`);
      if (error instanceof RemoteError && error.outcome === "not-done") journalBatch.requeue();
      throw error;
    });
    void command.running.ended.then(({ code }) => logEnd(code === null ? "no exit code" : `exit code ${code}`));
    return { ...command, journalBatch };
  }

  #commandToRecord(script: string, options: Omit<RecordableCommand, "host" | "journal" | "script">): RecordableCommand {
    const secrets = secretsToRedact(this.#context.settings, options.secrets);
    return { host: this.name, journal: this.#context.journal, script, what: options.what, secrets };
  }

  /** Checks whether the exit code comes from the login or from sudo. The caller must not take it for the script's. */
  #wasNotStarted(command: SentCommand, code: number, stderr: string): boolean {
    if (code === 0) return false;
    return !command.isLoginUsable() || (this.#context.settings.become && parseSudoError(stderr, "") !== undefined);
  }
}

const describeTimeout = (seconds: number): string => `the command timed out (limit: ${seconds} s) and was stopped`;

/** Returns the output to show for a failed command: stderr, or the end of stdout if stderr is empty. */
function failureOutput(stdout: Buffer, stderr: string): string {
  if (stderr.trim() !== "") return stderr;
  // Long base64 lines are hidden, because probes print whole files that way and the files can contain secrets.
  return stdout.toString("utf8", Math.max(0, stdout.length - 65_536)).replace(/^[A-Za-z\d+/=]{100,}$/gm, "(encoded)");
}

/** Pairs requests with responses: each line of output answers the oldest pending request. */
function createChannelRequester(channel: ClientChannel): LockHoldingCommand["ask"] {
  const pendingReplies: (() => void)[] = [];
  channel.on("data", (chunk: Buffer) => {
    for (const byte of chunk) if (byte === 10) pendingReplies.shift()?.();
  });
  return (text) =>
    new Promise((resolve) => {
      pendingReplies.push(resolve);
      channel.write(text);
    });
}
