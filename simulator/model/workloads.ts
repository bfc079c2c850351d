/** Pods, PodDisruptionBudgets and a small scheduler. */
import { staysOnNode } from "../../providers/cluster/api/facts.ts";
import type { CapacityPod } from "../../providers/cluster/api/capacity-facts.ts";
import { type Pdb, type Labels, selectsPod } from "../../providers/cluster/api/disruption-budgets.ts";
import type { HostEgress } from "../../providers/cluster/api/egress.ts";
import type { LabelsAndTaints } from "../../providers/cluster/api/node-labels.ts";
import { type PersistentVolume, noVolumes } from "../../providers/cluster/api/volumes.ts";
import { shortName } from "./texts.ts";

export interface Node {
  name: string;
  address: string;
  /** The machine id that the Node's kubelet last reported. */
  machine: string;
  uuid?: string | undefined;
  created: number;
  unschedulable: boolean;
  marks: LabelsAndTaints;
  returned?: string;
  /** The egress settings of the Node's HostSubnet, which is deleted together with the Node. */
  egress?: HostEgress;
  /** Overrides the readiness that the kubelet would report. */
  ready?: boolean;
}

interface Workloads {
  readonly nodes: readonly Node[];
  readonly budgets: readonly Pdb[];
  pods: CapacityPod[];
  isReady(node: Node): boolean;
}

const labelsFrom = (pairs: readonly string[]): Labels =>
  new Map(pairs.map((pair) => pair.split("=") as [string, string]));

export const nodeLabels = ({ marks }: Node): Labels => labelsFrom(marks.labels);

/** Creates a ready application pod that runs on compute nodes. */
export const appPod = (app: string, node: string, overrides: Partial<CapacityPod> = {}): CapacityPod => ({
  namespace: "demo",
  name: `${app}-${shortName(node)}`,
  owner: "ReplicationController",
  controller: app,
  mirror: false,
  node,
  labels: labelsFrom([`app=${app}`]),
  config: "",
  images: [],
  ending: false,
  ready: true,
  isUnschedulable: false,
  asks: { cpu: 0.5, memory: 2 ** 30 },
  hostPorts: [],
  selector: labelsFrom(["role=node"]),
  nodeAffinity: [],
  apart: [],
  tolerations: [],
  created: 0,
  volumes: noVolumes,
  pinned: false,
  ...overrides,
});

export const routerReplica = (node: string): CapacityPod =>
  appPod("router-1", node, {
    namespace: "default",
    labels: labelsFrom(["router=router"]),
    config: "router",
    hostPorts: ["80/TCP", "443/TCP"],
    selector: labelsFrom(["role=infra"]),
  });

export const consolePod = (node: string, label: string): CapacityPod =>
  appPod("webconsole", node, {
    namespace: "openshift-web-console",
    owner: "ReplicaSet",
    asks: { cpu: 0.1, memory: 100 * 2 ** 20 },
    selector: labelsFrom([label]),
  });

/** Creates a PDB for an application with two pods. @param allowed the number of allowed disruptions */
export const appPdb = (app: string, allowed: number): Pdb => ({
  namespace: "demo",
  name: app,
  allowed,
  healthy: 2,
  desired: 2 - allowed,
  expected: 2,
  rule: `minAvailable ${2 - allowed}`,
  empty: false,
  selector: { labels: labelsFrom([`app=${app}`]), requirements: [] },
});

export const nfsVolume = (name: string, server: string): PersistentVolume => ({
  name,
  claim: "demo/data",
  hostVolume: undefined,
  affinity: [],
  nodeHints: [],
  servers: [{ protocol: "NFS", host: server }],
  glusterEndpoints: [],
});

export const podsOn = (cluster: Workloads, node: string): CapacityPod[] =>
  cluster.pods.filter((pod) => pod.node === node);

/** Puts each pending pod on the first Node that matches its selector and has its host ports free. */
export function schedulePods(cluster: Workloads): void {
  for (const [at, pod] of cluster.pods.entries()) {
    if (pod.node !== "") continue;
    const fits = (node: Node): boolean =>
      !node.unschedulable &&
      cluster.isReady(node) &&
      [...pod.selector].every(([key, value]) => nodeLabels(node).get(key) === value) &&
      !podsOn(cluster, node.name).some(({ hostPorts }) => hostPorts.some((port) => pod.hostPorts.includes(port)));
    const node = cluster.nodes.find(fits)?.name ?? "";
    cluster.pods[at] = { ...pod, node, ready: node !== "", isUnschedulable: node === "" };
  }
}

/** A DaemonSet's pod is not evicted, and a pod that is pinned to its node is immediately recreated there. */
export const canMove = (pod: CapacityPod): boolean => !staysOnNode(pod) && !pod.pinned;

/** Evicts the pods that the PDBs allow to be evicted. @returns the pods that remain */
export function evictPods(cluster: Workloads, node: string): CapacityPod[] {
  const isProtected = (pod: CapacityPod): boolean =>
    cluster.budgets.some((pdb) => pdb.allowed === 0 && selectsPod(pdb, pod, pod.labels));
  cluster.pods = cluster.pods.map((pod) =>
    pod.node === node && canMove(pod) && !isProtected(pod) ? { ...pod, node: "", ready: false } : pod,
  );
  return podsOn(cluster, node).filter((pod) => !staysOnNode(pod));
}
