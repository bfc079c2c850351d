/** Plans the removal of etcd members, one at a time, and the edits of etcd.conf on the remaining hosts. */
import { disableEtcdCommands, disableEtcdSteps, etcdConfOf, setAsideDataStep } from "../../actions/etcd/plan.ts";
import { disableManifestCommands } from "../../actions/static-pods/plan.ts";
import { removeMemberCommand } from "../../cluster/commands.ts";
import type { EtcdFolders } from "../../cluster/etcd/folders.ts";
import { type MemberRemoval, type ObservedMember, decideRemovals, quorumState } from "../../cluster/etcd/quorum.ts";
import { type MasterFacts, hasEtcdService, runsEtcd } from "../../cluster/master/facts.ts";
import { etcdPod } from "../../cluster/paths.ts";
import { leavingAs, rejoiningMasters, stayingAs, staysAs } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { type ReturnListEditor, incomingMembers, joiningMember, planListRestore } from "../../engine/model/joining.ts";
import { hasMember, memberRemovalInput, observedMembers, stayingEtcd } from "../../engine/model/members.ts";
import {
  type ListEditor,
  describeListEdit,
  editedList,
  fileEditStep,
  leavingMasterFacts,
  noHostLeaves,
} from "../../engine/model/planner.ts";
import { faultOnMaster } from "../../engine/model/read-back.ts";
import { asRejoining } from "../../engine/model/returns.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { type HostIdentity, isAddressOf } from "../../formats/addresses.ts";
import {
  type ConfReader,
  addInitialMember,
  dropMember,
  hostAndPort,
  parseInitialCluster,
} from "../../formats/etcd/conf.ts";
import type { ListedMember } from "../../formats/etcd/etcdctl-output.ts";
import { sh } from "../../formats/text/quote.ts";
import { FactsUnavailable, Refusal } from "../../formats/text/refusal.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    "move-leader": { readonly member: string; readonly to: string };
    /** Stops the leader's etcd before its member is removed, because etcd 3.2 has no other way to move leadership. */
    "stop-leader": { readonly member: string };
    "stop-etcd-service": object;
    /** `of` is the leaving host that the member belongs to. */
    "remove-member": { readonly member: string; readonly of: string };
    /** Renames the etcd data folder on a host that has left the etcd cluster. */
    "set-aside-data": { readonly folders: EtcdFolders };
  }
}

/** Describes any remaining etcd host that is unhealthy or still lists the removed member. */
export function findRemovalProblem(
  { member }: Step<"remove-member">,
  world: World,
  change: Change,
): string | undefined {
  const problems = Object.keys(stayingAs(change, "etcd")).flatMap((host) => {
    const fault = faultOnMaster(world, host, ({ etcd, etcdOutput }) => {
      if (etcd === undefined) return etcdOutput;
      if (etcd.members.some(({ id }) => id === member)) return `etcd still lists member ${member}`;
      return etcd.healthy ? undefined : etcd.detail;
    });
    return fault === undefined ? [] : [`${host}: ${fault}`];
  });
  return problems.length === 0 ? undefined : problems.join("; ");
}

/** Plans each etcd member's removal, then the etcd.conf edits. First stops any etcd whose member is already removed. */
export const planMembership: Planner = (world, change) => {
  if (noHostLeaves(change)) return [];
  const etcdView = stayingEtcd(world, change);
  if (etcdView === undefined)
    throw new FactsUnavailable({
      summary: "Could not query a healthy etcd member on any remaining host.",
      details: "The member list is needed to plan the removal of an etcd member.",
      fix: "Check that the remaining etcd hosts are reachable and that etcd is healthy on them.",
    });
  const allMembers = observedMembers(world, change, etcdView.etcd);
  const { verdict, reasons, removals } = decideRemovals(memberRemovalInput(allMembers, change));
  if (verdict === "refuse") throw Refusal.ofAll("removal-unsafe", reasons, "It is not safe to remove the etcd member.");
  const hostsWithoutMember = Object.keys(leavingAs(change, "etcd")).filter(
    (host) => !removals.some(({ name }) => name === host),
  );
  const removalSteps = removals.flatMap((removal, n): Step[] => {
    const removedIds = removals.slice(0, n).map(({ id }) => id);
    const currentMembers = allMembers.filter(({ id }) => !removedIds.includes(id));
    const member = etcdView.etcd.members.find(({ id }) => id === removal.id);
    const handover = planLeaderHandover(world, change, removal.name, currentMembers);
    return [
      ...handover.steps,
      removalStep(etcdView.host, removal, member, currentMembers.length - 1, handover.note),
      ...planEtcdStop(world, change, removal.name, handover.stopped),
    ];
  });
  return [
    ...hostsWithoutMember.flatMap((name) => planEtcdStop(world, change, name, false)),
    ...removalSteps,
    ...planEtcdConfEdits(world, change),
  ];
};

function removalStep(
  viaHost: string,
  { name: of, id }: MemberRemoval,
  member: ListedMember | undefined,
  remainingCount: number,
  titleNote: string,
): Step {
  const memberName = member === undefined || member.name === "" ? "unstarted" : member.name;
  return {
    do: "remove-member",
    host: viaHost,
    member: id,
    of,
    title: `repeat the safety checks, remove etcd member ${id} (${memberName}, ${member?.peerURLs.join(" ") ?? ""})${titleNote}, and verify that etcd has ${pluralize(remainingCount, "healthy member")}`,
    commands: [removeMemberCommand(id)],
  };
}

interface LeaderHandover {
  readonly steps: Step[];
  /** True if `steps` includes stopping etcd on the leaving host. */
  readonly stopped: boolean;
  /** Text that is added to the title of the step that removes the member. */
  readonly note: string;
}

