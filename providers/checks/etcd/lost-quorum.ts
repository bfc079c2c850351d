/** Recognizes a lost quorum, and decides whether a run starts the member that an earlier run stopped. */
import { memberLists, startMemberStep, stoppedMembers } from "../../actions/etcd/stopped-members.ts";
import { findHostProblems } from "../../actions/fitness/problems.ts";
import { quorumStatus } from "../../actions/recovery/survey.ts";
import { queryFailure } from "../../cluster/api/facts.ts";
import { faultTolerance, quorum } from "../../cluster/etcd/quorum.ts";
import { listensForEtcd, runsEtcd, seesLeader } from "../../cluster/master/facts.ts";
import type { PreliminaryRun } from "../../engine/ledger/decision.ts";
import { closeFinishedOperations } from "../../engine/ledger/finished-operations.ts";
import {
  type Ledger,
  type Operation,
  editsOnlyLists,
  isUnfinished,
  listOperations,
  mayHaveFinished,
  updateOperations,
} from "../../engine/ledger/ledger.ts";
import type { OperationKind } from "../../engine/ledger/schema.ts";
import { withOnlyStaying } from "../../engine/model/change-edits.ts";
import { stayingHosts, stayingMasters } from "../../engine/model/change-hosts.ts";
import { allEtcdHosts } from "../../engine/model/identity.ts";
import { isNoLeaderSeen, matchingMembers, reachableEtcdHosts } from "../../engine/model/members.ts";
import { requireMasterFacts } from "../../engine/model/planner.ts";
import { afterReturn } from "../../engine/model/returns.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { filterKeys } from "../../formats/collections.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { describeMachineChange } from "../../formats/machines.ts";
import { asEtcdMembers } from "../../formats/roles.ts";
import { cliCommand, pulumiCli } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { refusalOf } from "../finding-refusals.ts";

const hasReadyApi = ({ hosts }: World): boolean =>
  Object.values(hosts).some((facts) => ifReachable(facts)?.readiness.ready);

/** Returns one sentence if the hosts show that etcd has no quorum. */
export function describeLostQuorum(world: World, change: Change): string | undefined {
  const hosts = Object.values(reachableEtcdHosts(world, change));
  const total = memberLists(world, change)[0]?.length ?? Object.keys(allEtcdHosts(change)).length;
  const running = hosts.filter(listensForEtcd).length;
  const count = `${running} of ${pluralize(total, "member")} ${running === 1 ? "is" : "are"}`;
  if (!isNoLeaderSeen(world, change)) {
    // For some seconds after the other members have failed, a member still reports its leader.
    const isAnswering = hosts.some(({ etcd }) => etcd?.healthy) || queryFailure(world.cluster, "nodes") === undefined;
    const isMinority = hosts.length > 0 && running < quorum(total);
    return isMinority && !isAnswering ? `etcd seems to have lost its quorum: ${count} left.` : undefined;
  }
  if (hasReadyApi(world) && !("isLeaderless" in world.cluster)) return undefined;
  if (running < quorum(total)) return `etcd has lost its quorum: ${count} left.`;
  return quorumStatus({ world, change }) === "lost"
    ? `etcd has lost its quorum: ${count} running, but there is no leader.`
    : `etcd seems to have lost its quorum: ${count} running, but none responds.`;
}

export const recoverAdvice = (): string =>
  `Run \`${cliCommand("recover")}\`, which shows what has survived and changes nothing. If you can repair enough members instead, no data is lost.`;

/** A reversal or a rejoin may have replaced the removal that stopped the member. */
const mayStopMember: Readonly<Record<OperationKind, boolean>> = {
  ...{ retirement: true, "member removal": true, reversal: true, rejoin: true },
  ...{ "node retirement": false, return: false, replacement: false, addition: false, adoption: false },
};

/** True for an unfinished removal that began while the member ran, and for the unfinished reversal of one. */
function mayHaveStoppedMember(operation: Operation): boolean {
  if (!isUnfinished(operation) || mayHaveFinished(operation)) return false;
  return mayStopMember[operation.kind] && !operation.wasEtcdOff && !editsOnlyLists(operation);
}

