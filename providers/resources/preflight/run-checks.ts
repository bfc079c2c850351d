/**
 * Runs all of Preflight's checks and reports the refusals together. If an address leads to the wrong host, only that is
 * reported, because other refusals would be misleading. Work done by an interrupted run never causes a refusal.
 */
import { checkEtcdHealth } from "../../actions/etcd/health.ts";
import { checkBackupSpace } from "../../checks/backups.ts";
import { checkCapacity } from "../../checks/capacity.ts";
import { checkCaHandOver } from "../../checks/certificate-authorities.ts";
import { checkCordonedMasters, checkDegradedMasters } from "../../checks/degraded-masters.ts";
import { checkReturningKeepalived } from "../../checks/dependents/addresses.ts";
import { checkDependents, checkReturningEgress } from "../../checks/dependents/check.ts";
import { refusalsOfCauses } from "../../checks/finding-refusals.ts";
import { diagnoseCluster } from "../../checks/diagnosis/diagnose.ts";
import { checkDrains, checkTerminatingPods } from "../../checks/drain.ts";
import { checkEtcdLists } from "../../checks/etcd/client-lists.ts";
import { checkEtcdRejoins, checkMembersDown } from "../../checks/etcd/joins-and-members-down.ts";
import { checkEtcdEndpoints, checkMembers, refuseNoRemainingEtcd } from "../../checks/etcd/members.ts";
import { checkAlarms, checkLastMaster, checkQuorum } from "../../checks/etcd/quorum.ts";
import { checkAbandonedWrites, refuseSeparateClusters } from "../../checks/etcd/separate-clusters.ts";
import { checkHostsFiles } from "../../checks/hosts-file/notes.ts";
import { checkInventory } from "../../checks/inventory.ts";
import { checkLeftovers, refuseOcOnLeavingMaster } from "../../checks/kubeconfigs.ts";
import { checkListChange } from "../../checks/list-of-masters/changed-list.ts";
import { refuseNameClash } from "../../checks/list-of-masters/departures.ts";
import { checkAdoption, checkNodeNames } from "../../checks/list-of-masters/new-masters.ts";
import { checkReturns } from "../../checks/list-of-masters/returning-masters.ts";
import { checkUndeclaredMasters } from "../../checks/list-of-masters/undeclared-masters.ts";
import { checkCommandPorts, checkLoadBalancers, checkLoneServers } from "../../checks/load-balancers.ts";
import { checkLeavingNodes, checkPoolsOfNodes, checkUnmanagedRouters } from "../../checks/nodes/checks.ts";
import { checkUnknownFacts } from "../../checks/not-checked.ts";
import { checkControllersLease, checkGoneHosts, checkWaitingRestarts } from "../../checks/notes.ts";
import {
  checkEdits,
  checkUndeclaredNodes,
  checkUnmarkedComments,
  checkUnreachableNodes,
} from "../../checks/other-files.ts";
import { checkChangedHosts } from "../../checks/reaching-the-hosts/changed-hosts.ts";
import { checkClocks } from "../../checks/reaching-the-hosts/clocks.ts";
import {
  checkLeavingHosts,
  checkStayingHosts,
  refuseAllUnreachable,
} from "../../checks/reaching-the-hosts/unreachable.ts";
import {
  checkReusedAddresses,
  refuseAmbiguousNodes,
  refuseMixedUpAddresses,
  refuseUnknownAddresses,
  refuseWrongAddresses,
} from "../../checks/reaching-the-hosts/wrong-addresses.ts";
import { refuseAfterRecovery } from "../../checks/recovery/later-runs.ts";
import { checkSharedBalancers } from "../../checks/shared-balancers.ts";
import { checkSickHosts } from "../../checks/sick-hosts.ts";
import { checkStaleRisks } from "../../checks/stale-risks.ts";
import { checkUndeclaredBalancers } from "../../checks/undeclared-balancers.ts";
import { hasEtcdManifest } from "../../cluster/master/facts.ts";
import { etcdPod } from "../../cluster/paths.ts";
import { onlyLeavingAs } from "../../engine/model/change-edits.ts";
import { leavingHostNames, stayingAs } from "../../engine/model/change-hosts.ts";
import { type PreflightCheck, type PreflightResult, mergeCheckResults } from "../../engine/model/check-result.ts";
import { type RetiredRoles, controlPlaneRoles, everyRole, forRoles } from "../../engine/model/nodes.ts";
import type { ResourcePlans } from "../../engine/model/resource-plans.ts";
import type { Change, KnownIdentities, World } from "../../engine/model/world.ts";
import { type HostAddresses, ifReachable } from "../../formats/facts.ts";
import { dedupeRefusals } from "../../formats/text/refusal.ts";

