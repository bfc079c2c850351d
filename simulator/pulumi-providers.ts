/** The driver and the providers of the `SimulatedProject` in the current folder. */
import { providersWith } from "../providers/engine-providers.ts";
import type { Driver } from "../providers/engine/lifecycle/session.ts";
import { ownCliVariable } from "../providers/formats/text/own-command.ts";
import { findProjectFolder } from "../providers/remote/machine/project-files.ts";
import { refuseRealSettings, simulationNotice } from "../providers/remote/machine/simulation.ts";
import { RunRecord } from "../providers/remote/record/run-record.ts";
import { simulatedDriver } from "./driver/driver.ts";
import { SimulatedProject } from "./pulumi-project.ts";

/** It writes a real audit record. The steps are marked there, so that no estimate uses their times. */
export function simulatedProjectDriver(): Driver {
  const project = new SimulatedProject(findProjectFolder(process.cwd()));
  const cluster = project.loadCluster();
  // With the real engine, the session itself checks that the engine is alive.
  const driver = simulatedDriver(cluster, { at: () => project.saveCluster(cluster), requireEngine: () => undefined });
  return {
    ...driver,
    begin: (settings, print) => {
      refuseRealSettings(settings);
      // Our command line has said it already.
      if (process.env[ownCliVariable] === undefined) print(simulationNotice);
    },
    openRecord: (archive, run, warn) => {
      const [simulated, real] = [driver.openRecord(archive, run, warn), new RunRecord(archive, run, warn)];
      const [begin, step] = [real.begin.bind(real), real.step.bind(real)];
      real.begin = (subject) => simulated.begin(subject).then(() => begin(subject));
      real.step = (position, planned, work) =>
        step(position, { ...planned, do: `simulated ${planned.do}` }, () => simulated.step(position, planned, work));
      return real;
    },
  };
}

export const simulatedProviders = (driver = simulatedProjectDriver()): ReturnType<typeof providersWith> =>
  providersWith(driver);
