/** Reports whether evicted pods fit on the remaining nodes. `dependents/` refuses if a workload keeps no pod. */
import { findDegradedApplications } from "../actions/drain/applications.ts";
import { type ReschedulingResult, predictRescheduling } from "../actions/drain/capacity.ts";
import { namespacedName } from "../actions/drain/dry-run.ts";
import { type UnplacedPod, formatCpu, formatMemory } from "../actions/drain/placement.ts";
import type { ResourceAmounts } from "../cluster/api/capacity-facts.ts";
import { type PreflightCheck, capitalizeReason } from "../engine/model/check-result.ts";
import { leavingNodeNames } from "../engine/model/nodes.ts";
import { cannotBeDrained } from "../engine/model/world.ts";
import { pluralize } from "../engine/pages/layout.ts";
import { groupBy, sumOf } from "../formats/collections.ts";
import { escapeControls, truncatedList } from "../formats/text/quote.ts";
import { Refusal } from "../formats/text/refusal.ts";
import { hostsLeavingCluster } from "./dependents/dependents.ts";

export const checkCapacity: PreflightCheck = (world, change) => {
  const { room: facts } = world;
  if (facts === undefined) return {};
  const summary = "Could not check whether the evicted pods fit on the remaining nodes.";
  if ("unknown" in facts) {
    const details = capitalizeReason(facts.unknown);
    if (leavingNodeNames(change).every((name) => cannotBeDrained(name, world, change)))
      return { notes: [`${summary} Cause: ${details}`] };
    const fix = "Repair the API, then try again.";
    return { transient: [new Refusal("capacity-query-failed", { summary, details, fix })] };
  }
  const prediction = predictRescheduling(facts, change);
  const scopeNotes = facts.isPartial === true ? [partialListNote] : [];
  if (prediction.movingPods.length === 0) return { notes: scopeNotes, routine: scopeNotes };
  const pendingNotes = prediction.pendingPods.map(
    ({ pod, why }) =>
      `The pod ${namespacedName(pod)} would stay Pending after its eviction, because ${escapeControls(why)}.`,
  );
  const degradedNotes = findDegradedApplications(prediction.movingPods, world).map(
    ({ down, evicted }) =>
      `This change evicts the pod ${namespacedName(evicted)}, but another pod of the same application is not ready. To avoid a possible outage, repair ${namespacedName(down)} first.`,
  );
  const isDrained = hostsLeavingCluster(change).some((name) => !cannotBeDrained(name, world, change));
  const forecast =
    facts.noForecast === undefined
      ? describeCapacity(prediction)
      : `${summary} Cause: ${capitalizeReason(facts.noForecast)}`;
  return {
    room: [...(isDrained ? [forecast] : []), ...describePending(prediction.pendingPods)],
    notes: [...degradedNotes, ...pendingNotes, ...scopeNotes],
    routine: [...pendingNotes, ...scopeNotes],
  };
};

const partialListNote =
  "Not all pods of this cluster were listed. A pod that mounts storage from a leaving host without a PersistentVolume may have been missed.";

/** Capacity is tight if evicted pods need over 50% of the free CPU or memory, or if 80% of all memory is requested. */
const warningLimits = { shareOfFree: 0.5, shareOfMemory: 0.8 };

function describeCapacity({ movingPods, freeCapacity, memoryShare, pendingPods }: ReschedulingResult): string {
  const formatAmounts = ({ cpu, memory }: ResourceAmounts): string => `${formatCpu(cpu)}, ${formatMemory(memory)}`;
  const totalOf = (resource: keyof ResourceAmounts): number => sumOf(movingPods, ({ asks }) => asks[resource]);
  const requestSummary = `${pluralize(movingPods.length, "evicted pod requests", "evicted pods request")} ${formatAmounts({ cpu: totalOf("cpu"), memory: totalOf("memory") })}.`;
  if (freeCapacity.hosts === 0)
    return `${requestSummary} No remaining node can run ${movingPods.length === 1 ? "it" : "them"}.`;
  const isTight =
    pendingPods.length > 0 ||
    memoryShare[1] >= warningLimits.shareOfMemory ||
    (["cpu", "memory"] as const).some(
      (resource) => totalOf(resource) > warningLimits.shareOfFree * freeCapacity[resource],
    );
  if (!isTight)
    return `The ${movingPods.length === 1 ? "evicted pod fits" : `${movingPods.length} evicted pods fit`} on the remaining nodes.`;
  const [current, afterwards] = memoryShare.map((share) => `${Math.round(100 * share)} %`);
  const capacitySummary = `${pluralize(freeCapacity.hosts, "remaining node has", "remaining nodes have")} ${formatAmounts(freeCapacity)} free.`;
  return `${requestSummary} ${capacitySummary} Requested memory goes from ${current ?? ""} to ${afterwards ?? ""}.${pendingPods.length === 0 ? " No pod stays Pending." : ""}`;
}

/** The plan summary shows at most this many reasons why pods would stay Pending. `--diff` lists every pod. */
const maxPendingReasons = 2;

function describePending(pendingPods: readonly UnplacedPod[]): string[] {
  const groups = [...groupBy(pendingPods, ({ why }) => why)];
  const omittedPodCount = sumOf(groups.slice(maxPendingReasons), ([, pods]) => pods.length);
  return [
    ...groups.slice(0, maxPendingReasons).map(([why, pods]) => {
      const names = truncatedList(
        pods.map(({ pod }) => namespacedName(pod)),
        2,
      );
      return `${names} would stay Pending, because ${escapeControls(why)}.`;
    }),
    ...(omittedPodCount === 0
      ? []
      : [
          `${pluralize(omittedPodCount, "more pod")} would stay Pending for other reasons. Run the command with \`--diff\` to list all.`,
        ]),
  ];
}
