import { AsyncLocalStorage } from "node:async_hooks";
import { type ChildProcess, spawn } from "node:child_process";
import { appendFileSync, mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { formatDuration } from "../providers/formats/text/duration.ts";

/** A failed command. The message has the command, its exit status and its last lines. `output` has all its output. */
export class Failed extends Error {
  override readonly name = "Failed";
  readonly output: string;
  constructor(message: string, output = "") {
    super(message);
    this.output = output;
  }
}

export interface ProcessOptions {
  /** The command's name in error messages. The default is its command line. */
  as?: string;
  cwd?: string;
  /** Variables to add to this process's environment. */
  env?: Record<string, string>;
  /** A file to which all output is appended. Its folder is created if necessary. */
  log?: string;
  /** After this time, the command and its child processes are killed, and the command counts as failed. */
  timeoutSeconds?: number;
  /** If true, the command keeps running when a parallel task fails, to avoid half-installed packages. */
  toItsEnd?: boolean;
}

/** The task was stopped because a parallel task failed. This is not its own failure, so no fallback is tried. */
class Stopped extends Error {
  override readonly name = "Stopped";
}

const stopSignals = new AsyncLocalStorage<AbortSignal>();

/** Returns a signal that is aborted when another task of the same `runTogether` call fails. */
export const stopSignal = (): AbortSignal | undefined => stopSignals.getStore();

/** Runs all tasks in parallel. The first failure stops the others, and is thrown once they have finished. */
export async function runTogether(...tasks: readonly (() => Promise<unknown>)[]): Promise<void> {
  const controller = new AbortController();
  const signal = AbortSignal.any([controller.signal, stopSignal()].filter((signal) => signal !== undefined));
  const failures: unknown[] = [];
  const each = async (work: () => Promise<unknown>) => {
    try {
      await work();
    } catch (error) {
      failures.push(error);
      controller.abort(new Stopped("Stopped because a parallel task failed."));
    }
  };
  await stopSignals.run(signal, () => Promise.all(tasks.map(each)));
  if (failures.length > 0) throw failures[0];
}

/** Runs a command without stdin and returns its stdout. Throws `Failed` unless it exits with 0. */
export async function runCommand(
  command: string,
  args: readonly string[],
  options: ProcessOptions = {},
): Promise<string> {
  const stop = options.toItsEnd ? undefined : stopSignal();
  stop?.throwIfAborted();
  const started = Date.now();
  if (options.log !== undefined) mkdirSync(dirname(options.log), { recursive: true });
  // A separate process group lets us kill the command's children too, on a timeout or when this process is stopped.
  const child = spawn(command, args, {
    cwd: options.cwd,
    env: { ...process.env, ...options.env },
    stdio: ["ignore", "pipe", "pipe"],
    detached: true,
  });
  let stdout = "";
  let output = "";
  const collect = (part: string) => {
    output += part;
    if (options.log !== undefined) appendFileSync(options.log, part);
  };
  child.stdout.setEncoding("utf8").on("data", (part: string) => {
    stdout += part;
    collect(part);
  });
  child.stderr.setEncoding("utf8").on("data", collect);

  const failure = await waitForExit(child, options.timeoutSeconds, stop);
  if (failure === undefined) return stdout;
  stop?.throwIfAborted();
  const label = options.as ?? [command, ...args].join(" ");
  const where = options.log === undefined ? "" : `; full output in ${options.log}`;
  const summary = `${label} ${failure} (after ${formatDuration((Date.now() - started) / 1000)}${where})`;
  throw new Failed([summary, ...output.trimEnd().split("\n").slice(-15)].join("\n").trimEnd(), output);
}

/** Waits for the command to exit. Returns a description of its failure, or undefined on success. */
async function waitForExit(
  child: ChildProcess,
  timeoutSeconds: number | undefined,
  stop: AbortSignal | undefined,
): Promise<string | undefined> {
  let timedOut = false;
  const giveUp = () => killGroup(child);
  stop?.addEventListener("abort", giveUp);
  const timer =
    timeoutSeconds !== undefined &&
    setTimeout(() => {
      timedOut = true;
      killGroup(child);
    }, timeoutSeconds * 1000);
  watchChild(child);
  try {
    return await new Promise((resolve) => {
      child.on("error", (error) => resolve(`could not be started: ${error.message}`));
      child.on("close", (code, signal) => {
        if (timedOut) resolve("timed out and was stopped");
        else if (code !== 0)
          resolve(signal === null ? `failed with exit code ${code ?? "?"}` : `was killed by ${signal}`);
        else resolve(undefined);
      });
    });
  } finally {
    if (timer) clearTimeout(timer);
    stop?.removeEventListener("abort", giveUp);
    unwatchChild(child);
  }
}

/** The child processes to kill when this process is stopped by a signal. */
const runningChildren = new Set<ChildProcess>();
const exitSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

function watchChild(child: ChildProcess): void {
  if (runningChildren.size === 0) for (const signal of exitSignals) process.on(signal, exitWithChildren);
  runningChildren.add(child);
}

function unwatchChild(child: ChildProcess): void {
  runningChildren.delete(child);
  if (runningChildren.size === 0) for (const signal of exitSignals) process.removeListener(signal, exitWithChildren);
}

function exitWithChildren(signal: NodeJS.Signals): void {
  for (const child of [...runningChildren]) {
    killGroup(child);
    unwatchChild(child);
  }
  process.kill(process.pid, signal);
}

function killGroup(child: ChildProcess): void {
  try {
    if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
  } catch {
    // The process has already exited.
  }
}
