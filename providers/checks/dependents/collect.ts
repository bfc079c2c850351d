/** Collects the facts about what depends on the hosts that are being retired. */
import { type FactCollector, masterToQuery } from "../../engine/lifecycle/fact-access.ts";
import { ifKnown } from "../../formats/facts.ts";
import { hostsLeavingCluster } from "./dependents.ts";

/** Collects the cluster's volumes. Pods are always listed too, because any pod may mount a leaving host's volume. */
export const collectStorage: FactCollector = async (session, world, change, collect) => {
  const host = masterToQuery(session, world, change);
  if (host === undefined || hostsLeavingCluster(change).length === 0) return {};
  const { probes } = session.driver;
  const capacity = (await collect("room")).room ?? (await probes.capacity(host));
  return { room: capacity, storage: await probes.storage(host, ifKnown(capacity)) };
};
