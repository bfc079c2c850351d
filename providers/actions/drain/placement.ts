/** Predicts where the pods of leaving hosts would be rescheduled, using the scheduler's hard constraints. */
import {
  type CapacityFacts,
  type CapacityNode,
  type CapacityPod,
  type ResourceAmounts,
  hasLabels,
  matchesNodeLabels,
} from "../../cluster/api/capacity-facts.ts";
import { staysOnNode } from "../../cluster/api/facts.ts";
import { type NodeAffinity, matchesNodeAffinity } from "../../cluster/api/volumes.ts";
import { groupBy, sumOf } from "../../formats/collections.ts";
import { PlacedPods } from "./anti-affinity.ts";

export interface UnplacedPod {
  readonly pod: CapacityPod;
  readonly why: string;
}

export interface Placement {
  /** The pods that have to be scheduled on a remaining host. */
  readonly movingPods: readonly CapacityPod[];
  readonly unplacedPods: readonly UnplacedPod[];
  /** The free CPU and memory of the remaining hosts that can run evicted pods, and the number of these hosts. */
  readonly freeCapacity: ResourceAmounts & { readonly hosts: number };
  /** The fraction of the usable hosts' memory that pods request, before and after the leaving hosts are removed. */
  readonly memoryShare: readonly [now: number, afterwards: number];
}

/** A remaining host with its free capacity, which decreases as the prediction places pods on it. */
interface CandidateHost {
  readonly node: CapacityNode;
  readonly ports: Set<string>;
  cpu: number;
  memory: number;
  pods: number;
}

/** The tolerance for floating-point errors in sums of millicores. */
const cpuTolerance = 1e-6;

/** @param hasPriority selects the pods to place first, including those that are already pending */
export function placePods(
  { nodes, pods: allPods, volumes }: CapacityFacts,
  leaving: ReadonlySet<string>,
  hasPriority: (pod: CapacityPod) => boolean,
): Placement {
  const pods = allPods.filter(({ ending }) => !ending);
  const podsByNode = groupBy(pods, ({ node }) => node);
  const movingPods = pods.filter((pod) =>
    leaving.has(pod.node) ? isRecreated(pod) : pod.node === "" && hasPriority(pod),
  );
  const hosts = nodes
    .filter(({ name, canRunPods }) => canRunPods && !leaving.has(name))
    .map((node) => candidateHost(node, podsByNode.get(node.name) ?? []));
  const usableHosts = hosts.filter(({ node }) =>
    movingPods.some((pod) => matchesNodeLabels(pod, node) && toleratesTaints(pod, node)),
  );
  const totalFree = (what: keyof ResourceAmounts): number => sumOf(usableHosts, (host) => Math.max(0, host[what]));
  const freeCapacity = { hosts: usableHosts.length, cpu: totalFree("cpu"), memory: totalFree("memory") };
  const usableNodes = usableHosts.map(({ node }) => node);
  const memoryFraction = (countedNodes: readonly CapacityNode[], extraPods: readonly CapacityPod[]): number => {
    const countedPods = [...countedNodes.flatMap(({ name }) => podsByNode.get(name) ?? []), ...extraPods];
    const allocatableMemory = sumOf(countedNodes, ({ allocatable }) => allocatable.memory);
    return sumOf(countedPods, ({ asks }) => asks.memory) / Math.max(1, allocatableMemory);
  };

  const placedPods = new PlacedPods(movingPods);
  for (const node of nodes)
    if (!leaving.has(node.name)) for (const pod of podsByNode.get(node.name) ?? []) placedPods.add(pod, node);
  const sortedPods = movingPods.toSorted(
    (a, b) => Number(hasPriority(b)) - Number(hasPriority(a)) || b.asks.memory - a.asks.memory,
  );
  const affinityByClaim = new Map(volumes.map(({ claim, affinity }) => [claim, affinity]));
  const unplacedPods = sortedPods.flatMap((pod): UnplacedPod[] => {
    const volumeTerms = pod.volumes.claims.map(({ name }) => affinityByClaim.get(name) ?? []);
    const host = pod.pinned
      ? "nodeName in the pod template allows only the current node"
      : chooseHost(pod, volumeTerms, hosts, placedPods);
    if (typeof host === "string") return [{ pod, why: host }];
    assignPod(host, pod);
    placedPods.add(pod, host.node);
    return [];
  });
  const leavingNodes = nodes.filter(({ name }) => leaving.has(name));
  return {
    movingPods,
    unplacedPods,
    freeCapacity,
    memoryShare: [memoryFraction([...usableNodes, ...leavingNodes], []), memoryFraction(usableNodes, movingPods)],
  };
}

