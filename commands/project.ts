/** Finds the project's folder: the checkout, or the folder in which an installed package is used. */
import { resolve } from "node:path";
import type { Driver } from "../providers/engine/lifecycle/session.ts";
import { setInvocation } from "../providers/formats/text/invocation.ts";
import { cliCommand, isCheckout, ownCliVariable, programRoot } from "../providers/formats/text/own-command.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { errorCode } from "../providers/remote/host/errors.ts";
import { expandHome } from "../providers/remote/machine/home.ts";
import { type RunOptions, invocationOf } from "../providers/remote/machine/invocation.ts";
import { findProjectFolder } from "../providers/remote/machine/project-files.ts";
import { isSimulatedProject, simulatedStack, simulationNotice } from "../providers/remote/machine/simulation.ts";
import { takeOption } from "./pulumi-args.ts";
import { showCommands } from "./show-commands.ts";

/**
 * Applies `--cwd` and `--show-commands`. Makes messages show commands as this user types them, in this process and its
 * children. @returns the other arguments @throws Refusal if the folder cannot be entered
 */
export function beginCommand(args: readonly string[]): string[] {
  // `npm run` has changed to the root of the checkout.
  process.env[ownCliVariable] =
    (isCheckout && process.cwd() === programRoot && process.env["INIT_CWD"]) || process.cwd();
  const { value: isShown, rest: others } = takeOption(args, "show-commands");
  if (isShown === "true") showCommands();
  const { value: folder, rest } = takeOption(others, "cwd");
  if (folder !== undefined) enterFolder(folder);
  if (isSimulation()) enterSimulation();
  const [stack, file] = ["stack", "config-file"].map((name) => takeOption(rest, name).value);
  suggestRun({ stack, configFile: file && resolve(workingFolder(), expandHome(file)) });
  return rest;
}

/** Makes the suggested commands select this stack and project. Does nothing outside our command line. */
export function suggestRun(run: RunOptions, project = projectFolder()): void {
  const user = process.env[ownCliVariable];
  if (user !== undefined) setInvocation(invocationOf(true, user, project, run));
}

let hasCwdOption = false;

function enterFolder(folder: string): void {
  try {
    process.chdir(folder);
  } catch (error) {
    throw new Refusal("usage", {
      summary: `Could not change to the folder "${folder}" (${errorCode(error)}).`,
      fix: "Check the value of --cwd.",
    });
  }
  hasCwdOption = true;
}

/** Returns the folder to which the user's paths refer. A checkout is its own project, unless `--cwd` selects another. */
export const workingFolder = (): string => (isCheckout && !hasCwdOption ? programRoot : process.cwd());

export const projectFolder = (): string => findProjectFolder(workingFolder());

export const noProjectRefusal = (): Refusal =>
  new Refusal("stack-unknown", {
    summary: `There is no project in ${workingFolder()}.`,
    fix: [
      `To create one, run \`${cliCommand("init")}\`.`,
      "If you have one, run the command in its folder, or pass that folder with --cwd.",
    ],
  });

export const isSimulation = (): boolean => isSimulatedProject(projectFolder());

/** The user's variables are meant for real stacks. The simulated one has its own state, and an empty passphrase. */
export function enterSimulation(): void {
  console.error(simulationNotice);
  Object.assign(process.env, { PULUMI_BACKEND_URL: "", PULUMI_CONFIG_PASSPHRASE: "", PULUMI_STACK: simulatedStack });
}

/** Call this in the project's folder. */
export const projectDriver = async (): Promise<Driver> =>
  isSimulation()
    ? (await import("../simulator/pulumi-providers.ts")).simulatedProjectDriver()
    : (await import("../providers/actions/apply-over-ssh.ts")).sshDriver;

/** The addresses in a simulated project may belong to unrelated machines. @param what a command, or one of its options */
export function requireRealHosts(what: string): void {
  if (isSimulation())
    throw new Refusal("usage", {
      summary: `\`${what}\` needs real hosts or files, and this project is simulated.`,
      fix: "Here you can use `demo`, `preview`, `up`, `plan`, `doctor`, `recover`, `backup`, `report` and `record`.",
    });
}
