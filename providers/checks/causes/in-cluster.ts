/** Finds what is wrong with a cluster. Each cause is listed once, and the faults that follow from it are listed with it. */
import { etcdDownRefusal } from "../../actions/etcd/stopped-members.ts";
import { stayingAs, stayingMasters } from "../../engine/model/change-hosts.ts";
import { type HealthComponent, type MasterFault, capitalizeReason } from "../../engine/model/check-result.ts";
import { findMasterFaults } from "../../engine/model/health/health.ts";
import { workingBalancers } from "../../engine/model/health/pools.ts";
import { stayingEtcdHosts } from "../../engine/model/identity.ts";
import { currentEtcdMembers } from "../../engine/model/members.ts";
import type { Observation } from "../../engine/model/world.ts";
import { groupBy } from "../../formats/collections.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { linesOfParagraphs } from "../../formats/text/explained-error.ts";
import { cliCommand, pulumiCli } from "../../formats/text/own-command.ts";
import { escapeAsOneLine, sh, truncatedList } from "../../formats/text/quote.ts";
import { describeEtcdctlCalls } from "../broken-hosts.ts";
import { describeLostQuorum, hasReadyApi, recoverAdvice } from "../etcd/lost-quorum.ts";
import { checkMembers } from "../etcd/members.ts";
import { checkLoadBalancers } from "../load-balancers.ts";
import { refuseAllUnreachable } from "../reaching-the-hosts/unreachable.ts";
import { type Cause, causeOfRefusal, partsNeedingApi, partsNeedingKubelet, sickMasterGuide } from "./cause.ts";
import { findHostCauses } from "./on-host.ts";
import { hostOfRefusal } from "./refusals.ts";

export interface DiagnosedCause extends Cause {
  /** The faults of the masters that follow from this cause. */
  readonly effects: readonly MasterFault[];
}

const recoveryGuide = "docs/how-to/recover-etcd.md";

/** @param observed its `fitness` must come from `examineHosts` @returns the most urgent cause first */
export function findCauses(observed: Observation): DiagnosedCause[] {
  const { world, change } = observed;
  const noLogin = refuseAllUnreachable(world, change);
  if (noLogin) return [{ ...causeOfRefusal(noLogin, [], []), isOutage: true, effects: [] }];
  const quorum = lostQuorum(observed);
  const hosts = Object.keys({ ...stayingAs(change, "master"), ...stayingEtcdHosts(change) });
  const causes = [
    ...quorum,
    ...noMasterReachable(observed),
    ...alarms(observed),
    ...hosts.flatMap((name) => findHostCauses(name, observed, quorum.length > 0)),
    ...wrongMembers(observed),
    ...failedBalancers(observed),
  ].map((cause) => ({ ...cause, effects: [] as MasterFault[] }));
  // No Node can be checked without an API server.
  for (const fault of findMasterFaults(world, change).filter(({ part }) => part !== "node" || hasReadyApi(world))) {
    const cause = causes.find((candidate) => breaks(candidate, fault.part, fault.master));
    if (cause) cause.effects.push(fault);
    else causes.push({ ...causeOfFault(fault), effects: [] });
  }
  const nodes = causes.some((cause) => breaks(cause, "node")) ? [] : failedNodes(observed);
  return mergeAlike([...causes, ...nodes.map((cause) => ({ ...cause, effects: [] }))]);
}

const breaks = (cause: Cause, part: HealthComponent, host = ""): boolean =>
  (cause.breaksEverywhere ?? []).includes(part) || (cause.breaks.includes(part) && cause.hosts.includes(host));

const causeOfFault = ({ master, part, problem, fix }: MasterFault): Cause => ({
  code: part,
  hosts: [master],
  summary: `${capitalizeReason(problem)}.`,
  fix: fix.replace(/^./, (letter) => letter.toUpperCase()),
  breaks: part === "api" ? partsNeedingApi : part === "node" ? ["sdn"] : [],
  manual: "docs/how-to/check-the-masters.md#degraded-masters",
});

const outage = { hosts: [], breaks: [], isOutage: true } as const;

function lostQuorum({ world, change }: Observation): Cause[] {
  const summary = describeLostQuorum(world, change);
  if (summary === undefined) return [];
  const { code, explanation } = etcdDownRefusal(world, change, { summary }, recoverAdvice());
  return [{ ...explanation, ...outage, code, breaksEverywhere: partsNeedingKubelet, manual: recoveryGuide }];
}

function noMasterReachable({ world, change }: Observation): Cause[] {
  const masters = stayingMasters(change);
  if (masters.length < 2 || masters.some((name) => isReachable(world.hosts[name]))) return [];
  return [
    {
      ...outage,
      code: "no-host-reachable",
      summary: `None of the ${masters.length} masters could be checked, so the cluster's state is unknown.`,
      fix: `Fix the errors below. If the machines are lost, reinstall them and run \`${cliCommand("recover")}\`.`,
      manual: "docs/how-to/rebuild-the-control-plane.md",
    },
  ];
}

