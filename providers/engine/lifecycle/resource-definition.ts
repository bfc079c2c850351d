/** The interfaces that a resource implements so that the engine can run it. */
import type { Settings } from "../../formats/settings.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import type { Refusal } from "../../formats/text/refusal.ts";
import type { Decision, PreliminaryRun } from "../ledger/decision.ts";
import type { Ledger } from "../ledger/ledger.ts";
import type { PreflightResult } from "../model/check-result.ts";
import type { DeclaredPlans, ResourcePlans } from "../model/resource-plans.ts";
import type { SharedFacts } from "../model/shared-facts.ts";
import type { Step, StepRecord } from "../model/step.ts";
import type { Change, ExtraFacts, Observation, World } from "../model/world.ts";
import type { ResourceDeclaration } from "./declared-resources.ts";
import type { LocalProbes } from "./probes.ts";
import type { Session, StepActions } from "./session.ts";

/** `I` is the inputs other than the list of masters. `O` is the outputs, any of which an older state may lack. */
export interface ResourceDefinition<I = object, O = object> extends ResourceDeclaration<I>, DeclaredPlans {
  /** The names of the inputs that cause an update when they change. The list of hosts always does. */
  readonly updateOn?: readonly string[];
  /** Lists entries such as `member <host>`, which Pulumi's diff shows with `-` or `+`. They never cause an update. */
  declares?(settings: Settings): string[];
  /** The names of the resource's own outputs. The inputs and `record`, which every resource has, are not listed. */
  readonly outputs?: readonly string[];
  /** Set if the resource has no work for a retired node once its Node object is gone. */
  readonly needsNodeObject?: true;
  readonly extraFacts?: readonly ExtraFacts[];
  /** Returns the steps that still have to be run. It must be a pure function. */
  plan(world: World, change: Change, inputs: I, plans: ResourcePlans): Step[];
  /** True if the steps run at every create and update, even if they ran before. Taking a backup is an example. */
  readonly always?: boolean;
  /** Set for the last resource. It reports every operation, and the run ends in its calls (see `run.ts`). */
  readonly endsRun?: true;
  /** The code that applies the kinds of steps that this resource defines. Its plan may use other kinds too. */
  readonly actions?: Partial<StepActions>;
  /** Computes outputs from the facts. An omitted output keeps its last value. */
  liveOutputs?(world: World, change: Change, inputs: I, before: Partial<O>, plans: ResourcePlans): Partial<O>;
  /** Set if an `up` without changes refreshes the outputs. After a master's return, MasterReturn may supply them. */
  readonly renewsOutputs?: "always" | "until a return";
  /** Computes outputs from the results of the steps. @param returned the masters that were brought back */
  outputsFromSteps?(records: readonly StepRecord[], before: Partial<O>, returned?: readonly string[]): Partial<O>;
  /** Describes drift that a refresh should report, but that no update repairs. */
  notes?(world: World, change: Change, skippedHosts: readonly string[], stored: I & Partial<O>): string[];
}

/** Implemented by Preflight, which decides for all resources which hosts a run retires, brings back or adopts. */
export interface RunDecider<I = object> {
  decide(session: Session, olds: Partial<I>, stored: Ledger): Promise<Decision>;
  findPreliminary(world: World, change: Change, decision: Decision, plans: ResourcePlans): PreliminaryRun | undefined;
  checkPreliminary(session: Session, preliminary: PreliminaryRun, observed: Observation): Promise<PreflightResult>;
  checkChange(
    world: World,
    change: Change,
    before: HostAddresses | undefined,
    decision: Decision,
    plans: ResourcePlans,
  ): PreflightResult;
  /** Adds the hosts' identities, egress IPs and dependents to the stored state, after the checks have passed. */
  recordObserved(world: World, change: Change, decision: Decision): Ledger;
}

/** Implemented by the two backup resources, whose outputs refer to local files. */
export interface BackupFileOwner<O = object> {
  /** Whether the rest of a resumed change needs a recent backup. */
  isNeededAgain(world: World, change: Change): boolean;
  /** Returns the notes to show with the plan, if these steps are due. */
  planNotes(steps: readonly Step[]): string[];
  /** Returns one message for each backup file that is missing or altered. */
  lost(outputs: Partial<O>, probes: LocalProbes): Promise<string[]>;
  /** Returns the outputs with each lost backup file replaced by a newer backup, if there is one. */
  superseded(outputs: Partial<O>, probes: LocalProbes, settings: Settings): Promise<Partial<O>>;
}

/** Implemented by LoadBalancerPool, which stores the positions of haproxy's server lines, to restore them later. */
export interface FactKeeper<I = object> {
  storedFacts(world: World, change: Change, news: I, olds: Partial<I>): Partial<I>;
  /** Extracts the stored facts from the inputs, to pass them to later resources of the run. */
  sharedFacts(inputs: I, sharedFacts: SharedFacts): Partial<SharedFacts>;
}

/** Implemented by FlannelNetwork, which works on all nodes. */
export interface AllNodesResource<I = object> {
  /** Returns reasons to refuse the change that only this resource's previous inputs can show. */
  findRefusals(change: Change, olds: Partial<I>, sharedFacts: SharedFacts): Refusal[];
  /** Returns the nodes that could not be queried and are postponed to the next run, each with the reason. */
  unreachableHosts(world: World): Readonly<Record<string, string>>;
}

export type ResourceKind = ResourceDefinition & Partial<RunDecider & BackupFileOwner & FactKeeper & AllNodesResource>;
