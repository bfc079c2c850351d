/**
 * Decides whether a run only puts half-retired masters back into service. A full restore needs all other masters, and
 * cannot share a run with a removal. Without this, a healthy master would have to leave before a broken one could.
 */
import type { Decision, PreliminaryRun } from "../../engine/ledger/decision.ts";
import { declaredHostsIn, fieldByHost, isRemoval, isUnfinished } from "../../engine/ledger/ledger.ts";
import { withOnlyStaying, withReturning } from "../../engine/model/change-edits.ts";
import { leavingHostNames, returningHosts, stayingHosts, stayingMasters } from "../../engine/model/change-hosts.ts";
import { mergeCheckResults } from "../../engine/model/check-result.ts";
import { isNodeRestored } from "../../engine/model/joining.ts";
import { hasMember, stayingEtcd } from "../../engine/model/members.ts";
import { type ResourcePlans, planRestoreStages } from "../../engine/model/resource-plans.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { filterKeys } from "../../formats/collections.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { mastersWithoutEtcd } from "../../formats/settings.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { hostsWithEtcdDown, mastersWithApiDown } from "../broken-hosts.ts";
import { diagnoseCluster } from "../diagnosis/diagnose.ts";
import { checkAlarms } from "../etcd/quorum.ts";
import { checkLoadBalancers, isFailingServer } from "../load-balancers.ts";
import { checkChangedHosts } from "../reaching-the-hosts/changed-hosts.ts";
import { refuseMixedUpAddresses } from "../reaching-the-hosts/wrong-addresses.ts";
import { checkSickHosts } from "../sick-hosts.ts";
import { checkReturns, refuseWrongReturnHost } from "./returning-masters.ts";

/** The files that list all masters are left to the next run, which knows what becomes of the other hosts. */
const withoutListEdits = (plans: ResourcePlans, editsPools: boolean): ResourcePlans =>
  plans.map((kind) => ({
    ...kind,
    restores: filterKeys(kind.restores ?? {}, (stage) => stage === "host" || (editsPools && stage === "load balancer")),
  }));

/** Undoing the edit postpones a removal only if the removal has not begun, and the host works. */
function canRemovalWait(name: string, world: World, change: Change, { oldLedger }: Decision): boolean {
  const facts = ifReachable(world.hosts[name]);
  const { operations = {}, lines } = oldLedger.hosts[name] ?? {};
  return (
    !Object.values(operations).some((operation) => isRemoval(operation) && isUnfinished(operation)) &&
    (lines?.master === undefined || facts?.readiness.ready === true) &&
    (hasMember(name, world, change) === false || facts?.etcd?.healthy === true)
  );
}

export function findEarlyReversal(
  world: World,
  change: Change,
  decision: Decision,
  allPlans: ResourcePlans,
): PreliminaryRun | undefined {
  const masters = filterKeys(returningHosts(change), (name, { wasOut, roles }) => {
    const keepsMember = hasMember(name, world, change) === true && !mastersWithoutEtcd(change.settings).includes(name);
    return !wasOut && !isNodeRestored(name, world, change) && (keepsMember || !roles.includes("etcd"));
  });
  const names = Object.keys(masters).join(", ");
  if (names === "" || decision.refusals.some(({ code }) => code !== "restore-not-alone")) return undefined;
  const unreachable = stayingMasters(change).filter((name) => !isReachable(world.hosts[name]));
  const broken = [...new Set([...unreachable, ...hostsWithEtcdDown(world, change)])];
  const withApiDown = mastersWithApiDown(world, change);
  const urgent = leavingHostNames(change).filter((name) => !canRemovalWait(name, world, change, decision));
  const obstacles = [...broken, ...urgent];
  // The steps rely on every host of the reversal, and expect its server to be UP in haproxy.
  const working = filterKeys(stayingHosts(change), (name) => !obstacles.includes(name) && !withApiDown.includes(name));
  const reversal = withReturning(withOnlyStaying(change, working), masters);
  if (obstacles.length === 0 || stayingMasters(reversal).length === 0 || !stayingEtcd(world, reversal))
    return undefined;
  // An edit of a pool cannot be verified while it has a failing server, so it is left to the next run too.
  const editsPools = !Object.entries(world.hosts).some(([name, facts]) => !(name in masters) && isFailingServer(facts));
  const plans = withoutListEdits(allPlans, editsPools);
  const lastUp = {
    identities: filterKeys(fieldByHost(decision.ledger, "identity"), (name) => name in working),
    before: declaredHostsIn(decision.oldLedger, "master"),
    acknowledgedRisks: decision.acknowledged,
  };
  const up = `\`${pulumiCli("up")}\``;
  return {
    title: `Put ${names} back into service`,
    reason: `this comes before the repair or removal of ${obstacles.join(", ")}`,
    result: `The retirement of ${names} is reversed.`,
    next: [
      broken.length > 0
        ? `Repair ${broken.join(", ")}, or retire a host that you cannot repair by deleting its entry. Then run ${up} again.`
        : `Run ${up} again to continue with ${urgent.join(", ")}.`,
      ...(editsPools ? [] : [`That run also puts ${names} back into the load balancer pools.`]),
    ],
    change: reversal,
    extraFacts: ["returnFacts", "returnEgress", "profiles"],
    check: (...facts) => {
      const refusals = [...refuseWrongReturnHost(...facts), ...refuseMixedUpAddresses(...facts)];
      if (refusals.length > 0) return { refusals };
      const findings = diagnoseCluster({ world: facts[0], change: facts[1] });
      const checks = [checkAlarms, checkReturns, ...(editsPools ? [checkLoadBalancers] : []), checkSickHosts];
      const results = checks.map((check) => check(...facts, lastUp.before, plans, findings));
      return mergeCheckResults([checkChangedHosts(...facts, lastUp), ...results]);
    },
    // Restoring the Node marks the reversal as done, so that step comes last.
    plan: (...facts) =>
      planRestoreStages(...facts, plans).toSorted(
        (a, b) => Number(a.do === "restore-node") - Number(b.do === "restore-node"),
      ),
    summarize: allPlans.find(({ restores }) => restores?.host)?.summarize,
  };
}
