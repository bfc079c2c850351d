/** Builds the facts that probes would collect from a simulated machine and from the cluster's API. */
import type { EgressFacts } from "../../providers/cluster/api/egress.ts";
import type { ClusterFacts, PodFacts } from "../../providers/cluster/api/facts.ts";
import type { SdnFacts } from "../../providers/cluster/api/sdn.ts";
import type { BalancerFacts } from "../../providers/cluster/haproxy/facts.ts";
import { backendOf } from "../../providers/cluster/haproxy/server-state.ts";
import type { IdentityFacts, Readiness, ServiceFacts } from "../../providers/cluster/host/facts.ts";
import type { EtcdFacts, MasterFacts, NodeFacts } from "../../providers/cluster/master/facts.ts";
import { pathsOutside } from "../../providers/cluster/master/pod-mounts.ts";
import type { ComparisonQuery, ProfileFacts } from "../../providers/cluster/master/profile.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { filterKeys, mapValues } from "../../providers/formats/collections.ts";
import type { EndpointStatus } from "../../providers/formats/etcd/etcdctl-output.ts";
import type { FileFacts } from "../../providers/formats/facts.ts";
import { HaproxyConfig } from "../../providers/formats/haproxy/config.ts";
import type { ServerStats } from "../../providers/formats/haproxy/stats.ts";
import { machineOf } from "../../providers/formats/machines.ts";
import { clientUrls, masterCountOf } from "../../providers/formats/master-config.ts";
import { type Cluster, etcdClusterId, logOf, masterRoleLabel } from "./cluster.ts";
import {
  type EtcdData,
  type Machine,
  type Unit,
  componentPorts,
  components,
  isActive,
  isDiskWritable,
  isStarted,
  nodeUnit,
  textOf,
} from "./machine.ts";
import { fileFacts, parseHaproxy, parseServers } from "./parsed.ts";
import { etcdManifestFile, haproxyPath, shortName } from "./texts.ts";
import { podsOn } from "./workloads.ts";

const identityFacts = ({ now }: Cluster, { name, id, uuid, clockOffset = 0 }: Machine): IdentityFacts => ({
  hostname: name,
  ...machineOf(id, uuid),
  time: now + clockOffset,
});

const readinessFacts = (ready: boolean): Readiness => ({
  ready,
  asked: "/healthz/ready",
  seen: ready ? "HTTP 200" : "HTTP no answer",
});

const fileOn = (machine: Machine, path: string): FileFacts | undefined =>
  path in machine.files ? fileFacts(path, textOf(machine, path)) : undefined;

/** Returns the copies that runs have made of a file since a process started, newest first. */
const copiesSince = ({ keptCopies }: Machine, file: string, since = Infinity): Machine["keptCopies"] =>
  keptCopies.filter(({ path, at }) => path === file && at > since);

function serviceOn(machine: Machine, unit: Unit): ServiceFacts | undefined {
  const service = machine.services[unit];
  if (service === undefined) return undefined;
  const stale = unit === "flanneld" && copiesSince(machine, masterPaths.flanneld, service.since).length > 0;
  const isCrashing = unit === nodeUnit && machine.sickness === "kubelet-crashing" && isActive(machine, unit);
  return {
    unit,
    active: isActive(machine, unit),
    enabled: service.enabled,
    stale,
    ...(isCrashing && { isStarting: true }),
  };
}

export const nodeFactsOf = (cluster: Cluster, machine: Machine): NodeFacts => ({
  identity: identityFacts(cluster, machine),
  flanneldFile: fileOn(machine, masterPaths.flanneld),
  flanneld: serviceOn(machine, "flanneld"),
});

function leaderSeenBy(cluster: Cluster, data: EtcdData | undefined): string {
  if (data && data.cluster in cluster.formerClusters)
    return cluster.formerQuorum(data.cluster)[0]?.etcdData?.member ?? "0";
  return cluster.hasQuorum ? cluster.leader : "0";
}

export const memberStatusOf = (cluster: Cluster, { address, etcdData, sickness }: Machine): EndpointStatus => ({
  endpoint: `https://${address}:2379`,
  clusterId: etcdData ? logOf(etcdData).clusterId : etcdClusterId,
  memberId: etcdData?.member ?? "",
  leaderId: sickness === "partitioned" ? "0" : leaderSeenBy(cluster, etcdData),
  revision: String(etcdData?.log?.revision ?? 9000),
  version: "3.2.32",
  dbSize: 25 * 2 ** 20,
});

