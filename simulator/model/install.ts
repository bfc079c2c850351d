/** Simulates changes that are made outside the product: by openshift-ansible, a cloud provider or an administrator. */
import { apiCertificatePath, etcdCertificatePaths } from "../../providers/cluster/master/certificates.ts";
import type { CaFacts } from "../../providers/cluster/master/facts.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { hostsFilePath } from "../../providers/formats/hosts-file.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import { snapshotOfSet } from "./archives.ts";
import { Cluster, masterRoleLabel } from "./cluster.ts";
import { installKeys } from "./keys.ts";
import { type Machine, components, isActive, isStarted, nodeUnit, peerUrlOf, renameData, textOf } from "./machine.ts";
import * as texts from "./texts.ts";
import { appPod, consolePod, routerReplica } from "./workloads.ts";

const defaultNetwork = "192.168.55";

/** The host names and addresses match those of the lab. */
const numbered =
  (role: string, lastOctet: (n: number) => number) =>
  (n: number): texts.NamedHost => ({
    name: `${role}-${n}${texts.siteDomain}`,
    address: lastOctet(n) < 255 ? `${defaultNetwork}.${lastOctet(n)}` : `10.55.${n >> 7}.${1 + (n % 128)}`,
  });

export const site = {
  master: numbered("master", (n) => [8, 12, 13][n] ?? 18 + n),
  etcd: numbered("etcd", (n) => 41 + n),
  node: numbered("node", (n) => (n < 3 ? 31 + n : 50 + n)),
  infra: numbered("infra", (n) => 35 + n),
  balancer: numbered("lb", (n) => 5 + n),
};

export interface ClusterShape {
  /** The number of masters. The default is 4. */
  readonly masters?: number;
  /** The hosts that have an etcd member. The default is the masters. */
  readonly members?: readonly texts.NamedHost[];
  /** The number of compute nodes, each with one pod. The default is 1. */
  readonly nodes?: number;
  /** The number of infrastructure nodes, each with a router behind the load balancers. The default is 0. */
  readonly routers?: number;
  /** The number of load balancers. The default is 2. The second one has an admin socket. */
  readonly balancers?: number;
  /** Whether the cluster uses flannel. The default is true, unless `sdn` is set. */
  readonly flannel?: boolean;
  /** Whether the cluster uses OpenShift SDN instead of flannel. The default is false. */
  readonly sdn?: boolean;
  /** Whether every host lists all hosts in its /etc/hosts. The default is false. */
  readonly hostsFiles?: boolean;
  /** Whether all machines, later ones too, are clones with one machine id. The default is false. */
  readonly clones?: boolean;
  /** The first three numbers of the installed hosts' addresses. The default is the lab's. */
  readonly network?: string;
}

const clusterCa = { openshift: sha256Hex("openshift-signer"), etcd: sha256Hex("etcd-signer") };
export const serialPaths = { openshift: "/etc/origin/master/ca.serial.txt", etcd: "/etc/etcd/ca/serial" };
export const certificateLifetime = 20 * 365 * 86_400;

export const authorityOf = (name: keyof typeof serialPaths, serial: string): CaFacts => ({
  path: serialPaths[name],
  serial,
  certificate: [clusterCa[name]],
  key: true,
  digest: sha256Hex(`${name} ${serial}`),
});

