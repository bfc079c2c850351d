/** Who names the hosts that leave, before anything is changed: what the chain takes out, and what is left to the administrator. */
import { type PreflightCheck, hostNamesIn } from "../change/judgement.ts";
import type { Change, World } from "../change/world.ts";
import { isReachable, typedEntries } from "../openshift/host/facts.ts";
import { findingsInWords, unsearchedPlaces } from "../retirement-report/findings-in-words.ts";
import { isLeftToPeople, leftoverFindings } from "../retirement-report/findings.ts";
import type { Asker, Finding } from "../retirement-report/leftovers/finding.ts";
import { firstOfList } from "../text/quote.ts";
import type { RefusalCode } from "../text/refusal-codes.ts";
import { Refusal } from "../text/refusal.ts";

/** Without it the run stops half-way, or a Node goes NotReady: in this order it is mended. */
const harmByAsker: Readonly<Record<Asker, { readonly code: RefusalCode; readonly what: string }>> = {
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

const refuseAskers = (all: readonly Finding[]): Refusal[] =>
  typedEntries(harmByAsker).flatMap(([asker, { code, what }]) =>
    findingsInWords(
      all.filter(({ asks }) => asks === asker),
      (outcome) => (isLeftToPeople(outcome) ? outcome.left : ""),
    ).map((places) => new Refusal(code, `${what}: ${places}`, { about: places })),
  );

/** The cluster cannot be asked, since `oc` leads to a master that is gone or switched off: whatever else could be said follows from that. */
export function refuseAskingInVain(world: World, change: Change): Refusal[] {
  if (isReachable(world.cluster) && world.cluster.unknown.length === 0) return [];
  const all = leftoverFindings(world, change);
  return all.some(({ asks }) => asks === "oc") ? refuseAskers(all) : [];
}

/** A host that is named too often does less harm than one that cannot be retired; but whoever asks it and nobody else loses the API with it. */
export const checkLeftovers: PreflightCheck = (world, change) => {
  if (world.leftovers === undefined || hostNamesIn(change.leaves).length === 0) return {};
  const all = leftoverFindings(world, change);
  const missed = unsearchedPlaces(world);
  const found = hostNamesIn(change.leaves).map((leaving) =>
    leavingHostInWords(
      leaving,
      all.filter((one) => one.leaving === leaving),
    ),
  );
  const routine = found.flatMap(({ mended, left }) => [...mended, ...left]);
  return {
    refusals: refuseAskers(all),
    notes: [
      ...routine,
      ...(missed.length === 0 ? [] : [`not looked at for who names the leaving hosts: ${missed.join("; ")}`]),
    ],
    routine,
    left: placesLeft(all),
  };
};

/** Where nobody but the administrator takes the names out: `/etc/hosts names it on 6 hosts (line 8)`. */
function placesLeft(all: readonly Finding[]): string[] {
  const left = all.filter(({ outcome }) => isLeftToPeople(outcome));
  return [...new Set(left.map(({ what }) => what))].map((what) => {
    const some = left.filter((one) => one.what === what);
    const hosts = [...new Set(some.map(({ on }) => on))];
    const lines = [...new Set(some.flatMap((one) => one.lines))].map(String);
    const where = hosts.length === 1 ? (hosts[0] ?? "") : `${hosts.length} hosts`;
    const who = [...new Set(some.map(({ leaving }) => leaving))];
    return `${what} names ${firstOfList(who, 2)} on ${where}${lines.length === 0 ? "" : ` (line ${firstOfList(lines, 3)})`}`;
  });
}

function leavingHostInWords(leaving: string, some: readonly Finding[]): { mended: string[]; left: string[] } {
  const types = [...new Set(some.flatMap(({ outcome }) => (isLeftToPeople(outcome) ? [] : [outcome.fixedBy])))];
  const fixed = types.map((type) => {
    const ones = some.filter(({ outcome }) => !isLeftToPeople(outcome) && outcome.fixedBy === type);
    const places = [...new Set(ones.map(({ what }) => what))].map((what) => {
      const on = [...new Set(ones.filter((one) => one.what === what).map((one) => one.on))];
      return on[0] === "the cluster" ? what : `${what} on ${on.length === 1 ? (on[0] ?? "") : `${on.length} hosts`}`;
    });
    return `${type} (${firstOfList(places, 4)})`;
  });
  return {
    mended: fixed.length === 0 ? [] : [`${leaving} is named by what this change mends: ${fixed.join("; ")}`],
    left: findingsInWords(
      some.filter(({ outcome }) => isLeftToPeople(outcome)),
      (outcome) => (isLeftToPeople(outcome) ? outcome.left : ""),
    ).map((one) => `${leaving} is named in a place that is left to you: ${one}`),
  };
}
