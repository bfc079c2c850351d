/** What Preflight decides for a run, and what its parts decide from. */
import type { Refusal } from "../../formats/text/refusal.ts";
import type { PreflightResult } from "../model/check-result.ts";
import type { Change, RemainingReference, World } from "../model/world.ts";
import { type Ledger, type Operation, type OperationRole, emptyLedger } from "./ledger.ts";

export interface DecisionFacts {
  readonly world: World;
  /** The change for which the world was collected: see `preflight/collect.ts`. */
  readonly survey: Change;
  /** The transcript shows that the last `up` did not reach its end. Only read for inherited operations. */
  readonly wasInterrupted: boolean;
}

export interface Decision {
  /** With the operations of this run. */
  readonly ledger: Ledger;
  /** As the last `up` stored it. */
  readonly stored: Ledger;
  /** The risks that were acknowledged at the last `up`. */
  readonly acknowledged: readonly string[];
  readonly refusals: readonly Refusal[];
  /** Inherited operations that may be unfinished. If the change is refused, these may be the cause. */
  readonly unclear: readonly Refusal[];
  readonly remarks: Partial<Pick<PreflightResult, "notes" | "left">>;
  /** The leaving masters that the cluster no longer knows, with the places that still list them as masters. */
  readonly named: Readonly<Record<string, readonly RemainingReference[]>>;
  /** Masters that are not touched any more: name → why. */
  readonly over: Readonly<Record<string, string>>;
  /** The leaving nodes that still have their Nodes. */
  readonly presentNodes: readonly string[];
  /** An earlier `up` has recorded who the nodes are. */
  readonly knewNodes: boolean;
  /** Unreachable nodes, or hosts whose members are down, may still have to be edited. */
  readonly hasSilentHosts: boolean;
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
  hasSilentHosts: false,
};

/** What the decision about each kind of operation starts from. */
export interface DecisionInput {
  readonly ledger: Ledger;
  readonly world: World;
  /** The declared hosts. Returning masters are set apart once they are decided. */
  readonly change: Change;
  /** The stack has no state: the cluster is being adopted. */
  readonly isFirstRun: boolean;
  /** @see Decision.hasSilentHosts */
  readonly hasSilentHosts: boolean;
  /** An id that no operation had before. */
  readonly newId: (role: OperationRole, name: string) => string;
}

/** The operation once nothing is due for it. A host that does not answer may still need an edit. */
export const settleOperation = <T extends Operation>(operation: T, { hasSilentHosts }: DecisionInput): T =>
  hasSilentHosts ? { ...operation, state: "waiting", followUp: true } : { ...operation, state: "done" };