/** Plans to move etcd's leadership off a leaving member. `currentMembers` includes that member. */
function planLeaderHandover(
  world: World,
  change: Change,
  name: string,
  currentMembers: readonly ObservedMember[],
): LeaderHandover {
  const noHandover = { steps: [], stopped: false, note: "" };
  const member = currentMembers.find((candidate) => candidate.name === name);
  const facts = leavingMasterFacts(world, change, name);
  // A stopped member cannot hand over leadership. Its removal waits until another member is the leader.
  if (member?.leader !== true || facts === undefined || !runsEtcd(facts)) return noHandover;
  // A removal is planned only if every member that keeps its role is healthy.
  const newLeader = currentMembers.find((candidate) => staysAs(candidate.name, change, "etcd"));
  const { etcdctl = "", status } = facts.etcd ?? {};
  const oldVersion = Object.entries({ etcd: status?.version ?? "", etcdctl }).find(
    ([, version]) => !hasMoveLeader(version),
  );
  if (oldVersion === undefined && newLeader !== undefined)
    return { ...noHandover, steps: [moveLeaderStep(name, member.id, newLeader)] };
  const healthyCount = quorumState(currentMembers.filter((candidate) => candidate !== member)).healthy;
  if (healthyCount < quorumState(currentMembers).quorum) return { ...noHandover, note: ", which is the leader" };
  const stopStep = stopLeaderStep(name, facts, member.id, oldVersion?.join(" ") ?? "etcd on this host");
  return { steps: [stopStep], stopped: true, note: "" };
}

/** etcd and etcdctl support `move-leader` since 3.3. An unknown version is assumed to support it. */
export const hasMoveLeader = (version: string): boolean => {
  const [, major = "", minor = ""] = /^(\d+)\.(\d+)\./.exec(version) ?? [];
  return major === "" || Number(major) > 3 || (Number(major) === 3 && Number(minor) >= 3);
};

const moveLeaderStep = (host: string, member: string, newLeader: ObservedMember): Step => ({
  do: "move-leader",
  host,
  member,
  to: newLeader.id,
  title: `transfer etcd leadership from ${host} to member ${newLeader.id} (${newLeader.name})`,
  commands: [sh`etcdctl move-leader ${newLeader.id}`],
});

function stopLeaderStep(host: string, facts: MasterFacts, member: string, oldVersion: string): Step {
  const [action, commands] = hasEtcdService(facts)
    ? ["stop and disable the etcd service", disableEtcdCommands]
    : ["stop the etcd pod (move etcd.yaml to disabled/)", disableManifestCommands(etcdPod.manifest)];
  const title = `${action} and wait until port 2379 is closed and another member is the leader`;
  const notes = [
    `API requests may be delayed by up to 10 s. This member is the etcd leader. It is stopped before its removal, because ${oldVersion} cannot transfer leadership.`,
  ];
  return { do: "stop-leader", host, member, title, commands, notes };
}

function planEtcdStop(world: World, change: Change, host: string, isStopped: boolean): Step[] {
  const facts = leavingMasterFacts(world, change, host);
  if (facts === undefined) return [];
  return [
    ...(isStopped ? [] : disableEtcdSteps(facts, host)),
    ...(change.settings.etcd.purge && facts.etcdData ? [setAsideDataStep(host, facts)] : []),
  ];
}

const initialClusterEditor = (reader: ConfReader, world: World, change: Change): ListEditor => ({
  add: (text, name) => addInitialMember(text, joiningMember(name, world, change), reader),
  drop: (text, name) => dropFromInitialCluster(text, identityOf(name, change), reader),
});

/** Returns the masters that an interrupted run already added to etcd, if several members join in this run. */
const alreadyJoinedMasters = (world: World, change: Change): string[] =>
  incomingMembers(change).length < 2
    ? []
    : rejoiningMasters(change).filter((host) => hasMember(host, world, change) === true);

/** Plans the edits of ETCD_INITIAL_CLUSTER on the hosts that remain etcd members. */
export const planEtcdConfEdits: Planner = (world, change) =>
  [...Object.keys(stayingAs(change, "etcd")), ...alreadyJoinedMasters(world, change)].flatMap((host): Step[] => {
    const { file, reader } = etcdConfOf(world, host);
    const list = editedList(host, file, change, {
      ...initialClusterEditor(reader, world, change),
      toAdd: incomingMembers(change).filter((name) => name !== host),
    });
    if (list === undefined) return [];
    const title = `${describeListEdit(list, "ETCD_INITIAL_CLUSTER")} (etcd is not restarted)`;
    return [fileEditStep(host, list.edit, title, list.dropped)];
  });

function dropFromInitialCluster(
  confText: string,
  identity: HostIdentity,
  reader: ConfReader,
): ReturnType<typeof dropMember> {
  const urls = parseInitialCluster(confText, reader)
    .filter((entry) => isAddressOf(identity, hostAndPort(entry.url)?.host ?? ""))
    .map((entry) => entry.url);
  return dropMember(confText, { name: identity.name, peerURLs: urls }, reader);
}

/** Plans to add a returning master to ETCD_INITIAL_CLUSTER. No restart is needed: etcd only reads it at first start. */
export const planEtcdConfReturn: Planner = (world, change) =>
  Object.keys(stayingAs(change, "etcd")).flatMap((host) => {
    const { file, reader } = etcdConfOf(world, host);
    const list: ReturnListEditor = {
      ...initialClusterEditor(reader, world, asRejoining(change)),
      listName: "ETCD_INITIAL_CLUSTER (etcd is not restarted)",
      role: "etcd",
    };
    return planListRestore(host, file, list, world, change) ?? [];
  });