/** Creates a healthy cluster, as it is one day after `deploy_cluster.yml` ran. */
export function installCluster(shape: ClusterShape = {}): Cluster {
  const createHosts = (count: number, host: (n: number) => texts.NamedHost): texts.NamedHost[] =>
    Array.from({ length: count }, (_, n) => host(n)).map(({ name, address }) => ({
      name,
      address: address.replace(defaultNetwork, shape.network ?? defaultNetwork),
    }));
  const cluster = new Cluster();
  if (shape.clones === true) cluster.templateId = cluster.newId();
  cluster.usesFlannel = shape.flannel ?? shape.sdn !== true;
  cluster.usesSdn = shape.sdn === true;
  const masters = createHosts(shape.masters ?? 4, site.master);
  const members = shape.members ?? masters;
  const machineFor = ({ name, address }: texts.NamedHost): Machine =>
    cluster.machineAt(address) ?? cluster.addMachine(name, address);
  for (const host of masters) installMaster(cluster, machineFor(host), masters, members);
  for (const host of members) installEtcd(cluster, machineFor(host), members);
  for (const host of masters) installNode(cluster, machineFor(host), members);
  for (const [authority, [holder]] of [["openshift", masters] as const, ["etcd", members] as const]) {
    const machine = machineFor(holder ?? site.master(0));
    machine.pki = { ...machine.pki, authority: [...machine.pki.authority, authorityOf(authority, "1F")] };
  }
  const routers = createHosts(shape.routers ?? 0, site.infra);
  for (const host of routers) {
    installNode(cluster, machineFor(host), members);
    cluster.pods.push(routerReplica(host.name));
    addToInventory(cluster, "routers", host.name);
  }
  for (const host of createHosts(shape.nodes ?? 1, site.node)) addNode(cluster, host);
  const routerPools =
    routers.length === 0 ? [] : [80, 443].map((port) => texts.backendText(`router${port}`, routers, port));
  for (const [n, host] of createHosts(shape.balancers ?? 2, site.balancer).entries())
    installHaproxy(cluster, machineFor(host), texts.haproxyCfg(masters, n === 1) + routerPools.join(""));
  if (shape.hostsFiles === true) writeHostsFiles(cluster);
  cluster.leader = cluster.members[0]?.id ?? "";
  cluster.tick(86_400);
  return cluster;
}

function writeHostsFiles(cluster: Cluster): void {
  const lines = cluster.machines.map(({ name, address }) => `${address} ${name} ${texts.shortName(name)}\n`);
  for (const machine of cluster.machines)
    cluster.write(machine, hostsFilePath, `127.0.0.1 localhost\n${lines.join("")}`);
}

export function addToInventory({ inventory }: Cluster, group: string, line: string): void {
  inventory.text = texts.withInventoryLine(inventory.text, group, line);
}

function writeMasterConfig(
  cluster: Cluster,
  machine: Machine,
  members: readonly texts.NamedHost[],
  count: number,
): void {
  const network = cluster.usesSdn ? texts.sdnConfig : "";
  cluster.write(machine, masterPaths.masterConfig, texts.masterConfigFile(machine, members, count) + network);
}

function installMaster(
  cluster: Cluster,
  machine: Machine,
  masters: readonly texts.NamedHost[],
  members: readonly texts.NamedHost[],
): void {
  writeMasterConfig(cluster, machine, members, masters.length);
  cluster.write(machine, masterPaths.masterEnv, texts.masterEnvFile(masters));
  machine.manifests = { "apiserver.yaml": "enabled", "controller.yaml": "enabled" };
  machine.image = "registry.example.com/ose-control-plane:v3.11.1";
  const names = [site.balancer(0).name, "kubernetes.default.svc"];
  machine.pki = {
    ...machine.pki,
    trust: { openshift: [clusterCa.openshift], etcd: [] },
    certificates: [{ path: apiCertificatePath, ends: cluster.now + certificateLifetime, names }],
  };
  installKeys(cluster, machine);
  cluster.pods.push(consolePod(machine.name, masterRoleLabel));
  addToInventory(cluster, "masters", machine.name);
}

function installEtcd(cluster: Cluster, machine: Machine, members: readonly texts.NamedHost[]): void {
  cluster.write(machine, masterPaths.etcdConf, texts.etcdConfFile(machine, members));
  const { trust, certificates } = machine.pki;
  const ends = cluster.now + certificateLifetime;
  machine.pki = {
    ...machine.pki,
    trust: { ...trust, etcd: [clusterCa.etcd] },
    certificates: [...etcdCertificatePaths.map((path) => ({ path, ends })), ...certificates],
  };
  cluster.addMember([peerUrlOf(machine)]);
  cluster.bootstrap(machine, cluster.members.at(-1)?.id ?? "");
  if (machine.manifests["apiserver.yaml"] === undefined) cluster.startService(machine, "etcd");
  else machine.manifests["etcd.yaml"] = "enabled";
  addToInventory(cluster, "etcd", machine.name);
}

