/** The two inputs of every plan: the facts (World) and the requested change (Change). */
import type { CapacityFacts } from "../../cluster/api/capacity-facts.ts";
import type { PdbFacts } from "../../cluster/api/disruption-budgets.ts";
import type { EgressFacts } from "../../cluster/api/egress.ts";
import type { ClusterFacts, ClusterNode } from "../../cluster/api/facts.ts";
import type { SdnFacts } from "../../cluster/api/sdn.ts";
import type { StorageFacts } from "../../cluster/api/storage.ts";
import type { ArchivedCa } from "../../cluster/archive/archived-ca.ts";
import type { MemberSurvey } from "../../cluster/etcd/member-survey.ts";
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import type { FitnessFacts } from "../../cluster/host/fitness.ts";
import type { HostsCleanupFacts, RestorableHostsFile } from "../../cluster/host/hosts-file.ts";
import type { FileCopy } from "../../cluster/host/kept-copies.ts";
import type { AnsibleVerdict } from "../../cluster/inventory/ansible-check.ts";
import type { InventoryFacts } from "../../cluster/inventory/facts.ts";
import type { Leftovers } from "../../cluster/leftovers/host-files.ts";
import type { MasterFacts, NodeFacts } from "../../cluster/master/facts.ts";
import type { MasterProfile } from "../../cluster/master/profile.ts";
import type { ReturnFacts } from "../../cluster/master/return-facts.ts";
import type { NeighbourFacts } from "../../cluster/new-master/network.ts";
import { type Unknown, type Unreachable, hasAnswered, ifReachable, isReachable } from "../../formats/facts.ts";
import type { RecordedLines } from "../../formats/haproxy/recorded-lines.ts";
import type { Settings } from "../../formats/settings.ts";
import type { Identity } from "../ledger/ledger.ts";
import type { KnownHosts } from "./change-hosts.ts";
import type { HostNeed } from "./need.ts";
import { isLeavingNode } from "./nodes.ts";
import type { Step } from "./step.ts";

/** Everything that was read from the hosts and the cluster. Optional fields are collected only when needed. */
export interface World {
  /** The facts of the masters, the etcd hosts and the leaving nodes. */
  readonly hosts: Readonly<Record<string, MasterFacts | Unreachable>>;
  readonly balancers: Readonly<Record<string, BalancerFacts | Unreachable>>;
  /** The facts of the declared nodes. Empty if the change does not affect them. */
  readonly nodes: Readonly<Record<string, NodeFacts | Unreachable>>;
  readonly inventory: InventoryFacts | Unreachable;
  readonly cluster: ClusterFacts | Unreachable;
  /** The CAs found in the intact backup archives of each unreachable leaving host, newest first. */
  readonly archives?: Readonly<Record<string, readonly ArchivedCa[]>>;
  /** The PodDisruptionBudgets, and the pods on the leaving hosts that they may select. */
  readonly budgets?: PdbFacts | Unknown;
  readonly storage?: StorageFacts | Unknown;
  readonly egress?: EgressFacts | Unknown;
  /** The `sdn` pods, if the cluster uses OpenShift SDN. */
  readonly sdn?: SdnFacts | Unknown;
  /** The resource requests of pods and the capacity of Nodes, if any pods are evicted. */
  readonly room?: CapacityFacts | Unknown;
  /** Where each haproxy server line is, or was before its removal, by load balancer. */
  readonly knownLines?: Readonly<Record<string, RecordedLines>>;
  /** The files and cluster objects that still refer to the leaving hosts. */
  readonly leftovers?: Leftovers;
  /** The /etc/hosts files of the declared hosts, if retired hosts still have to be removed from them. */
  readonly hostsCleanup?: HostsCleanupFacts;
  /** The /etc/hosts files from which this program may have deleted the entries of a master that now returns. */
  readonly hostsRestore?: Readonly<Record<string, RestorableHostsFile | Unreachable>>;
  /** The status of all etcd members, queried at the same moment, if a member is to be removed. */
  readonly survey?: MemberSurvey | Unknown;
  /** The result of checking the inventory's planned edit with `ansible-inventory`. */
  readonly ansible?: AnsibleVerdict;
  readonly undeclared?: UndeclaredFacts;
  readonly returnFacts?: ReturnFacts;
  /** What the hosts know of a master that is to be built, and the profiles of the masters that remain. */
  readonly addition?: {
    readonly neighbours: Readonly<Record<string, NeighbourFacts | Unreachable>>;
    readonly profiles: Readonly<Record<string, MasterProfile | Unknown>>;
  };
  /** For each master, the properties that are compared to find how a returning master differs from the others. */
  readonly profiles?: Readonly<Record<string, MasterProfile | Unknown>>;
  /** The masters' encryption keys, identity provider files and named certificates, if a leaving master has any. */
  readonly siteFiles?: Readonly<Record<string, MasterProfile | Unknown>>;
  /** For each host that the plan needs something of, whether the host can do it. */
  readonly fitness?: Readonly<Record<string, HostFitness>>;
  /** For each examined master or etcd host, whether it has everything that its roles need. */
  readonly examined?: Readonly<Record<string, HostFitness>>;
  readonly local: LocalFacts;
}

