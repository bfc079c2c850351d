/** The `Driver` that runs the product against the simulated cluster. It opens no connections and writes no files. */
import { recordEndWithWriter, recordOnMasters } from "../../providers/actions/apply-record-end.ts";
import type { AuditRecord, Driver, HostConnections } from "../../providers/engine/lifecycle/session.ts";
import type { Step, Steps } from "../../providers/engine/model/step.ts";
import type { Cluster } from "../model/cluster.ts";
import { isDiskWritable } from "../model/machine.ts";
import { guardSickDisks } from "../model/sickness.ts";
import { additionSteps } from "./addition-steps.ts";
import { etcdSteps } from "./etcd-steps.ts";
import { fileSteps } from "./file-steps.ts";
import { nodeSteps } from "./node-steps.ts";
import { poolSteps } from "./pool-steps.ts";
import { reachableAt, simulatedProbes, sshTimeoutMessage } from "./probes.ts";
import { recoverySteps } from "./recovery-steps.ts";
import { type SimulatedSteps, StepScope } from "./step-scope.ts";

const appendFinished = (scope: StepScope) => async (host: string, lines: readonly string[]) => {
  const machine = await Promise.resolve(scope.connect(host));
  if (!isDiskWritable(machine)) throw new Error(`${host}: cannot write to the disk`);
  machine.finished = [...(machine.finished ?? []), ...lines];
};

/** The compiler requires an entry for every kind of step that the product has. */
const steps: SimulatedSteps<keyof Steps> = {
  ...additionSteps,
  ...etcdSteps,
  ...fileSteps,
  ...nodeSteps,
  ...poolSteps,
  ...recoverySteps,
  "record-cleanup": (scope, { lines }) => recordOnMasters(scope.context, lines, appendFinished(scope)),
  "record-end": (scope, step) => recordEndWithWriter(scope.context, step, appendFinished(scope)),
};

/** `within` means that some of the step's effects have happened. `error` means that the step itself threw an error. */
export type StepPhase = "before" | "within" | "after" | "error";

/** Observes the steps of a run, and can interrupt the run by throwing. */
export interface StepObserver {
  at(phase: StepPhase, step: Step): void;
  /** @throws Error once pulumi has been killed */
  requireEngine(): void;
}

const noop = (): void => undefined;
const resolved = (): Promise<void> => Promise.resolve();

/** These connections reject every script. A script that reaches them has bypassed the driver, which is a product bug. */
function simulatedConnections(cluster: Cluster): HostConnections {
  const refuse = (_script: string, { what }: { readonly what: string }): never => {
    throw new Error(`a simulated host runs no scripts (${what})`);
  };
  return {
    stats: { connections: 0, commands: 0 },
    sentTo: new Map(),
    host: ({ name, address, logIn }) => {
      // A host is unreachable if the configured SSH port is wrong.
      const isOpen = (logIn?.port ?? 22) === (cluster.machineAt(address)?.sshPort ?? 22);
      return { name, address: isOpen ? address : "", ask: refuse, run: refuse, stream: refuse, hold: refuse };
    },
    setGuard: noop,
    closeIdle: noop,
    flushJournals: resolved,
    dropConnection: resolved,
    close: resolved,
  };
}

/** An in-memory audit record of the hosts that a run affects and the steps that it starts. */
const simulatedRecord = (cluster: Cluster, run: string, observer: StepObserver): AuditRecord => ({
  begin: (subject) => {
    cluster.journal[run] ??= { subject, steps: [] };
    return resolved();
  },
  step: async ({ resource }, step, work) => {
    cluster.journal[run]?.steps.push({ resource, does: step.do, host: step.host });
    // A step begins here, because the engine checks its needs before it calls the driver.
    observer.at("before", step as Step);
    cluster.tick();
    return work();
  },
  prepare: noop,
  require: noop,
  ended: (_resource, error) => {
    const entry = cluster.journal[run];
    if (entry !== undefined && error !== undefined) entry.hasFailed = true;
  },
  leftBehind: noop,
  readBack: noop,
  recordBackupDrill: noop,
  interrupt: noop,
  end: noop,
});

export const simulatedDriver = (cluster: Cluster, observer: StepObserver): Driver => ({
  clock: {
    now: () => cluster.now * 1000,
    sleep: (seconds) => {
      // The model does not change while the product waits, so large time jumps save polling rounds.
      cluster.tick(Math.max(seconds, 31));
      return resolved();
    },
  },
  probes: simulatedProbes(cluster),
  apply: async (context, step) => {
    const perform = steps[step.do] as (scope: StepScope, step: Step) => unknown;
    const checkDisks = guardSickDisks(cluster);
    const checkpoint = (): void => {
      checkDisks();
      observer.at("within", step);
    };
    let result: unknown;
    try {
      result = perform(new StepScope(cluster, context, checkpoint), step);
      // The disks are checked before a concurrent step can see the write.
      checkDisks();
      result = await result;
      cluster.settle();
    } catch (error) {
      observer.at("error", step);
      throw error;
    }
    observer.at("after", step);
    return result;
  },
  connect: () => simulatedConnections(cluster),
  lock: (hosts) => {
    const unreachable = hosts.find(({ address }) => reachableAt(cluster, address) === undefined);
    if (unreachable) return Promise.reject(new Error(sshTimeoutMessage(unreachable.name)));
    const verify = (): Promise<void> => resolved().then(() => observer.requireEngine());
    return Promise.resolve({ freeSeconds: Infinity, verify, guard: () => undefined, release: noop });
  },
  openRecord: (_archive, run) => simulatedRecord(cluster, run, observer),
});
