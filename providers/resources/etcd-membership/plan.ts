/** Plans the removal of etcd members, one at a time, and the edits of etcd.conf on the remaining hosts. */
import {
  disableEtcdCommands,
  disableEtcdSteps,
  etcdConfOf,
  requireStayingEtcd,
  setAsideDataStep,
} from "../../actions/etcd/plan.ts";
import { disableManifestCommands } from "../../actions/static-pods/plan.ts";
import { removeMemberCommand } from "../../cluster/commands.ts";
import type { EtcdFolders } from "../../cluster/etcd/folders.ts";
import { type ObservedMember, decideRemovals, quorumState } from "../../cluster/etcd/quorum.ts";
import { type MasterFacts, hasEtcdService, runsEtcd } from "../../cluster/master/facts.ts";
import { etcdPod } from "../../cluster/paths.ts";
import { leavingAs, rejoiningMasters, stayingAs, staysAs } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { type ReturnListEditor, incomingMembers, joiningMember, planListRestore } from "../../engine/model/joining.ts";
import { hasMember, memberRemovalInput, observedMembers } from "../../engine/model/members.ts";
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
import { isAddressOf } from "../../formats/addresses.ts";
import {
  type ConfReader,
  addInitialMember,
  dropMember,
  hostOfUrl,
  parseInitialCluster,
} from "../../formats/etcd/conf.ts";
import { sh } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";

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
  const etcdView = requireStayingEtcd(world, change, "the removal of an etcd member");
  const allMembers = observedMembers(world, change, etcdView.etcd);
  const { reasons, removals } = decideRemovals(memberRemovalInput(allMembers, change));
  if (reasons.length > 0) throw Refusal.ofAll("removal-unsafe", reasons, "It is not safe to remove the etcd member.");
  const hostsWithoutMember = Object.keys(leavingAs(change, "etcd")).filter(
    (host) => !removals.some(({ name }) => name === host),
  );
  const removalSteps = removals.flatMap((removal, n): Step[] => {
    const removedIds = removals.slice(0, n).map(({ id }) => id);
    const currentMembers = allMembers.filter(({ id }) => !removedIds.includes(id));
    const member = etcdView.etcd.members.find(({ id }) => id === removal.id);
    const memberName = member === undefined || member.name === "" ? "unstarted" : member.name;
    const handover = planLeaderHandover(world, change, removal.name, currentMembers);
    return [
      ...handover.steps,
      {
        do: "remove-member",
        host: etcdView.host,
        member: removal.id,
        of: removal.name,
        title: `repeat the safety checks, remove etcd member ${removal.id} (${memberName}, ${member?.peerURLs.join(" ") ?? ""})${handover.note}, and verify that etcd has ${pluralize(currentMembers.length - 1, "healthy member")}`,
        commands: [removeMemberCommand(removal.id)],
      },
      ...planEtcdStop(world, change, removal.name, handover.stopped),
    ];
  });
  return [
    ...hostsWithoutMember.flatMap((name) => planEtcdStop(world, change, name, false)),
    ...removalSteps,
    ...planEtcdConfEdits(world, change),
  ];
};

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
  drop: (text, name) => {
    const identity = identityOf(name, change);
    const urls = parseInitialCluster(text, reader).map(({ url }) => url);
    const peerURLs = urls.filter((url) => isAddressOf(identity, hostOfUrl(url)));
    return dropMember(text, { name: identity.name, peerURLs }, reader);
  },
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
