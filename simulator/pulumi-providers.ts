/** The product's providers with the simulated driver. The real engine loads this file in a `SimulatedProject`. */
import { relative } from "node:path";
import { providersWith } from "../providers/engine-providers.ts";
import type { Driver } from "../providers/engine/lifecycle/session.ts";
import { fastPollSeconds, pollUntilDone } from "../providers/engine/lifecycle/step-context.ts";
import { programRoot, suggestProject } from "../providers/formats/text/own-command.ts";
import { quote } from "../providers/formats/text/quote.ts";
import { RunRecord } from "../providers/remote/record/run-record.ts";
import { type StepObserver, simulatedDriver } from "./driver/driver.ts";
import { SimulatedProject } from "./pulumi-project.ts";

suggestProject(quote(relative(programRoot, process.cwd())));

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

const driver = simulatedDriver(cluster, observer);

/** Writes a real audit record too, for the `record` command. Its steps are marked, so that no estimate uses their times. */
export const simulatedProjectDriver: Driver = {
  ...driver,
  apply: async (context, step) => {
    const poll = () => Promise.resolve(project.heldStep === step.do ? { seen: "held" } : { done: true });
    if (project.heldStep !== "") await pollUntilDone(context, "the step is released", 600, poll, fastPollSeconds);
    return driver.apply(context, step);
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

export const simulatedProviders = providersWith(simulatedProjectDriver);
