/** Reports references to the leaving hosts, and refuses those that a kubelet, the controllers or `oc` depend on. */
import type { ApiClientKind, Leftover } from "../cluster/leftovers/finding.ts";
import { leavingHostNames } from "../engine/model/change-hosts.ts";
import type { PreflightCheck } from "../engine/model/check-result.ts";
import { noHostLeaves } from "../engine/model/planner.ts";
import type { ResourcePlans } from "../engine/model/resource-plans.ts";
import type { Change, World } from "../engine/model/world.ts";
import { groupBy } from "../formats/collections.ts";
import { isReachable } from "../formats/facts.ts";
import { joinSentences } from "../formats/text/explained-error.ts";
import { escapeAsOneLine, truncatedList } from "../formats/text/quote.ts";
import type { RefusalCode } from "../formats/text/refusal-codes.ts";
import { Refusal } from "../formats/text/refusal.ts";
import { leftoverFindings, needsManualFix } from "./leftovers/findings.ts";
import { describeFindings, describeHostsOf, unsearchedPlaces } from "./leftovers/format.ts";

/** The refusal for each client that uses a leaving master's API, in the order in which the user should fix them. */
const refusalByClient: Readonly<
  Record<ApiClientKind, { readonly code: RefusalCode; readonly summary: string; readonly effect: string }>
> = {
  oc: {
    code: "oc-uses-leaving-master",
    summary: "`oc` on a remaining master connects to a master being retired.",
    effect:
      "This program runs `oc` on the remaining masters, so it would lose access to the cluster in the middle of the run.",
  },
  controllers: {
    code: "controllers-use-leaving-master",
    summary: "The control plane of a remaining master connects to a master being retired.",
    effect: "After the retirement, the remaining master's API server and controllers would lose that connection.",
  },
  kubelet: {
    code: "kubelet-uses-leaving-master",
    summary: "The kubelet of a remaining host connects to a master being retired.",
    effect: "That kubelet would lose its connection to the API after the retirement.",
  },
};

const describeWithAdvice = (findings: readonly Leftover[]): string[] =>
  describeFindings(findings, (outcome) => (needsManualFix(outcome) ? outcome.left : ""));

const refuseClients = (allFindings: readonly Leftover[]): Refusal[] =>
  Object.entries(refusalByClient).flatMap(([client, { code, summary, effect }]) => {
    const findings = allFindings.filter(({ asks }) => asks === client);
    const masters = [...new Set(findings.map(({ leaving }) => leaving))];
    const details = `This change retires ${truncatedList(masters, 3)}. ${effect}`;
    return describeWithAdvice(findings).map(
      (places) => new Refusal(code, { summary, details, fix: `Update ${places}` }, { about: places }),
    );
  });

/** Refuses if cluster queries fail because `oc` points to a leaving master. Any other error would follow from this. */
export function refuseOcOnLeavingMaster(world: World, change: Change, plans: ResourcePlans): Refusal[] {
  if (isReachable(world.cluster) && world.cluster.unknown.length === 0) return [];
  const allFindings = leftoverFindings(world, change, plans);
  return allFindings.some(({ asks }) => asks === "oc") ? refuseClients(allFindings) : [];
}

/** Reports references to leaving hosts. It refuses only if a client would lose the API, not for a stale reference. */
export const checkLeftovers: PreflightCheck = (world, change, _before, plans) => {
  if (world.leftovers === undefined || noHostLeaves(change)) return {};
  const allFindings = leftoverFindings(world, change, plans);
  const searchGaps = unsearchedPlaces(world);
  const removals = leavingHostNames(change).flatMap((leaving) => describeRemovals(leaving, allFindings));
  const routineNotes = [...removals, ...describeRemainingFindings(allFindings)];
  return {
    refusals: refuseClients(allFindings),
    notes: [
      ...routineNotes,
      ...(searchGaps.length === 0
        ? []
        : [
            joinSentences([
              "The search for references to the hosts being retired was incomplete. Search the following places manually.",
              ...searchGaps.map((gap) => `Could not search ${escapeAsOneLine(gap)}`),
            ]),
          ]),
    ],
    routine: routineNotes,
    left: describeManualFixes(allFindings),
  };
};

function describeManualFixes(allFindings: readonly Leftover[]): string[] {
  const manualFixes = allFindings.filter(({ outcome, isHarmless }) => needsManualFix(outcome) && !isHarmless);
  return [...groupBy(manualFixes, ({ what }) => what)].map(([what, group]) => {
    const hosts = [...new Set(group.map(({ on }) => on))];
    const lines = [...new Set(group.flatMap((finding) => finding.lines))].map(String);
    const linesText = lines.length === 0 ? "" : ` (line ${truncatedList(lines, 3)})`;
    const hostNames = [...new Set(group.map(({ leaving }) => leaving))];
    return `Fix the reference to ${truncatedList(hostNames, 2)} in ${what}${linesText}${describeHostsOf(group[0], hosts, 3)}. A preview with \`--diff\` shows how.`;
  });
}

function describeRemovals(leaving: string, allFindings: readonly Leftover[]): string[] {
  const ownFindings = allFindings.filter((finding) => finding.leaving === leaving);
  const types = [...new Set(ownFindings.flatMap(({ outcome }) => (needsManualFix(outcome) ? [] : [outcome.fixedBy])))];
  const fixSummaries = types.map((type) => {
    const fixedFindings = ownFindings.filter(({ outcome }) => !needsManualFix(outcome) && outcome.fixedBy === type);
    const places = [...groupBy(fixedFindings, ({ what }) => what)].map(([what, findings]) => {
      const on = [...new Set(findings.map((finding) => finding.on))];
      return on[0] === "the cluster" ? what : `${what} on ${on.length === 1 ? (on[0] ?? "") : `${on.length} hosts`}`;
    });
    return `${truncatedList(places, 4)} (step ${type})`;
  });
  return fixSummaries.length === 0
    ? []
    : [`This change removes the references to ${leaving} from these places: ${fixSummaries.join("; ")}.`];
}

function describeRemainingFindings(allFindings: readonly Leftover[]): string[] {
  const manualFixes = allFindings.filter(({ outcome }) => needsManualFix(outcome));
  const names = [...new Set(manualFixes.map(({ leaving }) => leaving))];
  return describeWithAdvice(manualFixes).map(
    (place) => `This run does not remove the reference to ${truncatedList(names, 3)} in ${place}`,
  );
}
