/** The read-only queries (probes) with which a run collects facts. A session's `Driver` implements them. */
import type { CapacityFacts } from "../../cluster/api/capacity-facts.ts";
import type { PdbFacts } from "../../cluster/api/disruption-budgets.ts";
import type { EgressFacts } from "../../cluster/api/egress.ts";
import type { ClusterFacts } from "../../cluster/api/facts.ts";
import type { SdnFacts } from "../../cluster/api/sdn.ts";
import type { StorageFacts } from "../../cluster/api/storage.ts";
import type { ArchivedCa } from "../../cluster/archive/archived-ca.ts";
import type { SavedHostFacts } from "../../cluster/archive/collect.ts";
import type { MasterConfiguration } from "../../cluster/archive/configured-content.ts";
import type { CredentialFacts } from "../../cluster/credentials/facts.ts";
import type { Credential } from "../../cluster/credentials/table.ts";
import type { EtcdFolders } from "../../cluster/etcd/folders.ts";
import type { MemberAddress, MemberSurvey } from "../../cluster/etcd/member-survey.ts";
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import type { BalancerProbeOptions } from "../../cluster/haproxy/probe.ts";
import type { CertificateList, PendingRequests } from "../../cluster/host/certificates.ts";
import type { FitnessFacts, FitnessQuery } from "../../cluster/host/fitness.ts";
import type { HostsFileFacts } from "../../cluster/host/hosts-file.ts";
import type { FileCopy } from "../../cluster/host/kept-copies.ts";
import type { OnUnknown } from "../../cluster/host/sections.ts";
import type { AnsibleCheck, AnsibleVerdict } from "../../cluster/inventory/ansible-check.ts";
import type { InventoryFacts } from "../../cluster/inventory/facts.ts";
import type { ClusterLeftovers } from "../../cluster/leftovers/cluster.ts";
import type { HostLeftovers, NodeWithLeftovers, SearchTarget } from "../../cluster/leftovers/host-files.ts";
import type { MasterFacts, NodeFacts } from "../../cluster/master/facts.ts";
import type { ComparisonQuery, ProfileFacts } from "../../cluster/master/profile.ts";
import type {
  ArchivedCredentials,
  CopyTexts,
  NewMachineFacts,
  SiblingModel,
} from "../../cluster/master/return-facts.ts";
import type { NeighbourFacts, NeighbourQuery } from "../../cluster/new-master/network.ts";
import type { MemberDisk, OtherCopies } from "../../cluster/recovery/survey-scripts.ts";
import type { ArchiveState, LocalBackup } from "../../formats/archive-entries.ts";
import type { BackupKind } from "../../formats/backup-names.ts";
import type { Unknown, Unreachable } from "../../formats/facts.ts";
import type { InventoryTexts } from "../../formats/inventory/texts.ts";
import type { MachineIdentity } from "../../formats/machines.ts";
import type { Settings } from "../../formats/settings.ts";
import type { SnapshotSets, VerifiedSnapshotSet } from "../../formats/snapshot-sets.ts";
import type { RemoteHost, ScriptRunner } from "../../remote/host/host.ts";
import type { KnownHosts, ReturningMaster } from "../model/change-hosts.ts";
import type { LocalFacts } from "../model/world.ts";

export interface BackupFolder {
  readonly settings: Settings;
  /** The local backup folder. It may also have the sets of other clusters. */
  readonly archive: string;
  /** The set that the user has named. Its files come before newer ones, and need no signature. */
  readonly namedSet?: string | undefined;
}

export interface ProbeContext extends BackupFolder {
  host(name: string, address: string): RemoteHost;
  encryption(): Promise<unknown>;
  once<T>(name: string, work: () => Promise<T>): Promise<T>;
}

export interface BackupStatus {
  /** The time of each master's newest complete backup on this machine, in milliseconds since the epoch. */
  readonly lastBackups: Readonly<Record<string, number>>;
  readonly problems: readonly string[];
  /** Describes each CA key and encryption key that only older backups have. */
  readonly lostKeys?: readonly string[];
  /** The results of the last drills, as they are stored. Undefined if the backups cannot be drilled. */
  readonly drills?: object;
}

