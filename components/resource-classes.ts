/** A Pulumi class for each resource, in alphabetical order. Its type, name and outputs come from its definition. */
import type * as pulumi from "@pulumi/pulumi";
import type { SummaryOutput } from "../providers/engine/pages/summary-page.ts";
import { ansibleInventory } from "../providers/resources/ansible-inventory/resource.ts";
import { certificateAuthority } from "../providers/resources/certificate-authority/resource.ts";
import { controllers } from "../providers/resources/controllers/resource.ts";
import { etcdMembership } from "../providers/resources/etcd-membership/resource.ts";
import { etcdSnapshot } from "../providers/resources/etcd-snapshot/resource.ts";
import { flannelNetwork } from "../providers/resources/flannel-network/resource.ts";
import { hostsFile } from "../providers/resources/hosts-file/resource.ts";
import { loadBalancerPool } from "../providers/resources/load-balancer-pool/resource.ts";
import { masterAddition } from "../providers/resources/master-addition/resource.ts";
import { masterBackup } from "../providers/resources/master-backup/resource.ts";
import { masterConfig } from "../providers/resources/master-config/resource.ts";
import { masterReturn } from "../providers/resources/master-return/resource.ts";
import { nodeDrain } from "../providers/resources/node-drain/resource.ts";
import { nodeRemoval } from "../providers/resources/node-removal/resource.ts";
import { preflight } from "../providers/resources/preflight/resource.ts";
import { retirementReport } from "../providers/resources/retirement-report/resource.ts";
import { serviceEndpoints } from "../providers/resources/service-endpoints/resource.ts";
import { staticPods } from "../providers/resources/static-pods/resource.ts";
import { resourceClass } from "./chain-resource.ts";

/**
 * Removes the leaving hosts from the Ansible inventory.
 * Only a ControlPlane creates it, because it is safe only after the hosts have left the cluster.
 */
export class AnsibleInventory extends resourceClass(ansibleInventory) {}

/** Moves the CA files of a leaving host to a remaining host. */
export class CertificateAuthority extends resourceClass(certificateAuthority) {}

/** Stops the controllers of a leaving master, and waits until another master's controllers lead. */
export class Controllers extends resourceClass(controllers) {}

/**
 * Removes a leaving host's member from etcd. If it is the leader, leadership is moved first.
 * Only a ControlPlane creates it, because it is safe only after the checks and a verified snapshot.
 */
export class EtcdMembership extends resourceClass(etcdMembership) {}

/** Takes a snapshot of etcd, verifies the local copy, and backs up /etc/etcd of each member. It can be used alone. */
export class EtcdSnapshot extends resourceClass(etcdSnapshot) {}

/** Removes the leaving hosts from flannel's etcd endpoints on every host. */
export class FlannelNetwork extends resourceClass(flannelNetwork) {}

/** Deletes the entries of retired hosts from /etc/hosts. */
export class HostsFile extends resourceClass(hostsFile) {}

/**
 * Removes leaving masters from the pools of one haproxy, and restores missing server lines of other masters.
 * Only a ControlPlane creates it, because it is safe only after the checks, and before the API is stopped.
 */
export class LoadBalancerPool extends resourceClass(loadBalancerPool) {}

/** Builds a new master on an empty machine. */
export class MasterAddition extends resourceClass(masterAddition) {}

/** Backs up the files of every master, both on that master and on this machine. It can be used alone. */
export class MasterBackup extends resourceClass(masterBackup) {}

/** Removes the leaving hosts from the remaining masters' configuration, and restarts their APIs one by one. */
export class MasterConfig extends resourceClass(masterConfig) {}

/** Restores a retired master. */
export class MasterReturn extends resourceClass(masterReturn) {}

/** Cordons and drains a leaving host, respecting PodDisruptionBudgets. */
export class NodeDrain extends resourceClass(nodeDrain) {}

/** Stops and disables a leaving host's node service, and deletes its Node. */
export class NodeRemoval extends resourceClass(nodeRemoval) {}

/** Checks all hosts before any change, and reports all reasons for a refusal together. It changes nothing. */
export class Preflight extends resourceClass(preflight) {
  /** The addresses of the declared masters, by name. Pulumi returns this input as an output. */
  declare readonly masters: pulumi.Output<Record<string, string> | undefined>;
}

/** Verifies that the cluster works as before, and reports each retired host's credentials and leftover references. */
export class RetirementReport extends resourceClass(retirementReport) {
  /** The engine adds this output to the last resource. */
  declare readonly summary: pulumi.Output<SummaryOutput | undefined>;
}

/** Waits until the endpoints of the `kubernetes` Service are the remaining masters. */
export class ServiceEndpoints extends resourceClass(serviceEndpoints) {}

/** Stops the API of a leaving master. */
export class StaticPods extends resourceClass(staticPods) {}
