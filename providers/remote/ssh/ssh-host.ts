import { performance } from "node:perf_hooks";
import type { ClientChannel } from "ssh2";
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
import { withTiming } from "../machine/timings.ts";
import { type JournalBatch, emptyJournalBatch } from "../record/journal.ts";
import { recordCommandStart, outcomeOfError, recordCommand, type RecordableCommand } from "../record/open-step.ts";
import { sshCommandLine, parseSudoError, type CommandLineOptions } from "./command-line.ts";
import { deferred } from "./deferred.ts";
import { stopCommand } from "./exec.ts";
import { readFirstLine, keepTail, streamOutput, type AbortReason } from "./output.ts";
import { sendCommand, type CommandKind, type SentCommand, type HostContext, secretsOf } from "./send-command.ts";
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
    return withTiming("command", `${this.name}: ${options.what}`, () => this.#send(script, options, "query"));
  }

  run(script: string, options: CommandOptions): Promise<CommandResult> {
    return recordCommand(this.#recordable(script, options), () =>
      withTiming("command", `${this.name}: ${options.what}`, () =>
        this.#send(...withCommandFault(this.name, script, options), "change"),
      ),
    );
  }

  async #send(script: string, options: CommandOptions, kind: "query" | "change"): Promise<CommandResult> {
    const lineOptions = { deadline: options.deadline, stdin: options.stdin !== undefined };
    const started = await this.#begin(kind, script, options, lineOptions);
    const limit = options.limit ?? defaultOutputLimit;
    const remainingMs = started.since + options.deadline * 1000 - performance.now();
    const result = await started.collect({ stdin: options.stdin, deadline: remainingMs, limit });
    const took = performance.now() - started.since;
    const stderr = started.carried.stripJournalError(result.stderr.toString("utf8"));
    const output = failureOutput(result.stdout, stderr);
    if (result.cut === "limit")
      throw started.fail({ outcome: "unknown", seen: `more than ${limit} bytes of output, so it was ended`, output });
    // The host's `timeout` can fire just before our timer, so a failure after the deadline also counts as a timeout.
    if (result.cut === "deadline" || (result.code !== 0 && !result.lost && took >= options.deadline * 1000))
      throw started.fail({
        outcome: "unknown",
        seen: `not finished within ${options.deadline} s, so it was ended`,
        output,
      });
    if (result.stdinError !== undefined)
      throw started.fail({
        outcome: "unknown",
        seen: `what was to be sent to it could not be read here (${result.stdinError.message}), so it was ended`,
        output,
        cause: result.stdinError,
      });
    if (result.code === null || this.#refusedBySudo(result.code, stderr) || !isAcceptedExit(result.code, options.ok))
      throw started.exitError(result, output);
    return { code: result.code, stdout: result.stdout.toString("utf8"), bytes: result.stdout, stderr, took };
  }

  async stream(script: string, options: StreamOptions): ReturnType<RemoteHost["stream"]> {
    const ended = recordCommandStart(this.#recordable(script, options));
    try {
      const streaming = await this.#stream(script, options);
      streaming.done.then(
        ({ code }) => ended({ outcome: "done", exit: code }),
        (error: unknown) => ended(outcomeOfError(error)),
      );
      return streaming;
    } catch (error) {
      ended(outcomeOfError(error));
      throw error;
    }
  }

  async #stream(originalScript: string, originalOptions: StreamOptions): ReturnType<RemoteHost["stream"]> {
    const [script, options] = withCommandFault(this.name, originalScript, originalOptions);
    const started = await this.#begin("change", script, options, { deadline: options.deadline, stdin: false });
    const seen: Record<AbortReason, string> = {
      deadline: `not finished within ${options.deadline} s, so it was ended`,
      idle: `no byte for ${options.idle} s, so it was ended`,
      reader: "nobody read on, so it was ended",
    };
    const aborted = deferred<never>();
    const limits = { deadline: options.deadline * 1000, idle: options.idle * 1000 };
    const { stdout, stderr: rawStderr } = streamOutput(started.running, limits, (reason) =>
      aborted.reject(started.fail({ outcome: "unknown", seen: seen[reason], output: stderr() })),
    );
    const stderr = () => started.carried.stripJournalError(rawStderr());
    const finished = started.running.ended.then((end) => {
      if (end.code === null || this.#refusedBySudo(end.code, stderr())) throw started.exitError(end, stderr());
      // A failure after the deadline counts as a timeout, because the host's `timeout` can fire before our timer.
      if (end.code !== 0 && performance.now() - started.since >= options.deadline * 1000)
        throw started.fail({ outcome: "unknown", seen: seen.deadline, output: stderr() });
      return { code: end.code, stderr: stderr() };
    });
    const done = Promise.race([finished, aborted.promise]);
    done.then(
      () => stdout.end(),
      (error: unknown) => stdout.destroy(error instanceof Error ? error : new Error(String(error))),
    );
    return { stdout, done };
  }

  async hold(script: string, options: HoldOptions): Promise<LockHoldingCommand> {
    // Use a separate connection. With `MaxSessions 1`, this command would otherwise block all other commands.
    const lockContext = { ...this.#context, open: this.#context.openForLock };
    const started = await this.#begin("hold", script, options, { stdin: true }, emptyJournalBatch, lockContext);
    const { channel, ended } = started.running;
    const stderr = keepTail(channel.stderr);
    const timeout = deferred<"late">();
    const timer = setTimeout(() => timeout.resolve("late"), options.deadline * 1000);
    const line = await Promise.race([readFirstLine(channel), timeout.promise, ended.then((end) => ({ end }))]);
    clearTimeout(timer);
    if (typeof line === "object" && "end" in line) throw started.exitError(line.end, stderr());
    if (line === "late" || line === undefined) {
      void stopCommand(started.running);
      channel.end();
      const seen =
        line === "late" ? `no answer within ${options.deadline} s, so it was ended` : "64 KiB without an end of line";
      throw started.fail({ outcome: "unknown", seen, output: stderr() });
    }
    return { line: line.text, ask: askOverChannel(channel), ...lockLifecycle(started, stderr) };
  }

  /** Sends a script. The same command first writes any audit lines that are queued for the host's journal. */
  async #begin(
    kind: CommandKind,
    script: string,
    options: { what: string; deadline: number; secrets?: readonly string[] },
    lineOptions: Omit<CommandLineOptions, "become">,
    carried = this.#context.journal.take(),
    context = this.#context,
  ): Promise<SentCommand & { carried: JournalBatch }> {
    const { become } = this.#context.settings;
    const line = (prefix: string): string =>
      sshCommandLine(prefix + carried.script + script, { become, ...lineOptions });
    const { what, deadline, secrets } = options;
    const request = { kind, what, script, line, deadline, secrets };
    const started = await sendCommand(context, request).catch((error: unknown) => {
      if (error instanceof RemoteError && error.outcome === "not-done") carried.requeue();
      throw error;
    });
    return { ...started, carried };
  }

  #recordable(script: string, options: Omit<RecordableCommand, "host" | "journal" | "script">): RecordableCommand {
    const secrets = secretsOf(this.#context.settings, options.secrets);
    return { host: this.name, journal: this.#context.journal, script, what: options.what, secrets };
  }

  #refusedBySudo(code: number, stderr: string): boolean {
    return this.#context.settings.become && code !== 0 && parseSudoError(stderr, "") !== undefined;
  }
}

