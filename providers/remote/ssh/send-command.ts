import { performance } from "node:perf_hooks";
import { messageOf } from "../../formats/text/explained-error.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import type { FaultKind } from "../fault-injection/faults.ts";
import { NoConnection, RemoteError, type RemoteFailure } from "../host/errors.ts";
import { type Moment, currentMoment, waitSeconds } from "../machine/clock.ts";
import type { Journal } from "../record/journal.ts";
import { parseSudoError, sshCommandLine } from "./command-line.ts";
import type { SshConnection } from "./connection.ts";
import { type CommandExit, type RunningCommand, StartTimeout, isChannelRefused, startCommand } from "./exec.ts";
import { type CollectOptions, type CollectedOutput, collectOutput } from "./output.ts";
import type { SshSettings } from "./settings.ts";

export interface HostContext {
  readonly name: string;
  readonly settings: SshSettings;
  /** Returns the host's shared connection, and opens it if necessary. */
  readonly open: () => Promise<SshConnection>;
  /** Returns a second connection to the host, which is reserved for the command that holds the lock. */
  readonly openForLock: () => Promise<SshConnection>;
  /** Checks the lock before a command is sent. Returns undefined to allow it, or a promise that rejects to block it. */
  readonly guard: (issuedAt: Moment) => Promise<void> | undefined;
  /** Called after a command was sent. In the test lab, it can return a fault to inject. */
  readonly onSent: (isChange: boolean) => FaultKind | undefined;
  readonly journal: Journal;
}

/** Returns the values to redact from messages: the command's secrets and the SSH key's passphrase. */
export const secretsToRedact = ({ sshPassphrase }: SshSettings, commandSecrets: readonly string[] = []): string[] => [
  ...commandSecrets,
  ...(sshPassphrase === undefined ? [] : [sshPassphrase]),
];

/** A `query` only reads, a `change` may modify the host, and a `hold` keeps running in order to hold a lock. */
export type CommandKind = "query" | "change" | "hold";

export interface CommandToSend {
  readonly kind: CommandKind;
  readonly what: string;
  /** The script as the caller wrote it. Used in messages. */
  readonly script: string;
  /** Builds the SSH command line, with the shell code `prefix` inserted before the script. */
  readonly line: (prefix: string) => string;
  /** Seconds to wait for the host to start the command. */
  readonly deadline: number;
  readonly secrets?: readonly string[] | undefined;
}

type FailureDetails = Pick<
  RemoteFailure,
  "outcome" | "hostAnswered" | "seen" | "details" | "remedy" | "exit" | "output" | "cause"
>;

export interface SentCommand {
  readonly running: RunningCommand;
  /** The `performance.now()` at which the command was sent. */
  readonly sentAt: number;
  readonly fail: (details: FailureDetails) => RemoteError;
  /** Reads the whole output. @throws RemoteError if the login shell prints something */
  readonly collect: (options: CollectOptions) => Promise<CollectedOutput>;
  /** Builds the error for a command that exited unexpectedly, with or without an exit code. */
  readonly exitError: (end: CommandExit, output: string) => RemoteError;
  /** False until a script has started on this connection. Before that, an exit code is the login's, not the script's. */
  readonly isLoginUsable: () => boolean;
}

/** The maximum retries when sshd refuses to open a session, as it may do while it still closes the previous one. */
const maxRetries = 10;
const secondsBetweenRetries = 0.2;

/**
 * Waits for a free channel and sends a command. Reconnects if needed before sending, but never sends a command twice.
 * @throws RemoteError with the outcome `not-done` or `unknown`; Refusal
 */
export async function sendCommand(context: HostContext, request: CommandToSend): Promise<SentCommand> {
  const { settings } = context;
  const secrets = secretsToRedact(settings, request.secrets);
  const issuedAt = currentMoment();
  const errorFields = { host: context.name, what: request.what, command: request.script, secrets };
  const throwNotConnected = (cause: unknown): never => {
    if (!(cause instanceof NoConnection)) throw cause;
    throw new RemoteError({
      ...errorFields,
      outcome: "not-done",
      seen: cause.message,
      remedy: cause.remedy,
      cause,
      ...(cause instanceof NoisyLogin && { hostAnswered: true, output: cause.stderr }),
    });
  };
  for (let refusalCount = 0; ;) {
    const connection = await context.open().catch(throwNotConnected);
    await connection.acquireChannel();
    let sentAt = performance.now();
    const elapsedMs = () => performance.now() - sentAt;
    let watch: ReturnType<SshConnection["watchResponse"]> | undefined;
    const isResponding = () => watch?.isResponding() ?? !isLost(connection);
    try {
      // The login shell must print nothing. A query checks that while it runs, but other commands need a check first.
      const printsMarker = request.kind === "query" && !connection.isLoginQuiet;
      if (request.kind !== "query" && !connection.isLoginQuiet && !isLost(connection)) {
        await requireSilentShell(connection);
        sentAt = performance.now();
      }
      await context.guard(issuedAt)?.catch((cause: unknown) => {
        throw new LockLostError(messageOf(cause), { cause });
      });
      if (isLost(connection)) throw new ConnectionLostError();
      watch = connection.watchResponse(request.deadline * 1000);
      const command = await startCommand(
        connection,
        request.line(printsMarker ? printMarkerShell : ""),
        request.deadline * 1000,
      );
      const fault = context.onSent(request.kind === "change");
      if (fault === "drop-link") void connection.drop();
      const running = fault === "lose-answer" || fault === "drop-link" ? withLostAnswer(command) : command;
      void running.ended.then(() => {
        watch?.stop();
        connection.releaseChannel();
      });
      const fail: SentCommand["fail"] = (details) =>
        new RemoteError({ ...errorFields, hostAnswered: isResponding(), ...details, took: elapsedMs() });
      return {
        running,
        sentAt,
        fail,
        collect: (options) =>
          printsMarker
            ? collectMarkedOutput(connection, running, options).catch(throwNotConnected)
            : collectOutput(running, options),
        exitError: (end, output) =>
          fail({ ...describeExit(end, output, settings, connection.user), hostAnswered: end.lost === undefined }),
        isLoginUsable: () => connection.isLoginQuiet,
      };
    } catch (cause) {
      watch?.stop();
      const isRefused = isChannelRefused(cause) && !isLost(connection);
      const canRetry = cause instanceof ConnectionLostError || (isRefused && connection.lowerChannelLimit());
      connection.releaseChannel();
      if (canRetry) continue;
      if (cause instanceof NoConnection) throwNotConnected(cause);
      if (isRefused && (refusalCount += 1) <= maxRetries) {
        await waitSeconds(secondsBetweenRetries);
        continue;
      }
      throw new RemoteError({
        ...errorFields,
        outcome: isRefused || cause instanceof LockLostError ? "not-done" : "unknown",
        hostAnswered: isResponding(),
        seen: describeStartFailure(cause),
        ...(cause instanceof LockLostError && { details: cause.message }),
        took: elapsedMs(),
        cause,
      });
    }
  }
}

