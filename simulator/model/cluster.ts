/** The state of a simulated cluster, and what is derived from it: quorum, readiness, and the running processes. */
import { createHash } from "node:crypto";
import type { BackupCopy } from "../../providers/backup/retention.ts";
import type { CapacityPod, ServiceSelector } from "../../providers/cluster/api/capacity-facts.ts";
import type { Pdb } from "../../providers/cluster/api/disruption-budgets.ts";
import type { EgressProject } from "../../providers/cluster/api/egress.ts";
import type { ServerAddresses } from "../../providers/cluster/api/storage.ts";
import type { PersistentVolume } from "../../providers/cluster/api/volumes.ts";
import type { PendingRequest } from "../../providers/cluster/host/certificates.ts";
import type { EtcdList } from "../../providers/cluster/leftovers/cluster.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import type { ListedMember } from "../../providers/formats/etcd/etcdctl-output.ts";
import type { MachineIdentity } from "../../providers/formats/machines.ts";
import type { SetHistory } from "../../providers/formats/recovery-record.ts";
import type { StepBeginEntry } from "../../providers/remote/record/entries.ts";
import type { AffectedHosts } from "../../providers/remote/record/run-record.ts";
import {
  type Component,
  type DataLog,
  type EtcdData,
  type KeptCopy,
  type Machine,
  type MachineFiles,
  type Unit,
  componentPorts,
  components,
  encryptionKeysOn,
  forgetCrashes,
  hasWorkingKubelet,
  isActive,
  isStarted,
  noFiles,
  nodeUnit,
  peerUrlOf,
  textOf,
} from "./machine.ts";
import { parseGroups } from "./parsed.ts";
import { emptyInventory, etcdEndpointsIn } from "./texts.ts";
import { type Node, canMove, schedulePods } from "./workloads.ts";

export interface Archive extends BackupCopy {
  readonly takenAt: string;
  readonly machine: MachineIdentity;
  readonly content: MachineFiles;
  /** What an etcd snapshot holds. */
  readonly etcd?: { readonly nodes: readonly Node[]; readonly keys: readonly string[] };
  /** The data in a snapshot or an `etcd-data` archive, and the recoveries that its manifest names. */
  readonly data?: { readonly log: DataLog } & SetHistory;
}

export interface InventoryState {
  text: string;
  /** The backup copies made by earlier edits, newest first. */
  keptCopies: KeptCopy[];
  /** The committed text, if the inventory is in git. */
  committed?: string;
}

export interface JournalEntry {
  readonly subject: AffectedHosts;
  readonly steps: Pick<StepBeginEntry, "resource" | "does" | "host">[];
  /** Set if a resource failed or was killed. */
  hasFailed?: true;
}

export const masterRoleLabel = "node-role.kubernetes.io/master=true";
const maxBackOffSeconds = 300;
export const etcdClusterId = "cdf818194e3a8c32";

const firstLog: DataLog = { clusterId: etcdClusterId, revision: 9000, writes: [] };

export function logOf({ log, cluster, lag = 0 }: EtcdData): DataLog {
  const { revision, ...rest } = log ?? { ...firstLog, clusterId: cluster };
  return { ...rest, revision: revision - lag };
}