/** Starts the node services on the machine, so that it registers as a Node. */
export function installNode(
  cluster: Cluster,
  machine: Machine,
  members: readonly texts.NamedHost[] = memberHosts(cluster),
): void {
  if (cluster.usesFlannel) {
    cluster.write(machine, masterPaths.flanneld, texts.flanneldFile(members));
    cluster.startService(machine, "flanneld");
  }
  cluster.startService(machine, nodeUnit);
  addToInventory(cluster, "nodes", machine.name);
}

export function reloadHaproxy(machine: Machine): void {
  machine.haproxy = { loaded: textOf(machine, texts.haproxyPath), maintenance: [] };
}

export function installHaproxy(cluster: Cluster, machine: Machine, config: string): void {
  cluster.write(machine, texts.haproxyPath, config);
  reloadHaproxy(machine);
  // The probes report only the control plane's ports, so other ports are not modeled.
  machine.otherPorts = config.includes("bind *:8443") ? [8443] : [];
  addToInventory(cluster, "lb", machine.name);
}

/** Edits the configuration of every haproxy, and reloads it. */
export function editHaproxies(cluster: Cluster, change: (text: string) => string): void {
  for (const machine of cluster.balancers) {
    cluster.edit(machine, texts.haproxyPath, change);
    reloadHaproxy(machine);
  }
}

const memberHosts = ({ members }: Cluster): texts.NamedHost[] =>
  members.filter(({ started }) => started).map(({ name, clientURLs }) => ({ name, address: firstHostOf(clientURLs) }));

const firstHostOf = ([url = ""]: readonly string[]): string => new URL(url).hostname;

/** Simulates the scale-up of a compute node, and gives it a pod. @param id the machine id, if a machine is reused */
export function addNode(cluster: Cluster, { name, address }: texts.NamedHost, id?: string): Machine {
  const machine = cluster.addMachine(name, address, id);
  installNode(cluster, machine);
  cluster.pods.push(appPod(`app-${machine.installation}`, name));
  return machine;
}

export interface ScaleUpOptions {
  /** The machine id, if a machine is reused. */
  readonly id?: string | undefined;
  /** If true, the master is also added to the pools, and to the lists on other hosts that the playbooks skip. */
  readonly everywhere?: boolean;
}

/** Simulates the scale-up of a master and its etcd member. A Node or member with that name is removed first. */
export function addMaster(cluster: Cluster, host: texts.NamedHost, { id, everywhere }: ScaleUpOptions = {}): Machine {
  const machine = cluster.addMachine(host.name, host.address, id);
  cluster.members = cluster.members.filter(({ name }) => name !== host.name);
  cluster.deleteNode(host.name);
  const others = cluster.machines.filter((other) => isStarted(other, "apiserver.yaml"));
  const [masters, members] = [
    [...others, machine],
    [...memberHosts(cluster), machine],
  ];
  installMaster(cluster, machine, masters, members);
  installEtcd(cluster, machine, members);
  // flannel gets the same endpoints as on the other masters, which do not include the new member.
  installNode(cluster, machine, members.slice(0, -1));
  for (const other of others) {
    writeMasterConfig(cluster, other, members, masters.length);
    if (everywhere === true) cluster.write(other, masterPaths.masterEnv, texts.masterEnvFile(masters));
    cluster.restart(other, "apiserver.yaml");
  }
  if (everywhere === true) completeScaleUp(cluster, machine, members);
  return machine;
}

