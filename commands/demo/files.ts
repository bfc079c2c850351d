/** Writes the files of a simulated project that never change. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { codeFolder, isCheckout, programRoot } from "../../providers/formats/text/own-command.ts";
import { simulatedProjectName } from "../../providers/remote/machine/simulation.ts";
import { sdkFolder } from "../../tools/engine-sources.ts";
import { programText, projectText } from "../init/files.ts";

/** This installation is linked into the project, so that nothing is fetched by name. */
export function writeDemoFiles(folder: string): void {
  const at = (name: string): string => {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    return join(folder, name);
  };
  writeFileSync(at("Pulumi.yaml"), projectText("file://./state?metadata=skip", simulatedProjectName));
  writeFileSync(at("package.json"), '{ "private": true }\n');
  writeFileSync(at("index.js"), programText);
  symlinkSync(sdkFolder, at("node_modules/@pulumi/pulumi"));
  if (isCheckout) {
    // A checkout has not compiled the files that the package exports.
    const load = (source: string): string => `module.exports = require(${JSON.stringify(join(programRoot, source))})`;
    writeFileSync(at("node_modules/openshift-masters/program.js"), `${load("start.mjs")}.default;\n`);
    writeFileSync(at("node_modules/openshift-masters/runtime.js"), `${load("providers/runtime.ts")};\n`);
  } else {
    symlinkSync(programRoot, at("node_modules/openshift-masters"));
    symlinkSync(join(codeFolder, "commands/cli.js"), at("node_modules/.bin/openshift-masters"));
  }
}
