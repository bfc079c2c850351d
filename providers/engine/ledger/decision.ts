/** Preflight's decision about the operations of a run, and the inputs to that decision. */
import type { Refusal } from "../../formats/text/refusal.ts";
import type { PreflightResult } from "../model/check-result.ts";
import type { Change, RemainingReference, World } from "../model/world.ts";
import { type Ledger, type Operation, type OperationRole, emptyLedger } from "./ledger.ts";

export interface DecisionFacts {
  readonly world: World;
  /** The change for which the facts were collected: see `preflight/collect.ts`. */
  readonly survey: Change;
  /** True if the transcript shows that the last `up` did not finish. Only used for inherited operations. */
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
  /** Refusals about inherited operations that may be unfinished, which may explain why a change is refused. */
  readonly unclear: readonly Refusal[];
  readonly remarks: Partial<Pick<PreflightResult, "notes" | "left">>;
  /** Leaving masters that are no longer in the cluster, with the places that still list them as masters. */
  readonly named: Readonly<Record<string, readonly RemainingReference[]>>;
  /** Retired masters that this program no longer touches, as a map from name to reason. */
  readonly over: Readonly<Record<string, string>>;
  /** The leaving nodes whose Node objects still exist. */
  readonly presentNodes: readonly string[];
  /** True if an earlier `up` has recorded the identities of the nodes. */
  readonly knewNodes: boolean;
  /** True if unreachable nodes, or hosts whose etcd members are down, may still need an edit. */
  readonly hasUnreachableHosts: boolean;
}

export const noDecision: Decision = {
  ledger: emptyLedger,
  stored: emptyLedger,
  acknowledged: [],
  refusals: [],
  unclear: [],
  remarks: {},
  named: {},
  over: {},
  presentNodes: [],
  knewNodes: true,
  hasUnreachableHosts: false,
};

/** The input to the decision about each kind of operation. */
export interface DecisionInput {
  readonly ledger: Ledger;
  readonly world: World;
  /** The declared hosts. Returning masters are only marked as such once their return is decided. */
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
