/** Turns the facts into the one list of findings that `doctor`, the plan, refusals and the summary show. */
import { refuseWrongPeerUrls } from "../../actions/etcd/peer-urls.ts";
import { etcdDownRefusal } from "../../actions/etcd/stopped-members.ts";
import { stayingAs, stayingMasters } from "../../engine/model/change-hosts.ts";
import { type Finding, withCauses } from "../../engine/model/health/findings.ts";
import { faultsOfHost, notReadyFault } from "../../engine/model/health/health.ts";
import { workingBalancers } from "../../engine/model/health/pools.ts";
import { stayingEtcdHosts } from "../../engine/model/identity.ts";
import { currentEtcdMembers, stayingEtcd } from "../../engine/model/members.ts";
import { isApiBalancer } from "../../engine/model/pools.ts";
import { type Observation, observedNodes } from "../../engine/model/world.ts";
import { isReachable } from "../../formats/facts.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { escapeAsOneLine } from "../../formats/text/quote.ts";
import { describeEtcdctlCalls } from "../broken-hosts.ts";
import { describeLostQuorum, recoverAdvice } from "../etcd/lost-quorum.ts";
import { refuseWrongMembers } from "../etcd/members.ts";
import { refuseSeparateClusters } from "../etcd/separate-clusters.ts";
import { refuseFailedBalancer } from "../load-balancers.ts";
import { findUnknownFacts } from "../not-checked.ts";
import { refuseAllUnreachable } from "../reaching-the-hosts/unreachable.ts";
import { findHostCauses } from "./on-host.ts";

/**
 * Lists the findings from the deepest cause up. The causes on a host are known only if it is in `world.examined`.
 * @param failedChecks what else the caller could not check
 */
export function diagnoseCluster(observed: Observation, failedChecks: readonly Finding[] = []): Finding[] {
  const { world, change } = observed;
  const hosts = Object.keys({ ...stayingAs(change, "master"), ...stayingEtcdHosts(change) });
  const noLogin = refuseAllUnreachable(world, change);
  const faults = hosts.flatMap((host) => faultsOfHost(host, world, change));
  if (noLogin) return [noLogin, ...[...faults, ...failedChecks].map((each) => ({ ...each, causedBy: noLogin }))];
  const isDeep = ({ code }: Finding): boolean => code === "host-unreachable" || code === "member-missing";
  return withCauses([
    ...refuseSeparateClusters(world, change),
    ...lostQuorum(observed),
    ...noMasterReachable(observed),
    ...alarms(observed),
    ...hosts.flatMap((host) => findHostCauses(host, observed)),
    ...refuseWrongPeerUrls(world, change),
    ...faults.filter(isDeep),
    // The faults include the missing members of the reachable hosts.
    ...[...refuseWrongMembers(world, change, stayingAs(change, "master"))].filter(
      ({ code, host }) =>
        code !== "clusters-separate" && (code !== "member-missing" || !isReachable(world.hosts[host])),
    ),
    ...failedBalancers(observed),
    ...faults.filter((fault) => !isDeep(fault) && fault.code !== "not-checked"),
    ...failedNodes(observed),
    ...faults.filter(({ code }) => code === "not-checked"),
    ...findUnknownFacts(world),
    ...failedChecks,
  ]);
}

function lostQuorum({ world, change }: Observation): Finding[] {
  const summary = describeLostQuorum(world, change);
  return summary === undefined ? [] : [etcdDownRefusal(world, change, { summary }, recoverAdvice())];
}

function noMasterReachable({ world, change }: Observation): Finding[] {
  const masters = stayingMasters(change);
  if (masters.length < 2 || masters.some((name) => isReachable(world.hosts[name]))) return [];
  const explanation = {
    summary: `None of the ${masters.length} masters could be checked, so the cluster's state is unknown.`,
    fix: `Fix the errors below. If the machines are lost, reinstall them and run \`${cliCommand("recover")}\`.`,
  };
  return [{ code: "no-host-reachable", host: "", explanation }];
}

/** A member raises its alarm again until it is repaired or powered off. Removing it does not clear the alarm. */
function alarms({ world, change }: Observation): Finding[] {
  const members = currentEtcdMembers(world, change);
  if (members === undefined) return [];
  const disarmOn = (host?: string): string => describeEtcdctlCalls([["alarm", "disarm"]], world, change, host);
  return (stayingEtcd(world, change)?.etcd.alarms ?? []).map(({ alarm, memberId }): Finding => {
    const name = members.find(({ id }) => id === memberId)?.name;
    const host = escapeAsOneLine(name ?? "");
    const isRunning = isReachable(world.hosts[host]);
    const remedies = [isRunning ? ({ do: "repair", hosts: [host] } as const) : ({ do: "disarm" } as const)];
    const finding = (summary: string, ...fix: string[]): Finding => ({
      code: "etcd-alarm",
      host,
      variant: `${alarm} ${isRunning}`,
      explanation: { summary: `etcd accepts no writes: ${summary}.`, fix },
      remedies,
    });
    const raised = `${host || `the removed member ${memberId}`} raised the alarm ${escapeAsOneLine(alarm)}`;
    if (!isRunning) return finding(raised, `If that member is stopped, clear the alarm. ${disarmOn()}`);
    if (alarm === "NOSPACE")
      return finding(
        `the database on ${host} has reached its quota (alarm NOSPACE)`,
        `Defragment it. ${describeEtcdctlCalls([["--command-timeout=5m", "defrag"]], world, change, host)}`,
        `A member does not answer meanwhile, so take a backup first with \`${cliCommand("backup")}\`.`,
        "Repeat that on the other members, one at a time. If it frees too little, raise ETCD_QUOTA_BACKEND_BYTES in etcd.conf, and restart etcd.",
        `Then clear the alarm. ${disarmOn(host)}`,
      );
    // A member with an alarm can pass the health check, so the default host may be the one that is to be removed.
    const other = members.find(({ healthy, alarms: own }) => healthy && !own.includes(alarm));
    if (other) return finding(raised, "Remove that member, and then clear the alarm.", disarmOn(other.name));
    return finding(
      raised,
      "No other member is healthy. Repair a member that did not raise the alarm first.",
      `If there is none, restore a backup with \`${cliCommand("recover")} --from <set> --roll-back\`.`,
    );
  });
}

/** Without any load balancer, the kubelets cannot report their Nodes. */
function failedBalancers({ world, change }: Observation): Finding[] {
  const hasApiBalancer = Object.keys(workingBalancers(world)).some((name) => isApiBalancer(name, world, change));
  const part = hasApiBalancer ? "balancer" : "last-balancer";
  return Object.keys(world.balancers)
    .flatMap((name) => refuseFailedBalancer(name, world, change) ?? [])
    .map(({ code, host, explanation, remedies }) => ({ code, host, part, variant: "", explanation, remedies }));
}

const failedNodes = ({ world }: Observation): Finding[] =>
  observedNodes(world).flatMap(({ name, ready, master }) =>
    ready || master === true || name in world.hosts ? [] : notReadyFault(escapeAsOneLine(name), name),
  );
