/** Checks what would block a drain or be lost in it: bare pods, local data, PDBs, Jobs and stuck pods. */
import { nodesToDrain, podsToMove } from "../actions/drain/applications.ts";
import {
  describePdb,
  dryRunDrain,
  isCountedByJob,
  isEvictable,
  isFinished,
  listFirstFive,
  namespacedName,
} from "../actions/drain/dry-run.ts";
import { describeNodeStatus, isCordonedOrOutOfPool, nodeServiceStatus } from "../actions/drain/node-status.ts";
import { type PodFacts, staysOnNode } from "../cluster/api/facts.ts";
import { leavingAs } from "../engine/model/change-hosts.ts";
import {
  type PreflightCheck,
  type PreflightResult,
  capitalizeReason,
  mergeCheckResults,
} from "../engine/model/check-result.ts";
import { isLeavingNode } from "../engine/model/nodes.ts";
import { type Change, type World, cannotBeDrained, isAcknowledgedGone, observedNodes } from "../engine/model/world.ts";
import { ifKnown, ifReachable, isReachable } from "../formats/facts.ts";
import type { RefusalCode } from "../formats/text/refusal-codes.ts";
import { Refusal, refusalTexts } from "../formats/text/refusal.ts";
import { hasRetirementBegun } from "./dependents/check.ts";

/** Checks the drain of each leaving host. A dead host is not drained, but its pods without a controller are lost too. */
export const checkDrains: PreflightCheck = (world, change) => {
  // If one node's drain is blocked, the other nodes are still drained.
  const hasDrainableNode = nodesToDrain(world, change).some(({ isBlocked }) => !isBlocked);
  const results = Object.keys(leavingAs(change, "node")).flatMap((name): Partial<PreflightResult>[] => {
    const pods = isReachable(world.cluster) ? (world.cluster.pods[name] ?? []) : [];
    const evictable = pods.filter(isEvictable);
    const podRiskResult = { refusals: refuseRiskyPods(name, evictable, change.settings.acknowledge) };
    // Another check refuses an unreachable host. Report its pods too, so the user can acknowledge all risks at once.
    if (!isReachable(world.hosts[name]) && !isAcknowledgedGone(name, world, change)) return [podRiskResult];
    const nodes = observedNodes(world);
    const deletesPods = pods.some(isFinished) && nodes.some((node) => node.name === name && !node.unschedulable);
    if ((evictable.length === 0 && !deletesPods) || cannotBeDrained(name, world, change)) return [podRiskResult];
    const result = checkDrainDryRun(name, pods, world, change);
    return [podRiskResult, hasDrainableNode && isLeavingNode(name, change) ? withBlockersAsNotes(result) : result];
  });
  return mergeCheckResults(results);
};

/** A pod counts as stuck this many seconds after its grace period, which covers a slow kubelet and the clocks. */
const stuckSeconds = 300;

/** A drain waits for every terminating pod, and by then the master is out of its pools and has no controllers. */
export const checkTerminatingPods: PreflightCheck = (world, change, _before, _plans, _findings, resumed = []) =>
  mergeCheckResults(
    Object.keys(leavingAs(change, "node")).map((name) => {
      const detailsOf = (pod: PodFacts) => ifKnown(world.budgets)?.pods.get(name)?.get(`${pod.namespace}/${pod.name}`);
      const pods = (ifReachable(world.cluster)?.pods[name] ?? []).filter(
        (p) => !staysOnNode(p) && detailsOf(p)?.ending,
      );
      const now = ifReachable(world.hosts[name])?.identity.time;
      if (pods.length === 0 || now === undefined) return {};
      const stuck = pods.filter((pod) => (detailsOf(pod)?.graceEnds ?? now) < now - stuckSeconds);
      const risk = `stuck-pods:${name}`;
      const isAllowed =
        change.settings.acknowledge.includes(risk) || hasRetirementBegun(name, world, change, resumed.includes(name));
      const note = `These pods on ${name} are already terminating, and block the drain until they are gone: ${listFirstFive(pods.map(namespacedName))}.`;
      if (stuck.length === 0 || isAllowed) return { notes: [note] };
      const explanation = {
        summary: `${name} has pods that are stuck in Terminating.`,
        details: `The drain would wait for them until it times out: ${listFirstFive(stuck.map(namespacedName))}.`,
        fix: [
          "Find the cause with `oc describe pod`. It is usually a finalizer, or a volume that cannot be unmounted.",
          `To begin the retirement anyway, acknowledge \`${risk}\`.`,
        ],
      };
      return { refusals: [new Refusal("stuck-pods", explanation, { about: name, risks: [risk] })] };
    }),
  );

