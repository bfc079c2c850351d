/** Finds workloads that would stop permanently with a host: the last router or registry pod, and pods pinned to it. */
import {
  isRouterOrRegistryPod,
  isRouterPod,
  predictRescheduling,
  workloadNameOf,
} from "../../actions/drain/capacity.ts";
import { namespacedName, staysOnNode } from "../../actions/drain/dry-run.ts";
import type { CapacityFacts, CapacityPod } from "../../cluster/api/capacity-facts.ts";
import type { Dependent, Dependents } from "../../engine/model/dependent.ts";
import { nodeNameOf, nodesBeingRemoved } from "../../engine/model/identity.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { groupBy } from "../../formats/collections.ts";
import { ifKnown } from "../../formats/facts.ts";

const workloadOf = (pod: CapacityPod): string =>
  namespacedName({ namespace: pod.namespace, name: workloadNameOf(pod) });

export function findStrandedWorkloads(name: string, { room }: World, change: Change): Partial<Dependents> {
  const facts = ifKnown(room);
  if (facts === undefined) return {};
  const node = nodeNameOf(name, change);
  const podsAtRisk = facts.pods.filter(
    (pod) => pod.node === node && !pod.ending && (pod.pinned || isRouterOrRegistryPod(pod)),
  );
  return {
    found: [...groupBy(podsAtRisk, workloadOf).values()].flatMap(([pod]) =>
      pod.pinned ? [pinnedWorkload(pod)] : findLostRouterOrRegistry(pod, facts, change),
    ),
  };
}

function pinnedWorkload(pod: CapacityPod): Dependent {
  const remedy = `Remove or change \`nodeName\` in the pod template of ${workloadOf(pod)}.`;
  return {
    relation: `runs the pod ${namespacedName(pod)}, which cannot be rescheduled because its template sets \`nodeName: ${pod.node}\``,
    loss: { code: "pod-pinned", risk: `no-host-left:${workloadNameOf(pod)}`, remedy },
    followUp: remedy,
  };
}

/** Reports the router or registry as lost, unless one of its pods is ready or can be scheduled on a remaining host. */
function findLostRouterOrRegistry(pod: CapacityPod, facts: CapacityFacts, change: Change): Dependent[] {
  const { movingPods, unplacedPods } = predictRescheduling(facts, change);
  const leavingNodes = nodesBeingRemoved(change);
  const isSameWorkload = (otherPod: CapacityPod): boolean => workloadOf(otherPod) === workloadOf(pod);
  // A remaining pod that is not ready cannot replace a ready pod.
  const isReplacement = (otherPod: CapacityPod): boolean =>
    (otherPod.ready || !pod.ready) && !otherPod.ending && otherPod.node !== "" && !leavingNodes.has(otherPod.node);
  const unplacedReplicas = unplacedPods.filter((otherPod) => isSameWorkload(otherPod.pod));
  if (
    facts.pods.some((otherPod) => isReplacement(otherPod) && isSameWorkload(otherPod)) ||
    movingPods.filter(isSameWorkload).length > unplacedReplicas.length
  )
    return [];
  const reason =
    unplacedReplicas[0]?.why ??
    (staysOnNode(pod)
      ? "DaemonSet and static pods are not rescheduled, and no remaining node runs a ready replica"
      : "the pod has no controller that would recreate it on another node");
  const remedy =
    unplacedReplicas.length > 0
      ? `Make sure that ${workloadOf(pod)} can be scheduled on a remaining node.`
      : `Start a pod of ${workloadOf(pod)} on a remaining node, and wait until that pod is ready.`;
  return [
    {
      relation: `runs the ${isRouterPod(pod) ? "router" : "registry"} ${workloadOf(pod)}. After the retirement, ${workloadOf(pod)} would have no running pod. Cause: ${reason}`,
      loss: { code: "no-host-left", risk: `no-host-left:${workloadNameOf(pod)}`, remedy },
    },
  ];
}
