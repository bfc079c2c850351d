/** Checks again that an etcd member can be removed, because the cluster may have changed since the preview. */
import { type ObservedMember, quorumState } from "../../cluster/etcd/quorum.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { observedMembers, stayingEtcd } from "../../engine/model/members.ts";
import type { Step } from "../../engine/model/step.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { hasRole } from "../../formats/roles.ts";
import { declaredHosts } from "../../formats/settings.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { guaranteeRefusals } from "./guarantees.ts";
import { etcdRefusals } from "./health.ts";

/** Seconds to wait for a temporary fault to clear. etcd reports `unhealthy cluster` for about 5 s after any restart. */
export const etcdRetrySeconds = 90;

export const backoffSeconds = (attempt: number): number => Math.min(2 ** attempt, 16);

export interface RemovalCheck {
  readonly refusals: readonly Refusal[];
  /** True if waiting will not clear the refusals, because etcd has an alarm, or a backup or a CA is missing. */
  readonly isPermanent: boolean;
  /** The etcd members, as listed by the first healthy remaining member. Empty if no remaining member is healthy. */
  readonly members: readonly ObservedMember[];
  readonly isHostReachable: boolean;
}

/** Checks that removing the etcd member is still safe, with fresh facts from every master and etcd host. */
export async function recheckRemoval(context: StepContext, host: string): Promise<RemovalCheck> {
  const { session, change: wanted } = context;
  session.forget("members");
  const { world, change } = await session.collectFacts(wanted, new Set(), ["survey"]);
  const etcdView = stayingEtcd(world, change);
  const members = etcdView === undefined ? [] : observedMembers(world, change, etcdView.etcd);
  const alarms = Object.values(world.hosts).flatMap((facts) => (isReachable(facts) ? (facts.etcd?.alarms ?? []) : []));
  // This also checks the planned order of removals. If a member has died since, another order may be safer.
  const etcdReasons = etcdRefusals(world, change, [host]);
  const unsaved = etcdReasons.length > 0 ? [] : await recheckGuarantees(context, host);
  return {
    refusals: [...etcdReasons, ...unsaved],
    isPermanent: alarms.length > 0 || unsaved.length > 0,
    members,
    isHostReachable: isReachable(world.hosts[host]),
  };
}

/** Like `recheckRemoval`. A stopped member still counts for the quorum, so the others must reach it alone. */
export async function recheckLeaderStop(
  context: StepContext,
  { host, member }: Step<"stop-leader">,
): Promise<Pick<RemovalCheck, "refusals" | "isPermanent">> {
  const { refusals: current, isPermanent, members } = await recheckRemoval(context, host);
  const healthyOthers = quorumState(members.filter(({ id }) => id !== member)).healthy;
  const { members: memberCount, quorum: needed } = quorumState(members);
  const unhealthyNames = members.filter(({ id, healthy }) => id !== member && !healthy).map(({ name }) => name);
  const quorumLoss = {
    summary: `Stopping etcd on ${host} would cause a loss of quorum.`,
    details: [
      `Only ${healthyOthers} of ${memberCount} members would be healthy, but quorum needs ${needed}.`,
      ...(unhealthyNames.length === 0 ? [] : [`etcd is unhealthy on ${unhealthyNames.join(", ")}.`]),
    ],
    fix: `Repair the unhealthy members, then run \`${pulumiCli("up")}\` again.`,
  };
  const refusals = current.length === 0 && healthyOthers < needed ? [new Refusal("quorum-lost", quorumLoss)] : current;
  return { refusals, isPermanent };
}

async function recheckGuarantees(
  { session, change: wanted, sharedFacts }: StepContext,
  host: string,
): Promise<Refusal[]> {
  // A master that is replaced loses only its old member. It gets its files and CAs back from its archive.
  if (hasRole(declaredHosts(wanted.settings), host, "etcd")) return [];
  const { world, change } = await session.collectFacts(wanted, undefined, [], sharedFacts.identities);
  const machineId = ifReachable(world.hosts[host])?.identity.machineId ?? sharedFacts.identities[host]?.machine;
  const backups = await session.driver.probes.verifiedBackups(session.archive, host, machineId);
  return guaranteeRefusals(host, backups, world, change);
}
