/** What all resources of a run share: the configuration, the connections, the facts, and the lock. */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { withInitialState } from "../../cluster/api/facts.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { filterKeys } from "../../formats/collections.ts";
import type { HostAddresses, Unreachable } from "../../formats/facts.ts";
import { type LogInSettings, type Settings, hostLoginSettings } from "../../formats/settings.ts";
import { type Explanation, tryOrUndefined } from "../../formats/text/explained-error.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { loadFaults } from "../../remote/fault-injection/inject.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import type { Lock } from "../../remote/lock/take-lock.ts";
import { currentMoment, elapsedSince } from "../../remote/machine/clock.ts";
import { type EncryptionKeys, loadEncryptionKeys } from "../../remote/machine/encryption.ts";
import { isEngineAlive, requireEngineAlive } from "../../remote/machine/engine.ts";
import { expandHome } from "../../remote/machine/home.ts";
import { reportWaitsTo } from "../../remote/machine/slow-queries.ts";
import { withTiming } from "../../remote/machine/timings.ts";
import type { AffectedHosts, RunRecord } from "../../remote/record/run-record.ts";
import type { ConnectionPool } from "../../remote/ssh/connections.ts";
import {
  type KnownHosts,
  adoptedMasters,
  halfRestoredMasters,
  leavingMasters,
  leavingMembers,
  leavingNodes,
  loginsOf,
  newMasters,
  rejoiningMasters,
  returningHosts,
  stayingAs,
  stayingMasters,
} from "../model/change-hosts.ts";
import type { Finding } from "../model/health/findings.ts";
import type { Need, NeedVerdict, Needs, RecheckedNeed } from "../model/need.ts";
import type { ResourcePlans } from "../model/resource-plans.ts";
import { type SharedFacts, noSharedFacts } from "../model/shared-facts.ts";
import type { Step, Steps } from "../model/step.ts";
import type { Change, ExtraFacts, KnownIdentities, Observation, World } from "../model/world.ts";
import { pluralize } from "../pages/layout.ts";
import type { StackResourceKinds } from "./declared-resources.ts";
import type { FactCollectors } from "./fact-access.ts";
import { type ChangedFacts, FactCache } from "./fact-cache.ts";
import { Interruption } from "./interruption.ts";
import type { Clock, Probes } from "./probes.ts";
import { RunPages } from "./run-pages.ts";

/** An SSH connection that is unused for this long is closed. */
const maxIdleSeconds = 120;

/** Performs all queries and steps of a run. It makes no decisions: planning and checking are left to its callers. */
export interface Driver {
  readonly clock: Clock;
  readonly probes: Probes;
  apply(context: StepContext, step: Step): Promise<unknown>;
  /** Called when a session begins. @throws Refusal if this driver cannot work with the settings */
  begin?(settings: Settings, print: (text: string) => void): void;
  /** Creates the SSH connection pool. @param warn called if a host's journal cannot be written */
  connect(settings: Settings["ssh"], warn: (text: string) => void): HostConnections;
  /** Takes the cluster lock on all of these hosts, or on none. @throws Refusal if another run holds the lock */
  lock(hosts: readonly RemoteHost[], runId: string): Promise<ClusterLock>;
  /** Opens this run's audit record. @param warn called if the record cannot be written */
  openRecord(archive: string, runId: string, warn: (text: string) => void): AuditRecord;
}

/** The resources and their step implementations, as the engine sees them. `resources/chain.ts` provides them. */
export interface Chain extends StackResourceKinds {
  readonly actions: StepActions;
  readonly collectors: FactCollectors;
  readonly needRules: NeedRules;
  readonly plans: ResourcePlans;
  /** Returns the steps of all resources. A plan that is refused has none here, because a check reports the reason. */
  planAll(world: World, change: Change): Step[];
  diagnose(observed: Observation): Finding[];
  /** Cleans up after failed node drains, and returns the error message. `blocked` maps each node to its failure. */
  endBlockedDrains(
    context: StepContext,
    steps: readonly Step[],
    blocked: ReadonlyMap<string, string>,
  ): Promise<Explanation>;
}