/** A probe changes nothing. It reports an unreachable host instead of throwing. */
export interface HostProbes {
  /** Probes a master, an etcd host, or a node that is being retired. */
  master(host: RemoteHost, backupDirectory: string, onUnknown?: OnUnknown): Promise<MasterFacts | Unreachable>;
  node(host: RemoteHost): Promise<NodeFacts | Unreachable>;
  searchNode(host: RemoteHost, targets: readonly SearchTarget[]): Promise<NodeWithLeftovers | Unreachable>;
  /** @param api the API's `host:port`, if an endpoint other than the configured or default one is being tried */
  balancer(host: RemoteHost, probe: BalancerProbeOptions, api?: string): Promise<BalancerFacts | Unreachable>;
  /** Reads the newest saved copy of each file. A run saves a copy of a file before it edits the file. */
  savedBalancerFiles(host: RemoteHost, paths: readonly string[]): Promise<FileCopy[] | Unknown>;
  /** Reads the saved copies of these files that match `pattern`. A run saves a copy before it edits a file. */
  savedCopies(host: RemoteHost, paths: readonly string[], pattern: string): Promise<CopyTexts | Unknown>;
  /** Finds the files on `host` that still refer to the hosts being retired. */
  hostLeftovers(host: RemoteHost, targets: readonly SearchTarget[]): Promise<HostLeftovers | Unreachable>;
  fitness(host: ScriptRunner, query: FitnessQuery): Promise<FitnessFacts | Unknown>;
  machine(host: RemoteHost): Promise<MachineIdentity | Unreachable>;
  /** @throws RemoteError */
  savedHost(host: RemoteHost): Promise<SavedHostFacts>;
  memberDisk(host: RemoteHost, folders: EtcdFolders): Promise<MemberDisk | Unknown>;
  otherCopies(host: RemoteHost, folders: EtcdFolders, backups: string, known: string[]): Promise<OtherCopies | Unknown>;
  /** Finds the `host:port`s from which `host` gets an answer. */
  openPorts(host: RemoteHost, endpoints: readonly string[]): Promise<{ open: string[] } | Unknown>;
  credentials(host: RemoteHost, credentialTable: readonly Credential[]): Promise<CredentialFacts | Unreachable>;
  /** Lists the logs at these paths, and their rotated copies, that are on the host's own disks. */
  auditLogs(host: RemoteHost, paths: readonly string[]): Promise<readonly string[] | Unreachable>;
  hostsFile(host: RemoteHost): Promise<HostsFileFacts | Unreachable>;
  /** Finds the credential files that a retired master no longer has, and the backup archive that contains them. */
  missingCredentials(
    context: ProbeContext,
    name: string,
    master: ReturningMaster & { readonly facts?: MasterConfiguration | undefined },
  ): Promise<ArchivedCredentials | Unknown | undefined>;
  /** Finds the backup to restore on a reinstalled master, and computes what `facts` will be after that restore. */
  newMachine(
    context: ProbeContext,
    host: RemoteHost,
    facts: MasterFacts,
    peers: readonly RemoteHost[],
    model?: SiblingModel,
  ): Promise<NewMachineFacts>;
  neighbour(host: RemoteHost, query: NeighbourQuery): Promise<NeighbourFacts | Unreachable>;
  /** Collects a master's profile: the properties that are compared between masters to find differences. */
  profile(context: ProbeContext, host: RemoteHost, query: ComparisonQuery): Promise<ProfileFacts | Unknown>;
  hostCertificates(host: RemoteHost, extraPaths: readonly string[]): Promise<CertificateList | Unknown>;
}

