/** What tests do to a simulated project that its users cannot. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { programRoot } from "../../providers/formats/text/own-command.ts";
import { site } from "../../simulator/model/install.ts";
import type { SimulatedProject } from "../../simulator/pulumi-project.ts";

/** A stored provider prefers this file to the package. It simulates a project of any name, and can hold a step. */
export function useHeldProviders({ folder }: SimulatedProject): void {
  const bundled = JSON.stringify(join(programRoot, "providers/remote/machine/bundled.ts"));
  mkdirSync(join(folder, "providers"));
  writeFileSync(join(folder, "providers/package.json"), '{ "type": "module" }');
  writeFileSync(
    join(folder, "providers/runtime.ts"),
    `import { loadBundled } from ${bundled};\nexport const { heldProviders: providers } = loadBundled("tests/harness/held-providers.ts");\n`,
  );
}

/** Declares the four masters, except the one with this number. */
export function declareMastersBut({ configFile }: SimulatedProject, without?: number): void {
  const masters = [0, 1, 2, 3].filter((n) => n !== without).map(site.master);
  const lines = masters.map(({ name, address }) => `    ${name}: { address: ${address} }\n`).join("");
  writeFileSync(configFile, readFileSync(configFile, "utf8").replace(/(?:^ +master-.*\n)+/m, lines));
}
