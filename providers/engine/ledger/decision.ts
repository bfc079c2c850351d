/** Preflight's decision about which operations (retire, return, adopt) a run performs, and the inputs to it. */
import type { Refusal } from "../../formats/text/refusal.ts";
import type { PreflightResult } from "../model/check-result.ts";
import type { Change, RemainingReference, World } from "../model/world.ts";
import { type Ledger, type Operation, type OperationRole, emptyLedger } from "./ledger.ts";

export interface DecisionFacts {
  readonly world: World;
  /** The provisional change for which `world` was collected: see `preflight/collect.ts`. */
  readonly survey: Change;
  /** True if the local transcript shows that the last `up` did not finish. Only used when migrating an old state. */
  readonly wasInterrupted: boolean;
}

export interface Decision {
  /** The ledger with the operations of this run. */
  readonly ledger: Ledger;
  /** The ledger as the last `up` stored it. */
  readonly stored: Ledger;
  /** The risks that were acknowledged at the last `up`. */
  readonly acknowledged: readonly string[];
  readonly refusals: readonly Refusal[];
  /** Refusals about migrated operations that may be unfinished. They may explain why a change is refused. */
  readonly migrationRefusals: readonly Refusal[];
  readonly remarks: Partial<Pick<PreflightResult, "notes" | "left">>;
  /** Leaving masters that are no longer in the cluster, with the places that still list them as masters. */
  readonly named: Readonly<Record<string, readonly RemainingReference[]>>;
  /** Retired masters that this program no longer touches, as a map from name to reason. */
  readonly over: Readonly<Record<string, string>>;
  /** The leaving nodes whose Node objects still exist. */
  readonly presentNodes: readonly string[];
  /** True if an earlier `up` has recorded the identities of the nodes. */
  readonly hadNodeRecords: boolean;
  /** True if unreachable nodes, or hosts whose etcd members are down, may still need an edit. */
  readonly hasUnreachableHosts: boolean;
}

export const noDecision: Decision = {
  ledger: emptyLedger,
  stored: emptyLedger,
  acknowledged: [],
  refusals: [],
  migrationRefusals: [],
  remarks: {},
  named: {},
  over: {},
  presentNodes: [],
  hadNodeRecords: true,
  hasUnreachableHosts: false,
};

/** The input to the functions that decide which hosts to retire, bring back or adopt. */
export interface DecisionInput {
  readonly ledger: Ledger;
  readonly world: World;
  /** The declared hosts. No master is marked as returning here until that has been decided. */
  readonly change: Change;
  /** True if the stack has no state yet, so the cluster is being adopted. */
  readonly isFirstRun: boolean;
  readonly hasUnreachableHosts: boolean;
  /** Returns an operation id that has never been used. */
  readonly newId: (role: OperationRole, name: string) => string;
}

/** Marks an operation with no remaining steps as done, or as waiting if an unreachable host may need an edit. */
export const settleOperation = <T extends Operation>(operation: T, { hasUnreachableHosts }: DecisionInput): T =>
  hasUnreachableHosts ? { ...operation, state: "waiting", followUp: true } : { ...operation, state: "done" };
