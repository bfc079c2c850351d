/** Finds the project's folder: the checkout, or the folder in which an installed package is used. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { isCheckout, programRoot } from "../providers/formats/text/own-command.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { errorCode } from "../providers/remote/host/errors.ts";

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

/** Tries the file extensions in the same order as pulumi. */
export const projectFileIn = (folder: string): string | undefined =>
  ["json", "yaml", "yml"].map((extension) => join(folder, `Pulumi.${extension}`)).find((path) => existsSync(path));

/** Searches upwards for a folder with a project file, as pulumi does. Falls back to the working folder. */
export function projectFolder(): string {
  for (let folder = workingFolder(); ; folder = dirname(folder)) {
    if (projectFileIn(folder) !== undefined) return folder;
    if (dirname(folder) === folder) return workingFolder();
  }
}
