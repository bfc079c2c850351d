/** Simulates where the pods of leaving hosts would be rescheduled, using the scheduler's hard constraints. */
import type { Amounts, CapacityFacts, CapacityNode, CapacityPod } from "../../cluster/api/capacity-facts.ts";
import type { Labels } from "../../cluster/api/disruption-budgets.ts";
import { type NodeTerms, meetsNodeTerms } from "../../cluster/api/volumes.ts";
import { groupBy, sumOf } from "../../formats/collections.ts";
import { PlacedPods } from "./anti-affinity.ts";
import { staysOnNode } from "./dry-run.ts";

/** A pod that fits on none of the remaining hosts. */
export interface UnplacedPod {
  readonly pod: CapacityPod;
  readonly why: string;
}

export interface Placement {
  /** The pods that have to be scheduled on a remaining host. */
  readonly moving: readonly CapacityPod[];
  readonly unplaced: readonly UnplacedPod[];
  /** The number of remaining hosts that at least one of these pods may use, and their current free CPU and memory. */
  readonly free: Amounts & { readonly hosts: number };
  /** The fraction of memory that pods request on these hosts: now (with the leaving hosts), and after the change. */
  readonly memoryShare: readonly [now: number, afterwards: number];
}

/** A remaining host with its free capacity, which decreases as the simulation places pods on it. */
interface FillingHost {
  readonly node: CapacityNode;
  readonly ports: Set<string>;
  cpu: number;
  memory: number;
  pods: number;
}

/** The tolerance for floating-point errors in sums of millicores. */
const cpuRounding = 1e-6;

/** @param hasPriority selects the pods to place first, including those that are already pending */
export function placePods(
  { nodes, pods: all, volumes }: CapacityFacts,
  leaving: ReadonlySet<string>,
  first: (pod: CapacityPod) => boolean,
): Placement {
  const pods = all.filter(({ ending }) => !ending);
  const byNode = groupBy(pods, ({ node }) => node);
  const moving = pods.filter((pod) => (leaving.has(pod.node) ? isMadeAnew(pod) : pod.node === "" && first(pod)));
  const hosts = nodes
    .filter(({ name, takesPods }) => takesPods && !leaving.has(name))
    .map((node) => fillingHost(node, byNode.get(node.name) ?? []));
  const usable = hosts.filter(({ node }) => moving.some((pod) => suitsLabels(pod, node) && bearsTaints(pod, node)));
  const left = (what: keyof Amounts): number => sumOf(usable, (host) => Math.max(0, host[what]));
  const free = { hosts: usable.length, cpu: left("cpu"), memory: left("memory") };
  const staying = usable.map(({ node }) => node);
  const share = (over: readonly CapacityNode[], besides: readonly CapacityPod[]): number => {
    const asking = [...over.flatMap(({ name }) => byNode.get(name) ?? []), ...besides];
    const allocatable = sumOf(over, ({ offers }) => offers.memory);
    return sumOf(asking, ({ asks }) => asks.memory) / Math.max(1, allocatable);
  };

  const placed = new PlacedPods(moving);
  for (const node of nodes)
    if (!leaving.has(node.name)) for (const pod of byNode.get(node.name) ?? []) placed.add(pod, node);
  const inOrder = moving.toSorted((a, b) => Number(first(b)) - Number(first(a)) || b.asks.memory - a.asks.memory);
  const affinityByClaim = new Map(volumes.map(({ claim, affinity }) => [claim, affinity]));
  const unplaced = inOrder.flatMap((pod): UnplacedPod[] => {
    const ofVolumes = pod.volumes.claims.map(({ name }) => affinityByClaim.get(name) ?? []);
    const host = pod.pinned ? "its template ties it to its host by nodeName" : hostFor(pod, ofVolumes, hosts, placed);
    if (typeof host === "string") return [{ pod, why: host }];
    putOn(host, pod);
    placed.add(pod, host.node);
    return [];
  });
  const going = nodes.filter(({ name }) => leaving.has(name));
  return { moving, unplaced, free, memoryShare: [share([...staying, ...going], []), share(staying, moving)] };
}

