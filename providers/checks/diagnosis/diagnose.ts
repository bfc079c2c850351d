/** Turns the facts into the one list of findings that `doctor`, the plan, refusals and the summary show. */
import { refuseWrongPeerUrls } from "../../actions/etcd/peer-urls.ts";
import { etcdDownRefusal, lostManifestAdvice, startEtcdCommand } from "../../actions/etcd/stopped-members.ts";
import { findHostProblems } from "../../actions/fitness/problems.ts";
import { etcdLogsCommand } from "../../cluster/commands.ts";
import { etcdCertificatePaths, renewalAdvice } from "../../cluster/master/certificates.ts";
import {
  type MasterFacts,
  canStartEtcd,
  expiredCertificatePaths,
  hasEtcdService,
  isFreshInstall,
  listensForEtcd,
  runsEtcd,
} from "../../cluster/master/facts.ts";
import { stayingAs, stayingMasters, staysAs } from "../../engine/model/change-hosts.ts";
import { type Finding, withCauses } from "../../engine/model/health/findings.ts";
import { faultsOfHost, notReadyFault, rebuildMemberAdvice } from "../../engine/model/health/health.ts";
import { workingBalancers } from "../../engine/model/health/pools.ts";
import { stayingEtcdHosts } from "../../engine/model/identity.ts";
import { currentEtcdMembers, hasMember, stayingEtcd } from "../../engine/model/members.ts";
import { isApiBalancer } from "../../engine/model/pools.ts";
import { type Change, type Observation, observedNodes } from "../../engine/model/world.ts";
import { formatUtcMinute } from "../../engine/pages/layout.ts";
import { ifKnown, isReachable } from "../../formats/facts.ts";
import { cliCommand, pulumiCli } from "../../formats/text/own-command.ts";
import { escapeAsOneLine, sh, truncatedList } from "../../formats/text/quote.ts";
import { describeEtcdctlCalls } from "../broken-hosts.ts";
import { describeLostQuorum, recoverAdvice } from "../etcd/lost-quorum.ts";
import { refuseWrongMembers } from "../etcd/members.ts";
import { refuseSeparateClusters } from "../etcd/separate-clusters.ts";
import { refuseFailedBalancer } from "../load-balancers.ts";
import { findUnknownFacts } from "../not-checked.ts";
import { refuseAllUnreachable } from "../reaching-the-hosts/unreachable.ts";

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

/** Finds the causes that may lie behind the faults of one master or etcd host, the deepest first. */
function findHostCauses(host: string, observed: Observation): Finding[] {
  const { world, change } = observed;
  const [facts, examination] = [world.hosts[host], world.examined?.[host]];
  if (!isReachable(facts)) return [];
  if (staysAs(host, change, "master") && isFreshInstall(facts)) return [emptyMachine(host)];
  const hasEtcd = host in stayingEtcdHosts(change) && hasMember(host, world, change) !== false;
  return [
    ...(examination ? findHostProblems(host, examination, facts) : []),
    ...expiredCertificates(host, facts, change),
    ...(hasEtcd && !facts.etcd?.healthy ? stoppedEtcd(host, facts, observed) : []),
    ...hungVolumes(host, ifKnown(examination?.facts)?.hungMounts ?? []),
  ];
}

const emptyMachine = (host: string): Finding => ({
  code: "machine-empty",
  host,
  part: "machine",
  variant: "",
  explanation: {
    summary: `${host} is an empty machine.`,
    details: "It has no master-config.yaml and no static pod manifests.",
    fix: `If it is new, or you reinstalled it, run \`${pulumiCli("preview")}\` to make it a master. Otherwise, correct its address.`,
  },
});

function expiredCertificates(host: string, facts: MasterFacts, change: Change): Finding[] {
  const time = formatUtcMinute(new Date(facts.identity.time * 1000).toISOString());
  const roles = [
    ["etcd", host in stayingEtcdHosts(change), { code: "etcd-certificate-expiry", part: "etcd-files" }],
    ["master", staysAs(host, change, "master"), { code: "api-certificate-expiry", part: "api-files" }],
  ] as const;
  return roles.flatMap(([role, hasRole, kind]) => {
    const paths = expiredCertificatePaths(facts).filter(
      (path) => hasRole && etcdCertificatePaths.includes(path) === (role === "etcd"),
    );
    const explanation = {
      summary: `The ${role} certificates of ${host} have expired.`,
      details: `That host's clock shows ${time}, and these have expired: ${paths.join(", ")}.`,
      fix: renewalAdvice(paths),
    };
    return paths.length === 0 ? [] : { ...kind, host, variant: paths.join(), explanation };
  });
}

const hungVolumes = (host: string, paths: readonly string[]): Finding[] =>
  paths.slice(0, 1).map((first) => ({
    code: "mount-hung",
    host,
    part: "volume",
    explanation: {
      summary: `A volume's mount on ${host} does not respond.`,
      details: [
        "A pod that uses this mount cannot be stopped. Detaching the mount loses its pending writes.",
        paths.length > 1 ? `These mounts hang too: ${escapeAsOneLine(truncatedList(paths.slice(1), 2))}.` : "",
      ],
      fix: `Repair the volume's server, or detach the mount on that host with \`${escapeAsOneLine(sh`umount -f -l ${first}`)}\`.`,
    },
  }));

function stoppedEtcd(host: string, facts: MasterFacts, { world, change }: Observation): Finding[] {
  if (listensForEtcd(facts)) return [];
  const common = { code: "member-unhealthy", host, part: "etcd" } as const;
  if (!runsEtcd(facts) && canStartEtcd(facts)) {
    const lost = lostManifestAdvice(facts);
    const fix = `If nobody stopped it on purpose, ${lost === undefined ? `run \`${startEtcdCommand(facts)}\` on that host.` : `start it: ${lost}`}`;
    return [{ ...common, variant: "disabled", explanation: { summary: `etcd is disabled on ${host}.`, fix } }];
  }
  const canRebuild = staysAs(host, change, "master") && hasMember(host, world, change) === true;
  const explanation = {
    summary: runsEtcd(facts)
      ? `etcd on ${host} does not start, for example because its data is damaged.`
      : `etcd does not run on ${host}.`,
    fix: [
      `Read its log with \`${etcdLogsCommand(hasEtcdService(facts))}\` on that host.`,
      canRebuild ? `Only if the log shows damaged data, replace the member. ${rebuildMemberAdvice()}` : "",
    ],
  };
  return [{ ...common, variant: `failing ${runsEtcd(facts)}`, explanation }];
}
