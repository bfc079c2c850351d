/** Chooses the masters through which the cluster is queried, and never waits for a query that cannot succeed. */
import { setImmediate } from "node:timers/promises";
import { clusterProbePurpose } from "../../cluster/api/probe.ts";
import { type Unknown, type Unreachable, hasAnswered, ifReachable, isReachable } from "../../formats/facts.ts";
import { abandonQueries } from "../../remote/machine/slow-queries.ts";
import { allWithRole, returningMasters, stayingAs } from "../model/change-hosts.ts";
import { isNoLeaderSeen } from "../model/members.ts";
import type { Change, World } from "../model/world.ts";

type ClusterResult = World["cluster"];

const noMaster: Unreachable = {
  unreachable:
    "no query was sent, because no master would remain after this change. Check the entries in `openshift-masters:masters`",
};

const leaderless: ClusterResult = { unreachable: "no etcd member reports a leader", isLeaderless: true };

const isComplete = (facts: ClusterResult): boolean => isReachable(facts) && facts.unknown.length === 0;

type Master = [name: string, address: string];

/** Both queries must cache their results, because they may be called again for the same master. */
export interface ClusterQueries {
  readonly query: (...master: Master) => Promise<ClusterResult>;
  readonly tryRead: (...master: Master) => Promise<object | Unknown>;
}

/** An API server of 3.11 stays ready without etcd. So if no member says why it fails, only a read can tell. */
async function isLeaderless(hosts: World["hosts"], masters: readonly Master[], { tryRead }: ClusterQueries) {
  if (Object.values(hosts).some((facts) => ifReachable(facts)?.etcd?.status?.leaderId === "0")) return true;
  const readyMasters = masters.filter(([name]) => ifReachable(hosts[name])?.readiness.ready);
  return (await Promise.all(readyMasters.map((master) => tryRead(...master)))).every((read) => "unknown" in read);
}

/** Queries the cluster through one remaining master. If that fails, it asks all others at once, as each may hang. */
export async function queryThroughMasters(
  change: Change,
  pendingHosts: Promise<World["hosts"]>,
  queries: ClusterQueries,
): Promise<ClusterResult> {
  const { query } = queries;
  const staying = stayingAs(change, "master");
  // If no master counts as staying, because the only one is provisionally marked as returning, query that one.
  const masters = Object.entries(Object.keys(staying).length > 0 ? staying : returningMasters(change));
  if (masters[0] === undefined) return noMaster;
  // Unless the hosts' facts are cached, the first query does not wait for them. It is usually the only one.
  if ((await Promise.race([pendingHosts, setImmediate()])) === undefined) void query(...masters[0]);
  const hosts = await pendingHosts;
  const readers = Object.entries({ ...allWithRole(change, "master"), ...returningMasters(change) });
  if (isNoLeaderSeen({ hosts }, change) && (await isLeaderless(hosts, readers, queries))) {
    abandonQueries(clusterProbePurpose);
    return leaderless;
  }
  const [first, ...others] = masters.filter(([name]) => isReachable(hosts[name]) || hasAnswered(hosts[name]));
  if (first === undefined) return { unreachable: (hosts[masters[0][0]] as Unreachable).unreachable };
  let result = await query(...first);
  for (const pending of isComplete(result) ? [] : others.map((master) => query(...master)))
    if (!isComplete(result)) result = await pending;
  return result;
}
