/** Ledgers and decisions for tests that run a resource without Preflight. */
import { withRetirements } from "../../../providers/engine/ledger/change.ts";
import { type Decision, noDecision } from "../../../providers/engine/ledger/decision.ts";
import { type Ledger, emptyLedger, removalsOn } from "../../../providers/engine/ledger/ledger.ts";
import { ledgerSchema } from "../../../providers/engine/ledger/schema.ts";
import type { Inputs } from "../../../providers/engine/model/inputs.ts";
import { filterKeys } from "../../../providers/formats/collections.ts";
import type { HostAddresses } from "../../../providers/formats/facts.ts";
import { addressesOf } from "../../../providers/formats/roles.ts";

export const retiringLedger = (masters: HostAddresses): Ledger => withRetirements(emptyLedger, masters);

export const decisionToRetire = (masters: HostAddresses, more: Partial<Decision> = {}): Decision => ({
  ...noDecision,
  ledger: retiringLedger(masters),
  ...more,
});

const ledgerIn = (holder: Inputs | Decision = {}): Ledger =>
  "oldLedger" in holder ? (holder as Decision).ledger : ledgerSchema.parse(holder["ledger"] ?? emptyLedger);

/** Returns the masters whose retirements have this state, from a resource's inputs or from a decision. */
export const retirementsIn = (holder: Inputs | Decision | undefined, state = "open"): HostAddresses =>
  addressesOf(filterKeys(removalsOn(ledgerIn(holder), "master"), (_name, each) => each.state === state));