/** Injects a fault in which the command completes on the host, but its response is lost. */
const withLostAnswer = (running: RunningCommand): RunningCommand => ({
  ...running,
  ended: running.ended.then(({ lost = new Error("fault: the response was lost") }) => ({ code: null, lost })),
});

/** The command was not sent, because the lock on the masters was lost. */
class LockLostError extends Error {}

/** The connection was lost while the command was waiting for a free channel. */
class ConnectionLostError extends Error {}

/** This is a function because TypeScript would otherwise assume that `lost` cannot change across an `await`. */
function isLost(connection: SshConnection): boolean {
  return connection.lost !== undefined;
}

function describeExit(end: CommandExit, output: string, settings: SshSettings, user: string): FailureDetails {
  if (end.lost)
    return { outcome: "unknown", seen: `the connection was lost (${end.lost.message})`, output, cause: end.lost };
  const sudoError = settings.become && end.code !== 0 ? parseSudoError(output, user) : undefined;
  if (sudoError) return { outcome: "not-done", exit: end.code, output, ...sudoError };
  if (end.code !== null) return { outcome: "failed", seen: `exit code ${end.code}`, exit: end.code, output };
  return {
    outcome: "unknown",
    seen: end.signal === undefined ? "the host sent no exit code" : `the command was killed by ${end.signal}`,
    output,
  };
}

function describeStartFailure(cause: unknown): string {
  if (cause instanceof LockLostError) return "the command was not run";
  if (cause instanceof StartTimeout) return "the host did not confirm in time that it received the command";
  return cause instanceof Error
    ? `the host did not confirm that it started the command (${cause.message})`
    : String(cause);
}

/** Marks where a command's own output starts. It is the ASCII record separator, which no login banner starts with. */
const marker = "\x1e";

/** The host accepted the login, but its shell printed text. */
class NoisyLogin extends NoConnection {
  /** It may say why, for example that a password has expired. */
  readonly stderr: string;

  constructor(firstLine: string, stderr: string) {
    // cloud-init forces a command that prints this.
    const [, user] = /^Please login as the user "([\w.-]{1,32})"/.exec(firstLine) ?? [];
    super(
      user === undefined
        ? `the login shell prints text of its own, which would corrupt the output of commands. The text starts with: ${escapeControls(firstLine)}`
        : `the host asks you to log in as ${user}`,
      user === undefined
        ? "Make the shell's startup files (~/.bashrc, /etc/bashrc, /etc/profile.d) print nothing in non-interactive sessions. If SSH has a forced command for this user, remove it."
        : `Set \`ssh.user\` to ${user} and \`ssh.become\` to true in the stack configuration.`,
    );
    this.stderr = stderr;
  }
}

export const printMarkerShell = "printf '\\036'; ";

/**
 * Detects a login shell that prints text of its own, which would corrupt the output of every command. The first command
 * on a connection starts by printing a marker, so any text before the marker came from the login shell. The command
 * must start with `printMarkerShell`. Empty output means that it failed before the marker, which the caller reports.
 * @throws NoisyLogin if other text precedes the marker
 */
async function collectMarkedOutput(
  connection: SshConnection,
  command: RunningCommand,
  options: CollectOptions,
): Promise<CollectedOutput> {
  const output = await collectOutput(command, { ...options, limit: options.limit + 1 });
  if (output.stdout.length === 0) return output;
  if (output.stdout.toString("latin1", 0, 1) === marker) {
    connection.isLoginQuiet = true;
    return { ...output, stdout: output.stdout.subarray(1) };
  }
  const [firstLine = ""] = output.stdout.toString("utf8", 0, 200).trimStart().replace(marker, "\n").split("\n");
  throw new NoisyLogin(firstLine, output.stderr.toString("utf8"));
}

const timeoutMs = 15_000;
/** The output limit in bytes. It exceeds one SSH packet, so the start of any login shell output is always kept. */
const maxBytes = 65_536;

/**
 * Checks, with a separate command, that the login shell prints nothing. Other failures are left to the next command.
 * @throws NoisyLogin if the shell prints something; ssh2's error if the host has no free session
 */
async function requireSilentShell(connection: SshConnection): Promise<void> {
  const line = sshCommandLine(printMarkerShell, { become: false, stdin: false });
  const command = await startCommand(connection, line, timeoutMs).catch((error: unknown) => {
    if (isChannelRefused(error)) throw error;
  });
  if (command) await collectMarkedOutput(connection, command, { deadline: timeoutMs, limit: maxBytes });
}
