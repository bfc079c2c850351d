/**
 * `npm run docs` generates the command reference, the JSON Schemas and the golden files of the host scripts. `--picture`
 * also records the README's picture.
 */
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs, promisify } from "node:util";
import { programRoot } from "../providers/formats/text/own-command.ts";
import { Failed } from "../tools/command.ts";
import { main, withProgress } from "../tools/progress.ts";
import { writeGoldenScripts } from "./golden-scripts.ts";
import { generatedManualFiles } from "./manual/generated-files.ts";
import { generatedSchemaFiles } from "./manual/schemas/generate.ts";
import { schemaFolder } from "./manual/schemas/paths.ts";
import { renderTerminal } from "./manual/terminal-picture.ts";

/** Runs the simulated demo, and returns its parts 4 and 5: a retirement that is killed, and the run that finishes it. */
async function recordDemo(): Promise<string> {
  const demo = [join(programRoot, "scripts/demo.ts"), "--simulate"];
  const { stdout } = await promisify(execFile)(process.execPath, demo, { env: { ...process.env, COLUMNS: "80" } });
  const excerpt = /^== 4\. [^]*(?=^== 6\. )/m.exec(stdout)?.[0];
  if (excerpt === undefined) throw new Failed("The demo did not print its parts 4 to 6.", stdout);
  return excerpt;
}

await main(async () => {
  const { values } = parseArgs({ options: { picture: { type: "boolean" } } });
  const files = { ...generatedManualFiles(), ...(await generatedSchemaFiles()) };
  mkdirSync(join(programRoot, schemaFolder), { recursive: true });
  for (const [path, text] of Object.entries(files)) writeFileSync(join(programRoot, path), text);
  writeGoldenScripts();
  if (values.picture === true) {
    const title = "The demo kills a retirement half-way, and the next run finishes it";
    writeFileSync(
      join(programRoot, "docs/demo.svg"),
      renderTerminal(await withProgress("running the demo", recordDemo), title),
    );
  }
  return 0;
});
