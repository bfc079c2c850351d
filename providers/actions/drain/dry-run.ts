/** Simulates a drain, to find the pods that it evicts and the PodDisruptionBudgets (PDBs) that block or slow it. */
import { type Pdb, type PdbFacts, selectsPod } from "../../cluster/api/disruption-budgets.ts";
import { type PodFacts, controllerKey } from "../../cluster/api/facts.ts";
import type { Unknown } from "../../formats/facts.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";

/** A drain does not evict static pods or the pods of DaemonSets. */
export const staysOnNode = ({ mirror, owner }: Pick<PodFacts, "mirror" | "owner">): boolean =>
  mirror || owner === "DaemonSet" || owner === "Node";
export const hasPodEnded = ({ phase }: PodFacts): boolean => phase === "Succeeded" || phase === "Failed";

export const isEvictable = (pod: PodFacts): boolean => !staysOnNode(pod) && !hasPodEnded(pod);

/** Checks whether the pod must be gone before its host counts as drained. Pods of `pinned` controllers are exempt. */
export const mustMove = (pod: PodFacts, pinned: readonly string[]): boolean =>
  isEvictable(pod) && !pinned.includes(controllerKey(pod));

/** Checks whether the pod has terminated and would be deleted by a drain. */
export const isFinished = (pod: PodFacts): boolean => !staysOnNode(pod) && hasPodEnded(pod);

/**
 * Returns the finished pods that block a drain on 3.11. Its oc refuses a pod with an `emptyDir` unless all local data
 * may be deleted, and its eviction API counts finished pods against PDBs. Later releases do neither. If the PDBs are
 * unknown, all finished pods are returned.
 */
export function finishedPodsInTheWay(
  node: string,
  pods: readonly PodFacts[],
  facts: PdbFacts | Unknown | undefined,
): readonly PodFacts[] {
  const finished = pods.filter(isFinished);
  if (facts === undefined || "unknown" in facts) return finished;
  return finished.filter((pod) => pod.localData || budgetsForPod(node, pod, facts)?.length !== 0);
}

/** An unfinished Job counts its succeeded pods. If they are deleted, the Job repeats their work. */
export const isCountedByJob = (pod: PodFacts, { jobs }: PdbFacts): boolean =>
  isFinished(pod) &&
  pod.phase === "Succeeded" &&
  pod.owner === "Job" &&
  jobs?.has(`${pod.namespace}/${pod.controller}`) === true;

/** Returns the PDBs that select the pod, or undefined if the pod's labels are unknown. */
function budgetsForPod(node: string, pod: PodFacts, { budgets, pods }: PdbFacts): readonly Pdb[] | undefined {
  const near = budgets.filter(({ namespace }) => namespace === pod.namespace);
  const labelled = pods.get(node)?.get(`${pod.namespace}/${pod.name}`);
  return near.length === 0 ? [] : labelled && near.filter((budget) => selectsPod(budget, pod, labelled.labels));
}

export interface MovingPod {
  readonly pod: PodFacts;
  /** The PDBs that select the pod. Undefined if the pod's labels are unknown. */
  readonly budgets: readonly Pdb[] | undefined;
  readonly ending: boolean;
}

/** A PDB, and the pods on the drained Node that it selects. */
export interface BudgetedPods {
  readonly budget: Pdb;
  readonly pods: readonly PodFacts[];
}

export interface DrainRehearsal {
  readonly moves: readonly MovingPod[];
  /** Pods that several PDBs select. The eviction API always refuses to evict such pods. */
  readonly several: readonly MovingPod[];
  /** PDBs that currently allow no disruption. */
  readonly blocking: readonly BudgetedPods[];
  /** PDBs that allow some disruptions, but fewer than the number of pods to evict. */
  readonly slow: readonly BudgetedPods[];
}

/** @param pods all pods on the Node */
export function rehearseDrain(node: string, pods: readonly PodFacts[], facts: PdbFacts): DrainRehearsal {
  const moves = pods.filter(isEvictable).map((pod): MovingPod => ({
    pod,
    budgets: budgetsForPod(node, pod, facts),
    ending: facts.pods.get(node)?.get(`${pod.namespace}/${pod.name}`)?.ending === true,
  }));
  const held = facts.budgets
    .map((budget) => ({
      budget,
      pods: moves.filter(({ budgets }) => budgets?.includes(budget)).map(({ pod }) => pod),
    }))
    .filter((budgeted) => budgeted.pods.length > 0);
  return {
    moves,
    several: moves.filter(({ budgets = [] }) => budgets.length > 1),
    blocking: held.filter(({ budget }) => budget.allowed === 0),
    slow: held.filter(({ budget, pods: some }) => budget.allowed > 0 && budget.allowed < some.length),
  };
}

/** Formats `namespace/name` for display, with a length limit and with control characters escaped. */
export const namespacedName = ({ namespace, name }: { readonly namespace: string; readonly name: string }): string => {
  const whole = `${namespace}/${name}`;
  return escapeControls(whole.length > 300 ? `${whole.slice(0, 300)}…` : whole);
};

/** Lists the first five items, and says how many more there are. */
export const firstFew = (all: readonly string[]): string => truncatedList(all, 5);

/** Formats a PDB as `demo/web (minAvailable 2) allows 0 disruptions: 2 of 2 pods are healthy, 2 have to be`. */
export function budgetInWords(budget: Pdb): string {
  const { allowed, healthy, desired, expected, wants } = budget;
  const disruptions = allowed === 1 ? "1 disruption" : `${allowed} disruptions`;
  return `${namespacedName(budget)}${wants === "" ? "" : ` (${wants})`} allows ${disruptions}: ${healthy} of ${expected} pods are healthy, ${desired} have to be`;
}

/** Lists the pods that are still on the Node, each with the reason if that is known. */
export function podsLeftInWords(node: string, pods: readonly PodFacts[], facts: PdbFacts | Unknown): string {
  if ("unknown" in facts) {
    const names = pods.filter(isEvictable).map(namespacedName);
    return `${firstFew(names)} (the budgets could not be asked: ${facts.unknown})`;
  }
  const { moves } = rehearseDrain(node, pods, facts);
  return firstFew(moves.map((move) => `${namespacedName(move.pod)} (${whyPodIsLeft(move)})`));
}

function whyPodIsLeft({ budgets, ending }: MovingPod): string {
  if (ending) return "it was told to end and has not ended yet";
  if (budgets === undefined) return "its labels were not seen";
  if (budgets.length > 1)
    return `the budgets ${budgets.map(namespacedName).join(" and ")} select it, which the eviction API refuses for ever`;
  const [budget] = budgets;
  return budget === undefined ? "no budget selects it" : `the budget ${budgetInWords(budget)}`;
}
