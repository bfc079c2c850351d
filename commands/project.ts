/** Finds the project's folder: the checkout, or the folder in which an installed package is used. */
import { isCheckout, ownCliVariable, programRoot, setOwnCli } from "../providers/formats/text/own-command.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { errorCode } from "../providers/remote/host/errors.ts";
import { findProjectFolder } from "../providers/remote/machine/project-files.ts";

/** Makes messages show pulumi's commands as typed through our command line, in this process and its children. */
export function markOwnCli(): void {
  process.env[ownCliVariable] = "1";
  setOwnCli(true);
}

let hasCwdOption = false;

/** Applies `--cwd`. Throws a Refusal if the folder cannot be entered. */
export function enterFolder(folder: string): void {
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

/** Returns the folder in which pulumi starts. A checkout is its own project, unless `--cwd` selects another. */
export const workingFolder = (): string => (isCheckout && !hasCwdOption ? programRoot : process.cwd());

export const projectFolder = (): string => findProjectFolder(workingFolder());
