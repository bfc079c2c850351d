/** What a drain would meet: which pods move, which budgets select them, and what blocks. */
import { type Pdb, type PdbFacts, selectsPod } from "../../cluster/api/disruption-budgets.ts";
import { type PodFacts, controllerKey } from "../../cluster/api/facts.ts";
import type { Unknown } from "../../formats/facts.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";

/** Static pods and those of daemon sets stay where they are. */
export const staysOnNode = ({ mirror, owner }: Pick<PodFacts, "mirror" | "owner">): boolean =>
  mirror || owner === "DaemonSet" || owner === "Node";
export const hasPodEnded = ({ phase }: PodFacts): boolean => phase === "Succeeded" || phase === "Failed";

/** A pod that a drain has to move. */
export const isEvictable = (pod: PodFacts): boolean => !staysOnNode(pod) && !hasPodEnded(pod);

/** A host is not drained while it has such a pod. @param pinned controllers whose pods come back on the same Node */
export const mustMove = (pod: PodFacts, pinned: readonly string[]): boolean =>
  isEvictable(pod) && !pinned.includes(controllerKey(pod));

/** A pod that has ended, and that a drain deletes. */
export const isFinished = (pod: PodFacts): boolean => !staysOnNode(pod) && hasPodEnded(pod);

/**
 * Finished pods that hold up a drain of 3.11: its oc refuses one with an `emptyDir` unless all local data may be
 * deleted, and its eviction API counts them against budgets. Later releases do neither. While the budgets are unknown,
 * any pod may be under one.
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

/** A Job that is not over counts the pods that have succeeded: without them it does their part again. */
export const isCountedByJob = (pod: PodFacts, { jobs }: PdbFacts): boolean =>
  isFinished(pod) &&
  pod.phase === "Succeeded" &&
  pod.owner === "Job" &&
  jobs?.has(`${pod.namespace}/${pod.controller}`) === true;

/** The budgets that select the pod; undefined if its labels are unknown. */
function budgetsForPod(node: string, pod: PodFacts, { budgets, pods }: PdbFacts): readonly Pdb[] | undefined {
  const near = budgets.filter(({ namespace }) => namespace === pod.namespace);
  const labelled = pods.get(node)?.get(`${pod.namespace}/${pod.name}`);
  return near.length === 0 ? [] : labelled && near.filter((budget) => selectsPod(budget, pod, labelled.labels));
}

/** A pod that moves. */
export interface MovingPod {
  readonly pod: PodFacts;
  /** The budgets that select it; undefined if its labels are unknown. */
  readonly budgets: readonly Pdb[] | undefined;
  readonly ending: boolean;
}

/** A budget, and those of the pods that it selects. */
export interface BudgetedPods {
  readonly budget: Pdb;
  readonly pods: readonly PodFacts[];
}

export interface DrainRehearsal {
  readonly moves: readonly MovingPod[];
  /** Pods with two budgets or more: the eviction API refuses them for ever. */
  readonly several: readonly MovingPod[];
  /** Budgets that allow no disruption now. */
  readonly blocking: readonly BudgetedPods[];
  /** Budgets that allow some, and fewer than have to move. */
  readonly slow: readonly BudgetedPods[];
}

/** @param pods of the node, all of them */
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

/** `namespace/name`, safe to show. */
export const namespacedName = ({ namespace, name }: { readonly namespace: string; readonly name: string }): string => {
  const whole = `${namespace}/${name}`;
  return escapeControls(whole.length > 300 ? `${whole.slice(0, 300)}…` : whole);
};

/** The first five, and how many more there are. */
export const firstFew = (all: readonly string[]): string => truncatedList(all, 5);

/** `demo/web (minAvailable 2) allows 0 disruptions: 2 of 2 pods are healthy, 2 have to be`. */
export function budgetInWords(budget: Pdb): string {
  const { allowed, healthy, desired, expected, wants } = budget;
  const disruptions = allowed === 1 ? "1 disruption" : `${allowed} disruptions`;
  return `${namespacedName(budget)}${wants === "" ? "" : ` (${wants})`} allows ${disruptions}: ${healthy} of ${expected} pods are healthy, ${desired} have to be`;
}

/** Why pods are still there, one by one, as far as it can be told. */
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