/** The checks, in the order of their refusals. Each sees the hosts that are retired in its roles as leaving. */
const checks: readonly (readonly [PreflightCheck, RetiredRoles])[] = [
  [checkUnknownFacts, controlPlaneRoles],
  [checkListChange, controlPlaneRoles],
  [checkStayingHosts, controlPlaneRoles],
  [checkClocks, controlPlaneRoles],
  [checkMembers, controlPlaneRoles],
  [checkUndeclaredMasters, controlPlaneRoles],
  [checkAlarms, controlPlaneRoles],
  [checkQuorum, controlPlaneRoles],
  [checkLastMaster, controlPlaneRoles],
  [checkEtcdHealth, controlPlaneRoles],
  [checkEtcdRejoins, controlPlaneRoles],
  [checkReturns, controlPlaneRoles],
  [checkReturningEgress, controlPlaneRoles],
  [checkReturningKeepalived, controlPlaneRoles],
  [checkMembersDown, controlPlaneRoles],
  [checkAdoption, controlPlaneRoles],
  [checkNodeNames, controlPlaneRoles],
  [checkLoadBalancers, controlPlaneRoles],
  [checkSharedBalancers, everyRole],
  [checkCommandPorts, controlPlaneRoles],
  [checkLoneServers, controlPlaneRoles],
  [checkLeavingHosts, controlPlaneRoles],
  [checkSickHosts, everyRole],
  [checkLeavingNodes, ["node"]],
  [checkPoolsOfNodes, everyRole],
  [checkUnmanagedRouters, ["node"]],
  [checkDrains, everyRole],
  [checkTerminatingPods, everyRole],
  [checkCapacity, everyRole],
  [checkCaHandOver, controlPlaneRoles],
  [checkInventory, everyRole],
  [checkUnreachableNodes, controlPlaneRoles],
  [checkUndeclaredNodes, everyRole],
  [checkBackupSpace, controlPlaneRoles],
  [checkEtcdEndpoints, controlPlaneRoles],
  [checkEtcdLists, controlPlaneRoles],
  [checkEdits, everyRole],
  [checkUnmarkedComments, controlPlaneRoles],
  [checkLeftovers, everyRole],
  [checkHostsFiles, everyRole],
  [checkControllersLease, controlPlaneRoles],
  [checkDegradedMasters, everyRole],
  [checkCordonedMasters, controlPlaneRoles],
  [checkReusedAddresses, everyRole],
  [checkGoneHosts, controlPlaneRoles],
  [checkWaitingRestarts, controlPlaneRoles],
];

/**
 * @param before the masters at the last `up`, or undefined on the first run for this cluster
 * @param identities the hosts' identities at the last `up`
 * @param acceptedRisks the risks that were acknowledged at the last `up`
 * @param resumedHosts the hosts whose retirement was unfinished at the last `up`
 */