export interface ClusterProbes {
  /** Queries the cluster through `host`. @param nodes the hosts whose pods are listed; `known` has their Node names */
  cluster(host: RemoteHost, nodes: readonly string[], known: KnownHosts): Promise<ClusterFacts | Unreachable>;
  /** Finds out within seconds whether the API can read from etcd. */
  apiRead(host: RemoteHost): Promise<object | Unknown>;
  budgets(host: RemoteHost, nodes: readonly string[], known: KnownHosts, addJobs: boolean): Promise<PdbFacts | Unknown>;
  /** Lists the volumes. @param capacity facts that already include the volumes, which saves a query */
  storage(host: RemoteHost, capacity: CapacityFacts | undefined): Promise<StorageFacts | Unknown>;
  egress(host: RemoteHost): Promise<EgressFacts | Unknown>;
  sdn(host: RemoteHost): Promise<SdnFacts | Unknown>;
  secretCertificates(host: RemoteHost): Promise<CertificateList | Unknown>;
  pendingRequests(host: RemoteHost): Promise<PendingRequests | Unknown>;
  /** @param nodes the hosts whose Nodes leave */
  capacity(host: RemoteHost, nodes: readonly string[], known: KnownHosts): Promise<CapacityFacts | Unknown>;
  members(host: RemoteHost, members: Readonly<Record<string, MemberAddress>>): Promise<MemberSurvey | Unknown>;
  /** Finds the cluster objects that still refer to the hosts being retired. */
  clusterLeftovers(host: RemoteHost, targets: readonly SearchTarget[]): Promise<ClusterLeftovers | Unreachable>;
}

export interface InventoryProbes {
  /** Reads the inventory and searches its vars files for `pattern`. Reuses `previousTexts` for unchanged files. */
  inventory(
    machine: ScriptRunner,
    path: string,
    pattern: string,
    previousTexts?: InventoryTexts,
  ): Promise<InventoryFacts | Unreachable>;
  /** Adds the inventory's saved copies to `facts`. A run saves a copy before it edits the inventory. */
  inventoryCopies(machine: ScriptRunner, facts: InventoryFacts): Promise<InventoryFacts>;
  git(facts: InventoryFacts): Promise<InventoryFacts>;
  /** Checks a planned inventory edit with `ansible-inventory`. @throws RemoteError if the machine is unreachable */
  ansible(machine: ScriptRunner, check: AnsibleCheck): Promise<AnsibleVerdict>;
}

/** Facts about the machine that runs pulumi, and about the backups on it. */
export interface LocalProbes {
  local(context: ProbeContext): Promise<LocalFacts>;
  /** Downloads a host's last archives, if they are only off-site. Returns what went wrong. */
  fetchArchives(context: ProbeContext, host: string): Promise<string[]>;
  /** Finds the host's intact backup archives that contain a CA, newest first. */
  archivedCas(folder: BackupFolder, host: string): Promise<ArchivedCa[]>;
  /** Finds the CAs in one archive of the host. */
  caArchive(archive: string, host: string): Promise<ArchivedCa | undefined>;
  /** Returns the kinds of which the host has an intact backup. With `machine`, another machine's do not count. */
  verifiedBackups(folder: BackupFolder, host: string, machine: MachineIdentity | undefined): Promise<BackupKind[]>;
  /** Checks for an intact etcd snapshot of this cluster. The times are in milliseconds since the epoch. */
  hasSnapshotBetween(folder: BackupFolder, from: number, to: number): Promise<boolean>;
  /** Reads the log of earlier runs in `folder`, to find out whether the last `up` finished. */
  wasLastRunInterrupted(folder: string): Promise<boolean>;
  /** Checks the newest backups, as `backup check --quick` does. */
  backupStatus(context: ProbeContext, masters: readonly string[]): Promise<BackupStatus>;
  /** Lists the sets that have an etcd snapshot, newest first. @param caHashes those of the hosts' etcd CA */
  snapshotSets(context: ProbeContext, caHashes: readonly string[]): Promise<SnapshotSets>;
  /** @throws Refusal if the set cannot be restored */
  verifySnapshotSet(context: ProbeContext, name: string): Promise<VerifiedSnapshotSet>;
  archiveState(file: LocalBackup): Promise<ArchiveState>;
  /** Returns this backup if its file is intact, and otherwise a later backup of the same host if there is one. */
  intactOrLaterBackup(settings: Settings, record: LocalBackup, kind: "master" | "etcd-config"): Promise<LocalBackup>;
  intactOrLaterSnapshot(settings: Settings, record: StoredSnapshot): Promise<StoredSnapshot>;
}

export interface StoredSnapshot extends LocalBackup {
  readonly v2: LocalBackup | null;
}

export type Probes = HostProbes & ClusterProbes & InventoryProbes & LocalProbes;

export interface Clock {
  /** Returns the current time in milliseconds since the epoch. */
  now(): number;
  sleep(seconds: number): Promise<void>;
}
