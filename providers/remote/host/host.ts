import type { Readable } from "node:stream";
import type { Unknown, Unreachable } from "../../formats/facts.ts";
import { messageOf } from "../../formats/text/refusal.ts";
import type { RemoteError } from "./errors.ts";

/** How a command is run. */
export interface CommandOptions {
  /** What it is for, as a participle for error messages: `reading haproxy.cfg`. */
  readonly what: string;
  /** Seconds it may take once it is sent. Then it is ended, here and on the host. */
  readonly deadline: number;
  /** Its standard input, or a function that opens it; /dev/null by default. Never shown in messages. */
  readonly stdin?: string | Buffer | (() => Readable);
  /** Bytes of output, both streams together, that are still taken; default 4 MiB. More is an error. */
  readonly limit?: number;
  /** Exit codes that are no error; default [0]. */
  readonly ok?: readonly number[] | "any";
  /** Values that must not appear in error messages. */
  readonly secrets?: readonly string[];
}

export const defaultOutputLimit = 4 * 1024 * 1024;

export const isAcceptedExit = (code: number, ok: CommandOptions["ok"] = [0]): boolean =>
  ok === "any" || ok.includes(code);

/** What a command gave; the texts are decoded as UTF-8, for show and for parsing ASCII. */
export interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  /** `stdout` as it came. */
  readonly bytes: Buffer;
  readonly stderr: string;
  /** Milliseconds from sending to the end of output. */
  readonly took: number;
}

export interface StreamOptions {
  readonly what: string;
  /** Seconds the whole may take. */
  readonly deadline: number;
  /** Seconds without a byte, while the reader was ready for one, after which it is given up. */
  readonly idle: number;
}

export interface HoldOptions {
  readonly what: string;
  /** Seconds until the first line. What follows has no end of its own. */
  readonly deadline: number;
}

/** Something that stays as long as its command runs. */
export interface HeldCommand {
  /** The first line it printed. */
  readonly line: string;
  /** Resolves if the command ends, or the connection is lost, before `release`. Never rejects. */
  readonly lost: Promise<RemoteError>;
  /**
   * Writes to its standard input, and resolves with the next line that it prints: one line answers one question, in
   * order. Without an answer it never resolves.
   */
  ask(text: string): Promise<void>;
  /** Closes the command's standard input, and a second later its channel. Safe to call twice. */
  release(): void;
}

/** A host that scripts of POSIX sh are run on, as root or as the user configured, with LC_ALL=C. */
export interface RemoteHost {
  readonly name: string;
  readonly address: string;
  /** Runs a script that changes nothing: it is not in the record. @throws as `run` does */
  ask(script: string, options: CommandOptions): Promise<CommandResult>;
  /**
   * Runs a script that may change something to its end.
   * @throws RemoteError: outcome `not-done` (no connection), `failed` (exit code not in `ok`), `unknown` (deadline,
   *   signal, connection lost, too much output); Refusal for settings that cannot work (key, known_hosts)
   */
  run(script: string, options: CommandOptions): Promise<CommandResult>;
  /**
   * Output too big to keep. Whoever reads it must also await `done`, whatever its code: only that says it is whole.
   * @throws RemoteError as `run` does; after the start, `stdout` is destroyed and `done` rejects with it
   */
  stream(
    script: string,
    options: StreamOptions,
  ): Promise<{ stdout: Readable; done: Promise<{ code: number; stderr: string }> }>;
  /**
   * Starts a script that holds something (a lock) for us. It prints a line once it has it, then has to read its
   * standard input and let go when that ends, which happens at `release` and when this process dies.
   * @throws RemoteError when it ends, or the deadline passes, before the first line
   */
  hold(script: string, options: HoldOptions): Promise<HeldCommand>;
}

/** Anything that runs scripts: a host, or this machine. */
export type ScriptRunner = Pick<RemoteHost, "name" | "ask" | "run">;

/** Asks a host by a script, and reads what it printed, whatever its exit status. Never throws. */
export async function queryHost<T>(
  host: ScriptRunner,
  script: string,
  options: Pick<CommandOptions, "what" | "deadline" | "limit" | "stdin">,
  read: (stdout: string) => T,
): Promise<T | Unreachable> {
  try {
    const { stdout } = await host.ask(script, { ...options, ok: "any" });
    return read(stdout);
  } catch (error) {
    return { unreachable: messageOf(error) };
  }
}

/** `queryHost` for facts that are `unknown` if the host does not answer. */
export async function queryOrUnknown<T extends object>(
  host: ScriptRunner,
  script: string,
  options: Pick<CommandOptions, "what" | "deadline" | "limit">,
  read: (stdout: string) => T | Unknown,
): Promise<T | Unknown> {
  const facts = await queryHost(host, script, options, read);
  return "unreachable" in facts ? { unknown: facts.unreachable } : facts;
}
