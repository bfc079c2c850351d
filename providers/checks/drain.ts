/** Checks what would block a drain or be lost in it: bare pods, local data, PDBs, Jobs and a stopped kubelet. */
import { nodesToDrain, podsToMove } from "../actions/drain/applications.ts";
import {
  describePdb,
  listFirstFive,
  isCountedByJob,
  isEvictable,
  isFinished,
  namespacedName,
  dryRunDrain,
} from "../actions/drain/dry-run.ts";
import { isCordonedOrOutOfPool, nodeServiceStatus, describeNodeStatus } from "../actions/drain/node-status.ts";
import type { PodFacts } from "../cluster/api/facts.ts";
import { etcdPod } from "../cluster/paths.ts";
import { leavesAs, leavingAs, leavingHostNames } from "../engine/model/change-hosts.ts";
import { type PreflightResult, type PreflightCheck, mergeCheckResults } from "../engine/model/check-result.ts";
import { balancerWarning } from "../engine/model/declared-hosts.ts";
import { isLeavingNode } from "../engine/model/nodes.ts";
import { type Change, type World, isAcknowledgedGone, cannotBeDrained } from "../engine/model/world.ts";
import { isReachable } from "../formats/facts.ts";
import type { RefusalCode } from "../formats/text/refusal-codes.ts";
import { Refusal, refusalTexts } from "../formats/text/refusal.ts";

/** Checks the drain of each leaving host. A dead host is not drained, but its pods without a controller are lost too. */
export const checkDrains: PreflightCheck = (world, change) => {
  // If one node's drain is blocked, the other nodes are still drained.
  const hasDrainableNode = nodesToDrain(world, change).some(({ isBlocked }) => !isBlocked);
  const results = Object.keys(leavingAs(change, "node")).flatMap((name): PreflightResult[] => {
    const pods = isReachable(world.cluster) ? (world.cluster.pods[name] ?? []) : [];
    const evictable = pods.filter(isEvictable);
    const podRiskResult = {
      refusals: refuseRiskyPods(name, evictable, change.settings.acknowledge),
      transient: [],
      notes: [],
    };
    // Another check refuses an unreachable host. Report its pods too, so the user can acknowledge all risks at once.
    if (!isReachable(world.hosts[name]) && !isAcknowledgedGone(name, world, change)) return [podRiskResult];
    const nodes = isReachable(world.cluster) ? world.cluster.nodes : [];
    const deletesPods = pods.some(isFinished) && nodes.some((node) => node.name === name && !node.unschedulable);
    if ((evictable.length === 0 && !deletesPods) || cannotBeDrained(name, world, change)) return [podRiskResult];
    const result = checkDrainDryRun(name, pods, world, change);
    return [podRiskResult, hasDrainableNode && isLeavingNode(name, change) ? withBlockersAsNotes(result) : result];
  });
  return mergeCheckResults(results);
};

function withBlockersAsNotes({ transient, notes, ...result }: PreflightResult): PreflightResult {
  const blockers = transient.filter(({ code }) => code === "drain-blocked");
  return {
    ...result,
    transient: transient.filter((refusal) => !blockers.includes(refusal)),
    notes: [...refusalTexts(blockers), ...notes],
  };
}

function refuseRiskyPods(name: string, evictable: readonly PodFacts[], acceptedRisks: readonly string[]): Refusal[] {
  const refuse = (code: RefusalCode, risk: string, pods: readonly PodFacts[], problem: string, remedy: string) => {
    if (pods.length === 0 || acceptedRisks.includes(risk)) return [];
    const text = `${name} runs pods ${problem} (${pods.map(namespacedName).join(", ")}): ${remedy} or let them end, or acknowledge \`${risk}\``;
    return [new Refusal(code, text, { about: name, risks: [risk] })];
  };
  const barePods = evictable.filter((pod) => pod.owner === "");
  const podsWithData = evictable.filter((pod) => pod.localData);
  return [
    ...refuse("bare-pods", `evict-bare-pods:${name}`, barePods, "that nothing will start again elsewhere", "move them"),
    ...refuse("local-data", `local-data:${name}`, podsWithData, "with local data that a drain deletes", "save it"),
  ];
}