/** Returns the output to show for a failed command: stderr, or the end of stdout if stderr is empty. */
function failureOutput(stdout: Buffer, stderr: string): string {
  if (stderr.trim() !== "") return stderr;
  // Long base64 lines are hidden, because probes print whole files that way and the files can contain secrets.
  return stdout.toString("utf8", Math.max(0, stdout.length - 65_536)).replace(/^[A-Za-z\d+/=]{100,}$/gm, "(encoded)");
}

/** Pairs requests with responses: each line of output answers the oldest pending request. */
function askOverChannel(channel: ClientChannel): LockHoldingCommand["ask"] {
  const pending: (() => void)[] = [];
  channel.on("data", (chunk: Buffer) => {
    for (const byte of chunk) if (byte === 10) pending.shift()?.();
  });
  return (text) =>
    new Promise((resolve) => {
      pending.push(resolve);
      channel.write(text);
    });
}

function lockLifecycle(started: SentCommand, stderr: () => string): Pick<LockHoldingCommand, "lost" | "release"> {
  const { channel, ended } = started.running;
  let released = false;
  const lost = deferred<RemoteError>();
  void ended.then((end) => {
    if (!released) lost.resolve(started.exitError(end, stderr()));
  });
  const release = () => {
    if (released) return;
    released = true;
    channel.end();
    const forceClose = setTimeout(() => channel.close(), 1000);
    void ended.then(() => clearTimeout(forceClose));
  };
  return { lost: lost.promise, release };
}
