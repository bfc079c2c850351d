/** Searches all reachable hosts and the cluster for references to the leaving hosts. Nothing is changed. */
import type { Leftovers, NodeWithLeftovers, SearchTarget } from "../../cluster/leftovers/host-files.ts";
import {
  type FactSource,
  factsInAnyRole,
  noMasterToQuery,
  probeHosts,
  reachableMasters,
} from "../../engine/lifecycle/fact-access.ts";
import { hasOperation, leavesAs, stayingAs, stayingHosts } from "../../engine/model/change-hosts.ts";
import { isLeavingNode } from "../../engine/model/nodes.ts";
import { leavingPatterns } from "../../engine/model/search-patterns.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { filterKeys } from "../../formats/collections.ts";
import { type HostAddresses, isReachable } from "../../formats/facts.ts";
import { addressesOf } from "../../formats/roles.ts";

/** Collects `world.leftovers` if a host leaves or joins. Never throws: a silent host is marked `unreachable`. */
export function collectLeftovers(session: FactSource, world: World, change: Change): Promise<Partial<World>> {
  // Nodes do not refer to each other, so if only nodes leave, the other nodes are not searched.
  const onlyNodesLeave = leavingPatterns(world, change).every(({ name }) => isLeavingNode(name, change));
  const staying = onlyNodesLeave ? stayingAs(change, "master", "etcd", "balancer") : addressesOf(stayingHosts(change));
  return searchForLeftovers(session, world, change, staying);
}

export async function searchForLeftovers(
  session: FactSource,
  world: World,
  change: Change,
  staying: HostAddresses,
): Promise<Partial<World>> {
  const patterns = leavingPatterns(world, change);
  if (patterns.length === 0 && !hasOperation(change, "return", "rejoin", "adoption")) return {};
  // A leaving master that remains a load balancer is not searched. Its files are kept in case it returns.
  // If hosts only join, only the cluster's lists of etcd members are needed.
  const hostsToSearch = filterKeys(staying, (name) => patterns.length > 0 && !leavesAs(name, change, "master"));
  const searches = probeHosts(session, world, hostsToSearch, async (host, name) => {
    const facts = factsInAnyRole(world, name);
    if (facts === undefined)
      return {
        unreachable:
          "this run did not connect to the host. Run the same command again. If this persists, report a bug in openshift-masters",
      };
    // A node is searched while its facts are collected. That result is reused if it is for the same hosts.
    const { search }: Partial<NodeWithLeftovers> = facts;
    const cached = JSON.stringify(search?.retiring) === JSON.stringify(patterns) ? search?.found : undefined;
    return cached ?? session.driver.probes.hostLeftovers(host, patterns);
  });
  const [hosts, cluster] = await Promise.all([searches, searchCluster(session, world, change, patterns)]);
  return { leftovers: { hosts, cluster } };
}

/** Searches the cluster's objects through a remaining master, and tries a second master if the result is incomplete. */
async function searchCluster(
  session: FactSource,
  world: World,
  change: Change,
  targets: readonly SearchTarget[],
): Promise<Leftovers["cluster"]> {
  const { cluster } = world;
  const failure = isReachable(cluster) ? cluster.unknown[0] : cluster.unreachable;
  // The cluster has just failed to respond, so each of the many queries would only wait for its own timeout.
  if (failure !== undefined) return { unreachable: failure };
  let result: Leftovers["cluster"] = { unreachable: noMasterToQuery.unknown };
  for (const [name, address] of reachableMasters(world, change).slice(0, 2)) {
    result = await session.driver.probes.clusterLeftovers(session.host(name, address), targets);
    if (isReachable(result) && result.unknown.length === 0) return result;
  }
  return result;
}
