/** Every fact that a run collects, as one interface. The `Driver` of a session implements it. */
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
import type { BalancerProbe } from "../../cluster/haproxy/probe.ts";
import type { CertificateList, PendingRequests } from "../../cluster/host/certificates.ts";
import type { MachineAnswer } from "../../cluster/host/collect.ts";
import type { HostsFileFacts } from "../../cluster/host/hosts-file.ts";
import type { KeptFile } from "../../cluster/host/kept-copies.ts";
import type { AnsibleAnswer, AnsibleCheck } from "../../cluster/inventory/ansible-check.ts";
import type { InventoryFacts } from "../../cluster/inventory/facts.ts";
import type { ClusterLeftovers } from "../../cluster/leftovers/cluster.ts";
import type { HostLeftovers, SearchedHost, SearchedNode } from "../../cluster/leftovers/host-files.ts";
import type { MasterFacts, NodeFacts } from "../../cluster/master/facts.ts";
import type { ProfileFacts, ProfileQuery } from "../../cluster/master/profile.ts";
import type { ArchivedCredentials, KeptTexts, MachineSeen } from "../../cluster/master/return-facts.ts";
import type { Unknown, Unreachable } from "../../formats/facts.ts";
import type { InventoryTexts } from "../../formats/inventory/texts.ts";
import type { Settings } from "../../formats/settings.ts";
import type { RemoteHost, ScriptRunner } from "../../remote/host/host.ts";
import type { KnownHosts, ReturningMaster } from "../model/change-hosts.ts";
import type { LocalFacts } from "../model/world.ts";

/** What a probe may use of the session. */
export interface ProbeContext {
  readonly settings: Settings;
  /** The folder of the off-host copies. */
  readonly archive: string;
  host(name: string, address: string): RemoteHost;
  encryption(): Promise<unknown>;
  once<T>(name: string, work: () => Promise<T>): Promise<T>;
}

/** Facts about one host. A probe changes nothing, and reports a host that does not answer instead of throwing. */
export interface HostProbes {
  /** A master, an etcd host, or a node that is being retired. */
  master(host: RemoteHost, backupDirectory: string): Promise<MasterFacts | Unreachable>;
  node(host: RemoteHost): Promise<NodeFacts | Unreachable>;
  /** `node` and `hostLeftovers` in one command. */
  searchedNode(host: RemoteHost, retiring: readonly SearchedHost[]): Promise<SearchedNode | Unreachable>;
  /** @param api set if `probe.api` is neither the configured endpoint nor the usual one */
  balancer(host: RemoteHost, probe: BalancerProbe, api?: string): Promise<BalancerFacts | Unreachable>;
  /** The newest copy that an earlier run kept of each of these files on a load balancer. */
  keptBalancerFiles(host: RemoteHost, paths: readonly string[]): Promise<KeptFile[]>;
  /** The copies that earlier runs kept of these files. @param pattern only copies that match it are read */
  keptTexts(host: RemoteHost, paths: readonly string[], pattern: string): Promise<KeptTexts | Unknown>;
  /** Files that still refer to the hosts being retired. */
  hostLeftovers(host: RemoteHost, retiring: readonly SearchedHost[]): Promise<HostLeftovers | Unreachable>;
  machine(host: RemoteHost): Promise<MachineAnswer>;
  /** The credentials on a retired host. */
  credentials(host: RemoteHost, table: readonly Credential[]): Promise<CredentialFacts | Unreachable>;
  hostsFile(host: RemoteHost): Promise<HostsFileFacts | Unreachable>;
  /** Credentials that a retired master lacks, and the archive that has them. */
  missingCredentials(
    context: ProbeContext,
    name: string,
    master: ReturningMaster,
  ): Promise<ArchivedCredentials | Unknown | undefined>;
  /** The archive for an empty machine, and the facts that the machine has once it is restored. */
  newMachine(
    context: ProbeContext,
    host: RemoteHost,
    facts: MasterFacts,
    peers: readonly RemoteHost[],
  ): Promise<MachineSeen>;
  /** What a master is compared with its peers by. */
  profile(context: ProbeContext, host: RemoteHost, query: ProfileQuery): Promise<ProfileFacts | Unknown>;
  /** @param more files to read besides the usual ones */
  hostCertificates(host: RemoteHost, more: readonly string[]): Promise<CertificateList | Unknown>;
}

