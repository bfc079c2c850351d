/** Runs first, and reports all reasons to refuse the change at once. It changes a host only in a preliminary run. */
import { collectFitnessForSteps } from "../../actions/fitness/collect.ts";
import { withSavedEgress } from "../../actions/remembered-egress.ts";
import { withCredentialPaths } from "../../checks/credential-paths.ts";
import { resumedRetirements, withRecordedDependents } from "../../checks/dependents/check.ts";
import { withDeviations } from "../../checks/deviations.ts";
import { formerMemberNotes } from "../../checks/etcd/former-members.ts";
import { findMemberStart, withManualStops } from "../../checks/etcd/lost-quorum.ts";
import { identitiesToKeep } from "../../checks/host-identities.ts";
import { refuseUnsafeMove, withAdditionChecks } from "../../checks/list-of-masters/additions.ts";
import { refuseInvalidReturn } from "../../checks/list-of-masters/changed-list.ts";
import { findEarlyReversal } from "../../checks/list-of-masters/early-reversals.ts";
import { refuseFreshMachines } from "../../checks/list-of-masters/new-machines.ts";
import { refuseWrongReturnHost } from "../../checks/list-of-masters/returning-masters.ts";
import { refuseAfterRecovery } from "../../checks/recovery/later-runs.ts";
import { findStaleRisks } from "../../checks/stale-risks.ts";
import { closeFinishedOperations } from "../../engine/ledger/finished-operations.ts";
import { declaredHostsIn, fieldByHost, withField } from "../../engine/ledger/ledger.ts";
import type { ResourceDefinition, RunDecider } from "../../engine/lifecycle/resource-definition.ts";
import { mergeCheckResults } from "../../engine/model/check-result.ts";
import { everyRole, forRoles } from "../../engine/model/nodes.ts";
import { afterAddition } from "../../engine/model/resource-plans.ts";
import { filterKeys } from "../../formats/collections.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { addressesOf } from "../../formats/roles.ts";
import { mastersWithoutEtcd } from "../../formats/settings.ts";
import { undefinedIfRefused, withStaleRisks } from "../../formats/text/refusal.ts";
import { collectDecisionFacts } from "./collect.ts";
import { decide } from "./decide.ts";
import { runPreflightChecks } from "./run-checks.ts";

export interface PreflightInputs {
  readonly acknowledge: readonly string[];
  readonly etcdHosts?: HostAddresses;
  readonly withoutEtcd?: readonly string[];
}

export const preflight = {
  type: "Preflight",
  name: "preflight",
  inputs: ({ acknowledge, etcd, masters }) => ({
    acknowledge,
    // Empty inputs are omitted, so that they cause no diff against a state that an older release stored.
    ...filterKeys(
      { etcdHosts: addressesOf(etcd.hosts), withoutEtcd: mastersWithoutEtcd({ masters }) },
      (_key, value) => Object.keys(value).length > 0,
    ),
  }),
  list: "masters",
  roles: everyRole,
  precedesAdoption: true,
  updateOn: ["acknowledge", "etcdHosts", "withoutEtcd"],
  extraFacts: [
    "budgets",
    "room",
    "storage",
    "egress",
    "sdn",
    "leftovers",
    "hostsCleanup",
    "hostsRestore",
    "survey",
    "ansible",
    "git",
    "returnFacts",
    "addition",
    "profiles",
    "siteFiles",
    "fitness",
    "examined",
  ],
  plan: () => [],
  decide: async (session, oldInputs, oldLedger) => {
    const isFirstRun = !("masters" in oldInputs);
    const acknowledged = oldInputs.acknowledge ?? [];
    const context = { run: session.set, isFirstRun, acknowledged, plans: session.chain.plans };
    return decide(oldLedger, await collectDecisionFacts(session, oldLedger, isFirstRun), context);
  },
  findPreliminary: (world, change, decision, plans) =>
    refuseAfterRecovery(world).length > 0
      ? undefined
      : (findMemberStart(world, change, decision.oldLedger) ?? findEarlyReversal(world, change, decision, plans)),
  checkPreliminary: async (session, { plan, check }, { world, change }) => {
    const steps = undefinedIfRefused(() => plan(world, change)) ?? [];
    const fitness = await collectFitnessForSteps(session.chain, session, { world, change }, steps);
    return mergeCheckResults([check({ ...world, ...fitness }, change)]);
  },
  checkChange: (world, change, before, { ledger, oldLedger, acknowledged, migrationRefusals }, plans) => {
    const redeclareRefusals = refuseInvalidReturn(world, change, before, oldLedger);
    const earlyRefusals = [
      redeclareRefusals,
      refuseUnsafeMove(world, change),
      [...refuseWrongReturnHost(world, change), ...refuseFreshMachines(world, change, before)],
    ].find(({ length }) => length > 0);
    const identities = fieldByHost(ledger, "identity");
    const stale = findStaleRisks({ world, change }, identities);
    if (earlyRefusals) return { refusals: withStaleRisks(earlyRefusals, stale), transient: [], notes: [] };
    const resumedHosts = resumedRetirements(closeFinishedOperations(oldLedger, world, change));
    const later = afterAddition({ world, change }, plans);
    const general = runPreflightChecks(
      later.world,
      later.change,
      before,
      plans,
      identities,
      acknowledged,
      resumedHosts,
    );
    const result = withAdditionChecks(general, { world, change }, plans);
    if (result.refusals.length + result.transient.length === 0) return result;
    const refusals = withStaleRisks([...migrationRefusals, ...result.refusals], stale);
    return { ...result, refusals, transient: withStaleRisks(result.transient, stale) };
  },
  recordObserved: (world, change, { ledger, oldLedger, acknowledged: acknowledgedRisks }) => {
    const masters = declaredHostsIn(oldLedger, "master");
    const before = Object.keys(masters).length === 0 ? undefined : masters;
    const identities = identitiesToKeep(world, change, {
      identities: fieldByHost(ledger, "identity"),
      before,
      acknowledgedRisks,
    });
    const withStops = withManualStops(
      withCredentialPaths(withField(ledger, "identity", identities), world),
      oldLedger,
      world,
      change,
    );
    const updatedLedger = withDeviations(withSavedEgress(withStops, world, change), oldLedger, world, change);
    return withRecordedDependents(updatedLedger, world, forRoles(everyRole, change), resumedRetirements(oldLedger));
  },
  notes: formerMemberNotes,
} satisfies ResourceDefinition<PreflightInputs> & RunDecider<PreflightInputs>;
