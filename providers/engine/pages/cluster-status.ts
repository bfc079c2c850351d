/** Formats a one-line status of the masters and etcd, now and after the change. */
import { type ObservedMember, quorumState } from "../../cluster/etcd/quorum.ts";
import { ifReachable } from "../../formats/facts.ts";
import { withRole } from "../../formats/roles.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import {
  adoptedMasters,
  allWithRole,
  hasOperation,
  isLeaving,
  leavesAs,
  rejoiningMasters,
  returningHosts,
  stayingMasters,
} from "../model/change-hosts.ts";
import { cordonedMasters, findMasterFaults } from "../model/health/health.ts";
import { observedMembers, stayingEtcd } from "../model/members.ts";
import { isLeavingNode } from "../model/nodes.ts";
import type { Change, World } from "../model/world.ts";
import { pluralize, shortNames } from "./layout.ts";

/** Describes the change's effect, e.g. `masters 4 → 3 · etcd 4 of 4 healthy → 3: one may fail, as before`. */
export function describeStatusAfter(world: World, change: Change, leaving: readonly string[]): string {
  if (!hasOperation(change, "nodeRemoval")) return describeControlPlane(world, change, leaving);
  const { nodes, retired } = nodesInChange(world, change);
  const isUnchanged =
    [leaving, rejoiningMasters(change), adoptedMasters(change), Object.keys(returningHosts(change))].flat().length ===
    0;
  const masters = isUnchanged ? "masters and etcd as before" : describeControlPlane(world, change, leaving);
  return `nodes ${retired > 0 ? `${nodes} → ` : ""}${nodes - retired} · ${masters}`;
}

/** Counts the Nodes that are not masters, and how many of them this change retires. */
export function nodesInChange(world: World, change: Change): { nodes: number; retired: number } {
  const masters = { ...allWithRole(change, "master"), ...returningHosts(change) };
  const nodes = (ifReachable(world.cluster)?.nodes ?? []).filter(
    ({ name, master }) => master !== true && !Object.hasOwn(masters, name),
  );
  return { nodes: nodes.length, retired: nodes.filter(({ name }) => isLeavingNode(name, change)).length };
}

function describeControlPlane(world: World, change: Change, leaving: readonly string[]): string {
  const joiningMembers = [...rejoiningMasters(change), ...Object.keys(withRole(returningHosts(change), "etcd"))];
  const returning = Object.keys(returningHosts(change)).length;
  if (leaving.length + joiningMembers.length + returning === 0) return describeCurrentStatus(world, change);
  const staying = stayingMasters(change).length;
  const etcd = currentEtcdMembers(world, change);
  const retiring = leaving.filter((name) => leavesAs(name, change, "master")).length;
  const masters =
    retiring + returning === 0
      ? `masters ${staying}, as before`
      : `masters ${staying + retiring} → ${staying + returning}`;
  if (etcd === undefined) return masters;
  const after = [
    ...etcd.filter(({ name }) => !isLeaving(name, change) && !joiningMembers.includes(name)),
    ...joiningMembers.map(() => ({ started: true, healthy: true, learner: false })),
  ];
  // The fault tolerance counts only healthy members, because an unhealthy member has already failed.
  const [oldTolerance, newTolerance] = [etcd, after].map((members) => Math.max(0, quorumState(members).tolerance));
  const comparison = oldTolerance === newTolerance ? "as before" : `${formatTolerance(oldTolerance)} before`;
  return `${masters} · etcd ${formatHealthy(etcd)} healthy → ${after.length}: ${formatTolerance(newTolerance)} may fail, ${comparison}`;
}

const formatTolerance = (n = 0): string => (n === 0 ? "none" : n === 1 ? "one" : String(n));

export function describeCurrentStatus(world: World, change: Change): string {
  const etcd = currentEtcdMembers(world, change);
  const masters = stayingMasters(change);
  const degraded = new Set(findMasterFaults(world, change).map(({ master }) => master)).size;
  const cordoned = cordonedMasters(world, change);
  const unschedulable = cordoned.length === masters.length ? "all" : shortNames(cordoned, masters).join(", ");
  const cordonSuffix = cordoned.length === 0 ? "" : ` (${unschedulable} cordoned)`;
  const nodes = ifReachable(world.cluster)?.nodes ?? [];
  const parts = [`${masters.length - degraded} of ${pluralize(masters.length, "master")} ready${cordonSuffix}`];
  if (etcd !== undefined) parts.push(`etcd ${formatHealthy(etcd)} healthy`);
  if (nodes.length > 0)
    parts.push(`${nodes.filter((node) => node.ready).length} of ${pluralize(nodes.length, "node")} ready`);
  return parts.join(", ");
}

export function currentEtcdMembers(world: World, change: Change): readonly ObservedMember[] | undefined {
  const healthyHost = stayingEtcd(world, change);
  return healthyHost && undefinedIfRefused(() => observedMembers(world, change, healthyHost.etcd));
}

const formatHealthy = (members: readonly ObservedMember[]): string =>
  `${members.filter(({ healthy }) => healthy).length} of ${members.length}`;
