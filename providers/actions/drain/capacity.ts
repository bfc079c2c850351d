/** Predicts whether the evicted pods fit on the remaining hosts, and which routers and registries must scale down. */
import { type CapacityFacts, type CapacityPod, matchesNodeLabels } from "../../cluster/api/capacity-facts.ts";
import { nodeNameOf, nodesBeingRemoved } from "../../engine/model/identity.ts";
import { leavingNodeNames } from "../../engine/model/nodes.ts";
import type { Change } from "../../engine/model/world.ts";
import { groupBy } from "../../formats/collections.ts";
import { type Placement, type UnplacedPod, placePods } from "./placement.ts";

/** The object to pass to `oc scale` for a router or the registry. */
export interface Workload {
  readonly namespace: string;
  readonly kind: "deploymentconfig" | "deployment" | "replicationcontroller";
  readonly name: string;
}

/** A scale-down of a workload, needed because the remaining hosts cannot run all of its replicas. */
export interface Scaling {
  readonly workload: Workload;
  readonly from: number;
  readonly to: number;
  readonly why: string;
}

export interface ReschedulingResult extends Placement {
  readonly scalings: readonly Scaling[];
  /** The pods that fit on no host and are not removed by a scale-down. */
  readonly pendingPods: readonly UnplacedPod[];
}

/** Recognizes the pods of a router that was created with `oc adm router`, as openshift-ansible does. */
export const isRouterPod = ({ namespace, labels, images }: CapacityPod): boolean =>
  (namespace === "default" && labels.has("router")) || images.some((image) => /haproxy-router\b/.test(image));

export const isRouterOrRegistryPod = (pod: CapacityPod): boolean =>
  isRouterPod(pod) || (pod.namespace === "default" && pod.labels.has("docker-registry"));

/** Returns the workload that scales this pod, or undefined for other controllers, such as a DaemonSet. */
function scalableWorkloadOf({ namespace, owner, controller, config, labels }: CapacityPod): Workload | undefined {
  if (owner === "ReplicationController")
    return config === ""
      ? { namespace, kind: "replicationcontroller", name: controller }
      : { namespace, kind: "deploymentconfig", name: config };
  return owner === "ReplicaSet" && labels.has("pod-template-hash")
    ? { namespace, kind: "deployment", name: controller.replace(/-[^-]+$/, "") }
    : undefined;
}

export const infraWorkloadOf = (pod: CapacityPod): Workload | undefined =>
  isRouterOrRegistryPod(pod) ? scalableWorkloadOf(pod) : undefined;

/** Returns the name of the pod's DeploymentConfig, Deployment or controller, or else the pod's own name. */
export const workloadNameOf = (pod: CapacityPod): string =>
  scalableWorkloadOf(pod)?.name ?? (pod.controller || pod.name);

export const workloadKey = (workload: Workload | undefined): string =>
  workload === undefined ? "" : `${workload.namespace}/${workload.kind}/${workload.name}`;

/** Caches the rescheduling prediction, which takes seconds on a large cluster and is needed more than once. */
const predictionCache = new WeakMap<CapacityFacts, { readonly who: string; readonly result: ReschedulingResult }>();

/**
 * Predicts where the evicted pods will run, and which routers and registries must be scaled down to fit. A master may
 * return, so a workload is scaled down only if it can run on a leaving node that is not a master.
 */
export function predictRescheduling(facts: CapacityFacts, change: Change): ReschedulingResult {
  const nonMasters = leavingNodeNames(change).map((name) => nodeNameOf(name, change));
  const leavingNames = nodesBeingRemoved(change);
  const cacheKey = JSON.stringify([nonMasters, [...leavingNames]]);
  const cacheEntry = predictionCache.get(facts);
  if (cacheEntry?.who === cacheKey) return cacheEntry.result;
  const leavingNodes = facts.nodes.filter(({ name }) => nonMasters.includes(name));
  const scalablePods = new Set(
    facts.pods.filter(
      (pod) => !pod.ending && infraWorkloadOf(pod) && leavingNodes.some((node) => matchesNodeLabels(pod, node)),
    ),
  );
  const placement = placePods(facts, leavingNames, (pod) => scalablePods.has(pod));
  const keyOf = (pod: CapacityPod): string => workloadKey(infraWorkloadOf(pod));
  const unplacedPods = placement.unplacedPods.filter(({ pod }) => scalablePods.has(pod));
  const scalings = [...groupBy(unplacedPods, ({ pod }) => keyOf(pod))].flatMap(([key, pods]): Scaling[] => {
    const [{ pod, why }] = pods;
    const workload = infraWorkloadOf(pod);
    const replicas = facts.pods.filter((other) => !other.ending && keyOf(other) === key).length;
    return workload === undefined ? [] : [{ workload, from: replicas, to: replicas - pods.length, why }];
  });
  const scaledWorkloads = new Set(scalings.filter(({ to }) => to > 0).map(({ workload }) => workloadKey(workload)));
  const result = {
    ...placement,
    scalings,
    pendingPods: placement.unplacedPods.filter(({ pod }) => !scaledWorkloads.has(keyOf(pod))),
  };

  predictionCache.set(facts, { who: cacheKey, result });
  return result;
}
