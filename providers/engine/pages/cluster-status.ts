/** Formats a one-line status of the masters and etcd, now and after the change. */
import { type ObservedMember, quorumState } from "../../cluster/etcd/quorum.ts";
import { ifReachable } from "../../formats/facts.ts";
import { withRole } from "../../formats/roles.ts";
import {
  adoptedMasters,
  allWithRole,
  hasOperation,
  isLeaving,
  leavesAs,
  newMasters,
  rejoiningMasters,
  returningHosts,
  stayingMasters,
} from "../model/change-hosts.ts";
import { cordonedMasters, findMasterFaults } from "../model/health/health.ts";
import { workingBalancers } from "../model/health/pools.ts";
import { currentEtcdMembers } from "../model/members.ts";
import { isLeavingNode } from "../model/nodes.ts";
import type { Change, World } from "../model/world.ts";
import { pluralize, shortNames } from "./layout.ts";

/** Describes the change's effect, e.g. `masters: 4 → 3 · etcd members: 4 (4 healthy) → 3 · etcd tolerates …`. */
export function describeStatusAfter(world: World, change: Change, leavingNames: readonly string[]): string {
  if (!hasOperation(change, "nodeRemoval")) return describeControlPlane(world, change, leavingNames);
  const { nodeCount, retiredCount } = countNodes(world, change);
  const isUnchanged =
    [leavingNames, rejoiningMasters(change), adoptedMasters(change), Object.keys(returningHosts(change))].flat()
      .length === 0;
  const masters = isUnchanged ? "masters and etcd: unchanged" : describeControlPlane(world, change, leavingNames);
  return `nodes: ${retiredCount > 0 ? `${nodeCount} → ` : ""}${nodeCount - retiredCount} · ${masters}`;
}

/** Counts the Nodes that are not masters, and how many of them this change retires. */
export function countNodes(world: World, change: Change): { nodeCount: number; retiredCount: number } {
  const masters = { ...allWithRole(change, "master"), ...returningHosts(change) };
  const remainingNodes = (ifReachable(world.cluster)?.nodes ?? []).filter(
    ({ name, master }) => master !== true && !Object.hasOwn(masters, name),
  );
  return {
    nodeCount: remainingNodes.length,
    retiredCount: remainingNodes.filter(({ name }) => isLeavingNode(name, change)).length,
  };
}

function describeControlPlane(world: World, change: Change, leavingNames: readonly string[]): string {
  const joiningMembers = [...rejoiningMasters(change), ...Object.keys(withRole(returningHosts(change), "etcd"))];
  const returningCount = Object.keys(returningHosts(change)).length;
  const added = newMasters(change);
  if (leavingNames.length + joiningMembers.length + returningCount + added.length === 0)
    return describeCurrentStatus(world, change);
  const stayingCount = stayingMasters(change).length;
  const etcd = currentEtcdMembers(world, change);
  const retiringCount = leavingNames.filter((name) => leavesAs(name, change, "master")).length;
  // The facts already count a new master.
  const peak = stayingCount + retiringCount;
  const counts = [
    peak - added.length,
    ...(added.length > 0 && retiringCount > 0 ? [peak] : []),
    stayingCount + returningCount,
  ];
  const masters = `masters: ${retiringCount + returningCount + added.length === 0 ? `${stayingCount} (unchanged)` : counts.join(" → ")}`;
  if (etcd === undefined) return masters;
  const membersAfter = [
    ...etcd.filter(({ name }) => !isLeaving(name, change) && !joiningMembers.includes(name)),
    ...joiningMembers.map(() => ({ started: true, healthy: true, learner: false })),
  ];
  // The fault tolerance counts only healthy members, because an unhealthy member has already failed.
  const toleranceOf = (members: Parameters<typeof quorumState>[0]): number =>
    Math.max(0, quorumState(members).tolerance);
  // Once the old master's member is removed, the new one has taken its place.
  const isOldRemoved = retiringCount > 0 && !etcd.some(({ name }) => isLeaving(name, change));
  const before = etcd.filter(({ name }) => isOldRemoved || !added.includes(name));
  const viaPeak = before.length < etcd.length && membersAfter.length < etcd.length ? `${etcd.length} → ` : "";
  return [
    masters,
    `etcd members: ${before.length} (${countHealthy(before)} healthy) → ${viaPeak}${membersAfter.length}`,
    describeToleranceChange(toleranceOf(before), toleranceOf(membersAfter)),
  ].join(" · ");
}

function describeToleranceChange(before: number, after: number): string {
  const failures = after === 0 ? "no failure" : pluralize(after, "failure");
  return before === after ? `etcd tolerates ${failures}, as before` : `etcd will tolerate ${failures} (now: ${before})`;
}

/** @param rows the masters in a table, which the counts must agree with */
export function describeCurrentStatus(world: World, change: Change, rows?: readonly { healthy: boolean }[]): string {
  const etcd = currentEtcdMembers(world, change);
  const masters = stayingMasters(change);
  // A load balancer that is down is counted on its own, because the masters may all be serving.
  const balancers = workingBalancers(world);
  const degraded = new Set(findMasterFaults({ ...world, balancers }, change).map(({ host }) => host));
  const degradedCount = rows?.filter(({ healthy }) => !healthy).length ?? degraded.size;
  const cordonedNames = cordonedMasters(world, change);
  const cordonedText = cordonedNames.length === masters.length ? "all" : shortNames(cordonedNames, masters).join(", ");
  const cordonSuffix = cordonedNames.length === 0 ? "" : ` (${cordonedText} cordoned)`;
  const nodes = ifReachable(world.cluster)?.nodes ?? [];
  const parts = [`${masters.length - degradedCount} of ${pluralize(masters.length, "master")} ready${cordonSuffix}`];
  if (rows && rows.length > masters.length) parts.push(`${rows.length - masters.length} more being retired`);
  if (etcd !== undefined) {
    const unchecked = etcd.filter(({ name, started }) => started && !(name in world.hosts)).length;
    const suffix = unchecked === 0 ? "" : ` (${unchecked} more not checked)`;
    parts.push(`${countHealthy(etcd)} of ${pluralize(etcd.length - unchecked, "etcd member")} healthy${suffix}`);
  }
  const [working, all] = [Object.keys(balancers).length, Object.keys(world.balancers).length];
  if (working < all) parts.push(`${working} of ${pluralize(all, "load balancer")} working`);
  if (nodes.length > 0)
    parts.push(`${nodes.filter((node) => node.ready).length} of ${pluralize(nodes.length, "node")} ready`);
  return parts.join(", ");
}

const countHealthy = (members: readonly ObservedMember[]): number => members.filter(({ healthy }) => healthy).length;
