/**
 * The members of etcd (vendor's 5.2.1.4). An update moves leadership off a leaving member, removes it by id, proves the
 * rest healthy, disables its pod and edits the others' ETCD_INITIAL_CLUSTER. No data is deleted. delete forgets.
 */
import { stayingEtcd, stayingMembers } from "../change/members.ts";
import { mapValues } from "../collections.ts";
import type { ResourceKind } from "../lifecycle/resource-definition.ts";
import { faultTolerance } from "../openshift/etcd/quorum.ts";
import { bracketed } from "../openshift/host/addresses.ts";
import { ifReachable } from "../openshift/host/facts.ts";
import { hostsInBrief } from "../pages/outline.ts";
import { moveLeader, stopLeader } from "./apply-leadership.ts";
import { removeMember, setAsideData } from "./apply.ts";
import { planMembership, unprovedRemoval } from "./plan.ts";

export const etcdMembership = {
  type: "EtcdMembership",
  name: "etcd",
  /** `members`: host name → peer URL. */
  inputs: ({ masters }) => ({ members: mapValues(masters, ({ address }) => `https://${bracketed(address)}:2380`) }),
  outputs: ["etcd"],
  list: "members",
  plan: planMembership,
  brief: (steps, _world, change) => {
    const gone = steps.flatMap((step) =>
      step.do === "remove-member" ? [`${step.member} (${hostsInBrief([step.of], change)})`] : [],
    );
    return {
      what: "etcd",
      on: gone.length > 0 ? `remove member ${gone.join(", ")}` : (steps[0]?.title ?? ""),
    };
  },
  removals: () => [{ from: "the cluster", plan: planMembership }],
  actions: {
    "move-leader": { apply: moveLeader },
    "stop-leader": { apply: stopLeader },
    "remove-member": { apply: removeMember, unproved: unprovedRemoval },
    "set-aside-data": { apply: setAsideData },
  },
  facts: (world, change) => {
    const members = stayingMembers(world, change);
    const view = stayingEtcd(world, change);
    const leader = Object.entries(members).find(([, member]) => member.id === view?.etcd.status?.leaderId)?.[0] ?? "";
    const healthy = Object.keys(members).every((name) => ifReachable(world.hosts[name])?.etcd?.healthy);
    return healthy ? { etcd: { members, leader, faultTolerance: faultTolerance(view?.etcd.members.length ?? 0) } } : {};
  },
} satisfies ResourceKind;
