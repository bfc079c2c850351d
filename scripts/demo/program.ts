/** Runs the program's commands on the lab's stack as a user would, and appends all their output to a log file. */
import { spawn } from "node:child_process";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { exitStatusOf } from "../../commands/pulumi-process.ts";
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

export async function runProgram(
  args: readonly string[],
  { env, log }: { env: Readonly<Record<string, string>>; log: string },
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
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    createInterface(stream).on("line", (line) => {
      output += `${line}\n`;
      appendFileSync(log, `${line}\n`);
    });
  const code = await exitStatusOf(child);
  return { command, code, output, took: formatDuration((Date.now() - started) / 1000) };
}
