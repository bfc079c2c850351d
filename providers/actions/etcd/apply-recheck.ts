/** Checks again that a member can be removed. The preview may be minutes old, and earlier removals change the facts. */
import type { ObservedMember } from "../../cluster/etcd/quorum.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { observedMembers, stayingEtcd } from "../../engine/model/members.ts";
import { isReachable } from "../../formats/facts.ts";
import type { Refusal } from "../../formats/text/refusal.ts";
import { etcdRefusals } from "./health.ts";

/** Seconds to wait for a temporary fault to clear. etcd reports `unhealthy cluster` for about 5 s after any restart. */
export const etcdRetrySeconds = 90;

/** Returns the pause before the next attempt: 1, 2, 4, 8 and then always 16 seconds. */
export const backoffSeconds = (tries: number): number => Math.min(2 ** tries, 16);

export interface RemovalCheck {
  readonly refusals: readonly Refusal[];
  /** True if waiting will not clear the refusals, because etcd has an alarm. */
  readonly isPermanent: boolean;
  /** The members as listed by the first healthy remaining member. Empty if no such member exists. */
  readonly members: readonly ObservedMember[];
  /** Whether the leaving host is reachable. */
  readonly reachable: boolean;
}

/** Checks that the removal is still safe, with fresh facts from every master and etcd host. */
export async function recheckRemoval({ session, change: wanted }: StepContext, leaving: string): Promise<RemovalCheck> {
  session.forget("members");
  const { world, change } = await session.collectFacts(wanted, new Set(), ["survey"]);
  const etcdView = stayingEtcd(world, change);
  const members = etcdView === undefined ? [] : observedMembers(world, change, etcdView.etcd);
  const alarms = Object.values(world.hosts).flatMap((facts) => (isReachable(facts) ? (facts.etcd?.alarms ?? []) : []));
  return {
    // This also checks the planned order of removals. If a member has died since, another order may be safer.
    refusals: etcdRefusals(world, change, [leaving]),
    isPermanent: alarms.length > 0,
    members,
    reachable: isReachable(world.hosts[leaving]),
  };
}