function etcdFactsOf(cluster: Cluster, machine: Machine): EtcdFacts {
  const healthy = machine.etcdFault === undefined && leaderSeenBy(cluster, machine.etcdData) !== "0";
  return {
    via: "host",
    etcdctl: "3.2.32",
    members: [...(cluster.formerClusters[machine.etcdData?.cluster ?? ""] ?? cluster).members],
    status: memberStatusOf(cluster, machine),
    healthy,
    detail: `https://${machine.address}:2379 is ${healthy ? "healthy" : "unhealthy: failed to commit proposal"}`,
    alarms: healthy ? cluster.alarms.map((memberId) => ({ memberId, alarm: "NOSPACE" })) : [],
    v2: cluster.usesFlannel,
  };
}

export function masterFactsOf(cluster: Cluster, machine: Machine): MasterFacts {
  const { etcdConf, masterConfig, masterEnv, flanneld, pods } = masterPaths;
  const manifests = (state: string): string[] => components.filter((name) => machine.manifests[name] === state).sort();
  const isEtcdPod = machine.manifests["etcd.yaml"] === "enabled";
  const etcdService = serviceOn(machine, "etcd");
  const listeners = components.flatMap((component) => {
    const since = machine.running[component];
    return since === undefined ? [] : [{ port: componentPorts[component], since }];
  });
  const copies = copiesSince(machine, masterConfig, machine.running["apiserver.yaml"]);
  const [edited, oldText = ""] = [copies[0]?.at, copies.at(-1)?.text];
  return {
    identity: identityFacts(cluster, machine),
    files: {
      ...mapValues({ etcdConf, masterConfig, masterEnv, flanneld }, (path) => fileOn(machine, path)),
      ...(isEtcdPod && { manifest: fileFacts(`${pods}/etcd.yaml`, etcdManifestFile(machine)) }),
    },
    manifests: machine.image === "" ? [] : [`spec:\n  containers:\n  - image: ${machine.image}\n`],
    unreadable: [],
    pods: manifests("enabled"),
    disabledPods: manifests("disabled"),
    ...(`${masterPaths.podsStopped}/etcd.yaml` in machine.files &&
      !machine.manifests["etcd.yaml"] && { isEtcdPodMoved: true }),
    etcdData: machine.etcdData !== undefined,
    ...(machine.recovery && { recovery: machine.recovery }),
    ...(machine.finished && { finished: machine.finished }),
    configChanged: Math.max(...[masterConfig, masterEnv].map((path) => machine.files[path]?.modified ?? 0)),
    ...(edited && { loaded: { etcdUrls: clientUrls(oldText), masterCount: masterCountOf(oldText), edited } }),
    listeners: [...listeners, ...machine.otherPorts.map((port) => ({ port, since: 0 }))],
    nodeService: serviceOn(machine, nodeUnit),
    ...(etcdService && { etcdService }),
    flanneld: serviceOn(machine, "flanneld"),
    freeForBackup: isDiskWritable(machine) ? 30 * 2 ** 30 : 0,
    backupBytes: 2 ** 20,
    ...machine.pki,
    certificates: machine.pki.certificates.map((certificate) =>
      machine.sickness === "etcd-cert-expired" && /etcd\/(?:server|peer)\./.test(certificate.path)
        ? { ...certificate, ends: cluster.now - 86_400 }
        : certificate,
    ),
    openssl: true,
    readiness: readinessFacts(cluster.serves(machine)),
    apiPort: componentPorts["apiserver.yaml"],
    etcd: isStarted(machine, "etcd.yaml") ? etcdFactsOf(cluster, machine) : undefined,
    etcdOutput: isStarted(machine, "etcd.yaml") ? "" : "nothing listens on port 2379",
  };
}

/** Simulates `show stat` for the loaded configuration. A TCP check only tests whether the port is open. */
export function serverStatsOf(cluster: Cluster, { haproxy }: Machine): ServerStats[] {
  return parseServers(haproxy?.loaded ?? "").map(({ section, server, host, port = 0, disabled }) => {
    const isOut = disabled || haproxy?.maintenance.includes(host) === true;
    const status = isOut ? "MAINT" : cluster.listens(cluster.machineAt(host), port) ? "UP" : "DOWN";
    return { backend: backendOf(section), server, status, sessions: 0, check: "L4OK" };
  });
}

