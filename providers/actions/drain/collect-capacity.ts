/** Asks a master that stays what pods want and Nodes offer. */
import { type RoomFacts, roomFacts } from "../../cluster/api/capacity-facts.ts";
import { allPodsSeconds, roomProbe, roomProbeSeconds, workloadProbe } from "../../cluster/api/capacity-probe.ts";
import type { ClusterNode } from "../../cluster/api/facts.ts";
import { type Unknown, ifReachable } from "../../cluster/host/facts.ts";
import { type LookAccess, firstAnsweringMaster } from "../../engine/lifecycle/fact-access.ts";
import { isLeavingNode } from "../../engine/model/nodes.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { type RemoteHost, askOrUnknown } from "../../remote/host/host.ts";
import { isEvictable } from "./dry-run.ts";

/** Bytes of an answer that are taken, as base64: enough for 100,000 pods. */
const largestRoomAnswer = 2 ** 27;

/** Never throws: what could not be asked is `unknown`, with the reason. */
const askForRows = (host: RemoteHost, script: string, deadline: number): Promise<RoomFacts | Unknown> =>
  askOrUnknown(host, script, { what: "asking what pods want", deadline, limit: largestRoomAnswer }, roomFacts);

export const askForRoom = (host: RemoteHost): Promise<RoomFacts | Unknown> =>
  askForRows(host, roomProbe(), roomProbeSeconds);

export const askForWorkloads = (host: RemoteHost, namespaces: readonly string[]): Promise<RoomFacts | Unknown> =>
  askForRows(host, workloadProbe(namespaces), allPodsSeconds + 30);

/** Reads `world.room`, if a node that leaves has its Node, or a leaving master has a pod that moves. */
export async function lookAtRoom(session: LookAccess, world: World, change: Change): Promise<Partial<World>> {
  const cluster = ifReachable(world.cluster);
  const matters = ({ name }: ClusterNode): boolean =>
    isLeavingNode(name, change) || (cluster?.pods[name] ?? []).some(isEvictable);
  const through = cluster?.nodes.some(matters) === true ? firstAnsweringMaster(session, world, change) : undefined;
  return through === undefined ? {} : { room: await session.driver.probes.capacity(through) };
}
