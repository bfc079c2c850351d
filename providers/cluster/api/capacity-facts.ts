/** Parses the output of `capacityProbe`. */
import { groupBy, sumOf, getOrCreate } from "../../formats/collections.ts";
import type { Unknown } from "../../formats/facts.ts";
import { parseFramedOutput } from "../host/sections.ts";
import type { CapacityList } from "./capacity-probe.ts";
import type { Labels, Requirement } from "./disruption-budgets.ts";
import { type PodFacts, controllerKey } from "./facts.ts";
import { fieldValues, hasCondition, parseLabelFields, parsePodIdentity, readRows } from "./rows.ts";
import {
  type NodeAffinity,
  type PersistentVolume,
  type PodVolumes,
  matchesNodeAffinity,
  parseNodeAffinity,
  parsePodVolumes,
  parseRequirement,
  parseVolumeRow,
} from "./volumes.ts";

/** CPU in cores, and memory in bytes. */
export interface ResourceAmounts {
  readonly cpu: number;
  readonly memory: number;
}

export interface Taint {
  readonly key: string;
  readonly value: string;
  readonly effect: string;
}

/** A pod's toleration. If its key or effect is empty, it matches every taint's key or effect. */
export interface Toleration extends Taint {
  readonly matchesAnyValue: boolean;
}

export interface CapacityNode {
  readonly name: string;
  readonly labels: Labels;
  readonly taints: readonly Taint[];
  /** The Node's allocatable resources. */
  readonly allocatable: ResourceAmounts & { readonly pods: number };
  /** Whether the Node is Ready and schedulable. */
  readonly canRunPods: boolean;
}

export interface CapacityPod extends Pick<PodFacts, "namespace" | "name" | "owner" | "controller" | "mirror"> {
  /** The name of the pod's Node. Empty until the pod is scheduled. */
  readonly node: string;
  readonly labels: Labels;
  /** The name of the pod's DeploymentConfig, or empty if it has none. */
  readonly config: string;
  /** The containers' images, without digests. */
  readonly images: readonly string[];
  /** When the pod was created, in seconds since the epoch, or 0 if unknown. */
  readonly created: number;
  /** Whether the pod is terminating. */
  readonly ending: boolean;
  readonly ready: boolean;
  /** Whether the scheduler has marked the pod as Unschedulable. */
  readonly isUnschedulable: boolean;
  /** The pod's resource requests. */
  readonly asks: ResourceAmounts;
  /** The host ports that the pod uses, such as `80/TCP`. */
  readonly hostPorts: readonly string[];
  readonly selector: Labels;
  readonly nodeAffinity: NodeAffinity;
  /** The pod's required anti-affinity: `by` is the topology key, and `from` selects pods in the same namespace. */
  readonly apart: readonly { readonly by: string; readonly from: readonly Requirement[] }[];
  readonly tolerations: readonly Toleration[];
  readonly volumes: PodVolumes;
  /** Whether the pod's controller sets `nodeName`. A replacement pod then runs on the same Node, even if cordoned. */
  readonly pinned: boolean;
}

export interface ServiceSelector {
  readonly namespace: string;
  readonly selector: Labels;
}

/** The data for checking that evicted pods fit on the remaining Nodes. `probeWorkloads` fills only `pods`. */
export interface CapacityFacts {
  readonly nodes: readonly CapacityNode[];
  readonly pods: readonly CapacityPod[];
  readonly volumes: readonly PersistentVolume[];
  readonly services: readonly ServiceSelector[];
  /** Whether `pods` has only those of the leaving Nodes, of their namespaces, and of the Nodes that they can move to. */
  readonly isPartial?: boolean;
  /** Why the pods of the remaining Nodes were not listed. Scheduling rules can still be checked, but not free room. */
  readonly noForecast?: string;
}

/** The answer to one script. No pod is `pinned` yet, because its controller may be in another answer. */
export interface CapacityRows extends CapacityFacts {
  /** The controllers whose pod template sets `nodeName`. */
  readonly pins: readonly (readonly [controller: string, nodeName: string])[];
  /** The number of pods in the cluster, or 0 if unknown. Then whole lists are tried, as in a small cluster. */
  readonly podCount: number;
}

export function parseCapacityRows(stdout: string, lists: readonly CapacityList[]): CapacityRows | Unknown {
  const sections = parseFramedOutput(stdout);
  const rows = readRows(sections, ...lists.map(({ url }) => url));
  if ("unknown" in rows) return rows;
  const all = <T>(wanted: CapacityList["kind"], parse: (row: URLSearchParams, owner: string) => T): T[] =>
    lists.flatMap(({ kind, url, owner = "" }) => (kind === wanted ? rows(url, (row) => parse(row, owner)) : []));
  const rulesByText = new Map<string, SchedulingRules>();
  return {
    nodes: all("nodes", parseNodeRow),
    pods: all("pods", (row) => parsePodRow(row, rulesByText)),
    volumes: all("volumes", parseVolumeRow),
    services: all("services", parseServiceRow),
    pins: all("controllers", parseControllerRow),
    podCount: sections.number("podCount"),
  };
}

