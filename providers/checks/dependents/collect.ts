/** Collects the facts about what depends on the hosts that are being retired. */
import { type FactSource, masterToQuery } from "../../engine/lifecycle/fact-access.ts";
import type { Change, CollectFacts, World } from "../../engine/model/world.ts";
import { ifKnown } from "../../formats/facts.ts";
import { hostsLeavingCluster } from "./dependents.ts";

/** Collects the cluster's volumes. Pods are always listed too, because any pod may mount a leaving host's volume. */
export async function collectStorage(
  session: FactSource,
  world: World,
  change: Change,
  collect: CollectFacts,
): Promise<Partial<World>> {
  const host = masterToQuery(session, world, change);
  if (host === undefined || hostsLeavingCluster(change).length === 0) return {};
  const { probes } = session.driver;
  const capacity = (await collect("room")).room ?? (await probes.capacity(host));
  return { room: capacity, storage: await probes.storage(host, ifKnown(capacity)) };
}
