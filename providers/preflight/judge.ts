/**
 * May the change be done? Every check runs before anything is touched, and all refusals are reported at once. The
 * checks lie in files named after the sections of docs/refusals.md. A host that is not the one meant is reported alone,
 * since any other refusal would be about the wrong host. Work that an interrupted run has done is never a reason.
 */
import { type Judgement, type PreflightCheck, joinJudgements } from "../change/judgement.ts";
import { withLeavingNodes } from "../change/nodes.ts";
import type { Change, RememberedHosts, World } from "../change/world.ts";
import { etcdHealth } from "../etcd-membership/health.ts";
import { checkHostsFiles } from "../hosts-file/remarks.ts";
import { onlyLeavingAs } from "../openshift/host/change-edits.ts";
import { leavingHostNames, stayingAs } from "../openshift/host/change-hosts.ts";
import { type HostAddresses, ifReachable } from "../openshift/host/facts.ts";
import { withoutDoubles } from "../text/refusal.ts";
import { checkBackupRoom } from "./backups-and-room.ts";
import { checkAuthorities } from "./certificate-authorities.ts";
import { checkCordonedMasters, checkDegradedMasters } from "./degraded-masters.ts";
import { checkDependents, checkReturningEgress } from "./dependents.ts";
import { checkDrains, checkNodeServices } from "./drain.ts";
import { checkJoins, checkMembersDown } from "./etcd/joins-and-members-down.ts";
import { checkEtcdEndpoints, checkMembers, refuseEtcdElsewhere } from "./etcd/members.ts";
import { checkQuorum } from "./etcd/quorum.ts";
import { checkInventory } from "./inventory.ts";
import { checkListChange } from "./list-of-masters/changed-list.ts";
import { refuseTakenFromDeclared } from "./list-of-masters/departures.ts";
import { checkAdoption, checkNodeNames } from "./list-of-masters/adopt-declared-masters.ts";
import { checkReturns } from "./list-of-masters/returning-masters.ts";
import { checkUndeclaredMasters } from "./list-of-masters/undeclared-masters.ts";
import { checkCommandPorts, checkLoadBalancers, checkLoneServers } from "./load-balancers.ts";
import { checkLeavingNodes, checkPoolsOfNodes, checkRoutersElsewhere } from "./nodes/checks.ts";
import { checkControllersLease, checkGoneHosts, checkWaitingRestarts } from "./notes.ts";
import { checkEdits, checkNodes, checkUndeclaredNodes, checkUnmarkedNotes } from "./other-files.ts";
import { checkChangedHosts, checkEarlyAcceptance } from "./reaching-the-hosts/changed-hosts.ts";
import { checkClocks } from "./reaching-the-hosts/clocks.ts";
import { checkLeavingHosts, checkStayingHosts, refuseCommonSilence } from "./reaching-the-hosts/unreachable.ts";
import {
  refuseAmbiguousNodes,
  refuseMixedUpAddresses,
  refuseUnknownAddresses,
  refuseWrongAddresses,
} from "./reaching-the-hosts/wrong-addresses.ts";
import { checkRoom } from "./room.ts";
import { checkLeftovers, refuseAskingInVain } from "./who-still-asks-a-leaving-master.ts";

/** These have the leaving nodes among the hosts that leave. */
const checksOfNodesToo = new Set([
  checkPoolsOfNodes,
  checkDrains,
  checkRoom,
  checkInventory,
  checkUndeclaredNodes,
  checkLeftovers,
  checkHostsFiles,
]);

/**
 * @param before the masters of the last `up`; undefined when the cluster is adopted
 * @param known the hosts' identities at that time
 * @param acknowledged the risks that were acknowledged at that time
 * @param resumed the hosts whose retirement was unfinished at that time
 */
export function judgeChange(
  world: World,
  change: Change,
  before: HostAddresses | undefined,
  known: RememberedHosts = {},
  acknowledged: readonly string[] = [],
  resumed: readonly string[] = [],
): Judgement {
  const cause = refuseCommonSilence(world, change);
  if (cause !== undefined) return { refusals: [cause], passing: [], notes: [] };
  const unknown = refuseUnknownAddresses(world, change);
  const wrong = [
    // a mistyped address is reported together with the other changes of the list
    ...(unknown.length > 0 ? (checkListChange(world, change, before).refusals ?? []) : []),
    ...unknown,
    ...refuseTakenFromDeclared(change),
    ...refuseMixedUpAddresses(world, change),
    ...refuseWrongAddresses(world, onlyLeavingAs(change, "master"), before),
    ...refuseAmbiguousNodes(world, change),
    ...refuseEtcdElsewhere(world, change),
    ...refuseAskingInVain(world, change),
  ];
  if (wrong.length > 0) return { refusals: wrong, passing: [], notes: [] };
  const checks: PreflightCheck[] = [
    checkListChange,
    checkStayingHosts,
    checkClocks,
    checkMembers,
    checkUndeclaredMasters,
    checkQuorum,
    etcdHealth,
    checkJoins,
    checkReturns,
    checkReturningEgress,
    checkMembersDown,
    checkAdoption,
    checkNodeNames,
    checkLoadBalancers,
    checkCommandPorts,
    checkLoneServers,
    checkLeavingHosts,
    checkNodeServices,
    checkLeavingNodes,
    checkPoolsOfNodes,
    checkRoutersElsewhere,
    checkDrains,
    checkRoom,
    checkAuthorities,
    checkInventory,
    checkNodes,
    checkUndeclaredNodes,
    checkBackupRoom,
    checkEtcdEndpoints,
    checkEdits,
    checkUnmarkedNotes,
    checkLeftovers,
    checkHostsFiles,
    checkControllersLease,
    checkDegradedMasters,
    checkCordonedMasters,
    checkGoneHosts,
    checkWaitingRestarts,
    checkEarlyAcceptance,
  ];
  const results = checks.map((check) =>
    runCheck(check.name, () => check(world, checksOfNodesToo.has(check) ? withLeavingNodes(change) : change, before)),
  );
  results.push(runCheck("checkDependents", () => checkDependents(world, withLeavingNodes(change), resumed)));
  results.push(runCheck("sameHosts", () => checkChangedHosts(world, change, { known, before, acknowledged })));
  const all = joinJudgements(results);
  const [refusals, passing] = [withoutDoubles(all.refusals), withoutDoubles(all.passing)];
  const isPassing = isElectingLeader(world, change);
  return {
    ...all,
    refusals: isPassing ? [] : refusals,
    passing: isPassing ? [...refusals, ...passing] : passing,
    notes: [...new Set(all.notes)],
  };
}

/** A killed run may just have stopped etcd's leader. Until another is elected, any refusal may be due to that. */
const isElectingLeader = ({ hosts }: World, change: Change): boolean =>
  leavingHostNames(change).some((name) => {
    const facts = ifReachable(hosts[name]);
    return facts?.disabledPods.includes("etcd.yaml") === true || facts?.etcdService?.enabled === false;
  }) && Object.keys(stayingAs(change, "etcd")).some((name) => ifReachable(hosts[name])?.etcd?.healthy === false);

/** @throws Error when a check cannot come to an end: then nothing is known, and nothing may be done */
function runCheck(name: string, check: () => Partial<Judgement>): Partial<Judgement> {
  try {
    return check();
  } catch (error) {
    throw new Error(
      `Preflight's check "${name}" failed, so nothing is done (a fault of this program: please report it)`,
      {
        cause: error,
      },
    );
  }
}
