// Implements `npm run pulumi -- <args>`, which runs the Pulumi engine on the user's own stack.
import { spawn } from "node:child_process";
import { constants } from "node:os";
import { join } from "node:path";
import { pulumiProgram, queryPulumi } from "../tools/engine.ts";
import { main } from "../tools/progress.ts";
import { type CommandName, pulumiCommandHelp } from "./help-texts.ts";
import { helpOf, withErrorPage } from "./help.ts";
import { markOwnCli, workingFolder } from "./project.ts";
import { argsFromCommand, needsHistoryMessage, optionArgs, wantsHelp, withDefaultOptions } from "./pulumi-args.ts";

/** Replaces this process with pulumi. If that is not possible, runs pulumi as a child and returns its exit status. */
export async function pulumiCommand(args: readonly string[]): Promise<number> {
  markOwnCli();
  const helpArgs = args[0] === "help" ? args.slice(1) : wantsHelp(args) ? args : [];
  const helpTopic = findHelpTopic(helpArgs);
  if (helpTopic !== undefined) {
    // Our help comes last, because pulumi's own help is longer than a screen.
    const code = await runInProject(args, {});
    process.stdout.write(`\n${helpOf(helpTopic)}`);
    return code;
  }
  // Not parsed: if `$MESSAGE` is empty, `-m $MESSAGE --approved=ID` must be refused, not run without the approval.
  if (args.some((arg) => arg.startsWith("--approved")))
    return withErrorPage("up", async () => {
      const { parseApprovedOption: readApprovedOption, upApproved } = await import("./approved.ts");
      const { approved, rest } = readApprovedOption(args);
      return upApproved(approved, (more) => runInProject(rest, more));
    });
  const { program, env } = await pulumiProgram();
  const all = await prepareArgs(args);
  // With `execve`, pulumi itself handles the terminal, the signals and the exit code.
  return process.execve === undefined
    ? spawnPulumi(program, all, env)
    : process.execve(program, ["pulumi", ...all], env);
}

/** Returns the pulumi command in these arguments, if we have our own help text for it. */
function findHelpTopic(args: readonly string[]): CommandName | undefined {
  const typed = `${argsFromCommand(args).join(" ")} `;
  return (Object.keys(pulumiCommandHelp) as CommandName[]).find((name) => typed.startsWith(`${name} `));
}

/** Changes to the working folder, and returns the arguments with our default options and history message. */
async function prepareArgs(args: readonly string[]): Promise<string[]> {
  process.chdir(workingFolder());
  return withDefaultOptions(args, needsHistoryMessage(args) ? await tryHistoryMessage(args) : undefined);
}

async function runInProject(args: readonly string[], more: Readonly<Record<string, string>>): Promise<number> {
  const { program, env } = await pulumiProgram();
  return spawnPulumi(program, await prepareArgs(args), { ...env, ...more });
}

/** Runs pulumi as a child. A terminal sends its signals to both processes, so those are not forwarded. */
function spawnPulumi(program: string, args: readonly string[], env: NodeJS.ProcessEnv): Promise<number> {
  const child = spawn(program, args, { stdio: "inherit", env });
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const)
    process.on(signal, () => {
      if (signal === "SIGTERM" || !process.stdin.isTTY) child.kill(signal);
    });
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("exit", (code, signal) => resolve(code ?? 128 + constants.signals[signal ?? "SIGTERM"]));
  });
}

if (process.argv[1] === join(import.meta.dirname, "pulumi.ts"))
  await main(() => withErrorPage(undefined, () => pulumiCommand(process.argv.slice(2))));

/** Returns undefined if the stack cannot be read. Pulumi then reports the error itself. */
async function tryHistoryMessage(args: readonly string[]): Promise<string | undefined> {
  const query = async (...more: readonly string[]): Promise<unknown> =>
    JSON.parse(await queryPulumi([...more, ...optionArgs(args, "stack")]));
  try {
    return await (await import("./history-message.ts")).historyMessage(query, optionArgs(args, "config-file"));
  } catch {
    return undefined;
  }
}
