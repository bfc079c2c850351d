/** Finds the data that a host serves or stores. A drain does not move this data. */
import { listFirstFive, hasPodTerminated, namespacedName } from "../../actions/drain/dry-run.ts";
import type { CapacityPod } from "../../cluster/api/capacity-facts.ts";
import type { PodFacts } from "../../cluster/api/facts.ts";
import type { ServerAddresses, StorageFacts } from "../../cluster/api/storage.ts";
import type { PersistentVolume, StorageServers } from "../../cluster/api/volumes.ts";
import { leavesAs, loginsOf } from "../../engine/model/change-hosts.ts";
import { type Dependent, type Dependents, type Loss, joinDependents } from "../../engine/model/dependent.ts";
import { isIdentifyingName } from "../../engine/model/host-names.ts";
import { identityOf, nodeNameOf } from "../../engine/model/identity.ts";
import { type Change, type World, observedNode } from "../../engine/model/world.ts";
import { canonicalAddress, isIpLiteral, mayBeSameHost } from "../../formats/addresses.ts";
import { groupBy } from "../../formats/collections.ts";
import { ifKnown, ifReachable } from "../../formats/facts.ts";
import { hostsInGroupOrder } from "../../formats/inventory/files.ts";
import { sh } from "../../formats/text/quote.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { dataPathsOf, findVolumesOnHost } from "./host-folders.ts";

export function findStoredData(name: string, world: World, change: Change): Dependents {
  const { storage, room } = world;
  if (storage === undefined) return joinDependents([]);
  const podDependents = [findStorageServers(name, world, change), findHostPaths(name, world, change)];
  const nonVolumeResults = [...podDependents, findStorageGroups(name, world, change)].map((found) => ({ found }));
  const podListErrors = (room !== undefined && "unknown" in room ? [room.unknown] : []).map((reason) => ({
    text: `Could not check whether ${name} has hostPath data or runs the last router or registry pod. Cause: ${reason}`,
    ...(leavesAs(name, change, "node") && { loss: failedQueryLoss(name, "Repair the API, then try again.") }),
  }));
  if ("unknown" in storage) {
    const loss = failedQueryLoss(
      name,
      "Make sure that `oc get persistentvolumes` works on the masters, then try again.",
    );
    const text = `Could not check whether ${name} stores the data of a persistent volume. Cause: ${storage.unknown}`;
    return joinDependents([...nonVolumeResults, { unchecked: [{ text, loss }, ...podListErrors] }]);
  }
  const volumes = [findServedVolumes, findLocalVolumes].map((find) => find(name, storage, world, change));
  return joinDependents([...volumes, ...nonVolumeResults, { unchecked: podListErrors }]);
}

const dataLoss = (name: string, remedy = "Move the data to another host."): Loss => ({
  code: "host-stores-data",
  risk: `lost-replicas:${name}`,
  remedy,
});

const failedQueryLoss = (name: string, remedy: string): Loss => ({
  ...dataLoss(name, remedy),
  code: "volume-query-failed",
});

const volumeName = ({ name, claim }: PersistentVolume): string => (claim === "" ? name : `${name} (${claim})`);
const withShownName = (volume: PersistentVolume) => ({ ...volume, shown: volumeName(volume) });

/** A volume in a pod's spec has no name to show, so it needs a `noun` when it is one of a list. */
const describeVolumes = (kind: string, volumes: readonly { shown: string; noun?: string }[]): string =>
  volumes.length === 1
    ? `the ${kind} volume ${volumes[0]?.shown ?? ""}`
    : `${volumes.length} ${kind} volumes: ${listFirstFive(volumes.map(({ shown, noun = "" }) => noun + shown))}`;

const podsOf = ({ room }: World): readonly CapacityPod[] => ifKnown(room)?.pods ?? [];