export class Cluster {
  /** The simulated time in seconds since the epoch. Only steps, waits and scenarios advance it. */
  now = Date.UTC(2026, 0, 5, 20) / 1000;
  /** There is at most one machine for each address. */
  machines: Machine[] = [];
  members: ListedMember[] = [];
  /** What the members with a quorum hold. Undefined until the first write or recovery. */
  log: DataLog | undefined;
  /** The clusters that recoveries have left behind. Their members can still form a quorum. */
  formerClusters: Record<string, { readonly members: readonly ListedMember[]; log: DataLog }> = {};
  /** The ids of the members that have raised NOSPACE. An alarm outlives its member, and blocks all writes. */
  alarms: string[] = [];
  /** The id of etcd's leader. */
  leader = "";
  /** The master that last renewed the controllers' leases. */
  leaseHolder = "";
  nodes: Node[] = [];
  pods: CapacityPod[] = [];
  budgets: Pdb[] = [];
  volumes: PersistentVolume[] = [];
  /** The addresses of GlusterFS servers, by the `namespace/name` of their Endpoints. */
  glusterEndpoints: ServerAddresses["endpoints"] = new Map();
  /** The addresses of DNS names that are not the name of a machine. */
  aliases: ServerAddresses["resolved"] = new Map();
  services: ServiceSelector[] = [];
  /** The projects that have egress IPs. */
  projects: EgressProject[] = [];
  /** The etcd URLs of the service catalog and of Calico. */
  etcdLists: EtcdList[] = [];
  /** The certificate signing requests that have not been approved. */
  pendingRequests: PendingRequest[] = [];
  inventory: InventoryState = { text: emptyInventory, keptCopies: [] };
  /** The backups on the machine that runs pulumi, the newest first. */
  archives: Archive[] = [];
  /** The runs that changed something, keyed by run id, oldest first. */
  journal: Record<string, JournalEntry> = {};
  /** The id of the recovery for each time that a snapshot was restored. */
  restores: string[] = [];
  /** The size of each member's data. */
  etcdBytes = 2 ** 25;
  /** Set if no etcd can run on the machine that runs pulumi. */
  whyNoTestRestore: string | undefined;
  usesFlannel = true;
  usesSdn = false;
  /** The machine id of the VM template, if every machine is a clone of one. Such machines have a system UUID. */
  templateId: string | undefined;
  /** Every host name that was ever in use. */
  usedNames: string[] = [];
  /** The names that a lost or replaced state may have forgotten. Any master can be adopted under such a name. */
  forgottenNames: string[] = [];
  /** A counter that makes ids unique. */
  serial = 0;

  /** @param data the fields of a cluster, without its methods */
  static from(data: Cluster): Cluster {
    return Object.assign(new Cluster(), data);
  }

  copy(): Cluster {
    // archives and finished runs never change, and they are most of the data
    const shared = { archives: this.archives, journal: { ...this.journal } };
    return Object.assign(new Cluster(), structuredClone({ ...(this as object), archives: [], journal: {} }), shared);
  }

  tick(seconds = 1): number {
    return (this.now += seconds);
  }

  /** Returns a new unique id of 32 hex digits. */
  newId(): string {
    this.serial += 1;
    return `a${createHash("md5").update(String(this.serial)).digest("hex").slice(1)}`;
  }

