/** Reports references to the leaving hosts, and refuses those that a kubelet, the controllers or `oc` depend on. */
import type { ApiClientKind, Finding } from "../cluster/leftovers/finding.ts";
import { leavingHostNames } from "../engine/model/change-hosts.ts";
import type { PreflightCheck } from "../engine/model/check-result.ts";
import { noHostLeaves } from "../engine/model/planner.ts";
import type { Change, World } from "../engine/model/world.ts";
import { groupBy } from "../formats/collections.ts";
import { isReachable } from "../formats/facts.ts";
import { truncatedList } from "../formats/text/quote.ts";
import type { RefusalCode } from "../formats/text/refusal-codes.ts";
import { Refusal } from "../formats/text/refusal.ts";
import { needsManualFix, leftoverFindings } from "./leftovers/findings.ts";
import { describeFindings, unsearchedPlaces } from "./leftovers/format.ts";

/** The refusal for each client that uses a leaving master's API, in the order in which the user should fix them. */
const refusalByClient: Readonly<Record<ApiClientKind, { readonly code: RefusalCode; readonly what: string }>> = {
  oc: {
    code: "oc-asks-leaving",
    what: "`oc` of a master that stays asks a master that leaves, and this program would lose the cluster half-way",
  },
  controllers: {
    code: "controllers-ask-leaving",
    what: "the API and the controllers of a master that stays ask a master that leaves",
  },
  kubelet: { code: "kubelet-asks-leaving", what: "a kubelet that stays asks a master that leaves" },
};

const describeWithAdvice = (findings: readonly Finding[]): string[] =>
  describeFindings(findings, (outcome) => (needsManualFix(outcome) ? outcome.left : ""));

const refuseClients = (all: readonly Finding[]): Refusal[] =>
  Object.entries(refusalByClient).flatMap(([client, { code, what }]) =>
    describeWithAdvice(all.filter(({ asks }) => asks === client)).map(
      (places) => new Refusal(code, `${what}: ${places}`, { about: places }),
    ),
  );

/** Refuses if cluster queries fail because `oc` points to a leaving master. Any other error would follow from this. */
export function refuseOcOnLeavingMaster(world: World, change: Change): Refusal[] {
  if (isReachable(world.cluster) && world.cluster.unknown.length === 0) return [];
  const all = leftoverFindings(world, change);
  return all.some(({ asks }) => asks === "oc") ? refuseClients(all) : [];
}

/** Reports references to leaving hosts. It refuses only if a client would lose the API, not for a stale reference. */
export const checkLeftovers: PreflightCheck = (world, change) => {
  if (world.leftovers === undefined || noHostLeaves(change)) return {};
  const all = leftoverFindings(world, change);
  const unsearched = unsearchedPlaces(world);
  const removals = leavingHostNames(change).flatMap((leaving) => describeRemovals(leaving, all));
  const routine = [...removals, ...describeUnfixed(all)];
  return {
    refusals: refuseClients(all),
    notes: [
      ...routine,
      ...(unsearched.length === 0 ? [] : [`not looked at for who names the leaving hosts: ${unsearched.join("; ")}`]),
    ],
    routine,
    left: describeManualFixes(all),
  };
};

function describeManualFixes(all: readonly Finding[]): string[] {
  const manualFixes = all.filter(({ outcome, isHarmless }) => needsManualFix(outcome) && !isHarmless);
  return [...groupBy(manualFixes, ({ what }) => what)].map(([what, group]) => {
    const hosts = [...new Set(group.map(({ on }) => on))];
    const lines = [...new Set(group.flatMap((finding) => finding.lines))].map(String);
    const where = hosts.length === 1 ? (hosts[0] ?? "") : `${hosts.length} hosts`;
    const subject = [...new Set(group.map(({ leaving }) => leaving))];
    return `${what} names ${truncatedList(subject, 2)} on ${where}${lines.length === 0 ? "" : ` (line ${truncatedList(lines, 3)})`}`;
  });
}

function describeRemovals(leaving: string, all: readonly Finding[]): string[] {
  const group = all.filter((finding) => finding.leaving === leaving);
  const types = [...new Set(group.flatMap(({ outcome }) => (needsManualFix(outcome) ? [] : [outcome.fixedBy])))];
  const fixSummaries = types.map((type) => {
    const removed = group.filter(({ outcome }) => !needsManualFix(outcome) && outcome.fixedBy === type);
    const places = [...groupBy(removed, ({ what }) => what)].map(([what, findings]) => {
      const on = [...new Set(findings.map((finding) => finding.on))];
      return on[0] === "the cluster" ? what : `${what} on ${on.length === 1 ? (on[0] ?? "") : `${on.length} hosts`}`;
    });
    return `${type} (${truncatedList(places, 4)})`;
  });
  return fixSummaries.length === 0 ? [] : [`${leaving} is named by what this change mends: ${fixSummaries.join("; ")}`];
}

function describeUnfixed(all: readonly Finding[]): string[] {
  const manualFixes = all.filter(({ outcome }) => needsManualFix(outcome));
  const names = [...new Set(manualFixes.map(({ leaving }) => leaving))];
  const subject = `${truncatedList(names, 3)} ${names.length === 1 ? "is" : "are"}`;
  return describeWithAdvice(manualFixes).map((place) => `${subject} named in a place that is left to you: ${place}`);
}
