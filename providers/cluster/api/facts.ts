/** Reads what `clusterProbe` prints. */
import type { Unreachable } from "../../formats/facts.ts";
import { summarizePart, partLines } from "../host/facts.ts";
import { type OutputPart, parseFramedOutput } from "../host/framed-output.ts";
import { type Leases, type Renewals, leasesFrom, renewalsFrom } from "./leases.ts";
import { type NodeMarks, readNodeMarks } from "./node-labels.ts";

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

/** 3.11 prints labels as `map[a:b …]`, later ones as JSON. Self-labelled Nodes have `openshift.io/role`. */
const masterLabel =
  /[[{ ,"](?:node-role\.kubernetes\.io\/(?:master|control-plane)"?:|openshift\.io\/role"?: ?"?master\b)/;

/** Facts from `clusterProbe`. @param required the parts that the answer must have */
export function clusterFacts(stdout: string, required: readonly string[] = ["nodes", "endpoints"]): ClusterFacts {
  const parts = parseFramedOutput(stdout);
  const rows = (name: string) => partLines(parts.get(name)).map((line) => line.split("|"));
  const missing = required.filter((name) => !parts.has(name)).map((name) => `${name}: no answer`);
  const unknown = [...parts]
    .filter(([name, part]) => part.state !== 0 && name !== "leaders" && name !== "leases")
    .map(([name, part]) => `${name}: ${summarizePart(part)}`)
    .concat(missing);
  const subsets = parts.get("endpoints")?.state === 0 ? rows("endpoints") : [];
  const addresses = subsets.map(([hosts = ""]) => hosts).join(" ");
  const ports = subsets.map(([, some = ""]) => some).join(" ");
  return {
    nodes: parts.get("nodes")?.state === 0 ? rows("nodes").map(nodeOfRow) : [],
    endpoints: {
      addresses: addresses.split(" ").filter(Boolean),
      ports: Object.fromEntries(
        ports
          .split(" ")
          .filter(Boolean)
          .map((pair) => [pair.split("=")[0] ?? "", Number(pair.split("=")[1])]),
      ),
    },
    controllers: leasesFrom(leaseRows(parts)),
    pods: Object.fromEntries(
      [...parts.keys()]
        .filter((name) => name.startsWith("pods:") && parts.get(name)?.state === 0)
        .map((name) => [name.slice(5), rows(name).map(podOfRow)]),
    ),
    unknown,
  };
}

function nodeOfRow(row: readonly string[]): ClusterNode {
  const [
    name = "",
    unschedulable,
    ready,
    addresses,
    created = "",
    labels = "",
    all,
    machine = "",
    taints,
    returned = "",
  ] = row;
  return {
    name,
    unschedulable: unschedulable === "true",
    ready: ready === "True",
    ...(addresses !== undefined && {
      address: addresses.split(" ")[0] ?? "",
      master: masterLabel.test(labels),
      created: Math.floor(Date.parse(created) / 1000) || 0,
    }),
    ...(all === undefined ? {} : { addresses: all.split(" ").filter(Boolean) }),
    ...(machine === "" ? {} : { machine }),
    ...(taints !== undefined && { marks: readNodeMarks(labels, taints) }),
    ...(returned !== "" && { returned }),
  };
}

function podOfRow(row: readonly string[]): PodFacts {
  const [namespace = "", name = "", owner = "", mirror = "", local = "", phase = "", uid = "", controller = ""] = row;
  return { namespace, name, uid, owner, controller, mirror: mirror !== "", localData: local !== "", phase };
}

/** None where the annotations could not be asked: a lease that somebody holds would look free. */
function leaseRows(parts: ReadonlyMap<string, OutputPart>): string[] {
  if (parts.get("leaders")?.state !== 0) return [];
  // 3.11 has no such objects
  const leases = parts.get("leases")?.state === 0 ? partLines(parts.get("leases")) : [];
  return [...partLines(parts.get("leaders")), ...leases];
}

/** The controllers' leases from an answer that has them; empty when that could not be told. */
export const renewalsIn = (parts: ReadonlyMap<string, OutputPart>): Renewals => renewalsFrom(leaseRows(parts));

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