  /** Adds a machine with only an operating system. It replaces any machine at that address. */
  addMachine(name: string, address: string, id = this.templateId ?? this.newId()): Machine {
    this.serial += 1;
    const machine: Machine = {
      ...noFiles(),
      installation: this.serial,
      name,
      address,
      id,
      ...(this.templateId !== undefined && { uuid: this.newId().replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-") }),
      powered: true,
      ssh: true,
      keptCopies: [],
      services: {},
      running: {},
      apiEndpoints: [],
      etcdData: undefined,
      otherPorts: [],
    };
    this.machines = [...this.machines.filter((other) => other.address !== address), machine];
    if (!this.usedNames.includes(name)) this.usedNames.push(name);
    return machine;
  }

  machineAt(address: string): Machine | undefined {
    return this.machines.find((machine) => machine.address === address);
  }

  /** Returns the newest machine with that name. */
  findMachine(name: string): Machine | undefined {
    return this.machines.findLast((machine) => machine.name === name);
  }

  machine(name: string): Machine {
    return this.findMachine(name) ?? missing(`machine ${name}`);
  }

  findNode(name: string): Node | undefined {
    return this.nodes.find((node) => node.name === name);
  }

  node(name: string): Node {
    return this.findNode(name) ?? missing(`Node ${name}`);
  }

  get balancers(): Machine[] {
    return this.machines.filter((machine) => machine.haproxy !== undefined);
  }

  inventoryGroup(name: string): readonly string[] {
    return parseGroups(this.inventory.text)[name] ?? [];
  }

  /** Returns the etcd member whose data is on the machine, if it is still in the member list. */
  memberOn({ etcdData }: Machine): ListedMember | undefined {
    return etcdData?.cluster === etcdClusterId ? this.members.find(({ id }) => id === etcdData.member) : undefined;
  }

  /** The machines that run a healthy member of the etcd cluster. */
  get voters(): Machine[] {
    return this.machines.filter(
      (machine) => isStarted(machine, "etcd.yaml") && machine.etcdFault === undefined && this.memberOn(machine),
    );
  }

  get hasQuorum(): boolean {
    return this.voters.length > this.members.length / 2;
  }

  /** Returns the running members of a former cluster, if they have a quorum. */
  formerQuorum(name: string): Machine[] {
    const { members = [] } = this.formerClusters[name] ?? {};
    const running = this.machines.filter(
      (machine) =>
        isStarted(machine, "etcd.yaml") &&
        machine.etcdFault === undefined &&
        machine.etcdData?.cluster === name &&
        members.some(({ id }) => id === machine.etcdData?.member),
    );
    return running.length > members.length / 2 ? running : [];
  }

  /** Lets a client write to every cluster that has a quorum. */
  acceptWrites(): void {
    const extend = (log: DataLog): DataLog => {
      this.serial += 1;
      return { ...log, revision: log.revision + 100, writes: [...log.writes, this.serial] };
    };
    if (this.servingMasters.length > 0) this.log = extend(this.log ?? firstLog);
    for (const [name, former] of Object.entries(this.formerClusters)) {
      if (this.formerQuorum(name).length > 0) former.log = extend(former.log);
    }
    this.settle();
  }

  /** The masters whose API is ready, meaning that it runs and can reach an etcd member that has quorum. */
  get servingMasters(): Machine[] {
    const reachable = this.hasQuorum ? this.voters.flatMap(({ name, address }) => [name, address]) : [];
    return this.machines.filter(
      (machine) =>
        isStarted(machine, "apiserver.yaml") &&
        machine.sickness !== "partitioned" &&
        machine.apiEndpoints.some((host) => reachable.includes(host)),
    );
  }

  serves(machine: Machine | undefined): boolean {
    return machine !== undefined && this.servingMasters.includes(machine);
  }

  listens(machine: Machine | undefined, port: number): boolean {
    if (machine?.powered !== true) return false;
    return (
      machine.otherPorts.includes(port) ||
      components.some((component) => componentPorts[component] === port && isStarted(machine, component)) ||
      this.pods.some(({ node, hostPorts }) => node === machine.name && hostPorts.includes(`${port}/TCP`))
    );
  }

  isReady(node: Node): boolean {
    const machine = this.machineAt(node.address);
    return (
      node.ready ??
      (machine?.id === node.machine &&
        machine.uuid === node.uuid &&
        machine.name === node.name &&
        hasWorkingKubelet(machine))
    );
  }

  write(machine: Machine, path: string, text: string): void {
    machine.files[path] = { text, modified: this.tick() };
  }

  edit(machine: Machine, path: string, change: (text: string) => string): void {
    this.write(machine, path, change(textOf(machine, path)));
  }

  /** Enables and starts a unit, or restarts it. */
  startService(machine: Machine, unit: Unit, enables = true): void {
    machine.services[unit] = { enabled: enables || machine.services[unit]?.enabled === true, since: this.tick() };
    if (unit === nodeUnit) {
      machine.failingSince = undefined;
      this.#registerNode(machine);
    }
    this.settle();
  }

  /** Containers outlive their kubelet, so static pods keep running. */
  stopService(machine: Machine, unit: Unit): void {
    machine.services[unit] = { enabled: false, since: undefined };
    this.settle();
  }

  /** Moves a manifest into or out of the static pod folder. */
  setManifest(machine: Machine, component: Component, state: "enabled" | "disabled"): void {
    if (machine.manifests[component] === undefined) throw new Error(`${machine.name} has no ${component}`);
    machine.manifests[component] = state;
    this.settle();
  }

  restart(machine: Machine, component: Component): void {
    if (component in machine.manifests && !hasWorkingKubelet(machine))
      throw new Error(`${machine.name}: the pod of ${component} does not restart`);
    machine.running[component] = undefined;
    this.settle();
  }

  /** Simulates `etcdctl member add`. The member counts for quorum immediately, and has no name until it starts. */
  addMember(peerURLs: readonly string[]): void {
    const id = this.newId().slice(0, 16);
    this.members.push({ id, name: "", peerURLs: [...peerURLs], clientURLs: [], started: false, learner: false });
    this.settle();
  }

  removeMember(id: string): void {
    this.members = this.members.filter((member) => member.id !== id);
    this.settle();
  }

  /** The Node's pods are rescheduled. A running kubelet does not register again until it is restarted. */
  deleteNode(name: string): void {
    this.nodes = this.nodes.filter((node) => node.name !== name);
    this.pods = this.pods.flatMap((pod) => (pod.node !== name ? [pod] : canMove(pod) ? [{ ...pod, node: "" }] : []));
    this.settle();
  }

  /** Lets kubelets, systemd, etcd's election and the scheduler react to the current state. */
  settle(): void {
    for (const machine of this.machines) for (const component of components) this.#startOrStop(machine, component);
    const { voters, hasQuorum } = this;
    for (const { etcdData } of hasQuorum ? voters : []) if (etcdData && this.log) etcdData.log = this.log;
    for (const [name, { log }] of Object.entries(this.formerClusters))
      for (const { etcdData } of this.formerQuorum(name)) if (etcdData) etcdData.log = log;
    for (const machine of this.machines) this.#noteFailingPods(machine, hasQuorum);
    if (!voters.some(({ etcdData }) => etcdData?.member === this.leader))
      this.leader = voters[0]?.etcdData?.member ?? "";
    const candidates = hasQuorum ? this.machines.filter((machine) => isStarted(machine, "controller.yaml")) : [];
    if (!candidates.some(({ name }) => name === this.leaseHolder))
      this.leaseHolder = candidates[0]?.name ?? this.leaseHolder;
    if (candidates.length > 0) schedulePods(this);
  }

  /** Without a quorum, etcd fails its liveness probe, and the API server and the controllers exit. */
  #noteFailingPods(machine: Machine, hasQuorum: boolean): void {
    if (!machine.powered) machine.failingSince = undefined;
    for (const component of hasWorkingKubelet(machine) ? components : []) {
      if (machine.manifests[component] !== "enabled") continue;
      if (hasQuorum && isStarted(machine, component)) forgetCrashes(machine, component);
      else (machine.failingSince ??= {})[component] ??= this.now;
    }
  }

  /** A kubelet takes over an existing Node with the same name, or else creates one. */
  #registerNode({ name, address, id, uuid, manifests }: Machine): void {
    const existing = this.findNode(name);
    const role = manifests["apiserver.yaml"] === undefined ? `role=${name.replace(/-\d+.*/, "")}` : masterRoleLabel;
    const marks = { labels: [role], taints: [] };
    if (existing) Object.assign(existing, { address, machine: id, uuid });
    else this.nodes.push({ name, address, machine: id, uuid, created: this.now, unschedulable: false, marks });
  }