export interface HostFitness {
  readonly needs: readonly HostNeed[];
  /** The steps that have these needs. One may provide what a later one needs. */
  readonly steps: readonly Step[];
  readonly facts: FitnessFacts | Unknown;
}

export interface LocalFacts {
  readonly freeBackupBytes: number | undefined;
  /** The reason why the key in `backup.encrypt` is unusable, if it is. */
  readonly keyProblem: string | undefined;
  /** The reason why the backup drill (the test restore of `backup.drill`) cannot run on this machine. */
  readonly drillProblem?: string;
}

/** Facts that are collected only on request. `allNodes` forces a query of the nodes; `nodes` shortens their caching. */
export type ExtraFacts =
  | "leftovers"
  | "hostsCleanup"
  | "hostsRestore"
  | "budgets"
  | "storage"
  | "egress"
  | "returnEgress"
  | "sdn"
  | "room"
  | "survey"
  | "nodes"
  | "allNodes"
  | "holderArchives"
  | "ansible"
  | "git"
  | "undeclared"
  | "returnFacts"
  | "backedUpSibling"
  | "addition"
  | "profiles"
  | "siteFiles"
  | "fitness"
  | "examined";

/** Lets one collector request the optional facts of another collector. The result may come from the cache. */
export type CollectFacts = (extra: ExtraFacts) => Promise<Partial<World>>;

/** What a run does to each host. `changeOf` derives it from the configuration and the stored state. */
export interface Change extends KnownHosts {
  /** The ids of the operations (such as retirements) that this change works on. */
  readonly operationIds?: readonly string[];
  readonly settings: Settings;
}

/** The facts, and the change with the host names that they revealed. */
export interface Observation {
  readonly world: World;
  readonly change: Change;
}

export type Planner = (world: World, change: Change) => Step[];

/**
 * The places where a host that has left the cluster may still be listed as a master: haproxy's API server lines, or the
 * inventory's master groups. Anywhere else, its name and address may belong to another host by now.
 */
export type RemainingReference = "server" | "group";

/** Empty if the cluster could not be queried, so a missing Node proves nothing by itself. */
export const observedNodes = ({ cluster }: Pick<World, "cluster">): readonly ClusterNode[] =>
  ifReachable(cluster)?.nodes ?? [];

export const observedNode = (name: string, world: Pick<World, "cluster">): ClusterNode | undefined =>
  observedNodes(world).find((node) => node.name === name);

/** True if a leaving host accepts no login and is acknowledged as gone. The steps on that host are then skipped. */
export const isAcknowledgedGone = (name: string, world: World, change: Change): boolean =>
  !isReachable(world.hosts[name]) &&
  !hasAnswered(world.hosts[name]) &&
  change.settings.acknowledge.includes(`host-gone:${name}`);

/** True for a host that is acknowledged as gone, unless it is a node whose kubelet still reports Ready. */
export const cannotBeDrained = (name: string, world: World, change: Change): boolean =>
  isAcknowledgedGone(name, world, change) &&
  !(isLeavingNode(name, change) && observedNodes(world).some((node) => node.name === name && node.ready));

/** The `acknowledge` entry that lets a run continue although a remaining etcd member is down. */
export const memberDownRisk = (name: string): string => `member-down:${name}`;

/** The identities of the hosts at the last `up`. */
export type KnownIdentities = Readonly<Record<string, Identity>>;

export interface UndeclaredFacts {
  /** The facts of the masters that the cluster refers to, but that the configuration does not declare. */
  readonly hosts: Readonly<Record<string, MasterFacts | Unreachable>>;
  /** The newest saved copy of each haproxy config file, by load balancer. Runs save a copy before each edit. */
  readonly kept: Readonly<Record<string, readonly FileCopy[] | Unknown>>;
}
