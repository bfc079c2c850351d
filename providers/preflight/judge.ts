/**
 * May the change be done? Everything is asked before anything is touched, and every refusal is told at once.
 * - always refused: a survivor that cannot be reached, is not ready or not a healthy member; an unknown or unstarted member; an alarm;
 *   several versions of etcd, differing data, a member that stays and is far behind or whose certificates end within a week; a load
 *   balancer or inventory that is not understood; masters added and removed at once; a certificate authority that can
 *   neither be handed over nor taken from an archive; clocks that are a minute apart; too little room for the backups;
 *   a manifest of etcd that leads to another host; a budget that would block the drain
 * - refused at adoption: a master that nobody declares, unless its retirement has begun
 * - told alone, since all else would be another host's: who leaves is somebody else by now (`departures.ts`), or answers for another host
 * - refused unless acknowledged by name: another machine or member than before of a host that stays, fewer than three masters, an even number, a leaving host that is gone, bare pods, local data, storage that runs on a leaving host, a pool of one server
 * Work that an interrupted run has already done is no reason to refuse.
 */
import { type Judgement, type PreflightCheck, hostNamesIn } from "../change/judgement.ts";
import type { Change, World } from "../change/world.ts";
import { etcdHealth } from "../etcd-membership/health.ts";
import { type HostAddresses, isReachable } from "../openshift/host/facts.ts";
import { withRole } from "../openshift/host/roles.ts";
import { withoutDoubles } from "../text/refusal.ts";
import { checkBackupRoom } from "./backups-and-room.ts";
import { checkAuthorities } from "./certificate-authorities.ts";
import { checkDrains, checkNodeServices, checkStoredVolumes } from "./drain.ts";
import { checkEtcdEndpoints, checkMembers, refuseEtcdElsewhere } from "./etcd/members.ts";
import { checkQuorum } from "./etcd/quorum.ts";
import type { RememberedHosts } from "./host-identities.ts";
import { checkInventory } from "./inventory.ts";
import { checkAdoption, checkNodeNames } from "./list-of-masters/adoption.ts";
import { checkListChange } from "./list-of-masters/changed-list.ts";
import { refuseTakenFromDeclared } from "./list-of-masters/departures.ts";
import { checkUndeclaredMasters } from "./list-of-masters/undeclared-masters.ts";
import { checkCommandPorts, checkLoadBalancers, checkLoneServers } from "./load-balancers.ts";
import { checkControllersLease, checkGoneHosts, checkWaitingRestarts } from "./notes.ts";
import { checkEdits, checkNodes } from "./other-files.ts";
import { checkChangedHosts, checkEarlyAcceptance } from "./reaching-the-hosts/changed-hosts.ts";
import { checkClocks } from "./reaching-the-hosts/clocks.ts";
import { checkLeavingHosts, checkStayingHosts, refuseCommonSilence } from "./reaching-the-hosts/unreachable.ts";
import {
  refuseAmbiguousNodes,
  refuseMixedUpAddresses,
  refuseUnknownAddresses,
  refuseWrongAddresses,
} from "./reaching-the-hosts/wrong-addresses.ts";
import { checkLeftovers, refuseAskingInVain } from "./who-still-asks-a-leaving-master.ts";

/**
 * @param before the masters of the last `up`; undefined when the cluster is adopted
 * @param known who the hosts were then
 * @param acknowledged which risks were
 */
export function judgeChange(
  world: World,
  change: Change,
  before: HostAddresses | undefined,
  known: RememberedHosts = {},
  acknowledged: readonly string[] = [],
): Judgement {
  const cause = refuseCommonSilence(world, change);
  if (cause !== undefined) return { refusals: [cause], passing: [], notes: [] };
  const unknown = refuseUnknownAddresses(world, change);
  const wrong = [
    // beside a slip in a line, what else was changed in the list
    ...(unknown.length > 0 ? (checkListChange(world, change, before).refusals ?? []) : []),
    ...unknown,
    ...refuseTakenFromDeclared(change),
    ...refuseMixedUpAddresses(world, change),
    ...refuseWrongAddresses(world, change, before),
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
    checkAdoption,
    checkNodeNames,
    checkLoadBalancers,
    checkCommandPorts,
    checkLoneServers,
    checkLeavingHosts,
    checkNodeServices,
    checkDrains,
    checkStoredVolumes,
    checkAuthorities,
    checkInventory,
    checkNodes,
    checkBackupRoom,
    checkEtcdEndpoints,
    checkEdits,
    checkLeftovers,
    checkControllersLease,
    checkGoneHosts,
    checkWaitingRestarts,
    checkEarlyAcceptance,
  ];
  const found = checks.map((check) => runCheck(check.name, () => check(world, change, before)));
  found.push(runCheck("sameHosts", () => checkChangedHosts(world, change, { known, before, acknowledged })));
  const refusals = withoutDoubles(found.flatMap((one) => one.refusals ?? []));
  const passing = withoutDoubles(found.flatMap((one) => one.passing ?? []));
  const isPassing = isElectingLeader(world, change);
  return {
    refusals: isPassing ? [] : refusals,
    passing: isPassing ? [...refusals, ...passing] : passing,
    notes: [...new Set(found.flatMap((one) => one.notes ?? []))],
    routine: found.flatMap((one) => one.routine ?? []),
    left: found.flatMap((one) => one.left ?? []),
  };
}

/**
 * A run that was killed may have switched off the leaving leader of etcd a moment ago. Until another one is elected the members commit nothing and the APIs are not ready:
 * whatever is seen then may follow from that.
 */
const isElectingLeader = (world: World, { stays, leaves }: Change): boolean =>
  hostNamesIn(leaves).some((name) => {
    const facts = world.hosts[name];
    return isReachable(facts) && facts.disabledPods.includes("etcd.yaml");
  }) &&
  hostNamesIn(withRole(stays, "master")).some((name) => {
    const facts = world.hosts[name];
    return isReachable(facts) && facts.etcd?.healthy === false;
  });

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
