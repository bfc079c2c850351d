/** Checks the etcd quorum before and after the change, etcd's alarms, and the risks of having too few members. */
import {
  type MemberRemoval,
  type ObservedMember,
  type QuorumState,
  decideRemovals,
  quorumState,
  requireAcknowledged,
  unverifiedQuorum,
} from "../../cluster/etcd/quorum.ts";
import { etcdPod } from "../../cluster/paths.ts";
import {
  isLeaving,
  leavingAs,
  leavingMasters,
  retiringHosts,
  stayingHosts,
  stayingMasters,
  staysAs,
} from "../../engine/model/change-hosts.ts";
import type { PreflightCheck } from "../../engine/model/check-result.ts";
import { canHaveEtcd } from "../../engine/model/host-names.ts";
import { stayingEtcdHosts } from "../../engine/model/identity.ts";
import { acceptedCountRisks, currentEtcdMembers, hasMember, memberRemovalInput } from "../../engine/model/members.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { isReachable } from "../../formats/facts.ts";
import { hasSeparateEtcd } from "../../formats/roles.ts";
import { linesOfParagraphs } from "../../formats/text/explained-error.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { powerOffAdvice } from "../broken-hosts.ts";
import { hasRetirementBegun } from "../dependents/check.ts";
import { refusalOf } from "../finding-refusals.ts";
import { unreachableMemberIds } from "../list-of-masters/undeclared-masters.ts";

export const checkQuorum: PreflightCheck = (world, change, before) => {
  const allMembers = currentEtcdMembers(world, change);
  if (allMembers === undefined) return {};
  const hostGoneRefusals = refuseCountIfGone(allMembers, unreachableMemberIds(world, change, before), change);
  const currentQuorum = quorumState(allMembers);
  const { reasons, removals } = decideRemovals(memberRemovalInput(allMembers, change));
  const quorumAfter = quorumState(allMembers.filter((member) => !isLeaving(member.name, change)));
  // An interrupted run may have removed the member already, but a low or even member count must still be acknowledged.
  const isCountChecked = allMembers.some((member) => isLeaving(member.name, change));
  const left = [
    ...(isCountChecked || !leavingMasters(change).some((name) => hadMember(world, change, name))
      ? []
      : refuseRiskyCount(quorumAfter.members, acceptedCountRisks(change))),
    ...(quorumAfter.members < 3 || leavingMasters(change).length === 0 ? [] : refuseFewMasters(change)),
  ];
  const isQuorumLost = currentQuorum.tolerance < 0 && allMembers.some(({ name }) => isLeaving(name, change));
  const quorumLost = unverifiedQuorum(allMembers) ?? {
    summary: "etcd has too few healthy members for a quorum.",
    details: `Only ${currentQuorum.healthy} of ${currentQuorum.members} members are healthy, and the quorum is ${currentQuorum.quorum}. Without a quorum, no member can be removed.`,
    fix: "Repair the unhealthy etcd members first.",
  };
  const quorumRefusals = isQuorumLost ? [new Refusal("quorum-lost", quorumLost)] : [];
  const routineNotes = [describeTolerance(currentQuorum, quorumAfter), ...removals.map(describeMemberRemoval)];
  return {
    refusals: [
      ...quorumRefusals,
      // `checkAlarms` explains an alarm.
      ...reasons.filter(({ code }) => code !== "member-alarm" && !(isQuorumLost && code === "quorum-lost-by-removal")),
      ...left,
      ...hostGoneRefusals,
    ].map(withUndoAdvice),
    routine: routineNotes,
    notes: routineNotes,
  };
};

/** The risks of a small cluster may still be acknowledged from the step down to two, so they do not cover this one. */
export const checkLastMaster: PreflightCheck = (world, change, _before, _plans, _findings, resumed = []) => {
  const isNew = (name: string): boolean =>
    isReachable(world.hosts[name]) && !hasRetirementBegun(name, world, change, resumed.includes(name));
  const [masters, members] = [stayingMasters(change), Object.keys(stayingEtcdHosts(change))];
  const isLastMaster = masters.length === 1 && leavingMasters(change).some(isNew);
  const leavingMembers = Object.keys(leavingAs(change, "etcd")).filter((name) => hasMember(name, world, change));
  if (!isLastMaster && !(members.length === 1 && leavingMembers.some(isNew))) return {};
  const explanation = isLastMaster
    ? {
        summary: `${masters.join()} would be the only master.`,
        details: "The API would be down during each of its restarts, and whenever that machine fails.",
      }
    : {
        summary: `${members.join()} would be the only etcd member.`,
        details: "If that machine is lost, so is everything that was written since the last backup.",
      };
  return { refusals: requireAcknowledged("one-master", change.settings.acknowledge, explanation).map(withUndoAdvice) };
};