/** Checks a dry run of the drain. A block by a PDB counts as temporary, because it may clear once pods are ready. */
function checkDrainDryRun(name: string, pods: readonly PodFacts[], world: World, change: Change): PreflightResult {
  const facts = world.budgets ?? { unknown: "they were not asked" };
  const note = `${name}: the drain ${describeDrain(pods, podsToMove(name, world))}`;
  const cordonNote = describeCordonState(name, world, change);
  const refusals: Refusal[] = [];
  const transient: Refusal[] = [];
  const notes = [note];
  const result = { refusals, transient, notes, routine: [note] };
  if ("unknown" in facts) {
    const text = `the drain of ${name} cannot be rehearsed, since its disruption budgets could not be asked (${facts.unknown}); make \`oc get poddisruptionbudget --all-namespaces\` work first${cordonNote}`;
    if (pods.some((pod) => isEvictable(pod) || (isFinished(pod) && pod.owner === "Job")))
      transient.push(new Refusal("pdb-query-failed", text, { about: name }));
    return result;
  }
  const jobPods = pods.filter((pod) => isCountedByJob(pod, facts));
  const { moves, multiPdbPods, blockingPdbs, slowPdbs } = dryRunDrain(name, pods, facts);
  const unlabeledPods = moves.filter(({ budgets }) => budgets === undefined).map(({ pod }) => namespacedName(pod));
  for (const { pod, budgets = [] } of multiPdbPods) {
    const text = `the drain of ${name} would be blocked for ever: ${namespacedName(pod)} is selected by ${budgets.length} budgets (${listFirstFive(budgets.map(namespacedName))}), and the eviction API refuses such a pod; change their selectors so that one is left${cordonNote}`;
    refusals.push(new Refusal("drain-impossible", text, { about: `${name} ${namespacedName(pod)}` }));
  }
  for (const { budget, pods: held } of blockingPdbs) {
    const text = `the drain of ${name} would be blocked: the budget ${describePdb(budget)}${emptySelectorNote(budget)}, and it selects ${listFirstFive(held.map(namespacedName))} there; ${pdbRemedy(budget)}${cordonNote}`;
    transient.push(new Refusal("drain-blocked", text, { about: `${name} ${namespacedName(budget)}` }));
  }
  if (jobPods.length > 0) {
    const text = `the drain of ${name} would make Jobs do again what is done: ${listFirstFive(jobPods.map(namespacedName))} there succeeded, and a Job that is not over yet counts its pods; wait until it is over, or delete them yourself${cordonNote}`;
    transient.push(new Refusal("jobs-repeated", text, { about: name }));
  }
  if (unlabeledPods.length > 0) {
    const text = `the drain of ${name} cannot be rehearsed: the labels of ${listFirstFive(unlabeledPods)} were not seen; run this again${cordonNote}`;
    transient.push(new Refusal("pod-labels-unknown", text, { about: name }));
  }
  for (const { budget, pods: held } of slowPdbs)
    notes.push(
      `${name}: the budget ${describePdb(budget)}; ${held.length} pods under it have to move, so they go one after the other, as the earlier ones become ready elsewhere`,
    );
  for (const budget of facts.budgets)
    if (budget.empty && budget.selector === undefined && hasEvictablePod(budget.namespace, pods))
      notes.push(
        `the budget ${namespacedName(budget)} has an empty selector: before policy/v1 that selects no pod, so it protects nothing`,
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
      : ` and deletes ${finishedPods.length} that ended${formatPodList(finishedPods)}, with logs and local data`;
  const daemonPodCount = pods.filter((pod) => pod.owner === "DaemonSet").length;
  const staticPodCount = pods.filter((pod) => pod.mirror || pod.owner === "Node").length;
  return `moves ${formatPodCount(movingPods.length)}${formatPodList(movingPods)}${deletesPods}; it leaves ${formatPodCount(daemonPodCount)} of daemon sets and ${formatPodCount(staticPodCount, "static pod")} where they are`;
}

const hasEvictablePod = (namespace: string, pods: readonly PodFacts[]): boolean =>
  pods.some((pod) => pod.namespace === namespace && isEvictable(pod));

const formatPodCount = (n: number, noun = "pod"): string => `${n === 0 ? "no" : n} ${noun}${n === 1 ? "" : "s"}`;

const emptySelectorNote = ({ empty }: { empty: boolean }): string =>
  empty ? " (its selector is empty, which selects every pod of its namespace)" : "";

function pdbRemedy({ healthy, expected }: { healthy: number; expected: number }): string {
  const advice = "give it room (more replicas, or a budget that asks for less)";
  return healthy < expected ? `repair the pods that are not healthy, or ${advice}` : advice;
}

const describeCordonState = (name: string, world: World, change: Change): string =>
  isCordonedOrOutOfPool(name, world, change)
    ? `. Until then ${name} stays as it is: ${describeNodeStatus(nodeServiceStatus(world, change, name))}`
    : "";

/** Refuses a leaving host whose node service (kubelet) is stopped: its static pods and evicted pods would never stop. */
export const checkNodeServices: PreflightCheck = (world, change) => ({
  refusals: leavingHostNames(change).flatMap((name) => {
    const facts = world.hosts[name];
    if (!isReachable(facts) || facts.nodeService === undefined || facts.nodeService.active) return [];
    const hasStaticPods =
      leavesAs(name, change, "master") || (leavesAs(name, change, "etcd") && facts.pods.includes(etcdPod.manifest));
    if (facts.listeners.length === 0 || !hasStaticPods) return [];
    return new Refusal(
      "node-service-stopped",
      `the node service of ${name} (${facts.nodeService.unit}) is not running, so nothing there would end when it is told to: start it (\`systemctl start ${facts.nodeService.unit}\`); if it cannot run any more, switch the machine off and run this again, which then asks for \`host-gone:${name}\`${balancerWarning(name, change)}`,
      { about: name },
    );
  }),
});
