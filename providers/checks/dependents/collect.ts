/** Collects the facts about what depends on the hosts that are being retired. */
import { queryCapacity } from "../../actions/collect-cluster.ts";
import { type FactCollector, queryApi } from "../../engine/lifecycle/fact-access.ts";
import { ifKnown } from "../../formats/facts.ts";
import { hostsLeavingCluster } from "./dependents.ts";

/** Collects the cluster's volumes. Pods are always listed too, because a pod may mount a leaving host's volume. */
export const collectStorage: FactCollector = async (session, world, change, collect) => {
  if (hostsLeavingCluster(change).length === 0) return {};
  const { probes } = session.driver;
  const room = (await collect("room")).room ?? (await queryCapacity(session, world, change));
  return { room, storage: await queryApi(session, world, change, (host) => probes.storage(host, ifKnown(room))) };
};