export interface StepAction<Name extends keyof Steps> {
  /**
   * Applies the step and verifies its effect. A returned object, such as a backup's record, is stored in the outputs.
   * @throws Refusal if the step is not allowed; RemoteError or Error if it fails or cannot be verified
   */
  readonly apply: (context: StepContext, step: Step<Name>) => Promise<unknown>;
  /** What the step needs of its host and of the cluster, in the order in which problems are reported. */
  readonly needs?: (step: Step<Name>) => readonly Need[];
  /** Says what was not done because a need is not met, as a sentence without its full stop. */
  readonly whenRefused?: (step: Step<Name>) => string;
  /** The change as the step and its needs see it, if that is not the change of the run. */
  readonly sees?: (change: Change, step: Step<Name>) => Change;
  /** The cached facts that the step invalidates. The default is all of them. */
  readonly changes?: ChangedFacts | ((step: Step<Name>) => ChangedFacts);
  /** Verifies the step after a lost response, in addition to planning again. Returns the problem, if there is one. */
  readonly whyUnverified?: (step: Step<Name>, world: World, change: Change) => string | undefined;
  /** Returns a way to continue if the step's failure cannot be repaired. It gets the facts from after the failure. */
  readonly adviceAfterFailure?: (step: Step<Name>, world: World, change: Change) => readonly string[];
  /** How long to wait for the step to take effect if the response to its command was lost. The default is 10. */
  readonly settleSeconds?: number;
}

export interface NeedRule<Name extends keyof Needs> {
  /** The facts to read again. */
  readonly facts: ChangedFacts;
  readonly code: RefusalCode;
  readonly check: (context: StepContext, need: Need<Name>) => Promise<NeedVerdict>;
}

export type NeedRules = { readonly [Name in RecheckedNeed]: NeedRule<Name> };
export type StepActions = { readonly [Name in keyof Steps]: StepAction<Name> };

export const actionOf = (step: Step, { actions }: Chain): StepAction<keyof Steps> =>
  actions[step.do] as StepAction<keyof Steps>;

export type HostConnections = Omit<ConnectionPool, "fetchHostKey">;
export type ClusterLock = Omit<Lock, "add">;
export type AuditRecord = Pick<RunRecord, keyof RunRecord>;

export interface StepContext {
  readonly session: Session;
  readonly change: Change;
  readonly sharedFacts: SharedFacts;
  /** Shows one line of progress under the resource's name. `kind` marks a long wait, or the end of the step. */
  readonly log: (text: string, kind?: "wait" | "done") => void;
  /** Shows what the step is waiting for, but only in the progress display, which has no lines to scroll. */
  readonly showWait?: (text: string) => void;
  /** Copied from the running step. */
  readonly duringOutage?: Step["duringOutage"];
}

export interface SessionOptions {
  readonly pages?: RunPages;
  /** Set for a run of `backup`, of `recover`, or of a backup resource on its own. It is written to the audit record. */
  readonly only?: AffectedHosts["only"];
}

/** Afterwards, the hosts' journals are complete and the lock is released, even if `work` fails. */
export async function withSession<T>(session: Session, work: (session: Session) => Promise<T>): Promise<T> {
  try {
    return await work(session);
  } finally {
    await session.connections.flushJournals();
    await session.close();
  }
}

