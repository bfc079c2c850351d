/** Which declared hosts a backup outside `up` may take: nothing has judged the configuration against the cluster. */
import type { Change, World } from "../change/world.ts";
import { mapValues } from "../collections.ts";
import { ifReachable, isReachable } from "../openshift/host/facts.ts";
import { type Role, withRole } from "../openshift/host/roles.ts";
import { type MasterFacts, runsEtcd } from "../openshift/master/facts.ts";
import { Refusal } from "../text/refusal.ts";

/** The archive of an empty or retired machine would become its host's newest, and push the good ones out. */
const servesAs = (role: Role, facts: MasterFacts): boolean =>
  role === "master"
    ? facts.files.masterConfig !== undefined && facts.pods.includes("apiserver.yaml")
    : role === "etcd" && facts.files.etcdConf !== undefined && runsEtcd(facts);

/**
 * The change with only those masters and members that answer and are in service, and a sentence for each other one.
 * @throws Refusal when the members are of several clusters
 */
export function hostsInService(world: World, change: Change): { change: Change; missed: string[] } {
  const missed: string[] = [];
  const declared = withRole(change.stays, "master", "etcd");
  const stays = mapValues(change.stays, (host, name) => {
    const facts = world.hosts[name];
    if (!(name in declared)) return undefined;
    const roles = isReachable(facts) ? host.roles.filter((role) => servesAs(role, facts)) : [];
    const main = host.roles.includes("master") ? "master" : "etcd";
    const idle =
      main === "master"
        ? "it has no master-config.yaml, or no static pod of the API"
        : "it has no etcd.conf, or runs no etcd";
    if (!roles.includes(main))
      missed.push(
        `${name} is not backed up: ${isReachable(facts) ? idle : (facts?.unreachable ?? "it was not looked at")}`,
      );
    return roles.length === 0 ? undefined : { ...host, roles };
  });
  const clusters = Object.entries(
    mapValues(withRole(stays, "etcd"), (_address, name) => ifReachable(world.hosts[name])?.etcd?.status?.clusterId),
  );
  const other = clusters.find(([, id]) => id !== clusters[0]?.[1]);
  if (other !== undefined)
    throw new Refusal(
      "backup-foreign",
      `nothing was backed up: ${clusters[0]?.[0] ?? ""} and ${other[0]} are members of different clusters of etcd; declare the hosts of one cluster`,
    );
  return { change: { ...change, stays }, missed };
}
