/** Finds the remaining hosts that are broken, and the ways to continue without repairing them. */
import { saveHostCommand } from "../backup/plan.ts";
import { etcdPodName, etcdctlCommand } from "../cluster/etcd/command.ts";
import { type ObservedMember, decideRemovals, quorumState } from "../cluster/etcd/quorum.ts";
import { clientUrl } from "../cluster/etcd/shell.ts";
import {
  addressInChange,
  leavesAs,
  retiringHosts,
  stayingAs,
  stayingHosts,
  stayingMasters,
  staysAs,
} from "../engine/model/change-hosts.ts";
import { balancerWarning } from "../engine/model/declared-hosts.ts";
import { nodeNameOf, stayingEtcdHosts } from "../engine/model/identity.ts";
import { currentEtcdMembers, hasMember, stayingEtcd } from "../engine/model/members.ts";
import { type Change, type World, memberDownRisk } from "../engine/model/world.ts";
import { type HostAddresses, ifReachable, isReachable } from "../formats/facts.ts";
import { hasSeparateEtcd } from "../formats/roles.ts";
import { cliCommand, pulumiCli } from "../formats/text/own-command.ts";
import { type Remedy, missingRisks } from "../formats/text/refusal.ts";

/** Lists the remaining hosts that are unreachable, or whose etcd member does not respond or cannot commit. */
export const hostsWithEtcdDown = ({ hosts }: World, change: Change): string[] =>
  Object.keys(stayingAs(change, "etcd")).filter((name) => ifReachable(hosts[name])?.etcd?.healthy !== true);

/** Lists the remaining masters that are unreachable, or whose API is not ready. */
export const mastersWithApiDown = ({ hosts }: World, change: Change): string[] =>
  stayingMasters(change).filter((name) => ifReachable(hosts[name])?.readiness.ready !== true);

export type Advice = Readonly<{ text: string; remedies: readonly Remedy[]; risks?: readonly string[] }>;
export const noAdvice: Advice = { text: "", remedies: [] };

export const memberCountRisks = ["below-three-masters", "even-members", "one-master"];

/** Returns the advice to retire the broken masters instead of repairing them. Empty if they cannot be retired. */
export function retireInsteadAdvice(world: World, change: Change, previousMasters: HostAddresses | undefined): Advice {
  const brokenNames = hostsWithEtcdDown(world, change);
  const members = currentEtcdMembers(world, change);
  if (
    members === undefined ||
    hasSeparateEtcd(stayingHosts(change)) ||
    brokenNames.some((name) => previousMasters?.[name] === undefined)
  )
    return noAdvice;
  const removalRefusals = (acceptedRisks: readonly string[]) =>
    decideRemovals({ members, leaving: brokenNames, acknowledge: acceptedRisks }).reasons;
  if (brokenNames.length === 0 || removalRefusals(memberCountRisks).length > 0) return noAdvice;
  const hostGoneRisks = brokenNames.flatMap((name) => (isReachable(world.hosts[name]) ? [] : `host-gone:${name}`));
  const risks = [...missingRisks(removalRefusals([])), ...hostGoneRisks].map((risk) => `\`${risk}\``);
  const riskHint =
    risks.length === 0
      ? ""
      : ` You will then be asked to accept the ${risks.length === 1 ? "risk" : "risks"} ${risks.join(" and ")}.`;
  const opening =
    hostGoneRisks.length === 0
      ? "You can"
      : `If the ${brokenNames.length === 1 ? "machine is" : "machines are"} permanently lost,`;
  const text = `${opening} retire ${brokenNames.join(" and ")} by deleting ${brokenNames.length === 1 ? "its entry" : "their entries"} from \`openshift-masters:masters\`.${riskHint}`;
  return { text, remedies: [{ do: "delete-entry", hosts: brokenNames }] };
}

/** Returns the ways to continue without a host's etcd member, one per line. Empty if the host has no member. */
export function memberDownAdvice(name: string, world: World, change: Change): Advice {
  if (hasMember(name, world, change) !== true) return noAdvice;
  const hostGoneHint = isReachable(world.hosts[name])
    ? ""
    : ` You will then be asked to accept the risk \`host-gone:${name}\`.`;
  const removalHint = staysAs(name, change, "master")
    ? `To keep the master but remove its etcd member, add \`etcd: false\` to the entry of ${name} in \`openshift-masters:masters\`.`
    : `To retire ${name} instead, delete its entry from \`openshift-masters:etcd.hosts\`.${hostGoneHint}`;
  const risk = memberDownRisk(name);
  return {
    text: `To continue while the etcd member on ${name} is down, acknowledge \`${risk}\`.\n${removalHint}`,
    risks: [risk],
    remedies: [{ do: staysAs(name, change, "master") ? "leave-etcd" : "delete-entry", hosts: [name] }],
  };
}

/**
 * Returns the members to remove, in order, before the host of `own` is powered off, or undefined if no way is safe.
 * Every retiring host may get this advice, so the quorum must hold even if the user follows it for all of them.
 */
