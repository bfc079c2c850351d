/** Judges a member's removal anew: the preview may be minutes old, and earlier removals have changed the facts. */
import type { ObservedMember } from "../../cluster/etcd/quorum.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { observedMembers, stayingEtcd } from "../../engine/model/members.ts";
import { isReachable } from "../../formats/facts.ts";
import type { Refusal } from "../../formats/text/refusal.ts";
import { etcdRefusals } from "./health.ts";

/** Seconds to wait for a passing fault: etcd says `unhealthy cluster` for about 5 s after any restart. */
export const etcdPatience = 90;

/** 1, 2, 4, 8, 16, 16 … seconds between two tries. */
export const growingPause = (tries: number): number => Math.min(2 ** tries, 16);

export interface RemovalJudgement {
  readonly refusals: readonly Refusal[];
  /** They do not pass by themselves. */
  readonly lasting: boolean;
  /** As the first healthy staying member lists them; empty when there is none. */
  readonly members: readonly ObservedMember[];
  /** The leaving host answers. */
  readonly reachable: boolean;
}

/** Asks every master and host of etcd anew. */
export async function judgeRemovalNow(
  { session, change: wanted }: StepContext,
  leaving: string,
): Promise<RemovalJudgement> {
  session.forget("members");
  const { world, change } = await session.look(wanted, new Set(), ["survey"]);
  const view = stayingEtcd(world, change);
  const members = view === undefined ? [] : observedMembers(world, change, view.etcd);
  const alarms = Object.values(world.hosts).flatMap((facts) => (isReachable(facts) ? (facts.etcd?.alarms ?? []) : []));
  return {
    // the plan's order is judged too: if a member has died since, another order may be safer
    refusals: etcdRefusals(world, change, [leaving]),
    lasting: alarms.length > 0,
    members,
    reachable: isReachable(world.hosts[leaving]),
  };
}
