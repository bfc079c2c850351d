/** The facts and the wanted change: all that a plan may know. */
import type { CapacityFacts } from "../../cluster/api/capacity-facts.ts";
import type { PdbFacts } from "../../cluster/api/disruption-budgets.ts";
import type { EgressFacts } from "../../cluster/api/egress.ts";
import type { ClusterFacts } from "../../cluster/api/facts.ts";
import type { SdnFacts } from "../../cluster/api/sdn.ts";
import type { StorageFacts } from "../../cluster/api/storage.ts";
import type { ArchivedCa } from "../../cluster/archive/archived-ca.ts";
import type { MemberSurvey } from "../../cluster/etcd/member-survey.ts";
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import type { HostsCleanupFacts, RestorableHostsFile } from "../../cluster/host/hosts-file.ts";
import type { UndeclaredFacts } from "../../cluster/host/kept-copies.ts";
import type { AnsibleAnswer } from "../../cluster/inventory/ansible-check.ts";
import type { InventoryFacts } from "../../cluster/inventory/facts.ts";
import type { Leftovers } from "../../cluster/leftovers/host-files.ts";
import type { MasterFacts, NodeFacts } from "../../cluster/master/facts.ts";
import type { MasterProfile } from "../../cluster/master/profile.ts";
import type { ReturnFacts } from "../../cluster/master/return-facts.ts";
import { type Unknown, type Unreachable, ifReachable, isReachable } from "../../formats/facts.ts";
import type { KnownLines } from "../../formats/haproxy/remembered-lines.ts";
import type { Settings } from "../../formats/settings.ts";
import type { Identity } from "../ledger/ledger.ts";
import type { KnownHosts } from "./change-hosts.ts";
import type { OutputsAfterReturn } from "./inputs.ts";
import { isLeavingNode } from "./nodes.ts";
import type { Step } from "./step.ts";

/** All facts, as of one moment. */
export interface World {
  /** Masters, hosts of etcd, and the nodes that leave. */
  readonly hosts: Readonly<Record<string, MasterFacts | Unreachable>>;
  readonly balancers: Readonly<Record<string, BalancerFacts | Unreachable>>;
  /** The declared nodes; empty where they do not matter to the change. */
  readonly nodes: Readonly<Record<string, NodeFacts | Unreachable>>;
  readonly inventory: InventoryFacts | Unreachable;
  readonly cluster: ClusterFacts | Unreachable;
  /** For unreachable leaving hosts: the certificate authorities in their verified archives, newest first. */
  readonly archives?: Readonly<Record<string, readonly ArchivedCa[]>>;
  /** PodDisruptionBudgets and what they may select on the hosts that leave. */
  readonly budgets?: PdbFacts | Unknown;
  /** The cluster's volumes and their servers; absent when nobody asked, or nobody leaves. */
  readonly storage?: StorageFacts | Unknown;
  /** The egress IPs of Nodes and projects; absent when nobody asked, or no host's are needed. */
  readonly egress?: EgressFacts | Unknown;
  /** The `sdn` pods; absent when nobody asked, or the cluster does not use OpenShift SDN. */
  readonly sdn?: SdnFacts | Unknown;
  /** What pods ask for and Nodes offer; absent when nobody asked, or nothing moves. */
  readonly room?: CapacityFacts | Unknown;
  /** Where server lines stand or stood, as the run has learnt it: for each load balancer. */
  readonly knownLines?: Readonly<Record<string, KnownLines>>;
  /** Who still names the hosts that leave; absent when nobody asked, or nobody leaves. */
  readonly leftovers?: Leftovers;
  /** /etc/hosts on the declared hosts; absent when nobody asked, or no cleanup is due. */
  readonly hostsCleanup?: HostsCleanupFacts;
  /** Those files that may lack a returning master's entries; absent when nobody asked, or none was cleaned up. */
  readonly hostsRestore?: Readonly<Record<string, RestorableHostsFile | Unreachable>>;
  /** The status of all etcd members at one moment; absent when nobody asked, or no member is to be removed. */
  readonly survey?: MemberSurvey | Unknown;
  /** What Ansible itself says of the inventory's planned edit; absent when nobody asked, or there is none. */
  readonly ansible?: AnsibleAnswer;
  /** Facts about undeclared masters; absent when nobody asked, or there are none. */
  readonly undeclared?: UndeclaredFacts;
  /** What masters that come back need; absent when nobody asked, or none does. */
  readonly forReturn?: ReturnFacts;
  /** What the masters are compared by; absent when nobody asked, or no master is to return. */
  readonly profiles?: Readonly<Record<string, MasterProfile | Unknown>>;
  /** Facts about the machine that runs pulumi. */
  readonly local: LocalFacts;
}