  #startOrStop(machine: Machine, component: Component): void {
    const isApi = component === "apiserver.yaml";
    const hasManifest = machine.manifests[component] === "enabled" || (isApi && machine.sickness === "stray-manifest");
    // Without a kubelet, a pod neither starts nor stops.
    const isPod = hasWorkingKubelet(machine)
      ? hasManifest
      : machine.powered && component in machine.manifests && isStarted(machine, component);
    const isService = component === "etcd.yaml" && isActive(machine, "etcd");
    const isWanted = isService || (isPod && !(isApi && machine.sickness === "api-down"));
    const config = textOf(machine, masterPaths.masterConfig);
    const canRun = (): boolean =>
      component === "etcd.yaml" ? this.#canRunEtcd(machine) : config !== "" || isStarted(machine, component);
    if (!isWanted || !canRun()) machine.running[component] = undefined;
    else if (!isStarted(machine, component)) {
      // The back-off doubles with each crash, so it is about as long as the pod has been failing.
      const backOff = Math.min(maxBackOffSeconds, this.now - (machine.failingSince?.[component] ?? this.now));
      machine.running[component] = this.tick(1 + backOff);
      if (component === "apiserver.yaml") {
        machine.apiEndpoints = etcdEndpointsIn(config);
        machine.loadedKeys = encryptionKeysOn(machine);
      }
    }
  }

  /** etcd exits if its member was removed. Without data, it starts only if a new member was added for this machine. */
  #canRunEtcd(machine: Machine): boolean {
    if (machine.etcdFault === "crashes") return false;
    if (machine.etcdData?.built) this.#beginNewCluster(machine, machine.etcdData);
    if (machine.etcdData !== undefined)
      return machine.etcdData.cluster !== etcdClusterId || this.memberOn(machine) !== undefined;
    const member = this.members.find(({ peerURLs }) => peerURLs.includes(peerUrlOf(machine)));
    const conf = textOf(machine, masterPaths.etcdConf);
    const listed = /^ETCD_INITIAL_CLUSTER=(.*)$/m.exec(conf)?.[1]?.split(",") ?? [];
    const urls = listed.map((entry) => entry.replace(/.*=/, ""));
    const expected = this.members.flatMap(({ peerURLs }) => peerURLs);
    const joins = /^ETCD_INITIAL_CLUSTER_STATE=existing$/m.test(conf) && urls.sort().join() === expected.sort().join();
    // It fetches the cluster from the first peer URL that answers.
    const findsPeer = this.voters.some((voter) => this.memberOn(voter)?.peerURLs.includes(peerUrlOf(voter)));
    if (member === undefined || member.started || !joins || !findsPeer) return false;
    this.bootstrap(machine, member.id);
    return true;
  }

  #leaveCluster(): void {
    const former = this.newId().slice(0, 16);
    this.formerClusters[former] = { members: this.members, log: this.log ?? firstLog };
    for (const machine of this.machines)
      if (machine.etcdData?.cluster === etcdClusterId)
        machine.etcdData = { ...machine.etcdData, cluster: former, log: machine.etcdData.log ?? firstLog };
  }

  /** Makes the machine's cluster the current one again, if it is a former one. */
  returnToClusterOf({ etcdData }: Machine): void {
    const [name, former] = [etcdData?.cluster, this.formerClusters[etcdData?.cluster ?? ""]];
    if (former === undefined) return;
    this.#leaveCluster();
    [this.members, this.log] = [[...former.members], former.log];
    for (const machine of this.machines)
      if (machine.etcdData && machine.etcdData.cluster === name)
        machine.etcdData = { ...machine.etcdData, cluster: etcdClusterId };
    this.settle();
  }

  /** The first start of a recovery's data makes all other data that of a former cluster. */
  #beginNewCluster(first: Machine, { member: id, built, created = 0 }: EtcdData): void {
    this.#leaveCluster();
    const peerURLs = built?.peerURLs ?? [peerUrlOf(first)];
    this.members = [{ id, name: "", peerURLs, clientURLs: [], started: false, learner: false }];
    [this.alarms, this.log] = [[], built?.log];
    this.bootstrap(first, id);
    first.etcdData &&= { ...first.etcdData, created };
    const nodes = this.archives.find(({ set, etcd }) => etcd && set === built?.set)?.etcd?.nodes;
    if (built === undefined || nodes === undefined) return;
    this.nodes = structuredClone([...nodes]);
    this.restores.push(built.recovery);
  }

  /** Starts the member for the first time, on this machine. */
  bootstrap(machine: Machine, id: string): void {
    const started = { name: machine.name, clientURLs: [`https://${machine.address}:2379`], started: true };
    this.members = this.members.map((member) => (member.id === id ? { ...member, ...started } : member));
    machine.etcdData = { member: id, cluster: etcdClusterId, hash: "1", created: this.tick() };
    if (this.log) machine.etcdData.log = this.log;
  }
}

function missing(what: string): never {
  throw new Error(`the simulated cluster has no ${what}`);
}