/** Finds the volumes that are mounted over the network from this host. */
export function findServedVolumes(
  name: string,
  storage: StorageFacts,
  world: World,
  change: Change,
): Partial<Dependents> {
  const isThisHost = serverMatcher(name, storage, world, change);
  const isNetworkVolume = ({ servers, glusterEndpoints }: StorageServers): boolean =>
    servers.length + glusterEndpoints.length > 0;
  const volumes = [
    ...storage.volumes.filter(isNetworkVolume).map(withShownName),
    ...podsOf(world)
      .filter((pod) => isNetworkVolume(pod.volumes))
      .map((pod) => ({ ...pod.volumes, noun: "the volume ", shown: `of the pod ${namespacedName(pod)}` })),
  ];
  const servers = volumes.flatMap((volume) => volume.servers.map((server) => ({ ...volume, ...server })));
  const serversByProtocol = groupBy(
    servers.filter(({ host }) => isThisHost(host)),
    ({ protocol }) => protocol,
  );
  const found = [...serversByProtocol].map(([protocol, group]): Dependent => {
    const served = [...groupBy(group, ({ shown }) => shown).values()].map(([first]) => first);
    const remedy =
      protocol === "Ceph"
        ? `In the definition of ${served.length === 1 ? "this volume" : "each volume"}, replace the Ceph monitor ${name} with another monitor.`
        : undefined;
    return { relation: `serves ${describeVolumes(protocol, served)}`, loss: dataLoss(name, remedy) };
  });
  const hasHostAddress = (endpoints: string): boolean =>
    (storage.endpoints.get(endpoints) ?? []).some((ip) => isThisHost(ip));
  const gluster = volumes.filter(({ glusterEndpoints }) => glusterEndpoints.some(hasHostAddress));
  if (gluster.length > 0) {
    const endpoints = [...new Set(gluster.flatMap(({ glusterEndpoints }) => glusterEndpoints.filter(hasHostAddress)))];
    const endpointsAdvice = `Use \`oc edit endpoints\` to replace the address of ${name} in the Endpoints ${listFirstFive(endpoints)}. heketi does not update Endpoints.`;
    found.push({
      relation: `serves ${describeVolumes("GlusterFS", gluster)}`,
      loss: dataLoss(name, `${glusterRemedy} ${endpointsAdvice}`),
      manualStep: endpointsAdvice,
    });
  }
  const unknownHosts = [...new Set(servers.map(({ host }) => host))].filter((host) => isThisHost(host) === undefined);
  const text = `Could not resolve the name of the storage server ${listFirstFive(unknownHosts)}. Check manually whether this server is ${name}. If it is, the volumes on this server will stop working.`;
  return { found, unchecked: unknownHosts.length === 0 ? [] : [{ text }] };
}

const glusterRemedy =
  "Move the GlusterFS bricks off this host with `heketi-cli node disable`, then `heketi-cli node remove`.";

function findLocalVolumes(name: string, { volumes }: StorageFacts, world: World, change: Change): Partial<Dependents> {
  if (!leavesAs(name, change, "node")) return {};
  const { certain, possible } = findVolumesOnHost(name, volumes, world, change);
  const found = [...groupBy(certain, ({ hostVolume }) => hostVolume?.kind ?? "")].map(([kind, group]) => ({
    relation: `has the only copy of ${describeVolumes(kind, group.map(withShownName))}`,
    loss: dataLoss(name, "Move the data to another host, and delete the volume."),
  }));
  const paths = [...new Set(possible.flatMap(({ hostVolume }) => hostVolume?.path ?? []))];
  const text = `${name} may store the data of ${possible.length === 1 ? "the volume" : "the volumes"} ${listFirstFive(possible.map(volumeName))}. The data could also be on another node. Before you wipe ${name}, check ${listFirstFive(paths)} on ${name} for data that you need.`;
  return { found, unchecked: possible.length === 0 ? [] : [{ text }] };
}

function findHostPaths(name: string, world: World, change: Change): Dependent[] {
  const node = nodeNameOf(name, change);
  const mounts = podsOf(world)
    .filter((pod) => pod.node === node && !pod.ending)
    .flatMap((pod) => dataPathsOf(pod).map((path) => `${namespacedName(pod)} (${path})`));
  return mounts.length === 0
    ? []
    : [{ relation: `has the hostPath data of ${listFirstFive(mounts)}`, loss: dataLoss(name) }];
}

const storageServerPattern =
  /gluster|ceph-(?:osd|mon)(?!itor)|portworx|^px-|storageos|quobyte|minio|longhorn-manager|nfs-server/;
const storageClientPattern = /client|csi|exporter|operator|plugin|provisioner|s3/;

