/** Finds data in a host's own directories: `local` and `hostPath` volumes, and the `hostPath` mounts of workloads. */
import type { CapacityNode, CapacityPod } from "../../cluster/api/capacity-facts.ts";
import { staysOnNode } from "../../cluster/api/facts.ts";
import { type HostPath, type PersistentVolume, matchesNodeAffinity } from "../../cluster/api/volumes.ts";
import { nodeNameOf, nodesBeingRemoved } from "../../engine/model/identity.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { groupBy } from "../../formats/collections.ts";
import { ifKnown, ifReachable } from "../../formats/facts.ts";

/** Paths that hold no application data: runtime state, logs, devices and the host's own settings. */
const systemPath =
  /^\/(?:run|var\/run|var\/log|dev|sys|proc|(?:usr\/)?lib\/modules|usr\/share\/zoneinfo|etc\/(?:localtime|timezone|machine-id|hostname|hosts|resolv\.conf))(?:\/|$)/;

const mayHoldData = ({ path, type }: HostPath): boolean =>
  !systemPath.test(path) && !/\.sock(?:et)?$/.test(path) && !["Socket", "CharDevice", "BlockDevice"].includes(type);

/** Returns the host directories where a pod keeps data. Static and DaemonSet pods belong to the host and are ignored. */
export const dataPathsOf = (pod: CapacityPod): string[] =>
  staysOnNode(pod) ? [] : [...new Set(pod.volumes.writablePaths.filter(mayHoldData).map(({ path }) => path))];

/** Checks whether a volume keeps data on a host. A `local` volume always does, even if its path is under /dev. */
const isHostLocal = ({ hostVolume }: PersistentVolume): boolean =>
  hostVolume !== undefined && (hostVolume.kind === "local" || mayHoldData(hostVolume));

type LabelledNode = Pick<CapacityNode, "name" | "labels">;

/** Returns the Nodes with their labels. If the capacity query failed, they are taken from the basic cluster facts. */
function labelledNodes({ cluster, room }: World): readonly LabelledNode[] {
  return (
    ifKnown(room)?.nodes ??
    (ifReachable(cluster)?.nodes ?? []).map(({ name, called: nodeName = name, marks }) => ({
      name: nodeName,
      labels: new Map((marks?.labels ?? []).map((label) => label.split("=") as [string, string])),
    }))
  );
}

export interface VolumesOnHost {
  readonly certain: readonly PersistentVolume[];
  /** Claimed volumes whose data may be either on the leaving host or on a remaining host. */
  readonly possible: readonly PersistentVolume[];
}

/** Finds a host's volumes by the pods that write to them, or else by their recorded node name or node affinity. */
export function findVolumesOnHost(
  name: string,
  volumes: readonly PersistentVolume[],
  world: World,
  change: Change,
): VolumesOnHost {
  const nodeName = nodeNameOf(name, change);
  const nodes = labelledNodes(world);
  const leavingNodes = nodesBeingRemoved(change);
  const remainingNodes = nodes.filter((node) => !leavingNodes.has(node.name));
  // If the Node is already deleted, assume that it had only the hostname label.
  const ownNode = nodes.find((node) => node.name === nodeName) ?? {
    name: nodeName,
    labels: new Map([["kubernetes.io/hostname", nodeName]]),
  };
  const mountsByClaim = groupBy(
    (ifKnown(world.room)?.pods ?? [])
      .filter((pod) => pod.node !== "" && !staysOnNode(pod))
      .flatMap(({ node, volumes: { claims } }) => claims.map((claim) => ({ node, ...claim }))),
    (mount) => mount.name,
  );
  const nodeNames = new Set([nodeName, ...nodes.map((node) => node.name)]);
  const locateVolume = ({ claim, affinity, nodeHints }: PersistentVolume): keyof VolumesOnHost | undefined => {
    const mounts = mountsByClaim.get(claim) ?? [];
    if (mounts.some(({ node, isWritable }) => node === nodeName && isWritable)) return "certain";
    const provisionedNodes = affinity.length > 0 ? [] : nodeHints.filter((hint) => nodeNames.has(hint));
    if (provisionedNodes.length > 0) return provisionedNodes.includes(nodeName) ? "certain" : undefined;
    if (!matchesNodeAffinity(affinity, ownNode)) return undefined;
    if (!remainingNodes.some((node) => matchesNodeAffinity(affinity, node))) return "certain";
    return claim !== "" && mounts.length === 0 ? "possible" : undefined;
  };
  const volumesByLocation = groupBy(volumes.filter(isHostLocal), locateVolume);
  return { certain: volumesByLocation.get("certain") ?? [], possible: volumesByLocation.get("possible") ?? [] };
}
