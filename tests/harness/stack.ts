/** A Pulumi stack on a simulated cluster. A scenario edits its configuration, changes the cluster, and runs `up`. */
import { diagnose } from "../../commands/doctor.ts";
import type { Diagnosis } from "../../commands/doctor/diagnosis.ts";
import { checkRetiredHosts } from "../../commands/report.ts";
import { retirementsInState } from "../../commands/stack-state.ts";
import { surveyCluster } from "../../providers/actions/recovery/collect.ts";
import type { RecoverySurvey } from "../../providers/actions/recovery/survey.ts";
import type { FollowUpReport } from "../../providers/checks/follow-up/report.ts";
import type { Probes } from "../../providers/engine/lifecycle/probes.ts";
import { Session } from "../../providers/engine/lifecycle/session.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import type { RecoveryRequest } from "../../providers/formats/recovery-record.ts";
import type { Settings } from "../../providers/formats/settings.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { retirementChain } from "../../providers/resources/chain.ts";
import {
  type HostEntry,
  type HostList,
  type StackConfig,
  configFor,
  hostEntriesOf,
  hostLists,
  listsFor,
} from "../../simulator/config.ts";
import { changesCluster, describeStep } from "./describe.ts";
import { simulatedDriver } from "../../simulator/driver/driver.ts";
import { reachableAt } from "../../simulator/driver/probes.ts";
import { type PassOptions, type PassResult, type StackState, emptyState, refreshState, runPass } from "./engine.ts";
import { type Incident, Interrupter, type Stop } from "./interruption.ts";
import { Auditor, type Histories } from "./invariants/auditor.ts";
import { isRestOfShownStep, isShownEtcdStop } from "./invariants/exceptions.ts";
import { type Violation, describeViolation } from "./invariants/violation.ts";
import { saveHostFiles, takeNightlyBackup } from "../../simulator/model/archives.ts";
import type { Cluster } from "../../simulator/model/cluster.ts";
import { type ClusterShape, installCluster } from "../../simulator/model/install.ts";
import { simulateRecovery, type RecoveryOptions, type RecoveryRun } from "./recovery.ts";

export interface UpOptions extends Pick<PassOptions, "atDeletion"> {
  readonly stop?: Stop | undefined;
  readonly incident?: Incident | undefined;
  readonly skipPreview?: boolean;
  /** False simulates `--refresh=false`. */
  readonly refresh?: boolean;
  /** The labels of the resources selected with `--target`. */
  readonly targets?: readonly string[] | undefined;
  /** If true, resources that can run in parallel are started in reverse order. */
  readonly reversed?: boolean;
  /** Overrides some probes, so that a test can supply facts that the model does not have. */
  readonly probes?: ((simulated: Probes) => Partial<Probes>) | undefined;
}

export interface Run extends Pick<PassResult, "notes" | "refusal" | "reasons" | "error" | "updated" | "diffs"> {
  /** `plan` is the output of the preview, and `summary` is the final output of `up`. */
  readonly plan: string;
  readonly summary: string;
  /** The steps that were started. */
  readonly steps: readonly Step[];
  /** The started steps that change the cluster, formatted by `describeStep`. */
  readonly actions: readonly string[];
  /** The step at which `stop` took effect. */
  readonly stoppedAt: Step | undefined;
  /** Whether the run finished without being refused, killed or failing. */
  readonly succeeded: boolean;
  /** Violations of invariants 1 to 4, 7 and 8, and of the second half of 5. Checking the others needs more runs. */
  readonly violations: readonly Violation[];
}

const notRun = {
  diffs: {},
  plan: "",
  summary: "",
  steps: [],
  actions: [],
  stoppedAt: undefined,
  succeeded: false,
  violations: [],
};

const refusedRun = (reason: Refusal): Run => ({
  ...notRun,
  notes: [],
  refusal: reason.message,
  reasons: [reason],
  error: "",
  updated: [],
});

/** Checks invariant 4: every step that ran must have been shown in the preview. */
function unplannedSteps(steps: readonly Step[], preview: readonly Step[]): Violation[] {
  const planned = new Set(preview.map(describeStep));
  return steps
    .filter(
      (step) =>
        !planned.has(describeStep(step)) && !isRestOfShownStep(step, preview) && !isShownEtcdStop(step, preview),
    )
    .map((step) => ({ invariant: 4, kind: `${step.do} was not in the plan`, detail: describeStep(step) }));
}

