/** Collects the facts about what depends on the hosts that are being retired. */
import type { LookAccess } from "../change/look-access.ts";
import type { Change, CollectFacts, World } from "../change/world.ts";
import { firstAnsweringMaster } from "../node-drain/room/look.ts";
import type { RemoteSources } from "../node-drain/room/volumes.ts";
import { leavingAs, returningHosts } from "../openshift/host/change-hosts.ts";
import { type Unknown, ifKnown, isReachable } from "../openshift/host/facts.ts";
import { type RemoteHost, askHost } from "../remote/host/host.ts";
import { hostsToCheck } from "./dependents.ts";
import { type EgressFacts, egressProbe, parseEgress } from "./egress-facts.ts";
import { type StorageFacts, parseServerAddresses, parseVolumes, serverProbe, volumeProbe } from "./storage-facts.ts";

async function query<T extends object>(
  host: RemoteHost,
  what: string,
  script: string,
  parse: (stdout: string) => T | Unknown,
): Promise<T | Unknown> {
  const facts = await askHost(host, script, { what, deadline: 200, limit: 2 ** 26 }, parse);
  return isReachable<T | Unknown>(facts) ? facts : { unknown: facts.unreachable };
}

/** Never throws. @param ofPods the volumes that pods declare without a PersistentVolume */
export async function probeStorage(
  host: RemoteHost,
  ofPods: readonly RemoteSources[],
): Promise<StorageFacts | Unknown> {
  const volumes = await query(host, "asking for the cluster's volumes", volumeProbe(), parseVolumes);
  if ("unknown" in volumes) return volumes;
  const script = serverProbe([...volumes, ...ofPods]);
  if (script === undefined) return { volumes, endpoints: new Map(), resolved: new Map() };
  const addresses = await query(host, "asking for the addresses of storage servers", script, parseServerAddresses);
  return "unknown" in addresses ? addresses : { volumes, ...addresses };
}

/** Never throws. */
export const probeEgress = (host: RemoteHost): Promise<EgressFacts | Unknown> =>
  query(host, "asking for the egress IPs", egressProbe(), parseEgress);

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
  const ofPods = (ifKnown(room)?.pods ?? []).map(({ volumes }) => volumes);
  return { room, storage: await probes.storage(host, ofPods) };
}

/** `world.egress`, if a Node leaves, or a master returns that had egress settings. */
export async function collectEgress(session: LookAccess, world: World, change: Change): Promise<Partial<World>> {
  const isNeeded =
    Object.keys(leavingAs(change, "node")).length > 0 ||
    Object.values(returningHosts(change)).some(({ egress }) => egress !== undefined);
  const host = isNeeded ? masterToQuery(session, world, change) : undefined;
  return host === undefined ? {} : { egress: await session.driver.probes.egress(host) };
}