function completeScaleUp(cluster: Cluster, added: Machine, members: readonly texts.NamedHost[]): void {
  for (const machine of cluster.voters)
    cluster.write(machine, masterPaths.etcdConf, texts.etcdConfFile(machine, members));
  for (const machine of cluster.machines) {
    if (machine.services.flanneld?.enabled !== true || !cluster.findNode(machine.name)) continue;
    cluster.write(machine, masterPaths.flanneld, texts.flanneldFile(members));
    cluster.startService(machine, "flanneld");
  }
  addServerLines(cluster, added);
}

export function addServerLines(cluster: Cluster, added: texts.NamedHost): void {
  const line = texts.serverLine(added, 8443);
  editHaproxies(cluster, (text) => (text.includes(line) ? text : text.replace(/(?:.*:8443 check.*\n)+/, `$&${line}`)));
}

/** Installs an empty machine that has the required packages. It replaces any machine at that address. */
export function reinstall(cluster: Cluster, { name, address }: texts.NamedHost): Machine {
  const machine = cluster.addMachine(name, address);
  if (cluster.usesFlannel) machine.services.flanneld = { enabled: false, since: undefined };
  cluster.settle();
  return machine;
}

/** Gives a machine a new address everywhere, as an administrator would, and restarts what has read the old one. */
export function changeAddress(cluster: Cluster, machine: Machine, address: string): void {
  const pattern = new RegExp(`\\b${machine.address.replaceAll(".", "\\.")}\\b`, "g");
  const moved = (text: string): string => text.replace(pattern, address);
  machine.address = cluster.node(machine.name).address = address;
  cluster.members = JSON.parse(moved(JSON.stringify(cluster.members))) as Cluster["members"];
  for (const host of cluster.machines) {
    for (const [path, { text }] of Object.entries(host.files))
      if (moved(text) !== text) cluster.edit(host, path, moved);
    if (host.haproxy !== undefined) reloadHaproxy(host);
    if (isStarted(host, "apiserver.yaml")) cluster.restart(host, "apiserver.yaml");
    if (isActive(host, "flanneld")) cluster.startService(host, "flanneld");
  }
}

/** Booting starts the enabled units, so the kubelet registers its Node again. */
export function setPower(cluster: Cluster, machine: Machine, powered: boolean): void {
  const boots = powered && !machine.powered;
  machine.powered = powered;
  for (const unit of ["flanneld", "etcd", nodeUnit] as const)
    if (boots && machine.services[unit]?.enabled === true) cluster.startService(machine, unit);
  cluster.settle();
}

/** Simulates the manual restore of a snapshot on all members. It leaves no record, and gives etcd a new cluster ID. */
export function restoreByHand(cluster: Cluster, set: string): void {
  const folder = `/var/lib/etcd/member.before-rebuild-${cluster.tick()}`;
  for (const machine of cluster.voters) {
    const data = machine.etcdData;
    renameData(machine, folder);
    machine.etcdData = data && { ...data, created: cluster.now };
  }
  cluster.log = { ...snapshotOfSet(cluster, set).data.log, clusterId: cluster.newId().slice(0, 16) };
  cluster.settle();
}

/** Simulates a cloud provider that deletes a machine, after which its controller deletes the Node. */
export function terminate(cluster: Cluster, machine: Machine): void {
  cluster.machines = cluster.machines.filter((other) => other !== machine);
  cluster.deleteNode(machine.name);
}

/** Removes the member with etcdctl. Its etcd exits, and keeps restarting unless it is disabled. */
export function removeMemberOf(cluster: Cluster, machine: Machine): void {
  cluster.removeMember(machine.etcdData?.member ?? "");
}

/** Simulates a manual emergency removal, e.g. after a security breach. Pools and files still list the master. */
export function takeOutOfService(cluster: Cluster, machine: Machine): void {
  removeMemberOf(cluster, machine);
  for (const component of components)
    if (machine.manifests[component] !== undefined) cluster.setManifest(machine, component, "disabled");
  cluster.stopService(machine, nodeUnit);
  cluster.deleteNode(machine.name);
}
