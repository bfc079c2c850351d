/** Finds workloads that would stop permanently with a host: those whose last pod fits nowhere, and pinned pods. */
import {
  isRouterOrRegistryPod,
  isRouterPod,
  predictRescheduling,
  workloadNameOf,
} from "../../actions/drain/capacity.ts";
import { namespacedName } from "../../actions/drain/dry-run.ts";
import type { CapacityPod } from "../../cluster/api/capacity-facts.ts";
import { staysOnNode } from "../../cluster/api/facts.ts";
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
  const { movingPods, unplacedPods } = predictRescheduling(facts, change);
  const reasons = new Map(unplacedPods.map(({ pod, why }) => [pod, why]));
  const podsAtRisk = facts.pods.filter(
    (pod) => pod.node === node && !pod.ending && (pod.pinned || isRouterOrRegistryPod(pod) || reasons.has(pod)),
  );
  const leavingNodes = nodesBeingRemoved(change);
  const namespaces = new Set(podsAtRisk.map(({ namespace }) => namespace));
  const rescheduled = new Set(movingPods.filter((pod) => !reasons.has(pod)));
  const remaining = facts.pods.filter(
    (pod) =>
      namespaces.has(pod.namespace) &&
      (rescheduled.has(pod) || (!pod.ending && pod.node !== "" && !leavingNodes.has(pod.node))),
  );
  const replicas = groupBy(remaining, workloadOf);
  return {
    found: [...groupBy(podsAtRisk, workloadOf)].flatMap(([workload, [pod, ...others]]) => {
      if (pod.pinned) return pinnedWorkload(pod);
      // A remaining pod that is not ready cannot replace a ready pod.
      const isReady = [pod, ...others].some(({ ready }) => ready);
      const survives = replicas.get(workload)?.some((other) => other.ready || !isReady || rescheduled.has(other));
      return survives ? [] : lostWorkload(pod, reasons.get(pod));
    }),
  };
}

function pinnedWorkload(pod: CapacityPod): Dependent {
  const remedy = `Remove or change \`nodeName\` in the pod template of ${workloadOf(pod)}.`;
  return {
    relation: `runs the pod ${namespacedName(pod)}, which cannot be rescheduled because its template sets \`nodeName: ${pod.node}\``,
    loss: { code: "pod-pinned", risk: `no-host-left:${workloadNameOf(pod)}`, remedy },
    manualStep: remedy,
  };
}

/** @param whyUnplaced why the pod's replacement fits on no remaining host, or undefined if it gets no replacement */
function lostWorkload(pod: CapacityPod, whyUnplaced: string | undefined): Dependent {
  const [workload, isInfrastructure] = [workloadOf(pod), isRouterOrRegistryPod(pod)];
  const kind = isRouterPod(pod) ? "router" : isInfrastructure ? "registry" : "workload";
  const reason =
    whyUnplaced ??
    (staysOnNode(pod)
      ? "DaemonSet and static pods are not rescheduled, and no remaining node runs a ready replica"
      : "the pod has no controller that would recreate it on another node");
  const remedy =
    whyUnplaced === undefined
      ? `Start a pod of ${workload} on a remaining node, and wait until that pod is ready.`
      : `Make sure that ${workload} can be scheduled on a remaining node.`;
  return {
    relation: `runs the ${kind} ${workload}. After the retirement, ${workload} would have no running pod. Cause: ${reason}`,
    loss: { code: "no-host-left", risk: `no-host-left:${workloadNameOf(pod)}`, remedy, isInfrastructure },
  };
}
