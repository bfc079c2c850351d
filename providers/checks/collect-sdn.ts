/** Collects the facts about the masters' health that the usual probes lack. */
import { type SdnFacts, parseSdnPods, sdnProbe, usesOpenShiftSdn } from "../cluster/api/sdn.ts";
import { type Unknown, ifReachable, isReachable } from "../cluster/host/facts.ts";
import { type LookAccess, firstAnsweringMaster } from "../engine/lifecycle/fact-access.ts";
import type { Change, World } from "../engine/model/world.ts";
import { type RemoteHost, askOrUnknown } from "../remote/host/host.ts";

/** Never throws. */
export const probeSdnPods = (host: RemoteHost): Promise<SdnFacts | Unknown> =>
  askOrUnknown(host, sdnProbe(), { what: "listing the SDN's pods", deadline: 60, limit: 2 ** 24 }, parseSdnPods);

/** `world.sdn`, on a cluster that uses OpenShift SDN. */
export async function collectSdn(session: LookAccess, world: World, change: Change): Promise<Partial<World>> {
  const host = isReachable(world.cluster) ? firstAnsweringMaster(session, world, change) : undefined;
  const config = ifReachable(world.hosts[host?.name ?? ""])?.files.masterConfig?.text ?? "";
  return host === undefined || !usesOpenShiftSdn(config) ? {} : { sdn: await session.driver.probes.sdn(host) };
}