/** Facts about the cluster, queried through one host. */
export interface ClusterProbes {
  /** @param nodes hosts whose pods are listed */
  cluster(host: RemoteHost, nodes: readonly string[], known: NodeNames): Promise<ClusterFacts | Unreachable>;
  /** @param jobs also lists the unfinished Jobs */
  budgets(host: RemoteHost, nodes: readonly string[], known: NodeNames, jobs: boolean): Promise<PdbFacts | Unknown>;
  /** @param room without it, the volumes are listed on their own */
  storage(host: RemoteHost, room: CapacityFacts | undefined): Promise<StorageFacts | Unknown>;
  egress(host: RemoteHost): Promise<EgressFacts | Unknown>;
  sdn(host: RemoteHost): Promise<SdnFacts | Unknown>;
  secretCertificates(host: RemoteHost): Promise<CertificateList | Unknown>;
  pendingRequests(host: RemoteHost): Promise<PendingRequests | Unknown>;
  capacity(host: RemoteHost): Promise<CapacityFacts | Unknown>;
  members(host: RemoteHost, members: Readonly<Record<string, MemberAddress>>): Promise<MemberSurvey | Unknown>;
  /** Objects that still refer to the hosts being retired. */
  clusterLeftovers(host: RemoteHost, retiring: readonly SearchedHost[]): Promise<ClusterLeftovers | Unreachable>;
}

/** The names of Nodes, where they differ from the declared ones. */
export type NodeNames = KnownHosts;

export interface InventoryProbes {
  /**
   * @param pattern is searched for in the vars files
   * @param earlier texts that need not be parsed again if they are unchanged
   */
  inventory(
    machine: ScriptRunner,
    path: string,
    pattern: string,
    earlier?: InventoryTexts,
  ): Promise<InventoryFacts | Unreachable>;
  /** Adds the copies that earlier runs kept. */
  inventoryCopies(machine: ScriptRunner, facts: InventoryFacts): Promise<InventoryFacts>;
  /** Adds the state of a local inventory in git. */
  git(facts: InventoryFacts): Promise<InventoryFacts>;
  /** Whether `ansible-inventory` agrees with a planned edit. @throws RemoteError if the machine does not answer */
  ansible(machine: ScriptRunner, check: AnsibleCheck): Promise<AnsibleAnswer>;
}

/** Facts about the machine that runs pulumi, and about the backups on it. */
export interface LocalProbes {
  local(context: ProbeContext): Promise<LocalFacts>;
  /** A host's verified archives that hold a CA, the newest first. */
  archivedAuthorities(folder: string, host: string): Promise<ArchivedCa[]>;
  /** Whether the transcript in this folder shows that the last `up` did not reach its end. */
  wasLastRunInterrupted(folder: string): Promise<boolean>;
  archiveState(file: StoredFile): Promise<ArchiveState>;
  /** The record itself if its file is intact; otherwise a later backup of the same host, if there is one. */
  orLaterBackup(record: StoredFile, kind: "master" | "etcd-config"): Promise<StoredFile>;
  orLaterSnapshot(record: StoredSnapshot): Promise<StoredSnapshot>;
}

export interface StoredSnapshot extends StoredFile {
  readonly v2: StoredFile | null;
}

export type Probes = HostProbes & ClusterProbes & InventoryProbes & LocalProbes;

export interface Clock {
  /** Milliseconds since the epoch. */
  now(): number;
  sleep(seconds: number): Promise<void>;
}

/** A backup on this machine. Size and hash are of the plain bytes; `stored` has those of an encrypted file. */
export interface StoredFile {
  /** On this machine. */
  archive: string;
  /** Hexadecimal. */
  sha256: string;
  bytes: number;
  stored?: { sha256: string; bytes: number };
}

export type ArchiveState = "there" | "gone" | "altered";
