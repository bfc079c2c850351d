/** Plans the removal of members, one after the other, and the edits of etcd.conf on the hosts that stay. */
import { etcdConfOf, etcdOffSteps, serviceOffCommands, setAsideStep } from "../../actions/etcd/plan.ts";
import { disableManifestCommands } from "../../actions/static-pods/plan.ts";
import { removeMemberCommand } from "../../cluster/commands.ts";
import { type MemberRemoval, type ObservedMember, decideRemovals, quorumState } from "../../cluster/etcd/quorum.ts";
import { type MasterFacts, hasEtcdService, runsEtcd } from "../../cluster/master/facts.ts";
import { etcdPod } from "../../cluster/paths.ts";
import { leavingAs, rejoiningMasters, stayingAs, staysAs } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { type ListReturn, incomingMembers, joiningMember, listReturnStep } from "../../engine/model/joining.ts";
import { hasMember, observedMembers, removalQuestion, stayingEtcd } from "../../engine/model/members.ts";
import {
  type ListEditor,
  editedList,
  fileEditStep,
  leavingMasterFacts,
  describeListEdit,
  noHostLeaves,
} from "../../engine/model/planner.ts";
import { faultOnMaster } from "../../engine/model/read-back.ts";
import { asJoining } from "../../engine/model/returns.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import { type HostIdentity, isAddressOf } from "../../formats/addresses.ts";
import { type ConfReader, addInitialMember, dropMember, hostAndPort, initialCluster } from "../../formats/etcd/conf.ts";
import type { ListedMember } from "../../formats/etcd/etcdctl-output.ts";
import { sh } from "../../formats/text/quote.ts";
import { Refusal, FactsUnavailable } from "../../formats/text/refusal.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    "move-leader": { readonly member: string; readonly to: string };
    /** The leader's etcd goes off before its member is removed: etcd 3.2 cannot move leadership otherwise. */
    "stop-leader": { readonly member: string };
    "stop-etcd-service": object;
    /** `of`: the host that leaves. */
    "remove-member": { readonly member: string; readonly of: string };
    /** etcd's data of a host that has left gets another name beside it. */
    "set-aside-data": object;
  }
}

/** Every host of etcd that stays must be well, and list the member no more. */
export function unprovedRemoval({ member }: Step<"remove-member">, world: World, change: Change): string | undefined {
  const wrong = Object.keys(stayingAs(change, "etcd")).flatMap((host) => {
    const fault = faultOnMaster(world, host, ({ etcd, etcdSeen }) => {
      if (etcd === undefined) return etcdSeen;
      if (etcd.members.some(({ id }) => id === member)) return `its etcd still lists ${member}`;
      return etcd.healthy ? undefined : etcd.detail;
    });
    return fault === undefined ? [] : [`${host}: ${fault}`];
  });
  return wrong.length === 0 ? undefined : wrong.join("; ");
}

/**
 * For each member: leadership away, removal, its etcd off, and its data aside if so configured. Then the staying hosts'
 * ETCD_INITIAL_CLUSTER. An etcd whose member an earlier run has removed goes off first.
 */
export const planMembership: Planner = (world, change) => {
  if (noHostLeaves(change)) return [];
  const view = stayingEtcd(world, change);
  if (view === undefined) throw new FactsUnavailable("no healthy etcd member that stays could be asked");
  const observed = observedMembers(world, change, view.etcd);
  const { verdict, reasons, removals } = decideRemovals(removalQuestion(observed, change));
  if (verdict === "refuse") throw Refusal.ofAll("removal-unsafe", reasons);
  const done = Object.keys(leavingAs(change, "etcd")).filter((host) => !removals.some(({ name }) => name === host));
  const each = removals.flatMap((removal, n): Step[] => {
    const gone = removals.slice(0, n).map(({ id }) => id);
    const present = observed.filter(({ id }) => !gone.includes(id));
    const member = view.etcd.members.find(({ id }) => id === removal.id);
    const aside = planHandover(world, change, removal.name, present);
    return [
      ...aside.steps,
      removalStep(view.host, removal, member, present.length - 1, aside.note),
      ...planEtcdOff(world, change, removal.name, aside.stopped),
    ];
  });
  return [...done.flatMap((name) => planEtcdOff(world, change, name, false)), ...each, ...planConfEdits(world, change)];
};

function removalStep(
  through: string,
  { name: of, id }: MemberRemoval,
  member: ListedMember | undefined,
  left: number,
  note: string,
): Step {
  const who = member === undefined || member.name === "" ? "unstarted" : member.name;
  return {
    do: "remove-member",
    host: through,
    member: id,
    of,
    title: `remove etcd member ${id} (${who}, ${member?.peerURLs.join(" ") ?? ""})${note}; judged anew right before, then prove ${left} healthy member${left === 1 ? "" : "s"}`,
    commands: [removeMemberCommand(id)],
  };
}

interface LeaderHandover {
  readonly steps: Step[];
  /** The first step switches its etcd off. */
  readonly stopped: boolean;
  /** What the removal's title says of it. */
  readonly note: string;
}