export class Session {
  readonly chain: Chain;
  readonly settings: Settings;
  #driver: Driver;
  readonly connections: HostConnections;
  readonly record: AuditRecord;
  readonly pages: RunPages;
  readonly interruption = new Interruption(
    () => {
      // Pulumi also sends a cancel request at the end of a normal run.
      if (this.#runningStepCount === 0) return;
      this.record.interrupt();
      void this.pages.showInterruption();
    },
    () => this.record.interrupt(),
  );
  /** The id of this run in file names, locks and messages. */
  readonly run: string;
  readonly date: string;
  /** The name of the backup set that this run creates. */
  readonly set: string;
  /** The backup set from which the user has asked to recover. */
  namedSet: string | undefined;
  readonly #createdAt = currentMoment();
  #sharedFacts = noSharedFacts;
  readonly facts: FactCache;
  #lock: Promise<ClusterLock> | undefined;
  readonly #cachedResults = new Map<string, Promise<unknown>>();
  readonly #onlyCommand: AffectedHosts["only"];
  /** The SSH settings from the stored state, for hosts that were deleted from the configuration. */
  readonly #storedLogins: Record<string, LogInSettings> = {};
  #subject: AffectedHosts | undefined;
  #runningStepCount = 0;
  readonly #pulumiWatchTimer: NodeJS.Timeout;

  constructor(chain: Chain, settings: Settings, driver: Driver, { pages, only }: SessionOptions = {}) {
    this.chain = chain;
    this.facts = new FactCache(this, chain.collectors, chain.plans);
    this.settings = settings;
    this.#driver = driver;
    this.#onlyCommand = only;
    const startStamp = new Date(driver.clock.now()).toISOString().replaceAll(/[-:]/g, "");
    this.run = `${startStamp.slice(9, 15)}-${randomBytes(3).toString("hex")}`;
    this.date = startStamp.slice(0, 8);
    this.set = `${this.date}-${this.run}`;
    this.pages = pages ?? new RunPages(this.archive);
    const { log } = this.pages;
    // Without the engine, stdout may be a JSON document.
    const warn = (text: string): void =>
      log.hasEngine ? void log.print(text) : console.error(escapeControls(text, true));
    if (log.hasEngine) reportWaitsTo((text, isNews) => log.showWait(text, isNews));
    driver.begin?.(settings, warn);
    this.record = driver.openRecord(this.archive, this.run, warn);
    loadFaults(settings.lab);
    this.#pulumiWatchTimer = this.#watchPulumi();
    this.connections = driver.connect(settings.ssh, warn);
  }

  get driver(): Driver {
    return this.#driver;
  }

  replaceProbes(probes: Partial<Probes>): void {
    this.#driver = { ...this.#driver, probes: { ...this.#driver.probes, ...probes } };
  }

  get sharedFacts(): SharedFacts {
    return this.#sharedFacts;
  }
  shareFacts(newFacts: Partial<SharedFacts>): void {
    this.#sharedFacts = { ...this.#sharedFacts, ...newFacts };
  }

  /** The local backup folder. */
  get archive(): string {
    return resolve(expandHome(this.settings.backup.archive));
  }

  host(name: string, address: string): RemoteHost {
    return this.connections.host({
      name,
      address,
      logIn: hostLoginSettings(this.settings, name) ?? this.#storedLogins[name],
    });
  }

  forget(changes?: ChangedFacts, host?: string): void {
    this.facts.forget(changes, host);
  }

  async collectFacts(
    change: Change,
    begun?: ReadonlySet<string>,
    extras?: readonly ExtraFacts[],
    knownIds?: KnownIdentities,
  ): Promise<Observation> {
    Object.assign(this.#storedLogins, loginsOf(change));
    const result = await withTiming("look", (extras ?? []).join(), () =>
      this.facts.at(change, begun, extras, knownIds),
    );
    this.shareFacts({ initialCluster: withInitialState(this.#sharedFacts.initialCluster, result.world.cluster) });
    return result;
  }

  hosts(hosts: HostAddresses): Promise<Record<string, MasterFacts | Unreachable>> {
    return this.facts.hosts(hosts);
  }

  /** Reads the key for the local backups, if they are encrypted. @throws Refusal for an invalid key file */
  encryption(): Promise<EncryptionKeys | undefined> {
    const { encrypt } = this.settings.backup;
    return this.once("encryption", async () => (encrypt === undefined ? undefined : loadEncryptionKeys(encrypt)));
  }

  /** Runs `work` once for each `name`, and caches the result for this run. Failures are not cached. */
  once<T>(name: string, work: () => Promise<T>): Promise<T> {
    const cachedResult = this.#cachedResults.get(name) as Promise<T> | undefined;
    if (cachedResult !== undefined) return cachedResult;
    const begun = work();
    this.#cachedResults.set(name, begun);
    begun.catch(() => this.#cachedResults.delete(name));
    return begun;
  }

  /** Called before every change on a host. Checks that pulumi is alive, takes the lock and opens the audit record. */
  async requirePermission(change: KnownHosts): Promise<void> {
    await requireEngineAlive();
    const masters = stayingAs(change, "master");
    if (this.#lock === undefined) this.record.prepare();
    this.#lock ??= this.driver
      .lock(
        Object.entries(masters).map(([name, address]) => this.host(name, address)),
        this.run,
      )
      .then((lock) => {
        this.connections.setGuard((decided) => (this.#lock === undefined ? undefined : lock.guard(decided)));
        // Another run may have changed the hosts since their facts were collected.
        if (lock.freeSeconds <= elapsedSince(this.#createdAt) / 1000 + 2) this.forget();
        return lock;
      });
    const lock = await this.#lock.catch((error: unknown) => {
      this.#lock = undefined;
      throw error;
    });
    await lock.verify();
    await this.record.begin((this.#subject ??= this.#subjectOf(change)));
  }

  /** Returns what the audit record's first line says about this run. */
  #subjectOf(change: KnownHosts): AffectedHosts {
    const [adds, halfRestored, returning] = [newMasters(change), halfRestoredMasters(change), returningHosts(change)];
    const lists = {
      members: leavingMembers(change),
      nodes: Object.keys(leavingNodes(change)),
      returns: [...Object.keys(returning).filter((name) => !returning[name]?.isReinstalled), ...halfRestored],
      replaces: Object.keys(returning).filter((name) => returning[name]?.isReinstalled && !adds.includes(name)),
      joins: rejoiningMasters(change),
      adopts: adoptedMasters(change).filter((name) => ![...adds, ...halfRestored].includes(name)),
      adds,
    };
    const { decision, isAdoption } = this.#sharedFacts;
    const [{ planFile }, stays] = [this.pages.log.command, stayingMasters(change)];
    return {
      leaves: leavingMasters(change),
      stays,
      ...filterKeys(lists, (_key, names) => names.length > 0),
      ...(this.#onlyCommand && { only: this.#onlyCommand }),
      ...(isAdoption && { adoption: pluralize(stays.length, "master") }),
      ...(decision?.preliminary && { preliminary: decision.preliminary.title }),
      ...(planFile && { savedPlan: tryOrUndefined(() => sha256Hex(readFileSync(planFile))) ?? "unknown" }),
      accepted: this.settings.acknowledge,
    };
  }

  /** Runs a step and invalidates the facts that it changes. If pulumi is killed, the step still finishes. */
  async step<T>(work: () => Promise<T>, host: string, changes: ChangedFacts = "everything"): Promise<T> {
    this.#runningStepCount += 1;
    // The cache is cleared first only if the step may change everything. Other steps must ask for fresh facts.
    if (changes === "everything") this.facts.forget(changes, host);
    try {
      return await work();
    } finally {
      this.#runningStepCount -= 1;
      this.facts.forget(changes, host);
    }
  }

  /** Exits between two steps if pulumi was killed. Otherwise the provider would keep running and hold the lock. */
  #watchPulumi(): NodeJS.Timeout {
    return setInterval(() => {
      this.connections.closeIdle(maxIdleSeconds);
      void isEngineAlive().then(async (isAlive) => {
        if (isAlive || this.#runningStepCount > 0) return;
        this.record.end("pulumi is gone");
        await this.close();
        process.exit(1);
      });
    }, 2000).unref();
  }

  /** Ends the audit record and releases the lock. The hosts can still be queried. */
  async endRun(): Promise<void> {
    this.record.end();
    (await this.#lock?.catch(() => undefined))?.release();
    this.#lock = undefined;
  }

  async close(): Promise<void> {
    clearInterval(this.#pulumiWatchTimer);
    await this.endRun();
    await this.connections.close();
  }
}