/** Reads the state as the `report` command reads the output of `pulumi stack export`. */
export function storedRetirementsOf(state: StackState): ReturnType<typeof retirementsInState> {
  const resources = Object.entries(state.resources).map(([label, resource]) => ({
    type: `pulumi-nodejs:dynamic/openshift:${label.replace(/ .*/, "")}`,
    ...resource,
  }));
  return retirementsInState(JSON.stringify({ deployment: { resources } }));
}

export class Stack {
  readonly cluster: Cluster;
  config: StackConfig;
  state: StackState = emptyState;
  #histories: Histories = {};

  constructor(cluster: Cluster, config: StackConfig = configFor(cluster)) {
    this.cluster = cluster;
    this.config = config;
  }

  /** Creates a cluster and a stack that declares all its hosts, and runs the stack's first `up`. */
  static async adopt(shape: ClusterShape = {}, overrides: Partial<StackConfig> = {}): Promise<Stack> {
    const stack = new Stack(installCluster(shape)).configure(overrides);
    await stack.mustUp({ skipPreview: true });
    return stack;
  }

  /** Returns an independent copy of the cluster, configuration and state. */
  copy(): Stack {
    const copy = new Stack(this.cluster.copy(), structuredClone(this.config));
    copy.state = this.state;
    copy.#histories = structuredClone(this.#histories);
    return copy;
  }

  configure(overrides: Partial<StackConfig>): this {
    this.config = { ...this.config, ...structuredClone(overrides) };
    return this;
  }

  /** Deletes a host's configuration entry. @param list by default, every list that contains the name */
  deleteLine(name: string, list?: HostList): this {
    for (const each of list === undefined ? hostLists : [list])
      Reflect.deleteProperty(hostEntriesOf(this.config, each), name);
    return this;
  }

  /** Adds or replaces a host's configuration entry. @param list by default, the list that fits the machine */
  putLine(name: string, overrides: Partial<HostEntry> = {}, list?: HostList): this {
    const machine = this.cluster.findMachine(name);
    const [fitting = "masters"] = machine === undefined ? [] : listsFor(machine);
    const { address = this.cluster.machine(name).address } = overrides;
    hostEntriesOf(this.config, list ?? fitting)[name] = { ...overrides, address };
    return this;
  }

  /** Replaces the acknowledged risks. */
  acknowledge(...risks: readonly string[]): this {
    return this.configure({ acknowledge: [...risks] });
  }

