/** Collects the facts about what depends on the hosts that are being retired. */
import { type FactSource, masterToQuery } from "../../engine/lifecycle/fact-access.ts";
import type { Change, CollectFacts, World } from "../../engine/model/world.ts";
import { ifKnown } from "../../formats/facts.ts";
import { hostsToCheck } from "./dependents.ts";

/** `world.storage`, and `world.room` even if no pod is evicted: any pod may mount a volume from a leaving host. */
export async function collectStorage(
  session: FactSource,
  world: World,
  change: Change,
  collect: CollectFacts,
): Promise<Partial<World>> {
  const host = masterToQuery(session, world, change);
  if (host === undefined || hostsToCheck(change).length === 0) return {};
  const { probes } = session.driver;
  const room = (await collect("room")).room ?? (await probes.capacity(host));
  return { room, storage: await probes.storage(host, ifKnown(room)) };
}
