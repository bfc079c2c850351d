/** The rendered host scripts are committed, so that a review shows the real shell. `npm run docs` writes them. */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { codeFolder } from "../providers/formats/text/own-command.ts";
import { hostScripts } from "./host-scripts.ts";
import { goldenScriptsFolder } from "./testing/source-tree.ts";

/** Maps the name of each golden file to the text that it must have. */
export const renderGoldenScripts = (): Record<string, string> =>
  Object.fromEntries(Object.entries(hostScripts()).map(([name, script]) => [`${name}.sh`, `${script}\n`]));

export function writeGoldenScripts(): void {
  const folder = join(codeFolder, goldenScriptsFolder);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  for (const [name, text] of Object.entries(renderGoldenScripts())) writeFileSync(join(folder, name), text);
}
