/** Collects the facts about what depends on the hosts that are being retired. */
import { type LookAccess, masterToQuery } from "../../engine/lifecycle/fact-access.ts";
import { leavingAs, returningHosts } from "../../engine/model/change-hosts.ts";
import type { Change, CollectFacts, World } from "../../engine/model/world.ts";
import { ifKnown } from "../../formats/facts.ts";
import { hostsToCheck } from "./dependents.ts";

/** `world.storage`, and `world.room` even if no pod is evicted: any pod may mount a volume from a leaving host. */
export async function collectStorage(
  session: LookAccess,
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

/** `world.egress`, if a Node leaves, or a master returns that had egress settings. */
export async function collectEgress(session: LookAccess, world: World, change: Change): Promise<Partial<World>> {
  const isNeeded =
    Object.keys(leavingAs(change, "node")).length > 0 ||
    Object.values(returningHosts(change)).some(({ egress }) => egress !== undefined);
  const host = isNeeded ? masterToQuery(session, world, change) : undefined;
  return host === undefined ? {} : { egress: await session.driver.probes.egress(host) };
}
