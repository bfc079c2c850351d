import type { Readable } from "node:stream";
import { QueryFailed, type Unknown, type Unreachable } from "../../formats/facts.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { lastLines } from "../../formats/text/quote.ts";
import { HostKeyMismatch, RemoteError, redact, failedOn } from "./errors.ts";

export interface CommandOptions {
  /** The purpose of the command in its -ing form, for error messages: `reading haproxy.cfg`. */
  readonly what: string;
  /** Timeout in seconds, counted from when the command is sent. Both this process and the host enforce it. */
  readonly deadline: number;
  /** Standard input, or a function that opens it. The default is /dev/null. It is never shown in messages. */
  readonly stdin?: string | Buffer | (() => Readable);
  /** The maximum bytes of stdout and stderr together, by default 4 MiB. More output is an error. */
  readonly limit?: number;
  /** The exit codes that count as success, by default [0]. */
  readonly ok?: readonly number[] | "any";
  /** Values that must not appear in error messages. */
  readonly secrets?: readonly string[];
}

export const defaultOutputLimit = 4 * 1024 * 1024;

export const isAcceptedExit = (code: number, ok: CommandOptions["ok"] = [0]): boolean =>
  ok === "any" || ok.includes(code);

/** A finished command's exit code and output. `stdout` and `stderr` are decoded as UTF-8, so binary data is lost. */
export interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  /** The raw bytes of `stdout`. */
  readonly bytes: Buffer;
  readonly stderr: string;
  /** Milliseconds from sending the command to the end of its output. */
  readonly took: number;
}

export interface StreamOptions {
  readonly what: string;
  /** Overall timeout in seconds. */
  readonly deadline: number;
  /** The command is aborted after this many seconds without output. Waiting for a slow reader does not count. */
  readonly idle: number;
}

export interface HoldOptions {
  readonly what: string;
  /** Timeout in seconds for the first line of output. After that line, the command has no time limit. */
  readonly deadline: number;
}

export interface LockHoldingCommand {
  /** The first line that the command printed. */
  readonly line: string;
  /** Resolves if the command exits, or the connection is lost, before `release` is called. Never rejects. */
  readonly lost: Promise<RemoteError>;
  /** Writes to the command's stdin. Resolves when the command replies with a line, and never if it does not. */
  ask(text: string): Promise<void>;
  /** Closes the command's standard input, and a second later its channel. Safe to call twice. */
  release(): void;
}

/** A host that runs POSIX sh scripts, as root or as the configured user, with LC_ALL=C. */
export interface RemoteHost {
  readonly name: string;
  readonly address: string;
  /** Runs a read-only script, which is not written to the audit record. @throws the same errors as `run` */
  ask(script: string, options: CommandOptions): Promise<CommandResult>;
  /**
   * Runs a script that may change the host, and waits for it to finish.
   * @throws RemoteError with the outcome `not-done` (no connection), `failed` (exit code not in `ok`) or `unknown`
   * (timeout, signal, lost connection, too much output); Refusal for an unusable key or known_hosts file
   */
  run(script: string, options: CommandOptions): Promise<CommandResult>;
  /**
   * Streams output that is too large to buffer. The caller must also await `done`, to know that the output is complete.
   * @throws RemoteError as `run` does. Once started, an error destroys `stdout` and rejects `done` instead.
   */
  stream(
    script: string,
    options: StreamOptions,
  ): Promise<{ stdout: Readable; done: Promise<{ code: number; stderr: string }> }>;
  /**
   * Starts a script that holds a lock. The script must print a line once it has the lock, and release the lock when its
   * stdin closes. Stdin closes when `release` is called, or when this process dies.
   * @throws RemoteError if the script exits or times out before its first line
   */
  hold(script: string, options: HoldOptions): Promise<LockHoldingCommand>;
}

/** Something that can run scripts: a remote host or the local machine. */
export type ScriptRunner = Pick<RemoteHost, "name" | "ask" | "run">;

type QueryOptions = Pick<CommandOptions, "what" | "deadline" | "limit" | "stdin">;

/** Runs a read-only script and parses its stdout. @throws RemoteError that quotes the host, if either fails */
export async function queryOrThrow<T>(
  host: Pick<RemoteHost, "name" | "ask">,
  script: string,
  options: QueryOptions,
  parse: (stdout: string) => T,
): Promise<T> {
  const { stdout, stderr } = await host.ask(script, options);
  try {
    return parse(stdout);
  } catch (error) {
    if (!(error instanceof QueryFailed)) throw error;
    const output = lastLines(redact(stderr || stdout, []), 2).join("\n");
    throw failedOn(host, options.what, error.message, { output });
  }
}

export const asUnreachable = (error: unknown): Unreachable => ({
  unreachable: messageOf(error),
  ...(error instanceof RemoteError && error.explanation.output?.length && { output: error.explanation.output }),
  ...(error instanceof RemoteError && error.hostAnswered && { answered: {} }),
  ...(error instanceof Error && error.cause instanceof HostKeyMismatch && { isOtherMachine: true }),
});

/** Like `queryOrThrow`, but returns the reason for a failure. */
export const queryHost = <T>(
  host: ScriptRunner,
  script: string,
  options: QueryOptions,
  parse: (stdout: string) => T,
): Promise<T | Unreachable> => queryOrThrow(host, script, options, parse).catch(asUnreachable);

/** Like `queryHost`, but returns `{ unknown }` instead of `{ unreachable }` if the host does not respond. */
export async function queryOrUnknown<T extends object>(
  host: ScriptRunner,
  script: string,
  options: QueryOptions,
  parse: (stdout: string) => T | Unknown,
): Promise<T | Unknown> {
  const facts = await queryHost(host, script, options, parse);
  return "unreachable" in facts ? { unknown: facts.unreachable } : facts;
}