function withBlockersAsNotes({ transient, notes, ...result }: PreflightResult): PreflightResult {
  const blockers = transient.filter(({ code }) => code === "drain-blocked");
  return {
    ...result,
    transient: transient.filter((refusal) => !blockers.includes(refusal)),
    notes: [...refusalTexts(blockers), ...notes],
  };
}

type RefusalText = Record<"summary" | "details" | "fix", string>;

function refuseRiskyPods(name: string, evictable: readonly PodFacts[], acceptedRisks: readonly string[]): Refusal[] {
  const refuse = (
    code: RefusalCode,
    risk: string,
    pods: readonly PodFacts[],
    { summary, details, fix }: RefusalText,
  ) => {
    if (pods.length === 0 || acceptedRisks.includes(risk)) return [];
    const explanation = {
      summary,
      details: `${details}: ${pods.map(namespacedName).join(", ")}.`,
      fix: `${fix}, or wait until the pods finish. To continue anyway, acknowledge \`${risk}\`.`,
    };
    return [new Refusal(code, explanation, { about: name, risks: [risk] })];
  };
  const barePods = evictable.filter((pod) => pod.owner === "");
  const podsWithData = evictable.filter((pod) => pod.localData);
  return [
    ...refuse("bare-pods", `evict-bare-pods:${name}`, barePods, {
      summary: `${name} runs pods that have no controller.`,
      details: "Retiring the host deletes these pods, and nothing recreates them on another node",
      fix: "Recreate the pods on another node",
    }),
    ...refuse("local-data", `local-data:${name}`, podsWithData, {
      summary: `${name} runs pods with local data that would be lost.`,
      details: "Retiring the host deletes the local (emptyDir) data of these pods",
      fix: "Save the data that you need",
    }),
  ];
}

