import { AsyncLocalStorage } from "node:async_hooks";
import { type ChildProcess, spawn } from "node:child_process";
import { appendFileSync, mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { formatDuration } from "../providers/formats/text/duration.ts";

/** A command that failed; the message names it, how it ended and its last lines; `output` has all of them. */
export class Failed extends Error {
  override readonly name = "Failed";
  readonly output: string;
  constructor(message: string, output = "") {
    super(message);
    this.output = output;
  }
}

export interface ProcessOptions {
  /** What it is called when it fails; default: its words. */
  as?: string;
  cwd?: string;
  /** Added to this process's own environment. */
  env?: Record<string, string>;
  /** A file all of the output is appended to; its folder is made. */
  log?: string;
  /** The command and all it started are killed after this time, and the run has failed. */
  timeoutSeconds?: number;
  /** Not ended because something beside it failed: packages that are half installed are worse than a wait. */
  toItsEnd?: boolean;
}

/** Stopped because work beside it failed: neither a failure of its own nor a reason to try another way. */
class Stopped extends Error {
  override readonly name = "Stopped";
}

const stopSignals = new AsyncLocalStorage<AbortSignal>();

/** Aborted when what runs here is of no use any more: something that it was started `together` with has failed. */
export const stopSignal = (): AbortSignal | undefined => stopSignals.getStore();

/** Runs all at the same time. The first failure stops the others, and is thrown once they have ended. */
export async function runTogether(...works: readonly (() => Promise<unknown>)[]): Promise<void> {
  const controller = new AbortController();
  const signal = AbortSignal.any([controller.signal, stopSignal()].filter((signal) => signal !== undefined));
  const failures: unknown[] = [];
  const each = async (work: () => Promise<unknown>) => {
    try {
      await work();
    } catch (error) {
      failures.push(error);
      controller.abort(new Stopped("something beside it has failed"));
    }
  };
  await stopSignals.run(signal, () => Promise.all(works.map(each)));
  if (failures.length > 0) throw failures[0];
}

/**
 * Runs a command to its end, with no stdin, and returns what it printed to stdout; throws `Failed` unless it exits 0.
 */
export async function runCommand(
  command: string,
  args: readonly string[],
  options: ProcessOptions = {},
): Promise<string> {
  const stop = options.toItsEnd ? undefined : stopSignal();
  stop?.throwIfAborted();
  const started = Date.now();
  if (options.log !== undefined) mkdirSync(dirname(options.log), { recursive: true });
  // a process group of its own is what lets a time limit, or our own end, reach the grandchildren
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

  const ending = await endOfChild(child, options.timeoutSeconds, stop);
  if (ending === undefined) return stdout;
  stop?.throwIfAborted();
  const words = options.as ?? [command, ...args].join(" ");
  const where = options.log === undefined ? "" : `; all of its output is in ${options.log}`;
  const sentence = `${words} ${ending} (after ${formatDuration((Date.now() - started) / 1000)}${where})`;
  throw new Failed([sentence, ...output.trimEnd().split("\n").slice(-15)].join("\n").trimEnd(), output);
}

/** How the command ended, undefined when all went well. */
async function endOfChild(
  child: ChildProcess,
  timeoutSeconds: number | undefined,
  stop: AbortSignal | undefined,
): Promise<string | undefined> {
  let tooLong = false;
  const giveUp = () => killGroup(child);
  stop?.addEventListener("abort", giveUp);
  const timer =
    timeoutSeconds !== undefined &&
    setTimeout(() => {
      tooLong = true;
      killGroup(child);
    }, timeoutSeconds * 1000);
  watchChild(child);
  try {
    return await new Promise((resolve) => {
      child.on("error", (error) => resolve(`cannot be started: ${error.message}`));
      child.on("close", (code, signal) => {
        if (tooLong) resolve("took too long and was stopped");
        else if (code !== 0) resolve(signal === null ? `failed with exit ${code ?? "?"}` : `was killed by ${signal}`);
        else resolve(undefined);
      });
    });
  } finally {
    if (timer) clearTimeout(timer);
    stop?.removeEventListener("abort", giveUp);
    unwatchChild(child);
  }
}

/** What ends with this process. */
const runningChildren = new Set<ChildProcess>();
const endSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

function watchChild(child: ChildProcess): void {
  if (runningChildren.size === 0) for (const signal of endSignals) process.on(signal, endWithChildren);
  runningChildren.add(child);
}

function unwatchChild(child: ChildProcess): void {
  runningChildren.delete(child);
  if (runningChildren.size === 0) for (const signal of endSignals) process.removeListener(signal, endWithChildren);
}

function endWithChildren(signal: NodeJS.Signals): void {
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
    // it has just ended by itself
  }
}