/** A leaving leader hands over first, in the way that its etcd can. `present`: the members before its removal. */
function planHandover(world: World, change: Change, name: string, present: readonly ObservedMember[]): LeaderHandover {
  const nothing = { steps: [], stopped: false, note: "" };
  const member = present.find((candidate) => candidate.name === name);
  const facts = leavingMasterFacts(world, change, name);
  // one that does not run cannot be asked to hand over; its removal waits until another leads
  if (member?.leader !== true || facts === undefined || !runsEtcd(facts)) return nothing;
  const to = present.find((candidate) => candidate.healthy && staysAs(candidate.name, change, "etcd"));
  const { etcdctl = "", status } = facts.etcd ?? {};
  const without = Object.entries({ etcd: status?.version ?? "", etcdctl }).find(
    ([, version]) => !hasMoveLeader(version),
  );
  if (without === undefined && to !== undefined) return { ...nothing, steps: [moveLeaderStep(name, member.id, to)] };
  const others = quorumState(present.filter((candidate) => candidate !== member)).healthy;
  if (others < quorumState(present).quorum) return { ...nothing, note: ", which ends its leadership" };
  return {
    steps: [stopLeaderStep(name, facts, member.id, (without ?? ["etcd", "there"]).join(" "))],
    stopped: true,
    note: "",
  };
}

/** etcd and etcdctl have it since 3.3. With an unknown version it is tried. */
export const hasMoveLeader = (version: string): boolean => {
  const [, major = "", minor = ""] = /^(\d+)\.(\d+)\./.exec(version) ?? [];
  return major === "" || Number(major) > 3 || (Number(major) === 3 && Number(minor) >= 3);
};

const moveLeaderStep = (host: string, member: string, to: ObservedMember): Step => ({
  do: "move-leader",
  host,
  member,
  to: to.id,
  title: `move etcd's leadership from ${host} to member ${to.id} (${to.name})`,
  commands: [sh`etcdctl move-leader ${to.id}`],
});

function stopLeaderStep(host: string, facts: MasterFacts, member: string, without: string): Step {
  const [what, how, commands] = hasEtcdService(facts)
    ? ["service", "stopped and disabled", serviceOffCommands]
    : ["pod", "etcd.yaml to disabled/", disableManifestCommands(etcdPod.manifest)];
  const title = `etcd ${what} off before its member is removed, since it leads and ${without} has no move-leader: ${how}, until port 2379 is closed and another member leads; the API may answer up to 10 s late meanwhile`;
  return { do: "stop-leader", host, member, title, commands };
}

function planEtcdOff(world: World, change: Change, host: string, stopped: boolean): Step[] {
  const facts = leavingMasterFacts(world, change, host);
  if (facts === undefined) return [];
  return [
    ...(stopped ? [] : etcdOffSteps(facts, host)),
    ...(change.settings.etcd.purge && facts.etcdData ? [setAsideStep(host)] : []),
  ];
}

export const initialClusterEditor = (reader: ConfReader, world: World, change: Change): ListEditor => ({
  add: (text, name) => addInitialMember(text, joiningMember(name, world, change), reader),
  drop: (text, name) => dropFromInitialCluster(text, identityOf(name, change), reader),
});

/** Masters whose members an interrupted run has added already, while another member is still to come. */
const joinedEarlier = (world: World, change: Change): string[] =>
  incomingMembers(change).length < 2
    ? []
    : rejoiningMasters(change).filter((host) => hasMember(host, world, change) === true);

/** ETCD_INITIAL_CLUSTER of the hosts that have a member and keep it. */
export const planConfEdits: Planner = (world, change) =>
  [...Object.keys(stayingAs(change, "etcd")), ...joinedEarlier(world, change)].flatMap((host): Step[] => {
    const { file, reader } = etcdConfOf(world, host);
    const list = editedList(host, file, change, {
      ...initialClusterEditor(reader, world, change),
      coming: incomingMembers(change).filter((name) => name !== host),
    });
    if (list === undefined) return [];
    const title = `${describeListEdit(list, "ETCD_INITIAL_CLUSTER")} (etcd is not restarted)`;
    return [fileEditStep(host, list.edit, title, list.dropped)];
  });

function dropFromInitialCluster(
  conf: string,
  identity: HostIdentity,
  reader: ConfReader,
): ReturnType<typeof dropMember> {
  const urls = initialCluster(conf, reader)
    .filter((entry) => isAddressOf(identity, hostAndPort(entry.url)?.host ?? ""))
    .map((entry) => entry.url);
  return dropMember(conf, { name: identity.name, peerURLs: urls }, reader);
}

/** Nothing is restarted: etcd reads this list only at its first start. */
export const planEtcdConfReturn: Planner = (world, change) =>
  Object.keys(stayingAs(change, "etcd")).flatMap((host) => {
    const { file, reader } = etcdConfOf(world, host);
    const list: ListReturn = {
      ...initialClusterEditor(reader, world, asJoining(change)),
      where: "ETCD_INITIAL_CLUSTER (etcd is not restarted)",
      role: "etcd",
    };
    return listReturnStep(host, file, list, world, change) ?? [];
  });
