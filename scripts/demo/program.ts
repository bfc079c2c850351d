/** Runs the program's commands on the lab's stack as a user would, and appends all their output to a log file. */
import { spawn } from "node:child_process";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { cliCommand } from "../../providers/formats/text/own-command.ts";

export interface ProgramRun {
  /** The command as a user would type it. */
  readonly command: string;
  readonly code: number;
  readonly output: string;
  readonly took: string;
}

const root = join(import.meta.dirname, "../..");

export const displayCommand = (args: readonly string[]): string => cliCommand("pulumi", ...args);

/** @param onLine called with each line of output as it arrives */
export async function runProgram(
  args: readonly string[],
  {
    env,
    log,
    onLine,
  }: { env: Readonly<Record<string, string>>; log: string; onLine: ((line: string) => void) | undefined },
): Promise<ProgramRun> {
  const command = displayCommand(args);
  appendFileSync(log, `\n$ ${command}\n`);
  const started = Date.now();
  const script = ["--disable-warning=ExperimentalWarning", join(root, "commands/cli.ts")];
  const child = spawn(process.execPath, [...script, ...args], {
    cwd: root,
    env: { ...process.env, ...env, PULUMI_STACK: "lab" },
    stdio: ["ignore", "pipe", "pipe"],
  });
  // Signals are forwarded so that pulumi can finish its current step. A terminal already sends Ctrl-C to the child.
  const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
  const forwardSignal = (signal: NodeJS.Signals): void => {
    if (signal !== "SIGINT" || !process.stdin.isTTY) child.kill(signal);
  };
  for (const signal of signals) process.on(signal, forwardSignal);
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    createInterface(stream).on("line", (line) => {
      output += `${line}\n`;
      appendFileSync(log, `${line}\n`);
      onLine?.(line);
    });
  try {
    const code = await new Promise<number>((resolve, reject) =>
      child.on("error", reject).on("close", (status) => resolve(status ?? 1)),
    );
    return { command, code, output, took: formatDuration((Date.now() - started) / 1000) };
  } finally {
    for (const signal of signals) process.removeListener(signal, forwardSignal);
  }
}
