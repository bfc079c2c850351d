/** Collects the facts about what depends on the hosts that are being retired. */
import type { RoomFacts } from "../../cluster/api/capacity-facts.ts";
import { type EgressFacts, egressProbe, parseEgress } from "../../cluster/api/egress.ts";
import {
  type StorageFacts,
  parseServerAddresses,
  parseVolumes,
  serverProbe,
  volumeProbe,
} from "../../cluster/api/storage.ts";
import { type Unknown, ifKnown, isReachable } from "../../cluster/host/facts.ts";
import { type LookAccess, firstAnsweringMaster } from "../../engine/lifecycle/fact-access.ts";
import { leavingAs, returningHosts } from "../../engine/model/change-hosts.ts";
import type { Change, CollectFacts, World } from "../../engine/model/world.ts";
import { type RemoteHost, askOrUnknown } from "../../remote/host/host.ts";
import { hostsToCheck } from "./dependents.ts";

const queryOptions = (what: string) => ({ what, deadline: 200, limit: 2 ** 26 });

/** Never throws. @param room has the volumes already, and those that pods declare without a PersistentVolume */
export async function probeStorage(host: RemoteHost, room: RoomFacts | undefined): Promise<StorageFacts | Unknown> {
  const volumes =
    room?.volumes ??
    (await askOrUnknown(host, volumeProbe(), queryOptions("asking for the cluster's volumes"), parseVolumes));
  if ("unknown" in volumes) return volumes;
  const script = serverProbe([...volumes, ...(room?.pods ?? []).map((pod) => pod.volumes)]);
  if (script === undefined) return { volumes, endpoints: new Map(), resolved: new Map() };
  const options = queryOptions("asking for the addresses of storage servers");
  const addresses = await askOrUnknown(host, script, options, parseServerAddresses);
  return "unknown" in addresses ? addresses : { volumes, ...addresses };
}

/** Never throws. */
export const probeEgress = (host: RemoteHost): Promise<EgressFacts | Unknown> =>
  askOrUnknown(host, egressProbe(), queryOptions("asking for the egress IPs"), parseEgress);

const masterToQuery = (session: LookAccess, world: World, change: Change): RemoteHost | undefined =>
  isReachable(world.cluster) ? firstAnsweringMaster(session, world, change) : undefined;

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
