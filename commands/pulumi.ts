// Implements `npm run pulumi -- <args>`, which runs the Pulumi engine on the user's own stack.
import { join } from "node:path";
import { PulumiArgs, isUpdateVerb } from "../providers/formats/pulumi-args.ts";
import { pulumiProgram, pulumiWithState, queryPulumi, warnOfPluginDownload } from "../tools/engine.ts";
import { main } from "../tools/progress.ts";
import { type CommandName, pulumiCommandHelp } from "./help-texts.ts";
import { allOptionsFlag, helpOf, withErrorPage } from "./help.ts";
import { refusePulumiMistakes, warnOfInvalidYaml } from "./mistakes.ts";
import { beginCommand, projectFolder, workingFolder } from "./project.ts";
import {
  argsFromCommand,
  canDisplayProgress,
  needsHistoryMessage,
  optionArgs,
  takeOption,
  wantsHelp,
  withAbsolutePaths,
  withDefaultOptions,
  withOrigin,
  writesState,
} from "./pulumi-args.ts";
import { runPulumiChild } from "./pulumi-process.ts";
import { showsCommands } from "./show-commands.ts";
import { isWatched } from "./up/display.ts";

/** Runs pulumi as a child and returns its exit status. If no update needs that, replaces this process with pulumi. */
export async function pulumiCommand(args: readonly string[]): Promise<number> {
  const helpArgs = args[0] === "help" ? args.slice(1) : wantsHelp(args) ? args : [];
  const helpTopic = args.includes(allOptionsFlag) ? undefined : findHelpTopic(helpArgs);
  if (helpTopic !== undefined) {
    process.stdout.write(helpOf(helpTopic));
    return 0;
  }
  refusePulumiMistakes(args);
  if (["preview", "up"].includes(new PulumiArgs(args).verb)) warnOfInvalidYaml(args);
  // Not parsed: if `$MESSAGE` is empty, `-m $MESSAGE --approved=ID` must be refused, not run without the approval.
  if (args.some((arg) => arg.startsWith("--approved")))
    return withErrorPage("up", async () => {
      const { parseApprovedOption, upApproved } = await import("./approved.ts");
      const { approved, rest } = parseApprovedOption(args);
      return upApproved(approved, (more) => runInProject(rest, more));
    });
  return runInProject(args);
}

/** @param more additional environment variables. With them, this process waits for pulumi instead of becoming it. */
async function runInProject(typed: readonly string[], more?: Readonly<Record<string, string>>): Promise<number> {
  const { verb } = new PulumiArgs(typed);
  const choosesBackend = ["login", "logout"].includes(verb);
  const { program, env: engineEnv } = await (choosesBackend ? pulumiProgram() : pulumiWithState(projectFolder()));
  const env = { ...engineEnv, ...more };
  if (isUpdateVerb(verb)) await warnOfPluginDownload(env);
  const argsFor = await prepareArgs(takeOption(takeOption(typed, "table").rest, "all-options").rest);
  const isTerminal =
    process.stdin.isTTY && isWatched(process.stdout) && !new PulumiArgs(typed, env).isOn("non-interactive");
  if (canDisplayProgress(typed, env, isTerminal)) {
    const code = await (await import("./up/run.ts")).runWithDisplay({ program, argsFor, env, isTerminal });
    if (code !== undefined) return code;
  }
  // Pulumi's table would be drawn over the commands.
  const isPlain = showsCommands() && verb === "preview";
  const args = [...argsFor(env), ...(isPlain ? ["--non-interactive"] : [])];
  // With `execve`, pulumi itself handles the terminal, the signals and the exit code.
  if (!writesState(args) && more === undefined && !showsCommands() && process.execve !== undefined)
    return process.execve(program, ["pulumi", ...args], env);
  return runPulumiChild(program, args, env);
}

/** Returns the pulumi command in these arguments, if we have our own help text for it. */
function findHelpTopic(args: readonly string[]): CommandName | undefined {
  const typed = `${argsFromCommand(args).join(" ")} `;
  return (Object.keys(pulumiCommandHelp) as CommandName[]).find((name) => typed.startsWith(`${name} `));
}

/** Changes to the project's folder, in which the state's path begins. Adds our default options and history message. */
async function prepareArgs(typed: readonly string[]): Promise<(env: NodeJS.ProcessEnv) => string[]> {
  const args = workingFolder() === projectFolder() ? typed : withAbsolutePaths(typed, workingFolder());
  process.chdir(projectFolder());
  const change = needsHistoryMessage(args) ? await tryHistoryMessage(args) : undefined;
  return (env) => withDefaultOptions(args, change && withOrigin(change, env));
}

if (process.argv[1] === join(import.meta.dirname, "pulumi.ts"))
  await main(() => withErrorPage(undefined, () => pulumiCommand(beginCommand(process.argv.slice(2)))));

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
