/** Collects the facts about the masters' health that the usual probes lack. */
import { usesOpenShiftSdn } from "../cluster/api/sdn.ts";
import { type LookAccess, masterToQuery } from "../engine/lifecycle/fact-access.ts";
import type { Change, World } from "../engine/model/world.ts";
import { ifReachable } from "../formats/facts.ts";

/** `world.sdn`, on a cluster that uses OpenShift SDN. */
export async function collectSdn(session: LookAccess, world: World, change: Change): Promise<Partial<World>> {
  const host = masterToQuery(session, world, change);
  const config = ifReachable(world.hosts[host?.name ?? ""])?.files.masterConfig?.text ?? "";
  return host === undefined || !usesOpenShiftSdn(config) ? {} : { sdn: await session.driver.probes.sdn(host) };
}
