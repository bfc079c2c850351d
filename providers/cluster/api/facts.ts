/** Parses the output of `clusterProbe`. */
import { z } from "zod";
import type { Unknown, Unreachable } from "../../formats/facts.ts";
import { type MachineIdentity, machineOf } from "../../formats/machines.ts";
import { parseFramedOutput } from "../host/sections.ts";
import { listOrEmpty, ocFailure, parseJsonPart, stringOrEmpty } from "./json.ts";
import { type Leases, parseLeases } from "./leases.ts";
import { type LabelsAndTaints, parseLabelsAndTaints } from "./node-labels.ts";
import { fieldValues, hasCondition, parsePodIdentity, parseRowsPart } from "./rows.ts";

export interface PodFacts {
  readonly namespace: string;
  readonly name: string;
  /** The pod's UID, which distinguishes it from a replacement pod with the same name. */
  readonly uid: string;
  /** The kind of the pod's controller. Empty for a pod that nothing recreates, such as a bare pod or a deployer. */
  readonly owner: string;
  /** The name of the pod's controller. */
  readonly controller: string;
  readonly mirror: boolean;
  readonly localData: boolean;
  readonly phase: string;
}

export interface ClusterNode {
  readonly name: string;
  /** The Node's name in the cluster, if it differs from `name` (the host's name in the configuration). */
  readonly called?: string;
  readonly unschedulable: boolean;
  readonly ready: boolean;
  /** The Node's first InternalIP, or empty if it has none. */
  readonly address?: string;
  /** All host names and addresses in the Node's status. */
  readonly addresses?: readonly string[];
  /** Whether the Node has a master's role label. */
  readonly master?: boolean;
  /** When the Node was created, in seconds since the epoch, or 0 if unknown. */
  readonly created?: number;
  /** The machine ID that the kubelet reports. */
  readonly machine?: MachineIdentity;
  readonly marks?: LabelsAndTaints;
  /** The Node's `openshift-masters/returned` annotation, which is set when a retired master is restored. */
  readonly returned?: string;
}

/** The cluster's state according to the Kubernetes API. If a query fails, its field is empty. */
export interface ClusterFacts {
  readonly nodes: readonly ClusterNode[];
  readonly endpoints: { readonly addresses: readonly string[]; readonly ports: Readonly<Record<string, number>> };
  /** The host that holds each leader election lease. Empty if no lease is held or the query failed. */
  readonly controllers: Leases;
  /** Why the leases could not be listed. */
  readonly leaseError?: string;
  /** The pods on each leaving host. */
  readonly pods: Readonly<Record<string, readonly PodFacts[]>>;
  /** An error message for each query that failed. */
  readonly unknown: readonly string[];
}

/** Matches a master's role label. Nodes that set their own labels use `openshift.io/role` instead of `node-role`. */
const masterLabelPattern = /^(?:node-role\.kubernetes\.io\/(?:master|control-plane) |openshift\.io\/role master\b)/;

const endpointSubsetSchema = z.object({
  addresses: listOrEmpty(z.object({ ip: z.string() })),
  ports: listOrEmpty(z.object({ name: stringOrEmpty, port: z.number() })),
});
const endpointsSchema = z.object({ kind: z.literal("Endpoints"), subsets: listOrEmpty(endpointSubsetSchema) });