export function balancerFactsOf(cluster: Cluster, machine: Machine): BalancerFacts {
  const { haproxy } = machine;
  const text = textOf(machine, haproxyPath);
  const stats = serverStatsOf(cluster, machine);
  const serving = cluster.servingMasters.map(({ address }) => `${address}:8443`);
  const apiServers = parseServers(haproxy?.loaded ?? "").filter(
    ({ port }, at) => port === 8443 && stats[at]?.status === "UP",
  );
  // With `balance source`, every request of the probe may go to the one master that is cut off.
  const isReady =
    apiServers.some(({ address }) => serving.includes(address)) &&
    apiServers.every(({ host }) => cluster.machineAt(host)?.sickness !== "partitioned");
  return {
    identity: identityFacts(cluster, machine),
    config: haproxy ? parseHaproxy(text) : new HaproxyConfig([]),
    filesOutput: haproxy ? "" : "no response",
    program: "/usr/sbin/haproxy",
    options: [],
    valid: haproxy !== undefined,
    checkOutput: "",
    active: haproxy !== undefined,
    canReload: haproxy !== undefined,
    version: "2.6.12",
    isMasterWorker: true,
    needsReload: haproxy?.loaded !== text && machine.keptCopies[0]?.at === machine.files[haproxyPath]?.modified,
    stats: haproxy && stats,
    socket: "/var/lib/haproxy/stats",
    admin: haproxy?.loaded.includes("level admin") === true,
    listening: haproxy !== undefined,
    through: readinessFacts(isReady),
    aliases: {},
  };
}

const podFactsOn = (cluster: Cluster, node: string): PodFacts[] =>
  podsOn(cluster, node).map(({ namespace, name, owner, controller, mirror }) => ({
    namespace,
    name,
    uid: name,
    owner,
    controller,
    mirror,
    localData: false,
    phase: "Running",
  }));

/** @param nodes maps the declared name of each host whose pods are wanted to the name of its Node */
export const clusterFactsOf = (cluster: Cluster, nodes: Readonly<Record<string, string>>): ClusterFacts => ({
  nodes: cluster.nodes.map((node) => ({
    ...node,
    machine: machineOf(node.machine, node.uuid),
    ready: cluster.isReady(node),
    addresses: [node.address, node.name],
    master: node.marks.labels.includes(masterRoleLabel),
  })),
  endpoints: {
    addresses: cluster.servingMasters.map(({ address }) => address),
    ports: { https: 8443, dns: 8053, "dns-tcp": 8053 },
  },
  controllers: { "openshift-master-controllers": cluster.leaseHolder },
  pods: mapValues(nodes, (node) => podFactsOn(cluster, node)),
  unknown: [],
});

export const egressFactsOf = ({ nodes, projects }: Cluster): EgressFacts => ({
  subnets: nodes.map(({ name, address, egress }) => ({
    name,
    hostIP: address,
    egressIPs: [],
    egressCIDRs: [],
    ...egress,
  })),
  projects: [...projects],
});

export const sdnFactsOf = (cluster: Cluster): SdnFacts => ({
  pods: cluster.nodes.map((node) => ({
    name: `sdn-${shortName(node.name)}`,
    node: node.name,
    ready: cluster.isReady(node) && cluster.machineAt(node.address)?.sdnFault !== true,
  })),
});

export function profileFactsOf(
  cluster: Cluster,
  machine: Machine,
  { images, restored }: ComparisonQuery,
): ProfileFacts {
  const archived = cluster.archives.find(({ archive }) => archive === restored?.archive)?.content.keys;
  const read = <T>(
    own: Readonly<Record<string, T>>,
    inArchive: Readonly<Record<string, T>> = {},
  ): Record<string, T> => ({
    ...own,
    ...filterKeys(inArchive, (path) => pathsOutside(restored?.paths ?? [], [path]).length === 0),
  });
  const { imageId = "1".repeat(64), nodePackage = "origin-node-3.11.0-1.el7" } = machine.versions ?? {};
  return {
    certificates: read(machine.keys.certificates, archived?.certificates),
    hashes: read(machine.keys.hashes, archived?.hashes),
    entries: read(machine.keys.entries ?? {}, archived?.entries),
    keysChanged: machine.keysChanged ?? 0,
    images: Object.fromEntries(images.slice(0, 1).map((image) => [image, imageId])),
    nodePackage,
  };
}
