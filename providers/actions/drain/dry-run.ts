/** Predicts the pods that a drain evicts and the PodDisruptionBudgets (PDBs) that block or slow it. */
import { type Pdb, type PdbFacts, selectsPod } from "../../cluster/api/disruption-budgets.ts";
import { type PodFacts, controllerKey, staysOnNode } from "../../cluster/api/facts.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import type { Unknown } from "../../formats/facts.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";

export const hasPodTerminated = ({ phase }: PodFacts): boolean => phase === "Succeeded" || phase === "Failed";

export const isEvictable = (pod: PodFacts): boolean => !staysOnNode(pod) && !hasPodTerminated(pod);

/** Checks whether a drain must remove the pod. Pods are exempt if their controller pins them with `nodeName`. */
export const mustMove = (pod: PodFacts, pinnedKeys: readonly string[]): boolean =>
  isEvictable(pod) && !pinnedKeys.includes(controllerKey(pod));

/** Checks whether the pod has terminated and would be deleted by a drain. */
export const isFinished = (pod: PodFacts): boolean => !staysOnNode(pod) && hasPodTerminated(pod);

/**
 * Returns the finished pods that block a drain on 3.11 (not on later releases), or all of them if the PDBs are unknown.
 * On 3.11, oc refuses to drain pods with an `emptyDir` by default, and eviction counts finished pods against PDBs.
 */
export function blockingFinishedPods(
  node: string,
  pods: readonly PodFacts[],
  facts: PdbFacts | Unknown | undefined,
): readonly PodFacts[] {
  const finishedPods = pods.filter(isFinished);
  if (facts === undefined || "unknown" in facts) return finishedPods;
  return finishedPods.filter((pod) => pod.localData || pdbsForPod(node, pod, facts)?.length !== 0);
}

/** Checks for a succeeded pod of an unfinished Job. If such a pod is deleted, the Job repeats the pod's work. */
export const isCountedByJob = (pod: PodFacts, { jobs }: PdbFacts): boolean =>
  isFinished(pod) &&
  pod.phase === "Succeeded" &&
  pod.owner === "Job" &&
  jobs?.has(`${pod.namespace}/${pod.controller}`) === true;

/** Returns the PDBs that select the pod, or undefined if the pod's labels are unknown. */
function pdbsForPod(node: string, pod: PodFacts, { budgets, pods }: PdbFacts): readonly Pdb[] | undefined {
  const namespacePdbs = budgets.filter(({ namespace }) => namespace === pod.namespace);
  const podDetails = pods.get(node)?.get(`${pod.namespace}/${pod.name}`);
  return namespacePdbs.length === 0
    ? []
    : podDetails && namespacePdbs.filter((pdb) => selectsPod(pdb, pod, podDetails.labels));
}

export interface MovingPod {
  readonly pod: PodFacts;
  /** The PDBs that select the pod. Undefined if the pod's labels are unknown. */
  readonly budgets: readonly Pdb[] | undefined;
  readonly ending: boolean;
}

/** A PDB, together with its pods on the Node that is being drained. */
export interface PdbWithPods {
  readonly budget: Pdb;
  readonly pods: readonly PodFacts[];
}

export interface DrainDryRun {
  readonly moves: readonly MovingPod[];
  /** Pods that several PDBs select. The eviction API always refuses to evict such pods. */
  readonly multiPdbPods: readonly MovingPod[];
  /** PDBs that currently allow no disruption. */
  readonly blockingPdbs: readonly PdbWithPods[];
  /** PDBs that allow some disruptions, but fewer than the number of pods to evict. */
  readonly slowPdbs: readonly PdbWithPods[];
}

/** Predicts which pods a drain evicts, and which PDBs block or slow the drain. `pods` must be all pods on the Node. */
export function dryRunDrain(node: string, pods: readonly PodFacts[], facts: PdbFacts): DrainDryRun {
  const moves = pods.filter(isEvictable).map((pod): MovingPod => ({
    pod,
    budgets: pdbsForPod(node, pod, facts),
    ending: facts.pods.get(node)?.get(`${pod.namespace}/${pod.name}`)?.ending === true,
  }));
  const affectedPdbs = facts.budgets
    .map((pdb) => ({
      budget: pdb,
      pods: moves.filter(({ budgets }) => budgets?.includes(pdb)).map(({ pod }) => pod),
    }))
    .filter((entry) => entry.pods.length > 0);
  return {
    moves,
    multiPdbPods: moves.filter(({ budgets = [] }) => budgets.length > 1),
    blockingPdbs: affectedPdbs.filter(({ budget: pdb }) => pdb.allowed === 0),
    slowPdbs: affectedPdbs.filter(
      ({ budget: pdb, pods: selected }) => pdb.allowed > 0 && pdb.allowed < selected.length,
    ),
  };
}

/** Formats `namespace/name` for display, with a length limit and with control characters escaped. */
export const namespacedName = ({ namespace, name }: { readonly namespace: string; readonly name: string }): string => {
  const fullName = `${namespace}/${name}`;
  return escapeControls(fullName.length > 300 ? `${fullName.slice(0, 300)}…` : fullName);
};

export const listFirstFive = (items: readonly string[]): string => truncatedList(items, 5);

/** Formats a PDB as `demo/web (minAvailable 2) allows 0 disruptions, and requires 2 healthy pods (healthy now: 2 of 2)`. */
export function describePdb(pdb: Pdb): string {
  const { allowed, healthy, desired, expected, rule } = pdb;
  return `${namespacedName(pdb)}${rule === "" ? "" : ` (${rule})`} allows ${pluralize(allowed, "disruption")}, and requires ${pluralize(desired, "healthy pod")} (healthy now: ${healthy} of ${expected})`;
}

export function describeRemainingPods(node: string, pods: readonly PodFacts[], facts: PdbFacts | Unknown): string {
  if ("unknown" in facts) {
    const names = pods.filter(isEvictable).map(namespacedName);
    if (names.length === 0) return "";
    return `${listFirstFive(names)}. Could not check whether a PDB blocks the eviction. Cause: ${facts.unknown}`;
  }
  const { moves } = dryRunDrain(node, pods, facts);
  const shownPods = moves.slice(0, 5).map((move) => `${namespacedName(move.pod)}, ${reasonPodRemains(move)}`);
  const omittedCount = moves.length - shownPods.length;
  return [...shownPods, ...(omittedCount > 0 ? [`and ${omittedCount} more`] : [])].join("; ");
}

function reasonPodRemains({ budgets, ending }: MovingPod): string {
  if (ending) return "which is still terminating";
  if (budgets === undefined) return "whose labels could not be read to find its PDBs";
  if (budgets.length > 1)
    return `which can never be evicted, because more than one PDB selects it (${budgets.map(namespacedName).join(" and ")})`;
  const [pdb] = budgets;
  return pdb === undefined ? "which is waiting to be evicted (no PDB blocks it)" : `whose PDB ${describePdb(pdb)}`;
}