function membersToRemoveFirst(
  own: ObservedMember,
  members: readonly ObservedMember[],
  retiring: readonly string[],
): ObservedMember[] | undefined {
  const others = members.filter((member) => member !== own);
  const rest = others.filter(({ name, healthy }) => !healthy || !retiring.includes(name));
  // The advice for the other hosts already counts an unhealthy member as lost.
  if (quorumState(own.healthy ? rest : others).healthy >= quorumState(members).quorum) return [];
  const failed = others.filter(({ healthy }) => !healthy);
  if (failed.some(({ name }) => !retiring.includes(name))) return undefined;
  if (quorumState(rest).tolerance >= 0) return [own];
  return quorumState(members).tolerance >= 0 ? [...failed, own] : undefined;
}

/**
 * Spells out the commands, because etcdctl needs certificates, and may exist only in the pod.
 * @param member the host whose member they are for; by default, any healthy one
 */
export function describeEtcdctlCalls(
  calls: readonly string[][],
  world: World,
  change: Change,
  member?: string,
): string {
  const view = stayingEtcd(world, change);
  if (view === undefined) return "";
  const host = member ?? view.host;
  const etcd = ifReachable(world.hosts[host])?.etcd ?? view.etcd;
  const target = {
    endpoint: clientUrl(addressInChange(host, change) ?? host),
    pod: etcdPodName(nodeNameOf(host, change)),
  };
  const commands = calls.map((args) => `\`${etcdctlCommand(etcd.via, 3, args, target)}\``);
  return `As root on ${host}, run ${commands.join(" and then ")}.`;
}

/** Returns the whole way to retire a leaving host that cannot do its steps. It never costs etcd its quorum. */
export function powerOffAdvice(name: string, world: World, change: Change): Advice {
  if (name in stayingEtcdHosts(change)) return retireEtcdHostAdvice(name, change);
  const members = currentEtcdMembers(world, change) ?? [];
  const own = members.find((member) => member.name === name);
  const others = members.filter((member) => member !== own);
  const removals = own === undefined ? [] : membersToRemoveFirst(own, members, retiringHosts(change));
  const hasFiles = leavesAs(name, change, "master", "etcd");
  if ((hasFiles && members.length === 0) || removals === undefined)
    return {
      text: `Do not power ${name} off now, because etcd may need its member for a quorum. Repair the other members first.`,
      remedies: others.filter(({ healthy }) => !healthy).map((member) => ({ do: "repair", hosts: [member.name] })),
    };
  const hosts = [name];
  const isDeclaredGone = change.settings.acknowledge.includes(`host-gone:${name}`);
  const etcdctl = (...calls: string[][]): string => describeEtcdctlCalls(calls, world, change);
  const steps: (readonly [isDue: boolean, text: string, Remedy])[] = [
    [
      hasFiles,
      `Save what can be read, with its CAs: \`${saveHostCommand(name, change)}\`. If that fails, the CAs come from its last backup.`,
      { do: "save", hosts },
    ],
    [
      removals.length > 0,
      `etcd has no quorum without the members that leave, so shrink it first. Take a snapshot with \`${cliCommand("backup")}\`. ${etcdctl(...removals.map(({ id }) => ["member", "remove", id]))}`,
      { do: "remove-member", hosts: removals.map((member) => member.name) },
    ],
    [
      true,
      `Power ${name} off${leavesAs(name, change, "node") ? ", and wait until its Node is NotReady" : ""}. Its pods stop without a drain. ${balancerWarning(name, change)}`,
      { do: "power-off", hosts },
    ],
    [(own?.alarms.length ?? 0) > 0, etcdctl(["alarm", "disarm"]), { do: "disarm" }],
    [
      true,
      `${isDeclaredGone ? "Keep" : "Add"} \`host-gone:${name}\` ${isDeclaredGone ? "in" : "to"} \`openshift-masters:acknowledge\`, and run \`${pulumiCli("up")}\`.`,
      { do: "acknowledge", risk: `host-gone:${name}` },
    ],
  ];
  const dueSteps = steps.filter(([isDue]) => isDue);
  return {
    text: [
      `${isDeclaredGone ? `${name} is acknowledged as gone, but still answers. ` : ""}You can also retire ${name} without repairing it:`,
      ...dueSteps.map(([, text], at) => `${at + 1}. ${text.trim()}`),
    ].join("\n"),
    remedies: dueSteps.reduceRight<Remedy[]>(([and], [, , remedy]) => [{ ...remedy, ...(and && { and }) }], []),
  };
}

/** Empty for the last master, and for one that no `up` has recorded yet. */
export const retireMasterAdvice = (name: string, change: Change, previousMasters: HostAddresses | undefined): Advice =>
  stayingMasters(change).length > 1 && previousMasters?.[name] !== undefined
    ? {
        text: `Or retire ${name}, which needs no repair: delete its entry from \`openshift-masters:masters\`.`,
        remedies: [{ do: "delete-entry", hosts: [name] }],
      }
    : noAdvice;

export function retireEtcdHostAdvice(name: string, change: Change): Advice {
  const text = `Or retire ${name}, which needs no repair: delete its entry from \`openshift-masters:etcd.hosts\`.`;
  const remedy: Remedy = { do: "delete-entry", hosts: [name] };
  if (!leavesAs(name, change, "node")) return { text, remedies: [remedy] };
  return {
    text: `${text} Put it back into \`openshift-masters:nodes\` for that run, and retire the node afterwards.`,
    remedies: [{ ...remedy, and: { do: "declare", host: name, list: "nodes" } }],
  };
}
