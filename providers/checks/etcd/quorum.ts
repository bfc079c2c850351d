/** Checks the etcd quorum before and after the change, etcd's alarms, and the risks of having too few members. */
import {
  type MemberRemoval,
  type ObservedMember,
  type QuorumState,
  decideRemovals,
  quorumState,
} from "../../cluster/etcd/quorum.ts";
import { etcdPod } from "../../cluster/paths.ts";
import { isLeaving, leavingMasters, stayingHosts, stayingMasters, staysAs } from "../../engine/model/change-hosts.ts";
import type { PreflightCheck } from "../../engine/model/check-result.ts";
import { canHaveEtcd } from "../../engine/model/host-names.ts";
import { observedMembers, memberRemovalInput, stayingEtcd } from "../../engine/model/members.ts";
import { noHostLeaves } from "../../engine/model/planner.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { isReachable } from "../../formats/facts.ts";
import { hasSeparateEtcd } from "../../formats/roles.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { assumeReportedHealthy } from "../broken-hosts.ts";
import { unreachableMemberIds, refusedMemberIds } from "../list-of-masters/undeclared-masters.ts";

export const checkQuorum: PreflightCheck = (world, change, before) => {
  const etcdSource = stayingEtcd(world, change);
  if (etcdSource === undefined) return {};
  const allMembers = undefinedIfRefused(() => observedMembers(world, change, etcdSource.etcd));
  if (allMembers === undefined) return {};
  const alarmRefusals = etcdSource.etcd.alarms.map(({ alarm, memberId }) => {
    const text = `etcd has an alarm: ${alarm} on member ${memberId}: clear its cause first`;
    return new Refusal("etcd-alarm", text, { about: `${memberId} ${alarm}` });
  });
  const hostGoneRefusals = refuseCountIfGone(allMembers, unreachableMemberIds(world, change, before), change);
  if (noHostLeaves(change)) {
    const notes = [describeTolerance(quorumState(allMembers))];
    return { refusals: [...alarmRefusals, ...hostGoneRefusals], notes, routine: notes };
  }
  const refusedIds = refusedMemberIds(world, change, before);
  // Other checks report problems with remaining hosts and undeclared members.
  const isReported = ({ id, name, down }: ObservedMember): boolean =>
    staysAs(name, change, "etcd") || !(isLeaving(name, change) || refusedIds.has(id) || down === true);
  const currentQuorum = quorumState(allMembers);
  const decision = decideRemovals(memberRemovalInput(assumeReportedHealthy(allMembers, isReported), change));
  const quorumAfter = quorumState(allMembers.filter((member) => !isLeaving(member.name, change)));
  // An interrupted run may have removed the member already, but a low or even member count must still be acknowledged.
  const isCountChecked = decision.reasons.length > 0 || allMembers.some((member) => isLeaving(member.name, change));
  const left = [
    ...(isCountChecked || !leavingMasters(change).some((name) => hadMember(world, change, name))
      ? []
      : refuseRiskyCount(quorumAfter.members, change.settings.acknowledge)),
    ...(quorumAfter.members < 3 || leavingMasters(change).length === 0 ? [] : refuseFewMasters(change)),
  ];
  const isQuorumLost = currentQuorum.tolerance < 0 && allMembers.some(({ name }) => isLeaving(name, change));
  const quorumLostText = `losing quorum: ${currentQuorum.healthy} of ${currentQuorum.members} members healthy, quorum needs ${currentQuorum.quorum}, so no member can be removed: repair the others first`;
  const quorumRefusals = isQuorumLost ? [new Refusal("quorum-lost", quorumLostText)] : [];
  const { removals } = decideRemovals(memberRemovalInput(allMembers, change));
  const routineNotes = [describeTolerance(currentQuorum, quorumAfter), ...removals.map(describeMemberRemoval)];
  return {
    refusals: [
      ...quorumRefusals,
      ...(decision.reasons.length > 0 ? [] : alarmRefusals),
      ...decision.reasons,
      ...left,
      ...hostGoneRefusals,
    ],
    routine: routineNotes,
    notes: [
      ...routineNotes,
      ...(stayingMasters(change).length === 1 ? ["one master is left: its API is away while it restarts"] : []),
    ],
  };
};

/** Checks the member count as if the unreachable hosts were removed, so that the user sees all risks at once. */
function refuseCountIfGone(
  allMembers: readonly ObservedMember[],
  goneMemberIds: readonly string[],
  change: Change,
): Refusal[] {
  if (goneMemberIds.length === 0) return [];
  const left = allMembers.filter(({ id, name }) => !goneMemberIds.includes(id) && !isLeaving(name, change));
  return refuseRiskyCount(left.length, change.settings.acknowledge).map(
    ({ code, message, risks }) => new Refusal(code, `with \`host-gone\`, ${message}`, { risks }),
  );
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
  return masters < 3 ? requireAcknowledged("below-three-masters", masters, change.settings.acknowledge) : [];
};

const refuseRiskyCount = (after: number, acceptedRisks: readonly string[]): Refusal[] => [
  ...(after < 3 ? requireAcknowledged("below-three-masters", after, acceptedRisks) : []),
  ...(after % 2 === 0 ? requireAcknowledged("even-members", after, acceptedRisks) : []),
];

const requireAcknowledged = (
  risk: "below-three-masters" | "even-members",
  left: number,
  acceptedRisks: readonly string[],
): Refusal[] =>
  acceptedRisks.includes(risk)
    ? []
    : [new Refusal(risk, `${left} masters are left: acknowledge \`${risk}\` to accept it`, { risks: [risk] })];

function describeMemberRemoval({ name, id, before, after }: MemberRemoval): string {
  const formatQuorum = ({ members, healthy, quorum: needed, tolerance }: QuorumState) =>
    `${healthy} of ${members} healthy, quorum ${needed}, ${tolerance <= 0 ? "none" : tolerance} may fail`;
  return `etcd loses ${name} (${id}): ${formatQuorum(before)} → ${formatQuorum(after)}`;
}

export function describeTolerance(before: QuorumState, after = before): string {
  // Without a quorum the tolerance is negative, which is shown as zero.
  const [oldTolerance = 0, newTolerance = 0] = [before, after].map(({ tolerance }) => Math.max(0, tolerance));
  const failures = newTolerance === 0 ? "no failure" : newTolerance === 1 ? "1 failure" : `${newTolerance} failures`;
  const comparisonText =
    before === after
      ? ""
      : newTolerance === oldTolerance
        ? ", as before"
        : `, ${oldTolerance === 0 ? "none" : oldTolerance} before`;
  const members = before === after ? `${after.members} members` : `${before.members}→${after.members}`;
  return `etcd ${members}: tolerates ${failures}${comparisonText} (quorum ${after.quorum})`;
}