/** Recognizes storage servers run by a DaemonSet or by Rook Ceph. Other servers are found through their volumes. */
export const isStorageServer = ({
  owner,
  controller,
  name,
}: Pick<PodFacts, "owner" | "controller" | "name">): boolean => {
  const workload = controller || name;
  const isTiedToHost = owner === "DaemonSet" || workload.includes("ceph-");
  return isTiedToHost && storageServerPattern.test(workload) && !storageClientPattern.test(workload);
};

function findStorageServers(name: string, world: World, change: Change): Dependent[] {
  const node = nodeNameOf(name, change);
  const pods = ifReachable(world.cluster)?.pods[name] ?? [];
  return pods
    .filter((pod) => !hasPodTerminated(pod) && isStorageServer(pod))
    .map((pod) => {
      const { selector } = podsOf(world).find((other) => other.name === pod.name && other.node === node) ?? {};
      // Do not advise removing built-in labels such as the Node's role. They come from the project's node selector.
      const labelKeys = [...(selector?.keys() ?? [])].filter((key) => !key.includes("kubernetes.io/"));
      const labels = pod.owner === "DaemonSet" ? labelKeys.map((key) => `${key}-`) : [];
      const moveAdvice = pod.controller.includes("gluster")
        ? glusterRemedy
        : "Move the storage server's data replicas to other hosts.";
      const stopAdvice =
        labels.length === 0
          ? "Then stop the storage server pod."
          : `Then stop the storage server pod with \`${sh`oc label node ${node} ${labels}`}\`.`;
      return {
        relation: `runs the storage server ${namespacedName(pod)}`,
        loss: dataLoss(name, `${moveAdvice} ${stopAdvice}`),
      };
    });
}

/** The inventory groups whose hosts openshift-ansible sets up as storage servers, possibly for external clients. */
const storageGroups = ["nfs", "glusterfs", "glusterfs_registry"];

function findStorageGroups(name: string, { inventory }: World, change: Change): Dependent[] {
  const inventories = undefinedIfRefused(() => ifReachable(inventory)?.texts.read());
  const isInGroup = (group: string): boolean =>
    inventories?.resolved.groups.has(group) === true &&
    undefinedIfRefused(() => hostsInGroupOrder(inventories, group, [identityOf(name, change)]).length) === 1;
  return storageGroups.filter(isInGroup).map((group) => ({
    relation: `is in the inventory group [${group}]. Before you power the host off, check whether it still serves storage`,
  }));
}

function aliasesOf(name: string, world: World, change: Change): string[] {
  const { hosts } = world;
  const { hostname = "", fullName = "", addresses = [] } = ifReachable(hosts[name])?.identity ?? {};
  // Some addresses, such as that of the docker bridge, are the same on every host.
  const isSharedAddress = (address: string): boolean =>
    Object.entries(hosts).some(
      ([other, facts]) => other !== name && ifReachable(facts)?.identity.addresses?.includes(address),
    );
  return [
    name,
    ...identityOf(name, change).addresses,
    loginsOf(change)[name]?.sshAddress ?? "",
    ...(observedNode(name, world)?.addresses ?? []),
    hostname,
    fullName,
    ...addresses.filter((address) => !isSharedAddress(address)),
  ]
    .filter(isIdentifyingName)
    .map(canonicalAddress);
}

/** Returns a function that checks whether a storage server is this host. The function returns undefined if unsure. */
export function serverMatcher(
  name: string,
  { resolved }: ServerAddresses,
  world: World,
  change: Change,
): (server: string) => boolean | undefined {
  const aliases = new Set(aliasesOf(name, world, change));
  const names = [...aliases].filter((alias) => !isIpLiteral(alias));
  // Compare short names only if the domain is unknown. The same short name in another domain is a different host.
  const qualifiedNames = names.filter((alias) => alias.includes("."));
  const namesToCompare = qualifiedNames.length > 0 ? qualifiedNames : names;
  return (server) => {
    const addresses = isIpLiteral(server) ? [] : resolved.get(server);
    if ([server, ...(addresses ?? [])].some((alias) => aliases.has(canonicalAddress(alias)))) return true;
    if (addresses !== undefined) return false;
    return namesToCompare.some((alias) => mayBeSameHost(canonicalAddress(server), alias)) || undefined;
  };
}
