/** The interfaces that a resource implements so that `Lifecycle` can run it. */
import type { HostAddresses } from "../../formats/facts.ts";
import type { Settings } from "../../formats/settings.ts";
import type { Refusal } from "../../formats/text/refusal.ts";
import type { Decision } from "../ledger/decision.ts";
import type { Ledger } from "../ledger/ledger.ts";
import type { PreflightResult } from "../model/check-result.ts";
import type { SharedFacts } from "../model/shared-facts.ts";
import type { Step } from "../model/step.ts";
import type { Change, ExtraFacts, RemovalPlan, World } from "../model/world.ts";
import type { RowSummary } from "../pages/outline.ts";
import type { DeclaredKind } from "./declared-resources.ts";
import type { LocalProbes } from "./probes.ts";
import type { Session, StepActions } from "./session.ts";

/** The result of a step that is stored in the outputs, such as the record of a backup. */
export interface StepRecord {
  readonly step: Step;
  readonly record: object;
}

/** `I` is the inputs other than the list of masters. `O` is the outputs, any of which an older state may lack. */
export interface ResourceDefinition<I = object, O = object> extends DeclaredKind<I> {
  /** The inputs, in addition to the list of hosts, that cause an update when they change. */
  readonly updateOn?: readonly string[];
  /** The names of the resource's own outputs. The inputs and `record`, which every resource has, are not listed. */
  readonly outputs?: readonly string[];
  /** Set if the resource takes part in retiring a node. It runs while the Node exists, or until it has run once. */
  readonly retiresNodes?: "while the Node is there" | "until done";
  readonly extraFacts?: readonly ExtraFacts[];
  /** Returns the steps that still have to be run. It must be a pure function. */
  plan(world: World, change: Change, inputs: I): Step[];
  /** True if the steps run at every create and update, whatever the facts are. A backup is an example. */
  readonly always?: boolean;
  /** Summarizes the steps for the resource's row in the plan summary. */
  readonly summarize?: (steps: readonly Step[], world: World, change: Change) => RowSummary;
  /** The implementations of the kinds of steps that this resource defines. Its plan may use other kinds too. */
  readonly actions?: Partial<StepActions>;
  /** The planners that remove leaving hosts. Preflight runs them, and a host is retired once none has steps left. */
  removals?(settings: Settings): readonly Omit<RemovalPlan, "type">[];
  /** Computes outputs from the facts. An omitted output keeps its last value. */
  liveOutputs?(world: World, change: Change, inputs: I, before: Partial<O>): Partial<O>;
  /** Whether an `up` without changes refreshes the outputs. Once a master returns, MasterReturn supplies them. */
  readonly renewsOutputs?: "always" | "until a return";
  /** Computes outputs from the steps' records. @param returned masters that are no longer retired */
  outputsFromSteps?(records: readonly StepRecord[], before: Partial<O>, returned?: readonly string[]): Partial<O>;
  /** Describes drift that `read` reports and no update repairs. */
  notes?(world: World, change: Change, stored: I & Partial<O>): string[];
}

/** Implemented by Preflight, which decides the operations of a run for all resources. */
export interface DecidesRun<I = object> {
  decide(session: Session, olds: Partial<I>, stored: Ledger): Promise<Decision>;
  checkChange(world: World, change: Change, before: HostAddresses | undefined, decision: Decision): PreflightResult;
  /** Adds the hosts' identities, egress IPs and dependents to the ledger, once the change has passed the checks. */
  recordObserved(world: World, change: Change, decision: Decision): Ledger;
}

/** Implemented by the two backup resources, whose outputs refer to local files. */
export interface KeepsFiles<O = object> {
  /** Returns one message for each backup file that is missing or altered. */
  lost(outputs: Partial<O>, probes: LocalProbes): Promise<string[]>;
  /** Returns the outputs with newer backup files in place of the lost ones. */
  superseded(outputs: Partial<O>, probes: LocalProbes): Promise<Partial<O>>;
}

/** Implemented by LoadBalancerPool, which stores facts in its inputs for when the hosts no longer show them. */
export interface StoresFacts<I = object> {
  storedFacts(world: World, change: Change, news: I, olds: Partial<I>): Partial<I>;
  /** Returns the facts from these inputs that later resources of the run need. */
  sharedFacts(inputs: I, shared: SharedFacts): Partial<SharedFacts>;
}

/** Implemented by FlannelNetwork, which works on all nodes. */
export interface VisitsNodes<I = object> {
  /** Returns the refusals that depend only on this resource's own state. */
  findRefusals(change: Change, olds: Partial<I>, shared: SharedFacts): Refusal[];
  /** The nodes that could not be queried and are left for the next run, with the reason. */
  unreachableHosts(world: World): Readonly<Record<string, string>>;
}

export type ResourceKind = ResourceDefinition & Partial<DecidesRun & KeepsFiles & StoresFacts & VisitsNodes>;
