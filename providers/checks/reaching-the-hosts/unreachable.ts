/** Remaining hosts must be reachable and healthy. A leaving host must be reachable, unless it is acknowledged as gone. */
import { refuseGoneButRunning } from "../../actions/etcd/guarantees.ts";
import { etcdUnit, masterPaths } from "../../cluster/paths.ts";
import { withLeaving } from "../../engine/model/change-edits.ts";
import {
  leavesAs,
  leavingHosts,
  leavingMasters,
  retiringHosts,
  stayingAs,
  stayingHosts,
  stayingMasters,
  staysAs,
} from "../../engine/model/change-hosts.ts";
import { type PreflightCheck, trueUnlessRefused } from "../../engine/model/check-result.ts";
import { movedHostAdvice } from "../../engine/model/foreign-machines.ts";
import { type Finding, type HealthComponent, componentOf } from "../../engine/model/health/findings.ts";
import { memberOfHost, stayingEtcd } from "../../engine/model/members.ts";
import { isStillReferenced } from "../../engine/model/resource-plans.ts";
import { type Change, type World, isAcknowledgedGone } from "../../engine/model/world.ts";
import {
  type HostAddresses,
  type Unreachable,
  adviceToReach,
  describeUnreachable,
  hasAnswered,
  ifReachable,
  isReachable,
} from "../../formats/facts.ts";
import { isSameMachine } from "../../formats/machines.ts";
import { asMasters, hasSeparateEtcd } from "../../formats/roles.ts";
import { type Explanation, joinSentences } from "../../formats/text/explained-error.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import {
  memberDownAdvice,
  noAdvice,
  powerOffAdvice,
  retireInsteadAdvice,
  retireMasterAdvice,
} from "../broken-hosts.ts";
import { refusalOf } from "../finding-refusals.ts";
import { isNewMaster } from "../host-identities.ts";

export const checkStayingHosts: PreflightCheck = (world, change, before, _plans, findings) => {
  const faultsAt = (name: string, ...components: HealthComponent[]): Finding[] =>
    findings.filter((each) => each.host === name && components.some((part) => part === componentOf(each)));
  return {
    refusals: Object.keys(stayingAs(change, "master", "etcd")).flatMap((name) => [
      ...faultsAt(name, "host", "member").flatMap((fault) => refuseFault(fault, world, change, before)),
      ...refuseWrongFiles(name, world, change),
    ]),
    transient: stayingMasters(change).flatMap((name) =>
      faultsAt(name, "api").map((fault) =>
        refusalOf(fault, {
          code: "api-not-ready",
          rule: "The API server must be ready on every remaining master.",
          ways: [retireMasterAdvice(name, change, before)],
        }),
      ),
    ),
  };
};

function refuseFault(fault: Finding, world: World, change: Change, before?: HostAddresses): Refusal | [] {
  const { code, host } = fault;
  const [isMaster, facts] = [staysAs(host, change, "master"), ifReachable(world.hosts[host])];
  const [kind, retirement] = [isMaster ? "master" : "etcd host", retireInsteadAdvice(world, change, before)];
  if (code === "host-unreachable") {
    const ways =
      fault.part === "lost-host" ? [] : [retirement, isMaster ? noAdvice : memberDownAdvice(host, world, change)];
    const which = isNewMaster(host, change, before) ? "A new" : "Every remaining";
    return refusalOf(fault, { code, rule: `${which} ${kind} must be reachable over SSH.`, ways });
  }
  if (code !== "member-unhealthy" || !staysAs(host, change, "etcd")) return [];
  const rule = `By default, every remaining ${kind} must run a healthy etcd member.`;
  const ways = [retirement, facts?.files.etcdConf ? memberDownAdvice(host, world, change) : noAdvice];
  return refusalOf(fault, { code, rule, ways });
}

function* refuseWrongFiles(name: string, world: World, change: Change): Generator<Refusal> {
  const facts = world.hosts[name];
  if (!isReachable(facts)) return;
  const isMaster = staysAs(name, change, "master");
  if (staysAs(name, change, "etcd") && facts.files.etcdConf === undefined)
    yield new Refusal(
      "etcd-conf-missing",
      {
        summary: `${masterPaths.etcdConf} does not exist on ${name}.`,
        fix: [
          `Check that ${name} really is ${isMaster ? "an OpenShift 3.11 master" : "an etcd host"}, and that its address in the stack configuration is correct.`,
          hasSeparateEtcd(stayingHosts(change))
            ? ""
            : `If ${name} is not meant to run etcd, list the hosts that do in \`openshift-masters:etcd.hosts\` instead.`,
        ],
      },
      { about: name },
    );
  for (const reason of facts.unreadable)
    yield new Refusal(
      "file-unreadable",
      {
        summary: `A configuration file on ${name} cannot be read, so it cannot be edited.`,
        details: reason,
        fix: `On ${name}, make sure that this path is a readable file of at most 4 MiB.`,
      },
      { about: `${name} ${reason}` },
    );
  if (isMaster && facts.files.masterConfig === undefined)
    yield new Refusal(
      "master-config-missing",
      {
        summary: `${name} has no master-config.yaml.`,
        details: `${masterPaths.masterConfig} does not exist on the host.`,
        fix: `If ${name} is an OpenShift 3.11 master, restore that file from a backup. Otherwise, correct the entry of ${name} in \`openshift-masters:masters\`.`,
      },
      { about: name },
    );
  yield* refuseSharedMachine(world, name, change);
}