const isRecreated = (pod: CapacityPod): boolean => pod.owner !== "" && !staysOnNode(pod);

function candidateHost(node: CapacityNode, pods: readonly CapacityPod[]): CandidateHost {
  const host = { node, ports: new Set<string>(), ...node.allocatable };
  for (const pod of pods) assignPod(host, pod);
  return host;
}

function assignPod(host: CandidateHost, { asks, hostPorts }: CapacityPod): void {
  host.cpu -= asks.cpu;
  host.memory -= asks.memory;
  host.pods -= 1;
  for (const port of hostPorts) host.ports.add(port);
}

/** Returns the suitable host with the most free memory, or the reason why no host is suitable. */
function chooseHost(
  pod: CapacityPod,
  volumeTerms: readonly NodeAffinity[],
  hosts: readonly CandidateHost[],
  placedPods: PlacedPods,
): CandidateHost | string {
  const { cpu, memory } = pod.asks;
  const takenDomains = pod.apart.map((term) => ({ by: term.by, values: placedPods.takenDomains(pod.namespace, term) }));
  const meetsAntiAffinity = ({ node }: CandidateHost): boolean =>
    takenDomains.every(({ by, values }) => !node.labels.has(by) || !values.has(node.labels.get(by) ?? ""));
  const wantedLabels = [...pod.selector].map((label) => label.join("=")).join(", ");
  const rules: readonly (readonly [why: string, fits: (host: CandidateHost) => boolean])[] = [
    ["no remaining node is Ready and schedulable", () => true],
    [`no remaining node matches the node selector ${wantedLabels}`, ({ node }) => hasLabels(node, pod.selector)],
    ["no remaining node matches the pod's node affinity", ({ node }) => matchesNodeLabels(pod, node)],
    [
      "no remaining node matches the node affinity of the pod's volume",
      ({ node }) => volumeTerms.every((terms) => matchesNodeAffinity(terms, node)),
    ],
    ["every eligible node has a taint that the pod does not tolerate", ({ node }) => toleratesTaints(pod, node)],
    [
      `a required host port (${pod.hostPorts.join(", ")}) is already in use on every eligible node`,
      ({ ports }) => !pod.hostPorts.some((port) => ports.has(port)),
    ],
    ["pod anti-affinity excludes every eligible node", meetsAntiAffinity],
    ["every eligible node has reached its maximum number of pods", (host) => host.pods >= 1],
    [
      `no eligible node has the requested ${formatCpu(cpu)} free`,
      (host) => cpu === 0 || host.cpu + cpuTolerance >= cpu,
    ],
    [
      `no eligible node has the requested ${formatMemory(memory)} of memory free`,
      (host) => memory === 0 || host.memory >= memory,
    ],
  ];
  let candidates = hosts;
  for (const [reason, fits] of rules) {
    candidates = candidates.filter(fits);
    if (candidates.length === 0) return reason;
  }
  return candidates.reduce((bestHost, host) => (host.memory > bestHost.memory ? host : bestHost));
}

const toleratesTaints = ({ tolerations }: CapacityPod, { taints }: CapacityNode): boolean =>
  taints.every(
    (taint) =>
      taint.effect === "PreferNoSchedule" ||
      tolerations.some(
        ({ key, value, effect, matchesAnyValue }) =>
          [taint.key, ""].includes(key) &&
          [taint.effect, ""].includes(effect) &&
          (matchesAnyValue || value === taint.value),
      ),
  );

export const formatCpu = (cpu: number): string => `${Number(cpu.toFixed(2))} CPU`;

export const formatMemory = (bytes: number): string =>
  bytes < 2 ** 30 ? `${Math.round(bytes / 2 ** 20)} MiB` : `${Number((bytes / 2 ** 30).toFixed(1))} GiB`;