/** Checks a dry run of the drain. A block by a PDB counts as temporary, because it may clear once pods are ready. */
function checkDrainDryRun(name: string, pods: readonly PodFacts[], world: World, change: Change): PreflightResult {
  const facts = world.budgets ?? { unknown: "This run did not query the PDBs." };
  const note = `Draining ${name} ${describeDrain(pods, podsToMove(name, world))}.`;
  const status = describeNodeStatus(nodeServiceStatus(world, change, name));
  const cordonNote = isCordonedOrOutOfPool(name, world, change)
    ? [`Until this is fixed, ${name} stays in its current state: ${status}.`]
    : [];
  const refusals: Refusal[] = [];
  const transient: Refusal[] = [];
  const notes = [note];
  const result = { refusals, transient, notes, routine: [note] };
  const refuse = (code: RefusalCode, { summary, details, fix }: RefusalText, about = name): Refusal =>
    new Refusal(code, { summary, details: [details, ...cordonNote], fix }, { about });
  if ("unknown" in facts) {
    const explanation = {
      summary: `Could not check whether a PodDisruptionBudget (PDB) blocks the drain of ${name}.`,
      details: capitalizeReason(facts.unknown),
      fix:
        world.budgets === undefined
          ? "Run the same command again. If the error repeats, report a bug in openshift-masters."
          : "Make sure that `oc get poddisruptionbudget --all-namespaces` works on the masters, then try again.",
    };
    if (pods.some((pod) => isEvictable(pod) || (isFinished(pod) && pod.owner === "Job")))
      transient.push(refuse("pdb-query-failed", explanation));
    return result;
  }
  const jobPods = pods.filter((pod) => isCountedByJob(pod, facts));
  const { moves, multiPdbPods, blockingPdbs, slowPdbs } = dryRunDrain(name, pods, facts);
  const unlabeledPods = moves.filter(({ budgets }) => budgets === undefined).map(({ pod }) => namespacedName(pod));
  for (const { pod, budgets = [] } of multiPdbPods) {
    const explanation = {
      summary: `${name} cannot be drained, because a pod matches more than one PDB.`,
      details: `The pod ${namespacedName(pod)} is selected by ${budgets.length} PodDisruptionBudgets (${listFirstFive(budgets.map(namespacedName))}). The eviction API never evicts such a pod.`,
      fix: "Change the selectors of these PDBs so that only one of them selects the pod.",
    };
    refusals.push(refuse("drain-impossible", explanation, `${name} ${namespacedName(pod)}`));
  }
  for (const { budget, pods: held } of blockingPdbs) {
    const emptySelectorNote = budget.empty ? " Its selector is empty, so it selects every pod in its namespace." : "";
    const explanation = {
      summary: `A PodDisruptionBudget (PDB) would block the drain of ${name}.`,
      details: `The PDB ${describePdb(budget)}.${emptySelectorNote} The pods that it protects on ${name} are: ${listFirstFive(held.map(namespacedName))}.`,
      fix: pdbRemedy(budget),
    };
    transient.push(refuse("drain-blocked", explanation, `${name} ${namespacedName(budget)}`));
  }
  if (jobPods.length > 0) {
    const explanation = {
      summary: `Draining ${name} would make running Jobs repeat completed work.`,
      details: `These pods have succeeded, but their Job is still running: ${listFirstFive(jobPods.map(namespacedName))}. The drain would delete these pods, and the Job would then run their work again.`,
      fix: "Wait until the Job finishes. If repeating the work is harmless, delete these pods manually instead.",
    };
    transient.push(refuse("jobs-repeated", explanation));
  }
  if (unlabeledPods.length > 0) {
    const explanation = {
      summary: `Could not check whether a PodDisruptionBudget (PDB) blocks the drain of ${name}.`,
      details: `The labels of these pods could not be read: ${listFirstFive(unlabeledPods)}.`,
      fix: "Run the same command again.",
    };
    transient.push(refuse("pod-labels-unknown", explanation));
  }
  for (const { budget, pods: held } of slowPdbs)
    notes.push(
      `Draining ${name} may be slow: it evicts ${held.length} pods one after another, and waits for each replacement to be ready. The PDB ${describePdb(budget)}.`,
    );
  for (const budget of facts.budgets)
    if (budget.empty && budget.selector === undefined && moves.some(({ pod }) => pod.namespace === budget.namespace))
      notes.push(
        `The PDB ${namespacedName(budget)} does not protect any pod during the drain. Its selector is empty, and in API versions before policy/v1 an empty selector matches nothing.`,
      );
  return result;
}

function describeDrain(pods: readonly PodFacts[], movingPods: readonly PodFacts[]): string {
  const formatPodList = (items: readonly PodFacts[]) =>
    items.length === 0 ? "" : ` (${listFirstFive(items.map(namespacedName))})`;
  const finishedPods = pods.filter(isFinished);
  const deletesPods =
    finishedPods.length === 0
      ? ""
      : ` and deletes ${formatPodCount(finishedPods.length, "finished pod")}${formatPodList(finishedPods)}, including logs and local data`;
  const daemonPodCount = pods.filter((pod) => pod.owner === "DaemonSet").length;
  const staticPodCount = pods.filter((pod) => pod.mirror || pod.owner === "Node").length;
  return `evicts ${formatPodCount(movingPods.length)}${formatPodList(movingPods)}${deletesPods}. The drain leaves ${formatPodCount(daemonPodCount, "DaemonSet pod")} and ${formatPodCount(staticPodCount, "static pod")} on the host`;
}

const formatPodCount = (n: number, noun = "pod"): string => `${n === 0 ? "no" : n} ${noun}${n === 1 ? "" : "s"}`;

function pdbRemedy({ healthy, expected }: { healthy: number; expected: number }): string {
  const advice = "add more replicas, or change the PDB so that it requires fewer available pods.";
  return healthy < expected
    ? `Repair the unhealthy pods. Alternatively, ${advice}`
    : `To let the drain proceed, ${advice}`;
}
