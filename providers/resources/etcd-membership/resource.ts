/**
 * Removes a leaving etcd member (vendor's guide, section 5.2.1.4): moves leadership away, removes the member by id,
 * verifies that the others are healthy, stops its etcd, and edits ETCD_INITIAL_CLUSTER on the other hosts. The resource
 * can also add a removed master to etcd again. It never deletes data.
 */
import { memberNotRemoved, moveLeader, removeMember, setAsideData, stopLeader } from "../../actions/etcd/apply.ts";
import { quorumSeconds, startMember, stopEtcdService } from "../../actions/etcd/apply-start-stop.ts";
import { planJoiningHosts } from "../../actions/etcd/plan-join.ts";
import { parentsOfMemberFolders } from "../../cluster/etcd/folders.ts";
import { faultTolerance } from "../../cluster/etcd/quorum.ts";
import { etcdPod, masterPaths, unitLinksFolder } from "../../cluster/paths.ts";
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { membersDown } from "../../engine/model/change-hosts.ts";
import type { OutputsAfterReturn } from "../../engine/model/inputs.ts";
import { incomingMembers } from "../../engine/model/joining.ts";
import { stayingEtcd, stayingMembers } from "../../engine/model/members.ts";
import { type Need, writeNeeds } from "../../engine/model/need.ts";
import { controlPlaneRoles } from "../../engine/model/nodes.ts";
import { noHostLeaves } from "../../engine/model/planner.ts";
import { faultOnMaster } from "../../engine/model/read-back.ts";
import { afterReturn } from "../../engine/model/returns.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import { formatHosts, formatStepHosts } from "../../engine/pages/outline.ts";
import { bracketIpv6 } from "../../formats/addresses.ts";
import { mapValues } from "../../formats/collections.ts";
import { type HostAddresses, ifReachable } from "../../formats/facts.ts";
import { withRole } from "../../formats/roles.ts";
import { declaredHosts } from "../../formats/settings.ts";
import { joinMember } from "./apply-join.ts";
import { findRemovalProblem, planEtcdConfEdits, planEtcdConfReturn, planMembership } from "./plan.ts";

const planRemovalsOrJoins: Planner = (world, change) =>
  noHostLeaves(change) && incomingMembers(change).length > 0
    ? [...planJoiningHosts(world, change), ...planEtcdConfEdits(world, change)]
    : planMembership(world, change);

const removalNeeds = (host: string, member: string): Need[] => [
  { is: "quorum after removal", host, member },
  { is: "backup and CAs kept", host },
];

export const etcdMembership = {
  type: "EtcdMembership",
  name: "etcd",
  /** `members` maps each host name to its peer URL. */
  inputs: ({ masters }) => ({
    members: mapValues(masters, ({ address }) => `https://${bracketIpv6(address)}:${etcdPod.peerPort}`),
  }),
  declares: (settings) =>
    Object.entries(withRole(declaredHosts(settings), "etcd")).map(([name, address]) => `member ${name} (${address})`),
  outputs: ["etcd"],
  list: "members",
  roles: controlPlaneRoles,
  plan: planRemovalsOrJoins,
  restores: { "config files": planEtcdConfReturn },
  summarize: (steps, _world, change) => {
    const removedMembers = steps.flatMap((step) =>
      step.do === "remove-member" ? [`${step.member} (${formatHosts([step.of], change)})`] : [],
    );
    const joinSteps = steps.filter((step) => step.do === "join-member");
    if (joinSteps.length > 0)
      return { what: "etcd", on: `add ${formatStepHosts(joinSteps, change)} as a member; wait until it is in sync` };
    const firstStep = `${formatStepHosts(steps.slice(0, 1), change)}: ${steps[0]?.title ?? ""}`;
    return { what: "etcd", on: removedMembers.length > 0 ? `remove member ${removedMembers.join(", ")}` : firstStep };
  },
  removals: () => [{ from: "the cluster", plan: planRemovalsOrJoins }],
  actions: {
    "move-leader": { apply: moveLeader, changes: "members" },
    "stop-leader": {
      apply: stopLeader,
      needs: ({ host, member }) => [
        ...removalNeeds(host, member),
        { is: "quorum while stopped", host, member },
        { is: "pod can stop", host, manifest: etcdPod.manifest },
      ],
      whenRefused: ({ host, member }) => `The etcd leader on ${host} (member ${member}) was not stopped`,
    },
    "remove-member": {
      apply: removeMember,
      needs: ({ of, member }) => removalNeeds(of, member),
      whenRefused: memberNotRemoved,
      whyUnverified: findRemovalProblem,
      changes: "members",
    },
    "stop-etcd-service": {
      apply: stopEtcdService,
      needs: ({ host }) => [{ is: "pod can stop", host, manifest: etcdPod.manifest }],
      settleSeconds: 60,
      changes: "members",
    },
    "set-aside-data": {
      apply: setAsideData,
      needs: ({ host, folders }) => writeNeeds(host, ...parentsOfMemberFolders(folders)),
      changes: "host",
    },
    "start-member": {
      apply: startMember,
      needs: ({ host, isService, folders }) => [
        ...writeNeeds(host, isService ? unitLinksFolder : masterPaths.pods, ...parentsOfMemberFolders(folders)),
        { is: "pod can start", host, manifest: etcdPod.manifest },
      ],
      whyUnverified: ({ host }, world) =>
        faultOnMaster(world, host, ({ etcd, etcdOutput }) =>
          etcd?.healthy ? undefined : (etcd?.detail ?? etcdOutput),
        ),
      settleSeconds: quorumSeconds,
    },
    "join-member": {
      apply: joinMember,
      needs: ({ host, folders }) => [
        ...writeNeeds(host, masterPaths.pods, ...parentsOfMemberFolders(folders)),
        { is: "pod can start", host, manifest: etcdPod.manifest },
        { is: "etcd ready for member", host },
      ],
      whenRefused: ({ host }) => `${host} was not added to etcd`,
      settleSeconds: 60,
    },
  },
  renewsOutputs: "until a return",
  liveOutputs: etcdOutputs,
  outputsAfterReturn: (world, change) => etcdOutputs(world, afterReturn(change)),
} satisfies ResourceDefinition<{ members: HostAddresses }, Pick<OutputsAfterReturn, "etcd">>;

function etcdOutputs(world: World, change: Change): Partial<Pick<OutputsAfterReturn, "etcd">> {
  const members = stayingMembers(world, change);
  const etcdView = stayingEtcd(world, change);
  const leader = Object.entries(members).find(([, member]) => member.id === etcdView?.etcd.status?.leaderId)?.[0] ?? "";

  const isHealthy = Object.keys(members).every(
    (name) => membersDown(change).includes(name) || ifReachable(world.hosts[name])?.etcd?.healthy,
  );
  const tolerance = Math.max(0, faultTolerance(etcdView?.etcd.members.length ?? 0) - membersDown(change).length);
  return isHealthy ? { etcd: { members, leader, faultTolerance: tolerance } } : {};
}