export interface LocalFacts {
  /** Bytes free where the off-host copies go; undefined when that cannot be told. */
  readonly freeForArchive: number | undefined;
  /** Why nothing can be encrypted to the key of `backup.encrypt`; undefined when it can, or need not. */
  readonly keyFlaw: string | undefined;
  /** Why the drill of `backup.drill` cannot be done here. */
  readonly drillFlaw?: string;
}

/** Facts that are only read for resources that ask for them. `allNodes` visits the nodes in any case; `nodes` only renews their facts. */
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
  | "forReturn"
  | "profiles";

/** Collects other extra facts of the same moment, or takes them from the cache. */
export type CollectFacts = (extra: ExtraFacts) => Promise<Partial<World>>;

/** What a run does to each host. It is derived from the ledger: see `changeOf`. */
export interface Change extends KnownHosts {
  /** The ids of the operations that this change works on. */
  readonly finishes?: readonly string[];
  readonly settings: Settings;
  /** The removal plans of all resources, in the chain's order. */
  readonly removals: readonly RemovalPlan[];
  readonly planners: SharedPlanners;
}

/** The part of a change that does not depend on the ledger. */
export type ChangeBasis = Pick<Change, "settings" | "removals" | "planners">;

/** What the checks and MasterReturn need from other resources. The chain supplies it, so that they import none. */
export interface SharedPlanners {
  readonly masterConfig: Planner;
  readonly flannel: Planner;
  readonly masterReturn: Planner;
  /** Adds the missing masters to the inventory, as if no host were leaving. */
  readonly inventoryReturn: Planner;
  /** Explains why missing masters cannot be added to the inventory. */
  readonly inventoryNotes: (world: World, change: Change) => string[];
  /** The other resources' parts in a return. */
  readonly returnParts: Readonly<
    Record<"hostsFile" | "etcdConf" | "masterConfig" | "flannel" | "pools" | "restarts", Planner>
  >;
  /** The outputs of the resources before MasterReturn, as they are once the masters are back. */
  readonly outputsAfterReturn: (world: World, change: Change) => Partial<OutputsAfterReturn>;
}

/** Computes the steps that are still to be done. */
export type Planner = (world: World, change: Change) => Step[];

/**
 * Where a host that the cluster no longer knows is still named as a master: among the API's server lines, or in the
 * inventory's groups of masters. Anywhere else its name and address may be another host's by now.
 */
export type RemainingReference = "server" | "group";

/** The plan by which a resource removes the traces of leaving hosts. */
export interface RemovalPlan {
  /** The resource's type. */
  readonly type: string;
  /** Traces on the leaving host vanish with it; traces in the cluster stay until they are removed. */
  readonly from: "the cluster" | "the host";
  /** A host that the cluster no longer knows is removed by this plan only while it has this foothold. */
  readonly foothold?: RemainingReference;
  readonly plan: Planner;
}

/** A leaving host that cannot be reached, and that an acknowledged risk says is gone: its own steps are skipped. */
export const isAcknowledgedGone = (name: string, world: World, change: Change): boolean =>
  !isReachable(world.hosts[name]) && change.settings.acknowledge.includes(`host-gone:${name}`);

/** A host that is gone is not drained, unless it is a node whose kubelet still works. */
export const cannotBeDrained = (name: string, world: World, change: Change): boolean =>
  isAcknowledgedGone(name, world, change) &&
  !(isLeavingNode(name, change) && ifReachable(world.cluster)?.nodes.some((node) => node.name === name && node.ready));

/** The risk that lets a run go on without a member that is to stay. */
export const memberDownRisk = (name: string): string => `member-down:${name}`;

/** Who the hosts were at the last `up`. */
export type RememberedHosts = Readonly<Record<string, Identity>>;