export function runPreflightChecks(
  world: World,
  change: Change,
  before: HostAddresses | undefined,
  plans: ResourcePlans,
  identities: KnownIdentities = {},
  acceptedRisks: readonly string[] = [],
  resumedHosts: readonly string[] = [],
): PreflightResult {
  const unreachableRefusal = refuseAllUnreachable(world, change);
  if (unreachableRefusal !== undefined) return { refusals: [unreachableRefusal], transient: [], notes: [] };
  const recoveryRefusals = refuseAfterRecovery(world);
  if (recoveryRefusals.length > 0) return { refusals: recoveryRefusals, transient: [], notes: [] };
  const addressRefusals = refuseUnknownAddresses(world, change);
  const wrongHostRefusals = [
    // An unknown address may be a typo, so also report any problems with the other edits to the list of masters.
    ...(addressRefusals.length > 0 ? (checkListChange(world, change, before, plans, []).refusals ?? []) : []),
    ...addressRefusals,
    ...refuseNameClash(change),
    ...refuseMixedUpAddresses(world, change),
    ...refuseWrongAddresses(world, onlyLeavingAs(change, "master"), before),
    ...refuseAmbiguousNodes(world, change),
    ...refuseNoRemainingEtcd(world, change),
    ...refuseOcOnLeavingMaster(world, change, plans),
  ];
  if (wrongHostRefusals.length > 0)
    return { ...refusalsOfCauses({ refusals: wrongHostRefusals, transient: [] }, []), notes: [] };
  const splitRefusals = refuseSeparateClusters(world, change);
  if (splitRefusals.length > 0) return { refusals: splitRefusals, transient: [], notes: [] };
  const lastUp = { identities, before, acknowledgedRisks: acceptedRisks };
  const findings = runCheck("diagnoseCluster", () =>
    diagnoseCluster({ world, change: forRoles(controlPlaneRoles, change) }),
  );
  const mergedResult = mergeCheckResults([
    ...checks.map(([check, roles]) =>
      runCheck(check.name, () => check(world, forRoles(roles, change), before, plans, findings, resumedHosts)),
    ),
    runCheck("checkDependents", () => checkDependents(world, forRoles(everyRole, change), resumedHosts)),
    runCheck("checkAbandonedWrites", () => checkAbandonedWrites(world, change, resumedHosts)),
    runCheck("sameHosts", () => checkChangedHosts(world, forRoles(controlPlaneRoles, change), lastUp)),
    runCheck("checkStaleRisks", () => checkStaleRisks({ world, change }, identities)),
    runCheck("checkUndeclaredBalancers", () =>
      checkUndeclaredBalancers(world, forRoles(controlPlaneRoles, change), identities, resumedHosts),
    ),
  ]);
  const { refusals, transient } = refusalsOfCauses(
    { refusals: dedupeRefusals(mergedResult.refusals), transient: dedupeRefusals(mergedResult.transient) },
    findings,
  );
  const isTemporary = isElectingLeader(world, change);
  return {
    ...mergedResult,
    refusals: isTemporary ? [] : refusals,
    transient: isTemporary ? [...refusals, ...transient] : transient,
    notes: [...new Set(mergedResult.notes)],
  };
}

/** A killed run may have just stopped the etcd leader. Until a new one is elected, any refusal may be temporary. */
const isElectingLeader = ({ hosts }: World, change: Change): boolean =>
  leavingHostNames(change).some((name) => {
    const facts = ifReachable(hosts[name]);
    // A master may have a disabled etcd service beside its static pod, because etcdctl comes in the same package.
    if (facts && hasEtcdManifest(facts)) return facts.disabledPods.includes(etcdPod.manifest);
    return facts?.etcdService?.enabled === false;
  }) && Object.keys(stayingAs(change, "etcd")).some((name) => ifReachable(hosts[name])?.etcd?.healthy === false);

/** @throws Error if the check crashes, because the change is then not known to be safe */
function runCheck<T>(name: string, check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw new Error(
      `The Preflight check "${name}" crashed, so nothing was changed. This is a bug in openshift-masters. Please report it.`,
      { cause: error },
    );
  }
}
