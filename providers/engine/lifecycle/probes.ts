/** The interface through which a run collects every fact. A session's `Driver` implements it. */
import type { CapacityFacts } from "../../cluster/api/capacity-facts.ts";
import type { PdbFacts } from "../../cluster/api/disruption-budgets.ts";
import type { EgressFacts } from "../../cluster/api/egress.ts";
import type { ClusterFacts } from "../../cluster/api/facts.ts";
import type { SdnFacts } from "../../cluster/api/sdn.ts";
import type { StorageFacts } from "../../cluster/api/storage.ts";
import type { ArchivedCa } from "../../cluster/archive/archived-ca.ts";
import type { CredentialFacts } from "../../cluster/credentials/facts.ts";
import type { Credential } from "../../cluster/credentials/table.ts";
import type { MemberAddress, MemberSurvey } from "../../cluster/etcd/member-survey.ts";
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import type { BalancerProbeOptions } from "../../cluster/haproxy/probe.ts";
import type { CertificateList, PendingRequests } from "../../cluster/host/certificates.ts";
import type { MachineProbeResult } from "../../cluster/host/collect.ts";
import type { HostsFileFacts } from "../../cluster/host/hosts-file.ts";
import type { FileCopy } from "../../cluster/host/kept-copies.ts";
import type { AnsibleCheck, AnsibleVerdict } from "../../cluster/inventory/ansible-check.ts";
import type { InventoryFacts } from "../../cluster/inventory/facts.ts";
import type { ClusterLeftovers } from "../../cluster/leftovers/cluster.ts";
import type { HostLeftovers, SearchTarget, NodeWithLeftovers } from "../../cluster/leftovers/host-files.ts";
import type { MasterFacts, NodeFacts } from "../../cluster/master/facts.ts";
import type { ProfileFacts, ComparisonQuery } from "../../cluster/master/profile.ts";
import type { ArchivedCredentials, CopyTexts, NewMachineFacts } from "../../cluster/master/return-facts.ts";
import type { ArchiveState, LocalBackup } from "../../formats/archive-entries.ts";
import type { Unknown, Unreachable } from "../../formats/facts.ts";
import type { InventoryTexts } from "../../formats/inventory/texts.ts";
import type { Settings } from "../../formats/settings.ts";
import type { RemoteHost, ScriptRunner } from "../../remote/host/host.ts";
import type { KnownHosts, ReturningMaster } from "../model/change-hosts.ts";
import type { LocalFacts } from "../model/world.ts";

export interface ProbeContext {
  readonly settings: Settings;
  /** The local backup folder. */
  readonly archive: string;
  host(name: string, address: string): RemoteHost;
  encryption(): Promise<unknown>;
  once<T>(name: string, work: () => Promise<T>): Promise<T>;
}

/** A probe changes nothing. It reports an unreachable host instead of throwing. */
export interface HostProbes {
  /** Probes a master, an etcd host, or a node that is being retired. */
  master(host: RemoteHost, backupDirectory: string): Promise<MasterFacts | Unreachable>;
  node(host: RemoteHost): Promise<NodeFacts | Unreachable>;
  /** Collects a node's facts and searches its files for the retiring hosts, in one SSH command. */
  searchedNode(host: RemoteHost, retiring: readonly SearchTarget[]): Promise<NodeWithLeftovers | Unreachable>;
  /** @param api the API's `host:port`, if an endpoint other than the configured or default one is being tried */
  balancer(host: RemoteHost, probe: BalancerProbeOptions, api?: string): Promise<BalancerFacts | Unreachable>;
  /** Reads the newest copy of each of these files that an earlier run saved before editing it. */
  savedBalancerFiles(host: RemoteHost, paths: readonly string[]): Promise<FileCopy[]>;
  /** Reads the copies of these files that earlier runs saved before editing them, if they match `pattern`. */
  savedCopies(host: RemoteHost, paths: readonly string[], pattern: string): Promise<CopyTexts | Unknown>;
  /** Finds the files that still refer to the hosts being retired. */
  hostLeftovers(host: RemoteHost, retiring: readonly SearchTarget[]): Promise<HostLeftovers | Unreachable>;
  machine(host: RemoteHost): Promise<MachineProbeResult>;
  credentials(host: RemoteHost, credentialTable: readonly Credential[]): Promise<CredentialFacts | Unreachable>;
  hostsFile(host: RemoteHost): Promise<HostsFileFacts | Unreachable>;
  /** Finds the credentials that a retired master lacks, and the archive that has them. */
  missingCredentials(
    context: ProbeContext,
    name: string,
    master: ReturningMaster,
  ): Promise<ArchivedCredentials | Unknown | undefined>;
  /** Finds the backup for a freshly installed machine, and computes the machine's facts after the restore. */
  newMachine(
    context: ProbeContext,
    host: RemoteHost,
    facts: MasterFacts,
    peers: readonly RemoteHost[],
  ): Promise<NewMachineFacts>;
  /** Collects the properties by which a master is compared with the other masters. */
  profile(context: ProbeContext, host: RemoteHost, query: ComparisonQuery): Promise<ProfileFacts | Unknown>;
  hostCertificates(host: RemoteHost, extraPaths: readonly string[]): Promise<CertificateList | Unknown>;
}

