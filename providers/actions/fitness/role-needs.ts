/** What a master or an etcd host needs in order to keep working. */
import { etcdFoldersOf, parentsOfMemberFolders } from "../../cluster/etcd/folders.ts";
import { type MasterFacts, listensForEtcd } from "../../cluster/master/facts.ts";
import { apiPod, controllersPod, etcdPod, masterPaths } from "../../cluster/paths.ts";
import { staysAs } from "../../engine/model/change-hosts.ts";
import { allEtcdHosts, stayingEtcdHosts } from "../../engine/model/identity.ts";
import { type HostNeed, writeNeeds } from "../../engine/model/need.ts";
import type { Observation } from "../../engine/model/world.ts";
import { bracketIpv6 } from "../../formats/addresses.ts";
import { ifReachable } from "../../formats/facts.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";

export const needsOfRoles = (host: string, facts: MasterFacts, observed: Observation): HostNeed[] => [
  ...(staysAs(host, observed.change, "master") ? masterNeeds(host) : []),
  ...(host in stayingEtcdHosts(observed.change) ? memberNeeds(host, facts, observed) : []),
];

const masterNeeds = (host: string): HostNeed[] => [
  ...writeNeeds(host, masterPaths.masterFolder, masterPaths.pods),
  ...[apiPod, controllersPod].map(({ manifest }): HostNeed => ({ is: "pod can start", host, manifest })),
  { is: "pods can be evicted", host, pods: [] },
];

function memberNeeds(host: string, facts: MasterFacts, { world, change }: Observation): HostNeed[] {
  const dataFolders = undefinedIfRefused(() => parentsOfMemberFolders(etcdFoldersOf(facts))) ?? [];
  // A healthy member has shown that it reaches the others. One that does not run cannot be reached by any.
  const urls = Object.entries(facts.etcd?.healthy ? {} : allEtcdHosts(change)).flatMap(([name, address]) => {
    const peer = ifReachable(world.hosts[name]);
    return name !== host && peer && listensForEtcd(peer) ? `https://${bracketIpv6(address)}:${etcdPod.peerPort}` : [];
  });
  return [
    ...writeNeeds(host, masterPaths.etcdFolder, ...dataFolders),
    { is: "pod can start", host, manifest: etcdPod.manifest },
    { is: "peers can be reached", host, urls },
  ];
}
