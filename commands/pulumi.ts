// Implements `npm run pulumi -- <args>`, which runs the Pulumi engine on the user's own stack.
import { spawn } from "node:child_process";
import { constants } from "node:os";
import { join } from "node:path";
import { askPulumi, pulumiProgram } from "../tools/engine.ts";
import { main } from "../tools/say.ts";
import { type CommandName, helpOf, helpOfPulumi, withManualLine } from "./help.ts";
import { workingFolder } from "./project.ts";
import { fromVerb, readableWords, stackWords, wantsHelp, wantsMessage } from "./pulumi-words.ts";

/** Replaces this process with pulumi. If that is not possible, runs pulumi as a child and returns its exit status. */
export async function pulumiCommand(words: readonly string[]): Promise<number> {
  const about = words[0] === "help" ? words.slice(1) : wantsHelp(words) ? words : [];
  const explained = explainedCommand(about);
  if (explained !== undefined) {
    // Our help comes last, because pulumi's own help is longer than a screen.
    const code = await runInProject(words, {});
    process.stdout.write(`\n${helpOf(explained)}`);
    return code;
  }
  if (words.some((word) => word.startsWith("--approved")))
    return withManualLine("up", async () => {
      const { readApprovedOption, upApproved } = await import("./approved.ts");
      const { approved, rest } = readApprovedOption(words);
      return upApproved(approved, (more) => runInProject(rest, more));
    });
  const { program, env } = await pulumiProgram();
  const all = await preparedWords(words);
  // With `execve`, pulumi itself handles the terminal, the signals and the exit code.
  return process.execve === undefined
    ? spawnPulumi(program, all, env)
    : process.execve(program, ["pulumi", ...all], env);
}

/** Returns the pulumi command in these arguments, if we have our own help text for it. */
function explainedCommand(words: readonly string[]): CommandName | undefined {
  const typed = `${fromVerb(words).join(" ")} `;
  return (Object.keys(helpOfPulumi) as CommandName[]).find((name) => typed.startsWith(`${name} `));
}

/** Changes to the working folder, and returns the arguments with our default options and history message. */
async function preparedWords(words: readonly string[]): Promise<string[]> {
  process.chdir(workingFolder());
  return readableWords(words, wantsMessage(words) ? await messageOfRun(words) : undefined);
}

async function runInProject(words: readonly string[], more: Readonly<Record<string, string>>): Promise<number> {
  const { program, env } = await pulumiProgram();
  return spawnPulumi(program, await preparedWords(words), { ...env, ...more });
}

/** Runs pulumi as a child. A terminal sends its signals to both processes, so those are not forwarded. */
function spawnPulumi(program: string, words: readonly string[], env: NodeJS.ProcessEnv): Promise<number> {
  const child = spawn(program, words, { stdio: "inherit", env });
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const)
    process.on(signal, () => {
      if (signal === "SIGTERM" || !process.stdin.isTTY) child.kill(signal);
    });
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("exit", (code, signal) => resolve(code ?? 128 + constants.signals[signal ?? "SIGTERM"]));
  });
}

if (process.argv[1] === join(import.meta.dirname, "pulumi.ts")) await main(() => pulumiCommand(process.argv.slice(2)));

/** Returns undefined if the stack cannot be read. Pulumi then reports the error itself. */
async function messageOfRun(words: readonly string[]): Promise<string | undefined> {
  const ask = async (...more: readonly string[]): Promise<unknown> =>
    JSON.parse(await askPulumi([...more, ...stackWords(words)]));
  const file = /--config-file[ =](\S+)/.exec(words.join(" "))?.[1];
  const config = file === undefined ? [] : ["--config-file", file];
  try {
    return await (await import("./history-message.ts")).historyMessage(ask, config);
  } catch {
    return undefined;
  }
}