/** During an alarm, kubelets and controllers cannot renew their status and their lease. */
function alarms({ world, change }: Observation): Cause[] {
  const members = currentEtcdMembers(world, change) ?? [];
  return [...new Set(members.flatMap((member) => member.alarms))].map((alarm) => {
    const hosts = members.flatMap(({ name, alarms: own }) => (own.includes(alarm) ? escapeAsOneLine(name) : []));
    const common = { ...outage, hosts, code: "etcd-alarm", breaksEverywhere: partsNeedingKubelet } as const;
    const disarmOn = (host: string | undefined) => describeEtcdctlCalls([["alarm", "disarm"]], world, change, host);
    if (alarm !== "NOSPACE") {
      // A member with an alarm can pass the health check, so the default host may be the one that is to be removed.
      const other = members.find(({ healthy, alarms: own }) => healthy && !own.includes(alarm));
      return {
        ...common,
        summary: `etcd accepts no writes: ${hosts.join(", ")} raised the alarm ${escapeAsOneLine(alarm)}.`,
        fix: other
          ? ["Remove that member, and then clear the alarm.", disarmOn(other.name)]
          : [
              "No other member is healthy. Repair a member that did not raise the alarm first.",
              `If there is none, restore a backup with \`${cliCommand("recover")} --from <set> --roll-back\`.`,
            ],
        manual: "docs/how-to/remove-an-etcd-member.md",
      };
    }
    const [first] = hosts.filter((name) => isReachable(world.hosts[name]));
    return {
      ...common,
      summary: `etcd accepts no writes: the database on ${hosts.join(", ")} has reached its quota (alarm NOSPACE).`,
      fix: [
        `Defragment it. ${describeEtcdctlCalls([["--command-timeout=5m", "defrag"]], world, change, first)}`,
        `A member does not answer meanwhile, so take a backup first with \`${cliCommand("backup")}\`.`,
        "Repeat that on the other members, one at a time. If it frees too little, raise ETCD_QUOTA_BACKEND_BYTES in etcd.conf, and restart etcd.",
        `Then clear the alarm. ${disarmOn(first)}`,
      ],
      manual: `${sickMasterGuide}#symptoms`,
    };
  });
}

/** Finds the differences between etcd's members and the declared hosts. */
function wrongMembers({ world, change }: Observation): Cause[] {
  const { refusals = [] } = checkMembers(world, change, stayingAs(change, "master"));
  return refusals.flatMap((refusal) => {
    if (refusal.code === "etcd-down") return [];
    const host = hostOfRefusal(refusal);
    const cause = causeOfRefusal(refusal, host in world.hosts ? [host] : [], ["member"]);
    if (refusal.code !== "member-undeclared") return cause;
    const fix = [
      `If you deleted its host's entry in order to retire it, run \`${pulumiCli("preview")}\`.`,
      "Otherwise, add the host to `openshift-masters:masters` or `openshift-masters:etcd.hosts`.",
    ];
    return { ...cause, fix };
  });
}

/** Without any load balancer, the kubelets cannot report their Nodes. */
function failedBalancers({ world, change }: Observation): Cause[] {
  const { refusals = [] } = checkLoadBalancers(world, change);
  const hasNone = Object.keys(workingBalancers(world)).length === 0;
  return refusals
    .filter(({ code }) => code === "balancer-unreachable" || code === "balancer-stopped")
    .map((refusal) => ({
      ...causeOfRefusal(refusal, [refusal.about], []),
      breaksEverywhere: hasNone ? ["pool", "node", "sdn"] : ["pool"],
    }));
}

function failedNodes({ world }: Observation): Cause[] {
  const hosts = (ifReachable(world.cluster)?.nodes ?? []).flatMap(({ name, ready, master }) =>
    ready || master === true || name in world.hosts ? [] : escapeAsOneLine(name),
  );
  return hosts.slice(0, 1).map((first) => ({
    code: "node",
    hosts,
    summary: `The ${hosts.length === 1 ? `Node ${first} is` : `Nodes ${truncatedList(hosts, 3)} are`} NotReady.`,
    fix: `To find out why, run \`${sh`oc describe node ${first}`}\`.`,
    breaks: [],
    manual: "docs/how-to/check-the-masters.md",
  }));
}

/** Shows a cause that several hosts have once, with the first host's texts. */
function mergeAlike(causes: readonly DiagnosedCause[]): DiagnosedCause[] {
  const keyOf = ({ code, summary, details, hosts: [host] }: Cause): string => {
    const text = linesOfParagraphs([code, summary, details ?? []].flat()).join();
    return host === undefined ? text : text.replaceAll(host, "").replaceAll(/\b\d+(?:\.\d+){3}\b/g, "");
  };
  return [...groupBy(causes, keyOf).values()].map(([first, ...others]) => {
    const otherHosts = others.flatMap(({ hosts }) => hosts).filter((host) => !first.hosts.includes(host));
    if (otherHosts.length === 0) return first;
    return {
      ...first,
      summary: `${first.summary} The same applies to ${otherHosts.join(", ")}.`,
      hosts: [...first.hosts, ...otherHosts],
      effects: [first, ...others].flatMap(({ effects }) => effects),
    };
  });
}
