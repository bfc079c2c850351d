/** Finds the project's folder: the checkout, or the folder in which an installed package is used. */
import { existsSync } from "node:fs";
import { join, relative } from "node:path";
import { pathToFileURL } from "node:url";
import type { Driver } from "../providers/engine/lifecycle/session.ts";
import {
  isCheckout,
  ownCliVariable,
  programRoot,
  setOwnCli,
  suggestProject,
} from "../providers/formats/text/own-command.ts";
import { quote } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { errorCode } from "../providers/remote/host/errors.ts";
import { findProjectFolder } from "../providers/remote/machine/project-files.ts";
import { takeOption } from "./pulumi-args.ts";
import { showCommands } from "./show-commands.ts";

/**
 * Applies `--cwd` and `--show-commands`, and makes messages show pulumi's commands as typed through our command line, in this process and its
 * children. @returns the other arguments @throws Refusal if the folder cannot be entered
 */
export function beginCommand(args: readonly string[]): string[] {
  process.env[ownCliVariable] = "1";
  setOwnCli(true);
  const { value: isShown, rest: others } = takeOption(args, "show-commands");
  if (isShown === "true") showCommands();
  const { value: folder, rest } = takeOption(others, "cwd");
  if (folder !== undefined) enterFolder(folder);
  if (hasOwnDriver()) suggestProject(quote(relative(programRoot, projectFolder())));
  return rest;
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
  new Refusal("settings", {
    summary: `There is no project in ${workingFolder()}.`,
    fix: [
      "To create one, run `npx openshift-masters init`.",
      "If you have one, run the command in its folder, or pass that folder with --cwd.",
    ],
  });

/** The demo's project has this file, as it has its own providers. It exports a driver that replaces SSH. */
const driverFile = (): string => join(projectFolder(), "providers/driver.ts");

const hasOwnDriver = (): boolean => isCheckout && existsSync(driverFile());

/** Call this in the project's folder. */
export const projectDriver = async (): Promise<Driver> =>
  hasOwnDriver()
    ? ((await import(pathToFileURL(driverFile()).href)) as { driver: Driver }).driver
    : (await import("../providers/actions/apply-over-ssh.ts")).sshDriver;

/** The addresses in such a project may belong to unrelated machines. @param what a command, or one of its options */
export function requireRealHosts(what: string): void {
  if (hasOwnDriver())
    throw new Refusal("usage", {
      summary: `\`${what}\` needs real hosts or backups, and this project has none.`,
      fix: "In this project, use `preview`, `up`, `plan`, `doctor`, `report` or `record`.",
    });
}