/** Refuses two entries that lead to one machine. If both remain, the pair is reported once, under the first name. */
function refuseSharedMachine(world: World, name: string, change: Change): Refusal[] {
  const machine = ifReachable(world.hosts[name])?.identity;
  const remainingHosts = stayingAs(change, "master", "etcd");
  return Object.entries(world.hosts).flatMap(([other, facts]) => {
    const isDistinctPair = other !== name && (other > name || !(other in remainingHosts));
    if (!isDistinctPair || !isSameMachine(ifReachable(facts)?.identity, machine)) return [];
    return new Refusal(
      "same-machine",
      {
        summary: `${name} and ${other} are the same machine.`,
        details: `Both report the machine id ${escapeControls(machine?.machineId ?? "")}, and neither their system UUIDs nor their host names differ.`,
        fix: [
          "Correct the wrong address in the stack configuration.",
          "If they are two clones, give each its own host name with `hostnamectl set-hostname`.",
        ],
      },
      { about: `${name} ${other}` },
    );
  });
}

export const checkLeavingHosts: PreflightCheck = (world, change, before, plans) => {
  const refusals: Refusal[] = [];
  const notes: string[] = [];
  const destroyAdvice =
    change.settings.credentials === "destroy"
      ? `It cannot destroy the host's credentials, so check for them later with \`${cliCommand("report")}\`.`
      : "No action is needed.";
  for (const name of retiringHosts(change)) {
    const facts = world.hosts[name];
    if (facts === undefined || isReachable(facts) || isAcknowledgedGone(name, world, change)) continue;
    const reason = facts.unreachable;
    const asMaster = withLeaving(change, asMasters({ [name]: leavingHosts(change)[name]?.address ?? name }));
    const wasMaster = leavesAs(name, change, "node") && name in (before ?? {});
    if (isStillInCluster(name, world, change) || (wasMaster && isStillReferenced(world, asMaster, plans))) {
      const explanation = {
        summary: `${name} is being retired, but it is unreachable.`,
        details: reason,
        fix: [
          ...movedHostAdvice(name, world, change),
          `Make ${name} reachable and try again.`,
          `If ${name} is permanently down, acknowledge \`host-gone:${name}\` instead. The retirement then continues without a backup of ${name}, and skips the steps that run on that host.`,
        ],
      };
      refusals.push(
        hasAnswered(facts) ? refuseUnreadableHost(name, facts, world, change) : refuseUnlessGone(name, explanation),
      );
    } else if (name in (before ?? {}))
      notes.push(
        `${name} has already left the cluster. This run updates the Pulumi state, which still lists the host. ${destroyAdvice} The run could not inspect the host itself. Cause: ${reason}`,
      );
    else if (!leavesAs(name, change, "master"))
      notes.push(
        `${name} is no longer an etcd member. This run could not check whether its etcd is disabled. If ${name} still exists and no other cluster uses its etcd, run \`systemctl disable --now ${etcdUnit}\` on ${name}. The check failed for this reason: ${joinSentences(reason)}`,
      );
  }
  return {
    refusals,
    transient: leavingMasters(change).flatMap((name) => refuseGoneButRunning(name, world, change)),
    notes,
  };
};

export const refuseUnlessGone = (name: string, explanation: Explanation): Refusal =>
  new Refusal("leaving-unreachable", explanation, { about: name, risks: [`host-gone:${name}`], remedies: ["repair"] });

/** A host that accepts a login is running, so `host-gone` does not apply until it is powered off. */
export function refuseUnreadableHost(name: string, facts: Unreachable, world: World, change: Change): Refusal {
  const { text, remedies } = powerOffAdvice(name, world, change);
  return new Refusal(
    "leaving-unreachable",
    {
      summary: `${name} ${describeUnreachable(facts)}.`,
      details: [
        "The host is being retired, and it is not known what must be saved or stopped on it.",
        facts.unreachable,
      ],
      fix: [`${adviceToReach(name, facts)} and try again.`, text],
    },
    { about: name, remedies: ["repair", ...remedies] },
  );
}

/** Checks whether the host still has an etcd member or a Node. True if that is unknown. */
export function isStillInCluster(name: string, world: World, change: Change): boolean {
  const members = stayingEtcd(world, change)?.etcd.members ?? [];
  const isMember = trueUnlessRefused(() => memberOfHost(name, change, members) !== undefined);
  if (!leavesAs(name, change, "node")) return isMember;
  const isNode = !isReachable(world.cluster) || world.cluster.nodes.some((node) => node.name === name);
  return isMember || isNode;
}

/** If all hosts are unreachable for the same reason, such as a wrong SSH key, only that reason is reported. */
export function refuseAllUnreachable(world: World, change: Change): Refusal | undefined {
  const hosts = [...stayingMasters(change).map((name) => world.hosts[name]), ...Object.values(world.balancers)];
  const causes = new Set(hosts.map((facts) => (facts === undefined || isReachable(facts) ? "" : facts.unreachable)));
  const [cause = ""] = causes;
  return hosts.length < 2 || causes.size > 1 || cause === ""
    ? undefined
    : new Refusal("no-host-reachable", {
        summary: `None of the ${hosts.length} remaining hosts is reachable.`,
        details: ["Every connection failed for the same reason.", escapeControls(cause, true)],
        fix: "Fix the problem above, then try again. The SSH settings are in `openshift-masters:ssh`.",
      });
}