export const checkAlarms: PreflightCheck = (world, change, _before, _plans, findings) => {
  const isRemoving = currentEtcdMembers(world, change)?.some(({ name }) => isLeaving(name, change)) === true;
  const refusals = findings
    .filter(({ code }) => code === "etcd-alarm")
    .map((alarm) => {
      const canPowerOff = retiringHosts(change).includes(alarm.host) && isReachable(world.hosts[alarm.host]);
      const ways = canPowerOff ? [powerOffAdvice(alarm.host, world, change)] : [];
      const code = isRemoving && alarm.host !== "" ? "member-alarm" : "etcd-alarm";
      return refusalOf(alarm, { code, ways, about: `${alarm.host} ${alarm.variant ?? ""}` });
    });
  return { refusals };
};

/** Too few masters often means that the wrong entry was deleted, so that refusal first advises putting it back. */
function withUndoAdvice(refusal: Refusal): Refusal {
  const { code, explanation, about, risks } = refusal;
  if (code !== "below-three-masters" && code !== "one-master") return refusal;
  const advice = "If you deleted a host's entry from the stack configuration by mistake, put it back.";
  return new Refusal(code, { ...explanation, fix: [advice, ...linesOfParagraphs(explanation.fix)] }, { about, risks });
}

/** Checks the member count as if the unreachable hosts were removed, so that the user sees all risks at once. */
function refuseCountIfGone(
  allMembers: readonly ObservedMember[],
  goneMemberIds: readonly string[],
  change: Change,
): Refusal[] {
  if (goneMemberIds.length === 0) return [];
  const left = allMembers.filter(({ id, name }) => !goneMemberIds.includes(id) && !isLeaving(name, change));
  const goneNames = allMembers.filter(({ id }) => goneMemberIds.includes(id)).map(({ name }) => name);
  return refuseRiskyCount(left.length, change.settings.acknowledge).map(({ code, explanation, risks }) => {
    const details = [
      `This count assumes that you also accept the risk \`host-gone\` for each unreachable host being retired: ${escapeControls(goneNames.join(", "))}.`,
      ...linesOfParagraphs(explanation.details),
    ];
    return new Refusal(code, { ...explanation, details }, { risks });
  });
}

/** Infers whether a master had an etcd member: from its etcd files or, if it is unreachable, from the other masters. */
const hadMember = (world: World, change: Change, name: string): boolean => {
  const facts = world.hosts[name];
  if (!isReachable(facts)) return stayingMasters(change).some((other) => staysAs(other, change, "etcd"));
  return !hasSeparateEtcd(stayingHosts(change)) || facts.disabledPods.includes(etcdPod.manifest) || canHaveEtcd(facts);
};

/** Having too few masters is a risk even if etcd runs on dedicated hosts. */
const refuseFewMasters = (change: Change): Refusal[] => {
  const masters = stayingMasters(change).length;
  return masters < 3 ? refuseBelowThree(masters, "master", change.settings.acknowledge) : [];
};

const refuseRiskyCount = (after: number, acceptedRisks: readonly string[]): Refusal[] => [
  ...(after < 3 ? refuseBelowThree(after, "etcd member", acceptedRisks) : []),
  ...(after % 2 === 0 ? refuseEvenMembers(after, acceptedRisks) : []),
];

const refuseBelowThree = (count: number, noun: string, acceptedRisks: readonly string[]): Refusal[] =>
  requireAcknowledged("below-three-masters", acceptedRisks, {
    summary: `Only ${pluralize(count, noun)} would remain.`,
    details: "A highly available cluster needs at least three.",
  });

const refuseEvenMembers = (count: number, acceptedRisks: readonly string[]): Refusal[] =>
  requireAcknowledged("even-members", acceptedRisks, {
    summary: `etcd would have an even number of members (${count}).`,
    details: `A cluster of ${count} etcd members tolerates no more failures than a cluster of ${count - 1}.`,
  });

function describeMemberRemoval({ name, id, before, after }: MemberRemoval): string {
  const formatQuorum = ({ members, healthy, quorum: needed, tolerance }: QuorumState) =>
    `${healthy} of ${members} members healthy, quorum ${needed}, ${tolerance <= 0 ? "no member" : `${tolerance} more`} can fail`;
  return `The etcd member ${name} (${id}) will be removed. Before: ${formatQuorum(before)}. After: ${formatQuorum(after)}.`;
}

export function describeTolerance(before: QuorumState, after = before): string {
  // Without a quorum the tolerance is negative, which is shown as zero.
  const [oldTolerance = 0, newTolerance = 0] = [before, after].map(({ tolerance }) => Math.max(0, tolerance));
  const failures = newTolerance === 0 ? "no member failure" : pluralize(newTolerance, "member failure");
  if (before.members === after.members)
    return `etcd has ${pluralize(after.members, "member")} (quorum ${after.quorum}) and tolerates ${failures}.`;
  const comparisonText = newTolerance === oldTolerance ? ", the same as now" : ` (before this change: ${oldTolerance})`;
  return `etcd goes from ${before.members} to ${pluralize(after.members, "member")} (quorum ${after.quorum}). It will tolerate ${failures}${comparisonText}.`;
}
