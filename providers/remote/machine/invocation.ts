/** Works out how the user types a command for this run's project and stack, in the folder where the user is. */
import { existsSync } from "node:fs";
import { join, relative } from "node:path";
import type { Invocation } from "../../formats/text/invocation.ts";
import { isCheckout, programRoot } from "../../formats/text/own-command.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { findProjectFolder, findUpwards, readProject, stackNamesOf } from "./project-files.ts";
import { isSimulatedProject } from "./simulation.ts";

export interface RunOptions {
  readonly stack?: string | undefined;
  /** An absolute path. */
  readonly configFile?: string | undefined;
  /** The stack that was chosen without an option. */
  readonly chosenStack?: string | undefined;
}

/** @param user the user's current folder, if it is known @param project the folder of this run's project */
export function invocationOf(
  isOwnCli: boolean,
  user: string | undefined,
  project: string,
  run: RunOptions,
): Invocation {
  const nearest = (name: string): string | undefined => user && findUpwards(user, (at) => existsSync(join(at, name)));
  // A checkout is its own project, wherever it is called from.
  const start = isCheckout && user !== undefined ? programRoot : user;
  const isElsewhere = (at = start): boolean => at === undefined || findProjectFolder(at) !== project;
  const needsCwd = isElsewhere() || (!isOwnCli && isElsewhere(user));
  const shorten = (path: string, base: string | undefined): string =>
    base !== undefined && (isOwnCli || base === user) && path.startsWith(`${base}/`) ? relative(base, path) : path;
  const { configFile, chosenStack = process.env["PULUMI_STACK"] } = run;
  const stacks = undefinedIfRefused(() => stackNamesOf(readProject(project))) ?? [];
  const isOnlyStack = configFile === undefined && stacks.join() === chosenStack;
  return {
    isOwnCli,
    isInstalled: isCheckout
      ? nearest("package.json") === programRoot
      : !!nearest("node_modules/.bin/openshift-masters"),
    isSimulated: isSimulatedProject(project),
    project,
    stackName: run.stack ?? chosenStack,
    stack: run.stack ?? (isOnlyStack ? undefined : chosenStack),
    "config-file": configFile && shorten(configFile, needsCwd ? project : start),
    cwd: needsCwd ? shorten(project, start) : undefined,
  };
}