export function hasLabels({ labels }: CapacityNode, wantedLabels: Labels): boolean {
  for (const [key, value] of wantedLabels) if (labels.get(key) !== value) return false;
  return true;
}

/** Checks whether the pod's node selector and node affinity allow this Node. */
export const matchesNodeLabels = ({ selector, nodeAffinity }: CapacityPod, node: CapacityNode): boolean =>
  hasLabels(node, selector) && matchesNodeAffinity(nodeAffinity, node);

const parseServiceRow = (row: URLSearchParams): ServiceSelector => ({
  namespace: row.get("namespace") ?? "",
  selector: parseLabelFields(row, "select"),
});

const parseControllerRow = (row: URLSearchParams, owner: string): [controller: string, nodeName: string] => [
  controllerKey({ namespace: row.get("namespace") ?? "", owner, controller: row.get("name") ?? "" }),
  row.get("node") ?? "",
];

function parseNodeRow(row: URLSearchParams): CapacityNode {
  const [cpu, memory, pods] = fieldValues(row, "offer")[0] ?? [];
  return {
    name: row.get("name") ?? "",
    labels: parseLabelFields(row),
    taints: fieldValues(row, "taint").map(([key = "", value = "", effect = ""]) => ({ key, value, effect })),
    allocatable: { cpu: parseQuantity(cpu), memory: parseQuantity(memory), pods: parseQuantity(pods) },
    canRunPods: hasCondition(row, "Ready True ") && row.get("cordoned") !== "true",
  };
}

type SchedulingRules = Pick<CapacityPod, "asks" | "hostPorts" | "selector" | "nodeAffinity" | "apart" | "tolerations">;

/** @param rulesByText lets pods with the same rules share them, which saves memory */
function parsePodRow(row: URLSearchParams, rulesByText: Map<string, SchedulingRules>): CapacityPod {
  const text = JSON.stringify(
    ["ask", "first", "port", "select", "near", "apart", "tolerate"].map((name) => row.getAll(name)),
  );
  return {
    ...parsePodIdentity(row),
    mirror: Boolean(row.get("mirror")),
    node: row.get("node") ?? "",
    labels: parseLabelFields(row),
    config: row.get("config") ?? "",
    images: row.getAll("image"),
    created: Math.floor(Date.parse(row.get("created") ?? "") / 1000) || 0,
    ending: Boolean(row.get("ending")),
    ready: hasCondition(row, "Ready True "),
    isUnschedulable: hasCondition(row, "PodScheduled False Unschedulable"),
    ...getOrCreate(rulesByText, text, () => parseSchedulingRules(row)),
    volumes: parsePodVolumes(row),
    pinned: false,
  };
}

function parseSchedulingRules(row: URLSearchParams): SchedulingRules {
  // A pod's request is the larger of its containers' total and its largest init container (these run one at a time).
  const totalRequest = (index: number): number =>
    Math.max(
      sumOf(fieldValues(row, "ask"), (words) => parseQuantity(words[index])),
      ...fieldValues(row, "first").map((words) => parseQuantity(words[index])),
    );
  return {
    asks: { cpu: totalRequest(0), memory: totalRequest(1) },
    hostPorts: fieldValues(row, "port").map(([port = "", protocol = ""]) => `${port}/${protocol || "TCP"}`),
    selector: parseLabelFields(row, "select"),
    nodeAffinity: parseNodeAffinity(row),
    apart: [...groupBy(fieldValues(row, "apart"), ([n]) => n).values()].map((term) => ({
      by: term[0][1] ?? "",
      from: term.map((words) => parseRequirement(words.slice(2))),
    })),
    tolerations: fieldValues(row, "tolerate").map(([key = "", operator, value = "", effect = ""]) => ({
      key,
      value,
      effect,
      matchesAnyValue: operator === "Exists",
    })),
  };
}

/** Parses a Kubernetes quantity such as `100m`, `128Mi` or `1e3`. Returns 0 for any other text. */
export function parseQuantity(text = ""): number {
  const [, number, unit = "", binarySuffix] =
    /^(\d{1,20}(?:\.\d{0,9})?(?:[eE][+-]?\d{1,2})?)(?:([numkKMGTPE])(i)?)?$/.exec(text) ?? [];
  const exponent = unit === "" ? 0 : "num KMGTPE".indexOf(unit === "k" ? "K" : unit) - 3;
  return Number(number ?? 0) * (binarySuffix === undefined ? 1000 : 1024) ** exponent;
}
