/** Checks the needs that must hold just before a step. */
import { quorumState } from "../cluster/etcd/quorum.ts";
import type { NeedRules, StepContext } from "../engine/lifecycle/session.ts";
import { stayingAs } from "../engine/model/change-hosts.ts";
import { memberOfHost, stayingEtcd } from "../engine/model/members.ts";
import type { Need, NeedVerdict } from "../engine/model/need.ts";
import { requireBalancerFacts } from "../engine/model/planner.ts";
import { filterKeys } from "../formats/collections.ts";
import { ifReachable, isReachable } from "../formats/facts.ts";
import { Refusal } from "../formats/text/refusal.ts";
import { etcdRetrySeconds, observeEtcd } from "./etcd/apply-view.ts";
import { guaranteeRefusals } from "./etcd/guarantees.ts";
import { etcdRefusals } from "./etcd/health.ts";
import { memberJoinRefusals } from "./etcd/join-refusals.ts";
import { checkPodStart } from "./fitness/collect.ts";
import { haproxySettings, verifySeconds } from "./pools/collect.ts";
import { lastServerRefusals, linesToTakeOut } from "./pools/plan-out-of-service.ts";
import { apiRestartSeconds } from "./static-pods/collect-api.ts";

export const needRules: NeedRules = {
  "quorum after removal": { facts: "members", code: "member-not-removed", check: checkRemoval },
  "quorum while stopped": { facts: "members", code: "member-not-removed", check: checkStop },
  "backup and CAs kept": { facts: "members", code: "member-not-removed", check: checkGuarantees },
  "etcd ready for member": { facts: "members", code: "join-unsafe", check: checkJoin },
  "pod can start": { facts: "host", code: "host-check-failed", check: checkPodStart },
  "other API servers ready": { facts: "members", code: "api-not-ready", check: checkOtherApis },
  "other server in pools": { facts: "host", code: "server-down", check: checkPools },
  "other master in pools": { facts: "host", code: "server-down", check: checkPools },
};

async function checkRemoval(
  context: StepContext,
  { host, member }: Need<"quorum after removal">,
): Promise<NeedVerdict> {
  const { world, change, members } = await observeEtcd(context);
  if (members.length > 0 && members.every(({ id }) => id !== member)) return { reasons: [] };
  const alarms = Object.values(world.hosts).flatMap((facts) => ifReachable(facts)?.etcd?.alarms ?? []);
  // This also checks the planned order of removals. If a member has died since, another order may be safer.
  return { reasons: etcdRefusals(world, change, [host]), waitSeconds: alarms.length > 0 ? 0 : etcdRetrySeconds };
}

async function checkStop(context: StepContext, { host, member }: Need<"quorum while stopped">): Promise<NeedVerdict> {
  const { members } = await observeEtcd(context);
  const healthyOthers = quorumState(members.filter(({ id }) => id !== member)).healthy;
  const { members: memberCount, quorum: needed } = quorumState(members);
  const unhealthyNames = members.filter(({ id, healthy }) => id !== member && !healthy).map(({ name }) => name);
  const quorumLoss = {
    summary: `Stopping etcd on ${host} would cause a loss of quorum.`,
    details: [
      `Only ${healthyOthers} of ${memberCount} members would be healthy, but quorum needs ${needed}.`,
      ...(unhealthyNames.length === 0 ? [] : [`etcd is unhealthy on ${unhealthyNames.join(", ")}.`]),
    ],
    fix: "Repair the unhealthy members, then try again.",
  };
  return {
    reasons: healthyOthers < needed ? [new Refusal("quorum-lost", quorumLoss)] : [],
    waitSeconds: etcdRetrySeconds,
  };
}

async function checkGuarantees(context: StepContext, { host }: Need<"backup and CAs kept">): Promise<NeedVerdict> {
  const { session, sharedFacts } = context;
  const { world, change } = await session.collectFacts(context.change, undefined, [], sharedFacts.identities);
  const machine = ifReachable(world.hosts[host])?.identity ?? sharedFacts.identities[host]?.machine;
  const backups = await session.driver.probes.verifiedBackups(session, host, machine);
  return { reasons: guaranteeRefusals(host, backups, world, change) };
}

async function checkJoin(context: StepContext, { host }: Need<"etcd ready for member">): Promise<NeedVerdict> {
  const { world, change } = await context.session.collectFacts(context.change);
  const member = memberOfHost(host, change, stayingEtcd(world, change)?.etcd.members ?? []);
  return { reasons: member ? [] : memberJoinRefusals(host, world, change), waitSeconds: etcdRetrySeconds };
}

async function checkOtherApis(context: StepContext, { host }: Need<"other API servers ready">): Promise<NeedVerdict> {
  const others = await context.session.hosts(filterKeys(stayingAs(context.change, "master"), (name) => name !== host));
  const reasons = Object.entries(others).flatMap(([name, facts]) => {
    if (ifReachable(facts)?.readiness.ready) return [];
    return new Refusal("api-not-ready", {
      summary: isReachable(facts) ? `The API server on ${name} is not ready.` : `Could not query ${name}.`,
      details: `Last status: ${isReachable(facts) ? facts.readiness.seen : facts.unreachable}`,
      fix: `Repair ${name}, then try again. The API server on ${host} is restarted only while all others are ready.`,
    });
  });
  return { reasons, waitSeconds: apiRestartSeconds };
}

async function checkPools(
  context: StepContext,
  need: Need<`other ${"server" | "master"} in pools`>,
): Promise<NeedVerdict> {
  const { balancer } = need;
  const found = await context.session.facts.balancer(balancer, haproxySettings(context, balancer), context.change);
  const facts = requireBalancerFacts({ balancers: { [balancer]: found } }, context.change, balancer);
  // If the socket that the plan relied on has stopped responding, no server is known to be UP.
  const reasons =
    "servers" in need
      ? lastServerRefusals(balancer, { ...facts, stats: facts.stats ?? [] }, need.servers)
      : lastServerRefusals(balancer, facts, linesToTakeOut(facts, need.host, context.change).lines);
  return { reasons, waitSeconds: verifySeconds };
}