/** Parses `clusterProbe`'s output. Each query in `requiredQueries` that has no result is reported as an error. */
export function parseClusterFacts(
  stdout: string,
  requiredQueries: readonly string[] = ["nodes", "endpoints"],
): ClusterFacts {
  const sections = parseFramedOutput(stdout);
  const errors: string[] = [];
  const valueOrRecordError = <T extends object>(name: string, result: T | Unknown): T | undefined => {
    if (!("unknown" in result)) return result;
    if (sections.names.includes(name)) errors.push(`${name}: ${result.unknown}`);
    return undefined;
  };
  const nodes = valueOrRecordError("nodes", parseRowsPart(sections.get("nodes"), parseClusterNode)) ?? [];
  const subsets =
    valueOrRecordError("endpoints", parseJsonPart(sections.get("endpoints"), endpointsSchema))?.subsets ?? [];
  const pods = sections.names.flatMap((name) => {
    const podList = name.startsWith("pods:")
      ? valueOrRecordError(name, parseRowsPart(sections.get(name), parsePodFacts))
      : undefined;
    return podList === undefined ? [] : [[name.slice("pods:".length), podList] as const];
  });
  const controllers = parseLeases(sections);
  const failedQuery = [sections.get("leaders"), sections.get("leases")].find((section) => "unknown" in section);
  return {
    nodes,
    endpoints: {
      addresses: subsets.flatMap(({ addresses }) => addresses.map(({ ip }) => ip)),
      ports: Object.fromEntries(subsets.flatMap(({ ports }) => ports.map(({ name, port }) => [name, port]))),
    },
    controllers,
    ...(failedQuery && Object.keys(controllers).length === 0 && { leaseError: ocFailure(failedQuery).unknown }),
    pods: Object.fromEntries(pods),
    unknown: [
      ...errors,
      ...requiredQueries.filter((name) => !sections.names.includes(name)).map((name) => `${name}: no response`),
    ],
  };
}

/** Says why one of the queries failed, so that its result is not mistaken for an empty list. */
export const queryFailure = (cluster: ClusterFacts | Unreachable, query: "nodes" | "endpoints"): string | undefined =>
  "unreachable" in cluster ? cluster.unreachable : cluster.unknown.find((text) => text.startsWith(`${query}:`));

function parseClusterNode(row: URLSearchParams): ClusterNode {
  const [addresses, machineId, returnedValue] = [fieldValues(row, "address"), row.get("machine"), row.get("returned")];
  return {
    name: row.get("name") ?? "",
    unschedulable: row.get("cordoned") === "true",
    ready: hasCondition(row, "Ready True "),
    address: addresses.find(([type]) => type === "InternalIP")?.[1] ?? "",
    master: row.getAll("label").some((label) => masterLabelPattern.test(label)),
    created: Math.floor(Date.parse(row.get("created") ?? "") / 1000) || 0,
    addresses: addresses.flatMap((words) => words.slice(1)).filter(Boolean),
    ...(machineId ? { machine: machineOf(machineId, row.get("uuid") ?? "") } : {}),
    marks: parseLabelsAndTaints(row),
    ...(returnedValue ? { returned: returnedValue } : {}),
  };
}

const parsePodFacts = (row: URLSearchParams): PodFacts => ({
  ...parsePodIdentity(row),
  uid: row.get("uid") ?? "",
  mirror: Boolean(row.get("mirror")),
  localData: row.has("emptyDir"),
  phase: row.get("phase") ?? "",
});

/** A drain does not evict static pods or the pods of DaemonSets. */
export const staysOnNode = ({ mirror, owner }: Pick<PodFacts, "mirror" | "owner">): boolean =>
  mirror || owner === "DaemonSet" || owner === "Node";

export const controllerKey = (pod: Pick<PodFacts, "namespace" | "owner" | "controller">): string =>
  `${pod.namespace}/${pod.owner}/${pod.controller}`;

export interface InitialClusterState {
  /** Whether each Node was Ready when this run first listed the Nodes. Undefined until they have been listed. */
  readonly nodes?: Readonly<Record<string, boolean>>;
  /** The pods on each leaving host when that host was first queried. */
  readonly pods: Readonly<Record<string, readonly PodFacts[]>>;
}

/** Records the first observed state of Nodes and pods. Later observations do not overwrite it. */
export function withInitialState(
  initialState: InitialClusterState,
  cluster: ClusterFacts | Unreachable,
): InitialClusterState {
  if ("unreachable" in cluster) return initialState;
  const readiness = Object.fromEntries(cluster.nodes.map(({ name, ready }) => [name, ready]));
  const nodes = initialState.nodes ?? (cluster.nodes.length === 0 ? undefined : readiness);
  return { ...(nodes && { nodes }), pods: { ...cluster.pods, ...initialState.pods } };
}
