/** Checks again that an etcd member can be removed, because the cluster may have changed since the preview. */
import type { ObservedMember } from "../../cluster/etcd/quorum.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { observedMembers, stayingEtcd } from "../../engine/model/members.ts";
import { isReachable } from "../../formats/facts.ts";
import type { Refusal } from "../../formats/text/refusal.ts";
import { etcdRefusals } from "./health.ts";

/** Seconds to wait for a temporary fault to clear. etcd reports `unhealthy cluster` for about 5 s after any restart. */
export const etcdRetrySeconds = 90;

export const backoffSeconds = (attempt: number): number => Math.min(2 ** attempt, 16);

export interface RemovalCheck {
  readonly refusals: readonly Refusal[];
  /** True if waiting will not clear the refusals, because etcd has an alarm. */
  readonly isPermanent: boolean;
  /** The etcd members, as listed by the first healthy remaining member. Empty if no remaining member is healthy. */
  readonly members: readonly ObservedMember[];
  readonly isHostReachable: boolean;
}

/** Checks that removing the etcd member is still safe, with fresh facts from every master and etcd host. */
export async function recheckRemoval({ session, change: wanted }: StepContext, host: string): Promise<RemovalCheck> {
  session.forget("members");
  const { world, change } = await session.collectFacts(wanted, new Set(), ["survey"]);
  const etcdView = stayingEtcd(world, change);
  const members = etcdView === undefined ? [] : observedMembers(world, change, etcdView.etcd);
  const alarms = Object.values(world.hosts).flatMap((facts) => (isReachable(facts) ? (facts.etcd?.alarms ?? []) : []));
  return {
    // This also checks the planned order of removals. If a member has died since, another order may be safer.
    refusals: etcdRefusals(world, change, [host]),
    isPermanent: alarms.length > 0,
    members,
    isHostReachable: isReachable(world.hosts[host]),
  };
}
