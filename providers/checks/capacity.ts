/** Reports whether the evicted pods fit on the remaining nodes. `dependents/` refuses pods that must not stay Pending. */
import { findDegradedApplications } from "../actions/drain/applications.ts";
import { type ReschedulingResult, simulateRescheduling } from "../actions/drain/capacity.ts";
import { namespacedName } from "../actions/drain/dry-run.ts";
import { type UnplacedPod, cpuInWords, memoryInWords } from "../actions/drain/placement.ts";
import type { Amounts } from "../cluster/api/capacity-facts.ts";
import type { PreflightCheck } from "../engine/model/check-result.ts";
import { leavingNodeNames } from "../engine/model/nodes.ts";
import { pluralize } from "../engine/pages/layout.ts";
import { groupBy, sumOf } from "../formats/collections.ts";
import { escapeControls, truncatedList } from "../formats/text/quote.ts";
import { Refusal } from "../formats/text/refusal.ts";

export const checkRoom: PreflightCheck = (world, change) => {
  const { room: facts } = world;
  if (facts === undefined) return {};
  if ("unknown" in facts) {
    const text = `whether there is room for the pods that move could not be asked (${facts.unknown})`;
    if (leavingNodeNames(change).length === 0) return { notes: [text] };
    return { passing: [new Refusal("room-unanswered", `${text}; make \`oc get pods --all-namespaces\` work first`)] };
  }
  const room = simulateRescheduling(facts, change);
  if (room.moving.length === 0) return {};
  const each = room.pending.map(({ pod, why }) => `${namespacedName(pod)} would stay Pending: ${escapeControls(why)}`);
  const degraded = findDegradedApplications(room.moving, world).map(
    ({ down, evicted }) =>
      `${namespacedName(down)} is not ready, and this change evicts ${namespacedName(evicted)} of the same application`,
  );
  return { room: [roomInWords(room), ...pendingInWords(room.pending)], notes: [...degraded, ...each], routine: each };
};

/** Capacity is tight if evicted pods need `ofFree` of the free resources, or if `ofMemory` of all memory is requested. */
const tightShare = { ofFree: 0.5, ofMemory: 0.8 };

function roomInWords({ moving, free, memoryShare, pending }: ReschedulingResult): string {
  const amounts = ({ cpu, memory }: Amounts): string => `${cpuInWords(cpu)}, ${memoryInWords(memory)}`;
  const sum = (what: keyof Amounts): number => sumOf(moving, ({ asks }) => asks[what]);
  const asked = `${pluralize(moving.length, "pod asks", "pods ask")} for ${amounts({ cpu: sum("cpu"), memory: sum("memory") })}`;
  if (free.hosts === 0) return `${asked}; no host that stays takes ${moving.length === 1 ? "it" : "them"}`;
  const isTight =
    pending.length > 0 ||
    memoryShare[1] >= tightShare.ofMemory ||
    (["cpu", "memory"] as const).some((what) => sum(what) > tightShare.ofFree * free[what]);
  if (!isTight) return moving.length === 1 ? "the evicted pod fits" : `the ${moving.length} evicted pods fit`;
  const [now, afterwards] = memoryShare.map((share) => `${Math.round(100 * share)} %`);
  const hosts = `${pluralize(free.hosts, "host has", "hosts have")} ${amounts(free)} free`;
  return `${asked}; ${hosts}; memory asked for: ${now ?? ""} → ${afterwards ?? ""}${pending.length === 0 ? "; none stays Pending" : ""}`;
}

/** The plan shows at most this many reasons for Pending pods. `--diff` lists every pod. */
const mostPendingReasons = 2;

function pendingInWords(pending: readonly UnplacedPod[]): string[] {
  const groups = [...groupBy(pending, ({ why }) => why)];
  const more = sumOf(groups.slice(mostPendingReasons), ([, some]) => some.length);
  return [
    ...groups.slice(0, mostPendingReasons).map(([why, some]) => {
      const names = truncatedList(
        some.map(({ pod }) => namespacedName(pod)),
        2,
      );
      return `would stay Pending: ${names}, since ${escapeControls(why)}`;
    }),
    ...(more === 0 ? [] : [`and ${pluralize(more, "pod")} for other reasons: --diff`]),
  ];
}