const isMadeAnew = (pod: CapacityPod): boolean => pod.owner !== "" && !staysOnNode(pod);

function fillingHost(node: CapacityNode, pods: readonly CapacityPod[]): FillingHost {
  const host = { node, ports: new Set<string>(), ...node.offers };
  for (const pod of pods) putOn(host, pod);
  return host;
}

function putOn(host: FillingHost, { asks, hostPorts }: CapacityPod): void {
  host.cpu -= asks.cpu;
  host.memory -= asks.memory;
  host.pods -= 1;
  for (const port of hostPorts) host.ports.add(port);
}

/** Returns the suitable host with the most free memory, or the reason why no host is suitable. */
function hostFor(
  pod: CapacityPod,
  ofVolumes: readonly NodeTerms[],
  hosts: readonly FillingHost[],
  placed: PlacedPods,
): FillingHost | string {
  const { cpu, memory } = pod.asks;
  const avoided = pod.apart.map((term) => ({ by: term.by, values: placed.takenDomains(pod.namespace, term) }));
  const isApart = ({ node }: FillingHost): boolean =>
    avoided.every(({ by, values }) => !node.labels.has(by) || !values.has(node.labels.get(by) ?? ""));
  const wanted = [...pod.selector].map((label) => label.join("=")).join(", ");
  const rules: readonly (readonly [why: string, fits: (host: FillingHost) => boolean])[] = [
    ["no host that stays is Ready and schedulable", () => true],
    [`no host that stays has ${wanted}`, ({ node }) => hasLabels(node, pod.selector)],
    ["no host that stays meets its node affinity", ({ node }) => suitsLabels(pod, node)],
    [
      "no host that stays meets the node affinity of its volume",
      ({ node }) => ofVolumes.every((terms) => meetsNodeTerms(terms, node)),
    ],
    ["its hosts have taints that it does not tolerate", ({ node }) => bearsTaints(pod, node)],
    [
      `its host ports (${pod.hostPorts.join(", ")}) are taken`,
      ({ ports }) => !pod.hostPorts.some((port) => ports.has(port)),
    ],
    ["its anti-affinity leaves no host", isApart],
    ["its hosts have all the pods that they may have", (host) => host.pods >= 1],
    [`none of its hosts has ${cpuInWords(cpu)} free`, (host) => cpu === 0 || host.cpu + cpuRounding >= cpu],
    [`none of its hosts has ${memoryInWords(memory)} free`, (host) => memory === 0 || host.memory >= memory],
  ];
  let fitting = hosts;
  for (const [why, fits] of rules) {
    fitting = fitting.filter(fits);
    if (fitting.length === 0) return why;
  }
  return fitting.reduce((best, host) => (host.memory > best.memory ? host : best));
}

const hasLabels = ({ labels }: CapacityNode, wanted: Labels): boolean =>
  [...wanted].every(([key, value]) => labels.get(key) === value);

/** Checks whether the pod's node selector and node affinity allow this Node. */
export const suitsLabels = ({ selector, near }: CapacityPod, node: CapacityNode): boolean =>
  hasLabels(node, selector) && meetsNodeTerms(near, node);

const bearsTaints = ({ tolerations }: CapacityPod, { taints }: CapacityNode): boolean =>
  taints.every(
    (taint) =>
      taint.effect === "PreferNoSchedule" ||
      tolerations.some(
        ({ key, value, effect, anyValue }) =>
          [taint.key, ""].includes(key) && [taint.effect, ""].includes(effect) && (anyValue || value === taint.value),
      ),
  );

export const cpuInWords = (cpu: number): string => `${Number(cpu.toFixed(2))} CPU`;

export const memoryInWords = (bytes: number): string =>
  bytes < 2 ** 30 ? `${Math.round(bytes / 2 ** 20)} MiB` : `${Number((bytes / 2 ** 30).toFixed(1))} GiB`;
