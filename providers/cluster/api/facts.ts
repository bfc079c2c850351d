/** Reads what `clusterProbe` prints. */
import { z } from "zod";
import type { Unknown, Unreachable } from "../../formats/facts.ts";
import { parseFramedOutput } from "../host/framed-output.ts";
import { listOrEmpty, parseJsonPart, stringOrEmpty } from "./json.ts";
import { type Leases, leasesFrom } from "./leases.ts";
import { type NodeMarks, readNodeMarks } from "./node-labels.ts";
import { fieldWords, hasCondition, parsePodIdentity, parseRowsPart } from "./rows.ts";

export interface PodFacts {
  readonly namespace: string;
  readonly name: string;
  /** Changes when a pod of the same name takes its place. */
  readonly uid: string;
  /** Its controller's kind; empty for a pod that nothing starts again, such as a bare one or a deployer. */
  readonly owner: string;
  /** Name of the controller. */
  readonly controller: string;
  readonly mirror: boolean;
  readonly localData: boolean;
  readonly phase: string;
}

/** A Node; the optional fields are absent where the answer does not have them. */
export interface ClusterNode {
  readonly name: string;
  /** Its own name, where `name` is the declared one. */
  readonly called?: string;
  readonly unschedulable: boolean;
  readonly ready: boolean;
  /** Its InternalIP, the first; empty without one. */
  readonly address?: string;
  /** Every name and address that the cluster has for it. */
  readonly addresses?: readonly string[];
  /** Its labels say that it is a master. */
  readonly master?: boolean;
  /** Seconds since the epoch; 0: unknown. */
  readonly created?: number;
  /** The machine id that its kubelet tells. */
  readonly machine?: string;
  readonly marks?: NodeMarks;
  /** @see returnedAnnotation */
  readonly returned?: string;
}

/** The cluster's own view; each part undefined when it could not be asked. */
export interface ClusterFacts {
  readonly nodes: readonly ClusterNode[];
  readonly endpoints: { readonly addresses: readonly string[]; readonly ports: Readonly<Record<string, number>> };
  /** Who leads the controllers; empty when nobody or unknown. */
  readonly controllers: Leases;
  /** Pods of the hosts that leave. */
  readonly pods: Readonly<Record<string, readonly PodFacts[]>>;
  /** What could not be asked, one line each. */
  readonly unknown: readonly string[];
}

/** Nodes that label themselves have `openshift.io/role`. */
const masterLabel = /^(?:node-role\.kubernetes\.io\/(?:master|control-plane) |openshift\.io\/role master\b)/;

const subsetSchema = z.object({
  addresses: listOrEmpty(z.object({ ip: z.string() })),
  ports: listOrEmpty(z.object({ name: stringOrEmpty, port: z.number() })),
});
const endpointsSchema = z.object({ kind: z.literal("Endpoints"), subsets: listOrEmpty(subsetSchema) });

/** Facts from `clusterProbe`. @param required the parts that the answer must have */
export function clusterFacts(stdout: string, required: readonly string[] = ["nodes", "endpoints"]): ClusterFacts {
  const parts = parseFramedOutput(stdout);
  const unknown: string[] = [];
  const known = <T extends object>(name: string, result: T | Unknown): T | undefined => {
    if (!("unknown" in result)) return result;
    if (parts.has(name)) unknown.push(`${name}: ${result.unknown}`);
    return undefined;
  };
  const nodes = known("nodes", parseRowsPart(parts.get("nodes"), nodeOfRow)) ?? [];
  const subsets = known("endpoints", parseJsonPart(parts.get("endpoints"), endpointsSchema))?.subsets ?? [];
  const pods = [...parts].flatMap(([name, part]) => {
    const list = name.startsWith("pods:") ? known(name, parseRowsPart(part, podOfRow)) : undefined;
    return list === undefined ? [] : [[name.slice("pods:".length), list] as const];
  });
  return {
    nodes,
    endpoints: {
      addresses: subsets.flatMap(({ addresses }) => addresses.map(({ ip }) => ip)),
      ports: Object.fromEntries(subsets.flatMap(({ ports }) => ports.map(({ name, port }) => [name, port]))),
    },
    controllers: leasesFrom(parts),
    pods: Object.fromEntries(pods),
    unknown: [...unknown, ...required.filter((name) => !parts.has(name)).map((name) => `${name}: no answer`)],
  };
}

function nodeOfRow(row: URLSearchParams): ClusterNode {
  const [addresses, machine, returned] = [fieldWords(row, "address"), row.get("machine"), row.get("returned")];
  return {
    name: row.get("name") ?? "",
    unschedulable: row.get("cordoned") === "true",
    ready: hasCondition(row, "Ready True "),
    address: addresses.find(([type]) => type === "InternalIP")?.[1] ?? "",
    master: row.getAll("label").some((label) => masterLabel.test(label)),
    created: Math.floor(Date.parse(row.get("created") ?? "") / 1000) || 0,
    addresses: addresses.flatMap((words) => words.slice(1)).filter(Boolean),
    ...(machine ? { machine } : {}),
    marks: readNodeMarks(row),
    ...(returned ? { returned } : {}),
  };
}

const podOfRow = (row: URLSearchParams): PodFacts => ({
  ...parsePodIdentity(row),
  uid: row.get("uid") ?? "",
  mirror: Boolean(row.get("mirror")),
  localData: row.has("emptyDir"),
  phase: row.get("phase") ?? "",
});

/** The same for all pods of one controller. */
export const controllerKey = (pod: Pick<PodFacts, "namespace" | "owner" | "controller">): string =>
  `${pod.namespace}/${pod.owner}/${pod.controller}`;

export interface ClusterBefore {
  /** Node → was it Ready? Absent: nobody could say yet. */
  readonly nodes?: Readonly<Record<string, boolean>>;
  /** Pods of hosts that leave. */
  readonly pods: Readonly<Record<string, readonly PodFacts[]>>;
}

/** What was seen first stays, whatever is seen later. */
export function withFirstSeen(before: ClusterBefore, cluster: ClusterFacts | Unreachable): ClusterBefore {
  if ("unreachable" in cluster) return before;
  const readiness =
    cluster.nodes.length === 0 ? undefined : cluster.nodes.map(({ name, ready }) => [name, ready] as const);
  const nodes = before.nodes ?? (readiness && Object.fromEntries(readiness));
  return { ...(nodes && { nodes }), pods: { ...cluster.pods, ...before.pods } };
}
