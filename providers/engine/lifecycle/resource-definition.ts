/** What the lifecycle has to know about a resource. */
import type { HostAddresses } from "../../formats/facts.ts";
import type { Settings } from "../../formats/settings.ts";
import type { Refusal } from "../../formats/text/refusal.ts";
import type { Decision } from "../ledger/decision.ts";
import type { Ledger } from "../ledger/ledger.ts";
import type { PreflightResult } from "../model/check-result.ts";
import type { SharedFacts } from "../model/shared-facts.ts";
import type { Step } from "../model/step.ts";
import type { Change, ExtraFacts, RemovalPlan, World } from "../model/world.ts";
import type { PartSummary } from "../pages/outline.ts";
import type { DeclaredKind } from "./declared-resources.ts";
import type { LocalProbes } from "./probes.ts";
import type { Session, StepActions } from "./session.ts";

/** The result of a step that is kept among the outputs, such as the record of a backup. */
export interface StepRecord {
  readonly step: Step;
  readonly record: object;
}

/**
 * What every resource defines.
 * @typeParam I its inputs in addition to the list of masters
 * @typeParam O its outputs; an older state may lack any of them
 */
export interface ResourceDefinition<I = object, O = object> extends DeclaredKind<I> {
  /** The inputs, besides `list`, whose change is an update. */
  readonly updateOn?: readonly string[];
  /** The outputs, besides the inputs and `record`. */
  readonly outputs?: readonly string[];
  /** The resource takes part in a node's retirement: only while the Node exists, or until it has done so once. */
  readonly retiresNodes?: "while the Node is there" | "until done";
  /** The extra facts that the resource needs. */
  readonly extraFacts?: readonly ExtraFacts[];
  /** Returns the steps that are still due. It is pure. */
  plan(world: World, change: Change, inputs: I): Step[];
  /** The plan does not follow from the facts. It is carried out at every create and update, as a fresh backup is. */
  readonly always?: boolean;
  /** Summarizes the steps for the resource's line in the plan. */
  readonly summarize?: (steps: readonly Step[], world: World, change: Change) => PartSummary;
  /** The actions for the resource's own kinds of steps. Its plan may use those of others too. */
  readonly actions?: Partial<StepActions>;
  /** The plans that remove leaving hosts. Preflight tries them, and a host is retired once all are empty. */
  removals?(settings: Settings): readonly Omit<RemovalPlan, "type">[];
  /** The outputs that follow from the facts. One that is left out keeps its last value. */
  liveOutputs?(world: World, change: Change, inputs: I, before: Partial<O>): Partial<O>;
  /** These outputs are the stack's too, so an idle `up` renews them. After a return, MasterReturn has the earlier ones. */
  readonly renewsOutputs?: "always" | "until a return";
  /** The outputs that follow from the steps' records. @param back masters that are no longer retired */
  remember?(records: readonly StepRecord[], before: Partial<O>, back?: readonly string[]): Partial<O>;
  /** Drift that `read` reports and no update repairs. */
  notes?(world: World, change: Change, stored: I & Partial<O>): string[];
}

/** Preflight decides the operations of a run for all resources. */
export interface DecidesRun<I = object> {
  decide(session: Session, olds: Partial<I>, stored: Ledger): Promise<Decision>;
  /** Checks whether the operations are allowed. */
  checkChange(world: World, change: Change, before: HostAddresses | undefined, decision: Decision): PreflightResult;
  /** Adds the identities, egress IPs and dependents that an accepted change has seen to the ledger. */
  recordObserved(world: World, change: Change, decision: Decision): Ledger;
}

/** The outputs of the two backup resources refer to files on this machine. */
export interface KeepsFiles<O = object> {
  /** One line for each of these files that is missing or altered. */
  lost(outputs: Partial<O>, probes: LocalProbes): Promise<string[]>;
  /** The outputs with later files in place of the lost ones. */
  superseded(outputs: Partial<O>, probes: LocalProbes): Promise<Partial<O>>;
}

/** LoadBalancerPool stores facts among its inputs, because it needs them once the hosts no longer show them. */
export interface StoresFacts<I = object> {
  storedFacts(world: World, change: Change, news: I, olds: Partial<I>): Partial<I>;
  /** What later resources of the run have to know about these inputs. */
  sharedFacts(inputs: I, learnt: SharedFacts): Partial<SharedFacts>;
}

/** FlannelNetwork works on all nodes. */
export interface VisitsNodes<I = object> {
  /** Refusals that only follow from this resource's own state. */
  refuses(change: Change, olds: Partial<I>, learnt: SharedFacts): Refusal[];
  /** The nodes that could not be queried and are left for the next run, with the reason. */
  unreachableHosts(world: World): Readonly<Record<string, string>>;
}

/** Any resource, as the lifecycle sees it. */
export type ResourceKind = ResourceDefinition & Partial<DecidesRun & KeepsFiles & StoresFacts & VisitsNodes>;
