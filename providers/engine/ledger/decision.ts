/** The types for Preflight's decision about which hosts a run retires, brings back or adopts. */
import type { Refusal } from "../../formats/text/refusal.ts";
import type { PreflightResult } from "../model/check-result.ts";
import type { DeclaredPlans, ResourcePlans } from "../model/resource-plans.ts";
import type { Change, ExtraFacts, Planner, RemainingReference, World } from "../model/world.ts";
import { type Ledger, type Operation, type OperationRole, emptyLedger } from "./ledger.ts";

export interface DecisionFacts {
  readonly world: World;
  /** A first guess at the change, used to choose the hosts to query. See `preflight/collect.ts`. */
  readonly provisionalChange: Change;
  /** True if the local transcript shows that the last `up` did not finish. Only used when migrating an old state. */
  readonly wasInterrupted: boolean;
}

/** Steps that undo part of an interrupted run, and must come before any other work. They get a run of their own. */
export interface PreliminaryRun {
  /** The plan shows `title` and `reason`, and the run ends with `result`. Both show `next`. */
  readonly title: string;
  readonly reason: string;
  readonly result: string;
  readonly next: readonly string[];
  /** Has only the hosts that take part. No other host is queried or locked. */
  readonly change: Change;
  readonly extraFacts?: readonly ExtraFacts[];
  /** Replaces Preflight's checks. `world.fitness` covers the steps of `plan`. */
  readonly check: (world: World, change: Change) => Partial<PreflightResult>;
  readonly plan: Planner;
  readonly summarize: DeclaredPlans["summarize"];
}

export interface Decision {
  /** If set, the run does only this, and stores nothing. */
  readonly preliminary?: PreliminaryRun;
  /** The stored state, updated with the operations of this run. */
  readonly ledger: Ledger;
  readonly oldLedger: Ledger;
  /** The risks that were acknowledged at the last `up`. */
  readonly acknowledged: readonly string[];
  readonly refusals: readonly Refusal[];
  /** Refusals about work that an earlier release may have left unfinished. Shown if the change is refused anyway. */
  readonly migrationRefusals: readonly Refusal[];
  readonly remarks: Partial<Pick<PreflightResult, "notes" | "left">>;
  /** Leaving masters that are no longer in the cluster, with the places that still list them as masters. */
  readonly staleListings: Readonly<Record<string, readonly RemainingReference[]>>;
  /** For each retired master that this program no longer acts on, the reason why. */
  readonly ignoredMasters: Readonly<Record<string, string>>;
  /** The leaving nodes whose Node objects still exist. */
  readonly presentNodes: readonly string[];
  /** True if an earlier `up` has stored which Node and machine each declared node is. */
  readonly hadNodeRecords: boolean;
  /** True if a node is unreachable or an etcd member is down, so its config files may have to be edited later. */
  readonly hasUnreachableHosts: boolean;
}

export const noDecision: Decision = {
  ledger: emptyLedger,
  oldLedger: emptyLedger,
  acknowledged: [],
  refusals: [],
  migrationRefusals: [],
  remarks: {},
  staleListings: {},
  ignoredMasters: {},
  presentNodes: [],
  hadNodeRecords: true,
  hasUnreachableHosts: false,
};

export interface DecisionInput {
  readonly ledger: Ledger;
  readonly world: World;
  /** The hosts in the configuration. A master is marked as returning only after its return has been decided. */
  readonly change: Change;
  /** True if the stack has no state yet, so this run takes over an existing cluster. */
  readonly isFirstRun: boolean;
  readonly hasUnreachableHosts: boolean;
  readonly plans: ResourcePlans;
  readonly newId: (role: OperationRole, name: string) => string;
}

/** Marks an operation as `done`, or as `waiting` if the files of an unreachable host may have to be edited later. */
export const settleOperation = <T extends Operation>(operation: T, { hasUnreachableHosts }: DecisionInput): T =>
  hasUnreachableHosts ? { ...operation, state: "waiting", followUp: true } : { ...operation, state: "done" };
