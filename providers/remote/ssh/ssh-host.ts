/** Implements RemoteHost over SSH, and decides which results of a command are failures. */
import { performance } from "node:perf_hooks";
import type { ClientChannel } from "ssh2";
import { withCommandFault } from "../fault-injection/inject.ts";
import { RemoteError } from "../host/errors.ts";
import {
  type HeldCommand,
  type HoldOptions,
  type RemoteHost,
  type CommandResult,
  type CommandOptions,
  type StreamOptions,
  defaultOutputLimit,
  isAcceptedExit,
} from "../host/host.ts";
import { withTiming } from "../machine/timings.ts";
import { type CarriedLines, noLines } from "../record/journal.ts";
import { recordBeginning, outcomeOfError, recordCommand, type RecordableCommand } from "../record/open-step.ts";
import { sshCommandLine, sudoRefusal, type Wrapping } from "./command-line.ts";
import { deferred } from "./deferred.ts";
import { stopCommand } from "./exec.ts";
import { readFirstLine, keepTail, watchOutput, type Stall } from "./output.ts";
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
    return recordCommand(this.#sent(script, options), () =>
      withTiming("command", `${this.name}: ${options.what}`, () =>
        this.#send(...withCommandFault(this.name, script, options), "change"),
      ),
    );
  }

  async #send(script: string, options: CommandOptions, kind: "query" | "change"): Promise<CommandResult> {
    const wrapping = { deadline: options.deadline, stdin: options.stdin !== undefined };
    const begun = await this.#begin(kind, script, options, wrapping);
    const limit = options.limit ?? defaultOutputLimit;
    const left = begun.since + options.deadline * 1000 - performance.now();
    const got = await begun.collect({ stdin: options.stdin, deadline: left, limit });
    const took = performance.now() - begun.since;
    const stderr = begun.carried.heard(got.stderr.toString("utf8"));
    const output = outputOf(got.stdout, stderr);
    if (got.cut === "limit")
      throw begun.fail({ outcome: "unknown", seen: `more than ${limit} bytes of output, so it was ended`, output });
    // The host's own `timeout` can fire slightly before our timer.
    if (got.cut === "deadline" || (got.code !== 0 && !got.lost && took >= options.deadline * 1000))
      throw begun.fail({
        outcome: "unknown",
        seen: `not finished within ${options.deadline} s, so it was ended`,
        output,
      });
    if (got.unfed !== undefined)
      throw begun.fail({
        outcome: "unknown",
        seen: `what was to be sent to it could not be read here (${got.unfed.message}), so it was ended`,
        output,
        cause: got.unfed,
      });
    if (got.code === null || this.#stoppedBySudo(got.code, stderr) || !isAcceptedExit(got.code, options.ok))
      throw begun.failEnded(got, output);
    return { code: got.code, stdout: got.stdout.toString("utf8"), bytes: got.stdout, stderr, took };
  }

  async stream(script: string, options: StreamOptions): ReturnType<RemoteHost["stream"]> {
    const ended = recordBeginning(this.#sent(script, options));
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

  async #stream(original: string, wanted: StreamOptions): ReturnType<RemoteHost["stream"]> {
    const [script, options] = withCommandFault(this.name, original, wanted);
    const begun = await this.#begin("change", script, options, { deadline: options.deadline, stdin: false });
    const seen: Record<Stall, string> = {
      deadline: `not finished within ${options.deadline} s, so it was ended`,
      idle: `no byte for ${options.idle} s, so it was ended`,
      reader: "nobody read on, so it was ended",
    };
    const stalled = deferred<never>();
    const limits = { deadline: options.deadline * 1000, idle: options.idle * 1000 };
    const { stdout, stderr: heard } = watchOutput(begun.running, limits, (why) =>
      stalled.reject(begun.fail({ outcome: "unknown", seen: seen[why], output: stderr() })),
    );
    const stderr = () => begun.carried.heard(heard());
    const finished = begun.running.ended.then((end) => {
      if (end.code === null || this.#stoppedBySudo(end.code, stderr())) throw begun.failEnded(end, stderr());
      // As in `run`, the host's own `timeout` can fire slightly before our timer.
      if (end.code !== 0 && performance.now() - begun.since >= options.deadline * 1000)
        throw begun.fail({ outcome: "unknown", seen: seen.deadline, output: stderr() });
      return { code: end.code, stderr: stderr() };
    });
    const done = Promise.race([finished, stalled.promise]);
    done.then(
      () => stdout.end(),
      (error: unknown) => stdout.destroy(error instanceof Error ? error : new Error(String(error))),
    );
    return { stdout, done };
  }

  async hold(script: string, options: HoldOptions): Promise<HeldCommand> {
    // Use a separate connection. With `MaxSessions 1`, this command would otherwise block all other commands.
    const aside = { ...this.#context, open: this.#context.openAside };
    const begun = await this.#begin("hold", script, options, { stdin: true }, noLines, aside);
    const { channel, ended } = begun.running;
    const stderr = keepTail(channel.stderr);
    const late = deferred<"late">();
    const timer = setTimeout(() => late.resolve("late"), options.deadline * 1000);
    const line = await Promise.race([readFirstLine(channel), late.promise, ended.then((end) => ({ end }))]);
    clearTimeout(timer);
    if (typeof line === "object" && "end" in line) throw begun.failEnded(line.end, stderr());
    if (line === "late" || line === undefined) {
      void stopCommand(begun.running);
      channel.end();
      const seen =
        line === "late" ? `no answer within ${options.deadline} s, so it was ended` : "64 KiB without an end of line";
      throw begun.fail({ outcome: "unknown", seen, output: stderr() });
    }
    return { line: line.text, ask: askOverChannel(channel), ...releaseAndLoss(begun, stderr) };
  }

  /** Sends a script. The same command first writes any audit lines that are queued for the host's journal. */
  async #begin(
    kind: CommandKind,
    script: string,
    options: { what: string; deadline: number; secrets?: readonly string[] },
    wrapping: Omit<Wrapping, "become">,
    carried = this.#context.journal.take(),
    context = this.#context,
  ): Promise<SentCommand & { carried: CarriedLines }> {
    const { become } = this.#context.settings;
    const line = (prefix: string): string => sshCommandLine(prefix + carried.script + script, { become, ...wrapping });
    const { what, deadline, secrets } = options;
    const intent = { kind, what, script, line, deadline, secrets };
    const begun = await sendCommand(context, intent).catch((error: unknown) => {
      if (error instanceof RemoteError && error.outcome === "not-done") carried.back();
      throw error;
    });
    return { ...begun, carried };
  }

  #sent(script: string, options: Omit<RecordableCommand, "host" | "journal" | "script">): RecordableCommand {
    const secrets = secretsOf(this.#context.settings, options.secrets);
    return { host: this.name, journal: this.#context.journal, script, what: options.what, secrets };
  }

  #stoppedBySudo(code: number, stderr: string): boolean {
    return this.#context.settings.become && code !== 0 && sudoRefusal(stderr, "") !== undefined;
  }
}

/** Returns the output to show for a failed command: stderr, or the end of stdout if stderr is empty. */
function outputOf(stdout: Buffer, stderr: string): string {
  if (stderr.trim() !== "") return stderr;
  // Probes print whole files as base64, and those files can contain secrets.
  return stdout.toString("utf8", Math.max(0, stdout.length - 65_536)).replace(/^[A-Za-z\d+/=]{100,}$/gm, "(encoded)");
}

/** Pairs requests with responses: each line of output answers the oldest pending request. */
function askOverChannel(channel: ClientChannel): HeldCommand["ask"] {
  const open: (() => void)[] = [];
  channel.on("data", (chunk: Buffer) => {
    for (const byte of chunk) if (byte === 10) open.shift()?.();
  });
  return (text) =>
    new Promise((resolve) => {
      open.push(resolve);
      channel.write(text);
    });
}

function releaseAndLoss(begun: SentCommand, stderr: () => string): Pick<HeldCommand, "lost" | "release"> {
  const { channel, ended } = begun.running;
  let released = false;
  const lost = deferred<RemoteError>();
  void ended.then((end) => {
    if (!released) lost.resolve(begun.failEnded(end, stderr()));
  });
  const release = () => {
    if (released) return;
    released = true;
    channel.end();
    const hurry = setTimeout(() => channel.close(), 1000);
    void ended.then(() => clearTimeout(hurry));
  };
  return { lost: lost.promise, release };
}
