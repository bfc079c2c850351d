/** The product's providers with the simulated driver. The real engine loads this file in a `SimulatedProject`. */
import { createProviders } from "../providers/engine/lifecycle/provider.ts";
import { resourceChain, retirementChain } from "../providers/resources/chain.ts";
import { type StepObserver, simulatedDriver } from "./driver/driver.ts";
import { SimulatedProject } from "./pulumi-project.ts";

const project = new SimulatedProject(process.cwd());
const cluster = project.loadCluster();

const observer: StepObserver = {
  at: (phase, step) => {
    project.saveCluster(cluster);
    const order = project.killOrder;
    if (phase !== "after" || order?.after !== step.do) return;
    project.orderKill(undefined);
    for (const pid of [order.pid, project.languageHost]) process.kill(pid, "SIGKILL");
    process.exit(1);
  },
  // With the real engine, the session itself checks that the engine is alive.
  requireEngine: () => undefined,
};

export const simulatedProviders = createProviders(resourceChain, retirementChain, simulatedDriver(cluster, observer));
