/** Finds the hosts that are in service. A backup of any other host may lack keys, yet replace an older good backup. */
import { type MasterFacts, runsEtcd } from "../cluster/master/facts.ts";
import { apiPod } from "../cluster/paths.ts";
import { withStaying } from "../engine/model/change-edits.ts";
import { leavesAs, leavingAs, stayingAs, stayingHosts } from "../engine/model/change-hosts.ts";
import { revivedHosts } from "../engine/model/recovered-cluster.ts";
import type { Change, World } from "../engine/model/world.ts";
import { mapValues } from "../formats/collections.ts";
import { ifReachable, isReachable } from "../formats/facts.ts";
import { type Role, withRole } from "../formats/roles.ts";
import { cliCommand } from "../formats/text/own-command.ts";
import { Refusal } from "../formats/text/refusal.ts";

/** Checks that the host runs this role. If it does not, a new backup could cause its good backups to be pruned. */
const runsRole = (role: Role, facts: MasterFacts): boolean =>
  role === "master"
    ? facts.files.masterConfig !== undefined && facts.pods.includes(apiPod.manifest)
    : role === "etcd" && facts.files.etcdConf !== undefined && runsEtcd(facts);

function reasonNotBackedUp(role: "master" | "etcd", facts: World["hosts"][string] | undefined): string {
  if (!isReachable(facts))
    return (
      facts?.unreachable ?? "this run unexpectedly skipped it. Run the backup again, and report a bug if this repeats."
    );
  if (role === "etcd")
    return facts.files.etcdConf === undefined ? "its etcd.conf is missing or unreadable." : "it does not run etcd.";
  return facts.files.masterConfig === undefined
    ? "its master-config.yaml is missing or unreadable."
    : "it has no static pod for the API server.";
}

/** Lists reachable leaving hosts that are out of service. They may have lost keys, so their old archives are kept. */
export const inactiveLeavingHosts = (world: World, change: Change): string[] =>
  Object.keys(leavingAs(change, "master", "etcd")).filter((name) => {
    const facts = world.hosts[name];
    return isReachable(facts) && !runsRole(leavesAs(name, change, "master") ? "master" : "etcd", facts);
  });

/** Detects a freshly installed machine, or a master whose credentials were destroyed. Neither is worth backing up. */
export const lacksMasterFiles = (facts: MasterFacts): boolean =>
  facts.files.masterConfig === undefined && facts.unreadable.length === 0 && !facts.pods.includes(apiPod.manifest);

export const lacksEtcdFiles = (facts: MasterFacts): boolean =>
  facts.files.etcdConf === undefined && facts.unreadable.length === 0;

/**
 * Limits the change to the masters and etcd members that are reachable and in service, and reports the others. This is
 * for backups outside `up`, where the configuration has not been checked against the cluster.
 * @throws Refusal if the members belong to different etcd clusters
 */
export function hostsInService(world: World, change: Change): { change: Change; missed: string[] } {
  const skipMessages: string[] = [];
  const declaredHosts = stayingAs(change, "master", "etcd");
  const revived = revivedHosts(world);
  const liveHosts = mapValues(stayingHosts(change), (host, name) => {
    const facts = world.hosts[name];
    if (!(name in declaredHosts)) return undefined;
    if (revived.includes(name)) {
      skipMessages.push(`${name} was not backed up: etcd was recovered without it. Power it off.`);
      return undefined;
    }
    const roles = isReachable(facts) ? host.roles.filter((role) => runsRole(role, facts)) : [];
    const mainRole = host.roles.includes("master") ? "master" : "etcd";
    if (!roles.includes(mainRole))
      skipMessages.push(`${name} was not backed up: ${reasonNotBackedUp(mainRole, facts)}`);
    return roles.length === 0 ? undefined : { ...host, roles };
  });
  const clusterIds = Object.entries(
    mapValues(withRole(liveHosts, "etcd"), (_address, name) => ifReachable(world.hosts[name])?.etcd?.status?.clusterId),
  );
  const foreignMember = clusterIds.find(([, id]) => id !== clusterIds[0]?.[1]);
  if (foreignMember !== undefined)
    throw new Refusal("backup-other-cluster", {
      summary: `${clusterIds[0]?.[0] ?? ""} and ${foreignMember[0]} belong to different etcd clusters.`,
      details:
        "Both hosts are in the stack configuration, but a backup must come from a single cluster. Nothing was backed up.",
      fix: `If an address is wrong, correct it. After a manual restore, choose one cluster with \`${cliCommand("recover")}\`.`,
    });
  return { change: withStaying(change, liveHosts), missed: skipMessages };
}

/** For each session, the hosts that were backed up after they took over a CA from a leaving host. */
const backedUpCaHosts = new WeakMap<object, readonly string[]>();

export function noteBackupAfterHandOver(session: object, host: string): void {
  backedUpCaHosts.set(session, [...(backedUpCaHosts.get(session) ?? []), host]);
}

export const isBackedUpAfterHandOver = (session: object, host: string): boolean =>
  backedUpCaHosts.get(session)?.includes(host) === true;