export interface ClusterProbes {
  /** @param nodes the hosts whose pods are listed; `known` has the names of their Nodes */
  cluster(host: RemoteHost, nodes: readonly string[], known: KnownHosts): Promise<ClusterFacts | Unreachable>;
  budgets(host: RemoteHost, nodes: readonly string[], known: KnownHosts, addJobs: boolean): Promise<PdbFacts | Unknown>;
  /** @param capacity the facts that already list the volumes; if undefined, a separate query lists them */
  storage(host: RemoteHost, capacity: CapacityFacts | undefined): Promise<StorageFacts | Unknown>;
  egress(host: RemoteHost): Promise<EgressFacts | Unknown>;
  sdn(host: RemoteHost): Promise<SdnFacts | Unknown>;
  secretCertificates(host: RemoteHost): Promise<CertificateList | Unknown>;
  pendingRequests(host: RemoteHost): Promise<PendingRequests | Unknown>;
  capacity(host: RemoteHost): Promise<CapacityFacts | Unknown>;
  members(host: RemoteHost, members: Readonly<Record<string, MemberAddress>>): Promise<MemberSurvey | Unknown>;
  /** Finds the cluster objects that still refer to the hosts being retired. */
  clusterLeftovers(host: RemoteHost, retiring: readonly SearchTarget[]): Promise<ClusterLeftovers | Unreachable>;
}

export interface InventoryProbes {
  /** Reads the inventory, and searches the vars files for `pattern`. Files unchanged from `earlier` are not parsed. */
  inventory(
    machine: ScriptRunner,
    path: string,
    pattern: string,
    earlier?: InventoryTexts,
  ): Promise<InventoryFacts | Unreachable>;
  /** Adds to `facts` the copies of the inventory that earlier runs saved before editing it. */
  inventoryCopies(machine: ScriptRunner, facts: InventoryFacts): Promise<InventoryFacts>;
  git(facts: InventoryFacts): Promise<InventoryFacts>;
  /** Checks a planned edit with `ansible-inventory`. @throws RemoteError if the machine is unreachable */
  ansible(machine: ScriptRunner, check: AnsibleCheck): Promise<AnsibleVerdict>;
}

/** Facts about the machine that runs pulumi, and about the backups on it. */
export interface LocalProbes {
  local(context: ProbeContext): Promise<LocalFacts>;
  /** Finds a host's verified archives that contain a CA, newest first. */
  archivedCas(folder: string, host: string): Promise<ArchivedCa[]>;
  /** Reads the transcript of earlier runs in `folder`, to find out whether the last `up` finished. */
  wasLastRunInterrupted(folder: string): Promise<boolean>;
  archiveState(file: LocalBackup): Promise<ArchiveState>;
  /** Returns `record` if its file is intact, and otherwise a later backup of the same host if there is one. */
  intactOrLaterBackup(record: LocalBackup, kind: "master" | "etcd-config"): Promise<LocalBackup>;
  intactOrLaterSnapshot(record: StoredSnapshot): Promise<StoredSnapshot>;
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
