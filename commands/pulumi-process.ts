/** Runs pulumi as a child of this process, so that it can stop cleanly whatever happens to the terminal. */
import { type ChildProcess, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { constants } from "node:os";
import { tryOrUndefined } from "../providers/formats/text/explained-error.ts";
import { pulumiCli } from "../providers/formats/text/own-command.ts";
import { findLocalBackend, keepGoodStates, repairStates } from "../tools/local-state.ts";
import { writesState } from "./pulumi-args.ts";

const signals = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;

/** One Ctrl-C can arrive twice, because npm forwards it too. Pulumi would take the second as an order to stop at once. */
const echoMs = 500;

/**
 * This process outlives any signal, so that pulumi can finish its step. A hang-up or a closed output counts as a first
 * Ctrl-C, and never as a second.
 */
export async function exitStatusOf(child: ChildProcess, onStop?: () => void): Promise<number> {
  let stoppedAt: number | undefined;
  const forward = (signal: NodeJS.Signals): void => {
    if (stoppedAt !== undefined && (signal === "SIGHUP" || performance.now() - stoppedAt < echoMs)) return;
    // Pulumi's own prompt ends with its terminal, but a signal that arrived first would leave the state locked.
    if (signal === "SIGHUP") setTimeout(() => child.kill("SIGINT"), child.stdout ? 0 : echoMs);
    else child.kill(signal);
    if (stoppedAt === undefined) onStop?.();
    stoppedAt ??= performance.now();
  };
  const onOutputError = (error: NodeJS.ErrnoException): void =>
    error.code === "EPIPE" ? forward("SIGHUP") : undefined;
  for (const signal of signals) process.on(signal, forward);
  process.stdout.on("error", onOutputError);
  try {
    return await new Promise((resolve, reject) => {
      child.on("error", reject);
      child.on("close", (code, signal) => resolve(code ?? 128 + constants.signals[signal ?? "SIGTERM"]));
    });
  } finally {
    for (const signal of signals) process.removeListener(signal, forward);
    process.stdout.removeListener("error", onOutputError);
  }
}

/** Shows a run in place of pulumi's own output. */
interface OutputReader {
  readonly read: (child: ChildProcess) => void;
  readonly onStop: () => void;
}

/** Pulumi dies of a hang-up and of a closed pipe, so it gets a session of its own, and writes only to a terminal itself. */
export async function runPulumiChild(
  program: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  reader?: OutputReader,
): Promise<number> {
  const backend = writesState(args) ? findLocalBackend(process.cwd(), env) : undefined;
  const keep = (): void => backend && keepGoodStates(backend);
  keep();
  const stdout = process.stdout.isTTY && !reader ? "inherit" : "pipe";
  const child = spawn(program, args, { env, detached: true, stdio: [reader ? "ignore" : "inherit", stdout, "pipe"] });
  if (reader) reader.read(child);
  else {
    child.stdout?.on("data", (part: Buffer) => process.stdout.write(part));
    child.stderr?.setEncoding("utf8").on("data", (part: string) => process.stderr.write(withOwnCancel(part)));
  }
  const timer = setInterval(keep, 1000);
  try {
    return await exitStatusOf(child, () => {
      reader?.onStop();
      explainWait();
    });
  } finally {
    clearInterval(timer);
    if (backend) repairStates(backend);
  }
}

/** Ctrl-C also ends a `tee`, after which nothing else reaches the terminal. */
function explainWait(): void {
  const text = "\nInterrupted. Waiting for the running step to finish. A second Ctrl-C kills Pulumi at once.\n";
  if (!process.stdout.isTTY) tryOrUndefined(() => writeFileSync("/dev/tty", text, { flag: "r+" }));
}

/** Pulumi's advice for a locked state names its own program, which the user may not have. */
export const withOwnCancel = (text: string): string =>
  text.replace(/(?<=delete the lock file with `)[^`]+/, () => pulumiCli("cancel"));
