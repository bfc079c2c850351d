/** Decides which hosts leave, return or join in this run, from the stored state, the configuration and the facts. */
import { decideEtcdOperations } from "../../checks/etcd/member-changes.ts";
import { clearReplacedIdentities } from "../../checks/host-identities.ts";
import { withNamesOfNewMasters } from "../../checks/list-of-masters/additions.ts";
import { decideAdoptions } from "../../checks/list-of-masters/adoptions.ts";
import { decideRetirements, refuseOutdatedState } from "../../checks/list-of-masters/departures.ts";
import { refuseForeignState } from "../../checks/list-of-masters/foreign-state.ts";
import { decideReturns, decideUnfinishedReturns } from "../../checks/list-of-masters/returns.ts";
import { decideNodes } from "../../checks/nodes/departures.ts";
import { refuseAfterRecovery, refuseLostControlPlane, withRecoveredMembers } from "../../checks/recovery/later-runs.ts";
import { combineOperations } from "../../checks/shared-runs.ts";
import { changeOf, withoutOpenOperations } from "../../engine/ledger/change.ts";
import type { Decision, DecisionFacts, DecisionInput } from "../../engine/ledger/decision.ts";
import { closeFinishedOperations } from "../../engine/ledger/finished-operations.ts";
import {
  type Ledger,
  type OperationRole,
  fieldByHost,
  isRemoval,
  operationsOn,
  withDeclaredHosts,
  withField,
  withOperations,
} from "../../engine/ledger/ledger.ts";
import { withSharedBalancers } from "../../engine/ledger/shared-balancers.ts";
import { refuseUnconfirmedOperations, resumeLegacyOperations } from "../../engine/ledger/unconfirmed.ts";
import { withHostNames } from "../../engine/model/change-edits.ts";
import { aliasesByHost, membersDown } from "../../engine/model/change-hosts.ts";
import { withObservedNames } from "../../engine/model/host-names.ts";
import { usesFlannel } from "../../engine/model/planner.ts";
import type { ResourcePlans } from "../../engine/model/resource-plans.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { filterKeys } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import { addressesOf } from "../../formats/roles.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";

export interface DecisionContext {
  /** The id of this run, which includes its date. */
  readonly run: string;
  readonly isFirstRun: boolean;
  readonly plans: ResourcePlans;
  /** The risks that were acknowledged at the last `up`. */
  readonly acknowledged: readonly string[];
}

/** Checks whether any flannel node or etcd member is down. Its files must then be edited by a later run. */
const hasUnreachableHosts = (world: World, change: Change): boolean =>
  membersDown(change).length > 0 ||
  (Object.values(world.nodes).some((facts) => !isReachable(facts)) && usesFlannel(world));

export function decide(oldLedger: Ledger, facts: DecisionFacts, context: DecisionContext): Decision {
  const { world, provisionalChange } = facts;
  const { settings } = provisionalChange;
  const newId = (role: OperationRole, name: string): string =>
    `${context.run}-${sha256Hex(`${role} ${name}`).slice(0, 8)}`;
  const updatedLedger = resumeLegacyOperations(
    closeFinishedOperations(withRecoveredMembers(oldLedger, world, provisionalChange), world, provisionalChange),
    facts,
    newId,
  );
  const closedLedger = withoutOpenOperations(updatedLedger);
  const names = { ...fieldByHost(updatedLedger, "names"), ...aliasesByHost(provisionalChange) };
  /** Returns a Change with the configured hosts, and with the masters that the given state lists as returning. */
  const changeFromConfig = (sourceLedger: Ledger): Change =>
    withObservedNames(world, withHostNames(changeOf(sourceLedger, settings), names));
  const initialInput: DecisionInput = {
    ledger: updatedLedger,
    world,
    change: changeFromConfig(closedLedger),
    isFirstRun: context.isFirstRun,
    plans: context.plans,
    hasUnreachableHosts: hasUnreachableHosts(world, provisionalChange),
    newId,
  };

  // Decide first which masters return, because all other decisions depend on which masters remain.
  const returns = decideReturns(initialInput);
  const openReturns = filterKeys(returns, (_name, { state }) => state === "open");
  const change = changeFromConfig(
    withOperations(closedLedger, "master", { ...operationsOn(closedLedger, "master"), ...openReturns }),
  );
  const input = { ...initialInput, change };
  const retirements = decideRetirements(input, provisionalChange);
  const unfinishedReturns = decideUnfinishedReturns(input, returns);
  const adoptions = decideAdoptions(input, { ...returns, ...unfinishedReturns });
  const masterOperations = { ...retirements.operations, ...returns, ...unfinishedReturns, ...adoptions };
  // A master can be deleted from the configuration without being retired, and may then still have an etcd member.
  const retiringMasters = filterKeys(retirements.candidates, (name) => isRemoval(masterOperations[name]));
  const etcdOperations = decideEtcdOperations(input, masterOperations, retiringMasters);
  const nodeDecision = decideNodes(input);

  let ledger = withOperations(withOperations(updatedLedger, "master", masterOperations), "etcd", etcdOperations);
  ledger = withField(withOperations(ledger, "node", nodeDecision.operations), "node", nodeDecision.bindings);
  ledger = withField(ledger, "identity", clearReplacedIdentities(updatedLedger, ledger, world, change));
  ledger = withDeclaredHosts(ledger, addressesOf(settings.masters), addressesOf(settings.etcd.hosts));
  ledger = withNamesOfNewMasters(withSharedBalancers(ledger, settings, context.isFirstRun), world, change);
  const combinedPlan = combineOperations(ledger, input, nodeDecision.presentNodes);
  const resumeRefusals = refuseUnconfirmedOperations(combinedPlan.ledger);
  const foreign = refuseForeignState(updatedLedger, initialInput);
  const wrongHostRefusals = foreign ? [foreign] : [...retirements.refusals, ...nodeDecision.refusals];
  const outdated = refuseOutdatedState(retirements, nodeDecision.deletedNodes, input);
  const refusals = wrongHostRefusals.length > 0 ? wrongHostRefusals : outdated;
  return {
    ledger: combinedPlan.ledger,
    oldLedger,
    acknowledged: context.acknowledged,
    refusals:
      [refuseAfterRecovery(world), refuseLostControlPlane(world, settings), refusals].find(
        ({ length }) => length > 0,
      ) ?? combinedPlan.refusals,
    migrationRefusals: resumeRefusals,
    remarks: {
      notes: [...resumeRefusals.map(({ message }) => message), ...nodeDecision.notes],
      left: [...combinedPlan.manualSteps, ...nodeDecision.manualSteps],
    },
    staleListings: retirements.staleReferences,
    ignoredMasters: retirements.skipReasons,
    presentNodes: nodeDecision.presentNodes,
    hadNodeRecords: Object.keys(fieldByHost(oldLedger, "node")).length > 0,
    hasUnreachableHosts: initialInput.hasUnreachableHosts,
  };
}