function wasStoppedByRun(name: string, oldLedger: Ledger, world: World, change: Change): boolean {
  const ledger = closeFinishedOperations(oldLedger, world, change);
  const { identity = {} } = ledger.hosts[name] ?? {};
  const members = memberLists(world, change).flatMap((list) => matchingMembers(name, change, list));
  return (
    listOperations(ledger).some((listed) => listed.name === name && mayHaveStoppedMember(listed.operation)) &&
    !ifReachable(world.hosts[name])?.isEtcdPodMoved &&
    members.every(({ id }) => id === (identity.member ?? id)) &&
    describeMachineChange(ifReachable(world.hosts[name])?.identity, identity.machine) === undefined
  );
}

/** Records which members somebody else has stopped, perhaps for a good reason. No run starts those. */
export function withManualStops(ledger: Ledger, oldLedger: Ledger, world: World, change: Change): Ledger {
  const stopped = stoppedMembers(world, change);
  return updateOperations(ledger, ({ name, operation }) => {
    if (operation.state !== "open") return undefined;
    return { wasEtcdOff: (name in stopped && !wasStoppedByRun(name, oldLedger, world, change)) || undefined };
  });
}

/** Checks that etcd has no leader, and that one more member would give it a quorum. */
function isOneMemberShort(world: World, change: Change): boolean {
  const hosts = Object.values(reachableEtcdHosts(world, change));
  if (hosts.some(seesLeader)) return false;
  const [running, [list]] = [hosts.filter(runsEtcd).length, memberLists(world, change)];
  if (list !== undefined) return running + 1 >= quorum(list.length);
  // Without a list, the member is known to be in etcd only if the others would have a quorum after its removal.
  const others = Object.keys(allEtcdHosts(change)).length - 1;
  return faultTolerance(others) > 0 && running >= quorum(others);
}

/** Without a quorum, no host can be retired instead of repaired. */
function refuseFailingStart(name: string, { fitness, hosts }: World): Refusal[] {
  const problems = fitness?.[name] ? findHostProblems(name, fitness[name], ifReachable(hosts[name])) : [];
  const reason = `etcd has no quorum until the stopped member on ${name} starts, or you repair a failed member.`;
  const ways = [{ text: reason, remedies: [{ do: "repair", hosts: [name] }, { do: "manual" }] }] as const;
  return problems.map((problem) => refusalOf(problem, { code: problem.code, ways }));
}

export function findMemberStart(world: World, change: Change, oldLedger: Ledger): PreliminaryRun | undefined {
  if (!isOneMemberShort(world, change)) return undefined;
  const name = Object.keys(stoppedMembers(world, change)).find((host) =>
    wasStoppedByRun(host, oldLedger, world, change),
  );
  const hosts = { ...asEtcdMembers(allEtcdHosts(change)), ...stayingHosts(afterReturn(change)) };
  const reachable = withOnlyStaying(
    change,
    filterKeys(hosts, (host) => isReachable(world.hosts[host])),
  );
  // The lock needs a master.
  if (name === undefined || stayingMasters(reachable).length === 0) return undefined;
  return {
    title: `Start the etcd member of ${name} again`,
    reason: "etcd has no quorum, because another member failed while this one was stopped",
    result: `etcd has its quorum again, with the member of ${name}.`,
    next: [
      `Repair the host whose member failed, or delete its entry to retire it. You can still keep ${name}, with its original entry.`,
      `Then run \`${pulumiCli("up")}\` again.`,
    ],
    change: reachable,
    check: (current) => ({ refusals: refuseFailingStart(name, current) }),
    plan: (current) => {
      const facts = requireMasterFacts(current, name);
      return name in stoppedMembers(current, change) ? [startMemberStep(name, facts)] : [];
    },
    summarize: () => ({ what: "etcd", on: `start the member of ${name}; wait until it is healthy` }),
  };
}
