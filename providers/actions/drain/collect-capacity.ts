/** Asks a master that stays what pods want and Nodes offer. */
import type { ClusterNode } from "../../cluster/api/facts.ts";
import { type LookAccess, masterToQuery } from "../../engine/lifecycle/fact-access.ts";
import { isLeavingNode } from "../../engine/model/nodes.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { ifReachable } from "../../formats/facts.ts";
import { isEvictable } from "./dry-run.ts";

/** Reads `world.room`, if a node that leaves has its Node, or a leaving master has a pod that moves. */
export async function lookAtRoom(session: LookAccess, world: World, change: Change): Promise<Partial<World>> {
  const cluster = ifReachable(world.cluster);
  const matters = ({ name }: ClusterNode): boolean =>
    isLeavingNode(name, change) || (cluster?.pods[name] ?? []).some(isEvictable);
  const through = cluster?.nodes.some(matters) === true ? masterToQuery(session, world, change) : undefined;
  return through === undefined ? {} : { room: await session.driver.probes.capacity(through) };
}
