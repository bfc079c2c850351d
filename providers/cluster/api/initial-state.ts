/** The cluster as it was before this process changed anything: a World has it as it is now. */
import type { Unreachable } from "../../formats/facts.ts";
import type { ClusterFacts, PodFacts } from "./facts.ts";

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
