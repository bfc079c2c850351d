/** Is there room for what a change moves, and which routers and registries have to be fewer? */
import type { CapacityFacts, CapacityPod } from "../../cluster/api/capacity-facts.ts";
import { nodeNameOf, nodesBeingRemoved } from "../../engine/model/identity.ts";
import { leavingNodeNames } from "../../engine/model/nodes.ts";
import type { Change } from "../../engine/model/world.ts";
import { groupBy } from "../../formats/collections.ts";
import { type Placement, type UnplacedPod, placePods, suitsLabels } from "./placement.ts";

/** What `oc scale` is given for a router or the registry. */
export interface Workload {
  readonly namespace: string;
  readonly kind: "deploymentconfig" | "deployment" | "replicationcontroller";
  readonly name: string;
}

/** Hosts are left for only `to` of its pods. */
export interface Scaling {
  readonly workload: Workload;
  readonly from: number;
  readonly to: number;
  readonly why: string;
}

export interface ReschedulingResult extends Placement {
  readonly scalings: readonly Scaling[];
  /** The pods without a host that no scaling takes away. */
  readonly pending: readonly UnplacedPod[];
}

/** As `oc adm router` makes one, which openshift-ansible calls. */
export const isRouterPod = ({ namespace, labels, images }: CapacityPod): boolean =>
  (namespace === "default" && labels.has("router")) || images.some((image) => /haproxy-router\b/.test(image));

export const isRouterOrRegistryPod = (pod: CapacityPod): boolean =>
  isRouterPod(pod) || (pod.namespace === "default" && pod.labels.has("docker-registry"));

/** Undefined for a pod whose controller is of another kind, such as a DaemonSet. */
function scalableWorkloadOf({ namespace, owner, controller, config, labels }: CapacityPod): Workload | undefined {
  if (owner === "ReplicationController")
    return config === ""
      ? { namespace, kind: "replicationcontroller", name: controller }
      : { namespace, kind: "deploymentconfig", name: config };
  return owner === "ReplicaSet" && labels.has("pod-template-hash")
    ? { namespace, kind: "deployment", name: controller.replace(/-[^-]+$/, "") }
    : undefined;
}

/** Undefined for any pod but those of a router or the registry that can be scaled. */
export const infrastructureOf = (pod: CapacityPod): Workload | undefined =>
  isRouterOrRegistryPod(pod) ? scalableWorkloadOf(pod) : undefined;

/** The name of the object that an administrator edits: a DeploymentConfig, a Deployment, a controller, or the pod. */
export const workloadNameOf = (pod: CapacityPod): string =>
  scalableWorkloadOf(pod)?.name ?? (pod.controller || pod.name);

/** Empty for a pod of none. */
export const workloadKey = (workload: Workload | undefined): string =>
  workload === undefined ? "" : `${workload.namespace}/${workload.kind}/${workload.name}`;

/** Preflight and the drain's plan need the same result, and on a large cluster it takes seconds. */
const lastRehearsal = new WeakMap<CapacityFacts, { readonly who: string; readonly result: ReschedulingResult }>();

export function simulateRescheduling(facts: CapacityFacts, change: Change): ReschedulingResult {
  const plain = leavingNodeNames(change).map((name) => nodeNameOf(name, change));
  const all = nodesBeingRemoved(change);
  const who = JSON.stringify([plain, [...all]]);
  const known = lastRehearsal.get(facts);
  if (known?.who === who) return known.result;
  const result = placeAndScale(facts, new Set(plain), all);
  lastRehearsal.set(facts, { who, result });
  return result;
}

/**
 * Only what may run on a leaving node is scaled: a master's pods are not, since the master may come back.
 * @param plain the leaving Nodes that are not masters
 */
function placeAndScale(
  facts: CapacityFacts,
  plain: ReadonlySet<string>,
  leaving: ReadonlySet<string>,
): ReschedulingResult {
  const going = facts.nodes.filter(({ name }) => plain.has(name));
  const scalable = new Set(
    facts.pods.filter((pod) => !pod.ending && infrastructureOf(pod) && going.some((node) => suitsLabels(pod, node))),
  );
  const placement = placePods(facts, leaving, (pod) => scalable.has(pod));
  const keyOf = (pod: CapacityPod): string => workloadKey(infrastructureOf(pod));
  const without = placement.unplaced.filter(({ pod }) => scalable.has(pod));
  const scalings = [...groupBy(without, ({ pod }) => keyOf(pod))].flatMap(([key, some]): Scaling[] => {
    const [{ pod, why }] = some;
    const workload = infrastructureOf(pod);
    const from = facts.pods.filter((other) => !other.ending && keyOf(other) === key).length;
    return workload === undefined ? [] : [{ workload, from, to: from - some.length, why }];
  });
  const scaled = new Set(scalings.filter(({ to }) => to > 0).map(({ workload }) => workloadKey(workload)));
  return { ...placement, scalings, pending: placement.unplaced.filter(({ pod }) => !scaled.has(keyOf(pod))) };
}
