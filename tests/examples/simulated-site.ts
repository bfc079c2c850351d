/** Simulated hosts for the example programs. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { addressesOf } from "../../providers/formats/roles.ts";
import { configFor } from "../../simulator/config.ts";
import { installCluster } from "../../simulator/model/install.ts";
import { SimulatedProject } from "../../simulator/pulumi-project.ts";
import { useHeldProviders } from "../support/simulated-project.ts";
import type { ExampleSite } from "./project.ts";

export function simulatedSite(): ExampleSite {
  const cluster = installCluster();
  const { masters, ...settings } = configFor(cluster);
  let project: SimulatedProject;
  return {
    masters: addressesOf(masters),
    settings: { ...settings, backup: { archive: "./backups" } },
    destroyCommand: 'echo "$host" >>destroyed',
    connect: (folder) => {
      project = new SimulatedProject(folder);
      project.saveCluster(cluster);
      useHeldProviders(project);
      writeFileSync(join(folder, "destroyed"), "");
    },
    countMembers: () => Promise.resolve(project.loadCluster().members.length),
    isRunning: (host) => Promise.resolve(!readFileSync(join(project.folder, "destroyed"), "utf8").includes(host)),
  };
}
