/** Asks every host that can be reached, and the cluster, who still names the hosts that leave. Reads only. */
import type { HostLeftovers, Leftovers, SearchedHost, SearchedNode } from "../../cluster/leftovers/host-files.ts";
import { type FactSource, factsInAnyRole, probeHosts } from "../../engine/lifecycle/fact-access.ts";
import { leavesAs, stayingAs, stayingHosts } from "../../engine/model/change-hosts.ts";
import { isLeavingNode } from "../../engine/model/nodes.ts";
import { leavingPatterns } from "../../engine/model/search-patterns.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { filterKeys } from "../../formats/collections.ts";
import { type HostAddresses, isReachable } from "../../formats/facts.ts";
import { addressesOf } from "../../formats/roles.ts";

/** Reads `world.leftovers`, if a host leaves. Never throws: a silent host is `unreachable`. */
export function collectLeftovers(session: FactSource, world: World, change: Change): Promise<Partial<World>> {
  // a node asks the control plane, and nothing of another node
  const isForNodes = leavingPatterns(world, change).every(({ name }) => isLeavingNode(name, change));
  const staying = isForNodes ? stayingAs(change, "master", "etcd", "balancer") : addressesOf(stayingHosts(change));
  return searchForLeftovers(session, world, change, staying);
}

/** @param staying the hosts whose files are searched */
export async function searchForLeftovers(
  session: FactSource,
  world: World,
  change: Change,
  staying: HostAddresses,
): Promise<Partial<World>> {
  const looked = leavingPatterns(world, change);
  if (looked.length === 0) return {};
  // a leaving master that stays as a load balancer keeps its own files for a return
  const searched = filterKeys(staying, (name) => !leavesAs(name, change, "master"));
  const answers = probeHosts(session, world, searched, async (host, name) => {
    const facts = factsInAnyRole(world, name);
    if (facts === undefined) return { unreachable: "it was not looked at" };
    return earlierSearch(facts, looked) ?? session.driver.probes.hostLeftovers(host, looked);
  });
  const [hosts, cluster] = await Promise.all([answers, askCluster(session, world, change, looked)]);
  return { leftovers: { hosts, cluster } };
}

/** A node's facts may include this search already. */
function earlierSearch(
  { search }: Partial<SearchedNode>,
  retiring: readonly SearchedHost[],
): HostLeftovers | undefined {
  return JSON.stringify(search?.retiring) === JSON.stringify(retiring) ? search?.found : undefined;
}

/** Through a master that stays and answers; a second one is asked when the first cannot tell all. */
async function askCluster(
  session: FactSource,
  world: World,
  change: Change,
  retiring: readonly SearchedHost[],
): Promise<Leftovers["cluster"]> {
  const { cluster } = world;
  const silent = isReachable(cluster) ? cluster.unknown[0] : cluster.unreachable;
  // it has just been tried: each of many questions would wait for its own time-out
  if (silent !== undefined) return { unreachable: silent };
  const through = Object.entries(stayingAs(change, "master")).filter(([name]) => isReachable(world.hosts[name]));
  let last: Leftovers["cluster"] = { unreachable: "no master to ask" };
  for (const [name, address] of through.slice(0, 2)) {
    last = await session.driver.probes.clusterLeftovers(session.host(name, address), retiring);
    if (isReachable(last) && last.unknown.length === 0) return last;
  }
  return last;
}