  /** Simulates `pulumi stack import` of an earlier state, or `pulumi destroy` if no state is given. */
  restoreState(state: StackState = emptyState): this {
    this.state = state;
    this.cluster.forgottenNames = this.cluster.usedNames.filter((name) => !(name in this.config.masters));
    // Compared with that state, every entry of the configuration may be new.
    for (const history of Object.values(this.#histories))
      Object.assign(history, { settled: [], forgotten: [...history.turnedOff] });
    return this;
  }

  waitDays(days: number): this {
    this.cluster.tick(Math.round(days * 86_400));
    return this;
  }

  nightlyBackup(): this {
    const settings = this.#settings();
    if (!(settings instanceof Refusal)) takeNightlyBackup(this.cluster, settings.backup.archive, settings.backup.keep);
    return this;
  }

  /** Simulates `backup --host`. It saves nothing if the machine is unreachable. */
  saveHost(name: string): this {
    const settings = this.#settings();
    const machine = reachableAt(this.cluster, this.cluster.machine(name).address);
    if (machine && !(settings instanceof Refusal)) saveHostFiles(this.cluster, machine, settings.backup.archive);
    return this;
  }

  /** Previews only Preflight, which is enough to find out whether a change is refused. */
  async preflight(): Promise<Pick<Run, "refusal" | "reasons" | "notes">> {
    const settings = this.#settings();
    if (settings instanceof Refusal) return refusedRun(settings);
    const driver = simulatedDriver(this.cluster, new Interrupter(undefined, failOnEffect));
    return runPass(this.state, settings, driver, { isPreview: true, targets: ["Preflight"], isKilled: () => false });
  }

  /** Simulates `pulumi refresh`. */
  async refresh(): Promise<void> {
    const driver = simulatedDriver(this.cluster, new Interrupter(undefined, failOnEffect));
    this.state = await refreshState(this.state, driver, false);
  }

  doctor(probes?: UpOptions["probes"]): Promise<Diagnosis> {
    const readLedger = () => Promise.resolve(storedRetirementsOf(this.state).ledger);
    return this.runCommand((session) => diagnose(session, readLedger), probes);
  }

  report(hosts: readonly string[] = [], probes?: UpOptions["probes"]): Promise<FollowUpReport> {
    return this.runCommand((session) => checkRetiredHosts(session, storedRetirementsOf(this.state), hosts), probes);
  }

  /** Simulates `recover` without options. */
  survey(): Promise<RecoverySurvey> {
    return this.runCommand(surveyCluster);
  }

  /** Simulates a `recover` that the user confirms. @throws Error if it violates one of its invariants */
  recover(request: RecoveryRequest, options: RecoveryOptions = {}): Promise<RecoveryRun> {
    return simulateRecovery(this.cluster, checkSettings({ ...this.config }), request, options);
  }

  /** Runs a command that changes nothing. */
  runCommand<T>(command: (session: Session) => Promise<T>, probes?: UpOptions["probes"]): Promise<T> {
    const simulated = simulatedDriver(this.cluster, new Interrupter(undefined, failOnEffect));
    const driver = { ...simulated, probes: { ...simulated.probes, ...probes?.(simulated.probes) } };
    const session = new Session(retirementChain, checkSettings({ ...this.config }), driver);
    return command(session).finally(() => session.close());
  }

  #settings(): Settings | Refusal {
    try {
      return checkSettings({ ...this.config });
    } catch (error) {
      if (error instanceof Refusal) return error;
      throw error;
    }
  }

  /** Simulates `pulumi up --yes`, which runs a refresh, a preview and an update. */
  async up(options: UpOptions = {}): Promise<Run> {
    const settings = this.#settings();
    if (settings instanceof Refusal) return refusedRun(settings);
    const auditor = new Auditor(this.cluster, this.config, this.#histories);
    const incident = options.incident && {
      at: options.incident.at,
      happen: (step: Step) => {
        options.incident?.happen(step);
        auditor.afterFailure();
      },
    };
    const interrupter = new Interrupter(
      options.stop,
      (step) => changesCluster(step) && auditor.afterEffect(step),
      incident,
    );
    const simulated = simulatedDriver(this.cluster, interrupter);
    const driver = { ...simulated, probes: { ...simulated.probes, ...options.probes?.(simulated.probes) } };
    const state = options.refresh === false ? this.state : await refreshState(this.state, driver, true);
    const pass = (isPreview: boolean): Promise<PassResult> =>
      runPass(state, settings, driver, { ...options, isPreview, isKilled: () => interrupter.isKilled });
    const preview = options.skipPreview === true ? undefined : await pass(true);
    if (preview?.refusal) return { ...preview, ...notRun, updated: [] };

    const done = await pass(false);
    this.state = done.state;
    const { steps, stoppedAt, isKilled } = interrupter;
    const succeeded = done.refusal === "" && done.error === "" && !isKilled;
    const pages = `${preview?.page ?? ""} ${done.page}`;
    if (preview) auditor.checkAbandoned(pages);
    const isAdoptionPostponed = /After this run, run `[^`]+` again to add /.test(pages.replaceAll(/\s+/g, " "));
    if (succeeded && options.targets === undefined && !isAdoptionPostponed) auditor.afterSuccess(pages);
    return {
      ...done,
      plan: preview?.page ?? "",
      diffs: (preview ?? done).diffs,
      summary: done.page,
      steps,
      actions: steps.filter(changesCluster).map(describeStep),
      stoppedAt,
      succeeded,
      violations: [...auditor.violations, ...(preview ? unplannedSteps(steps, preview.planned) : [])],
    };
  }

  /** Runs `up`. @throws Error if it is refused, fails unexpectedly, never reaches `stop`, or violates an invariant */
  async mustUp(options: UpOptions = {}): Promise<Run> {
    const run = await this.up(options);
    const error = run.stoppedAt === undefined ? run.error : "";
    const missed = options.stop !== undefined && run.stoppedAt === undefined ? "the run did not reach its stop" : "";
    const problems = [run.refusal || error || missed, ...run.violations.map(describeViolation)].filter(Boolean);
    if (problems.length > 0) throw new Error(problems.join("\n"));
    return run;
  }
}

function failOnEffect(step: Step): never {
  throw new Error(`a preview has carried out ${describeStep(step)}`);
}
