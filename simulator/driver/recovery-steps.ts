/** Simulates the steps that only a recovery has. */
import { completedRecord, recoveryActions, type BuildResult } from "../../providers/actions/recovery/apply.ts";
import { memberOfHost } from "../../providers/engine/model/members.ts";
import { parseBackupSetId } from "../../providers/formats/backup-names.ts";
import { parseRecoveryRecord } from "../../providers/formats/recovery-record.ts";
import { snapshotOfSet } from "../model/archives.ts";
import type { Cluster } from "../model/cluster.ts";
import {
  components,
  isActive,
  isEtcdEnabled,
  isStarted,
  nodeUnit,
  peerUrlOf,
  type BuiltData,
  type Machine,
} from "../model/machine.ts";
import { cureMachine } from "../model/sickness.ts";
import { requireLeader } from "./etcd-steps.ts";
import type { SimulatedSteps } from "./step-scope.ts";

function requireStopped(machine: Machine): void {
  if (isEtcdEnabled(machine) || isStarted(machine, "etcd.yaml")) throw new Error(`etcd still runs on ${machine.name}`);
}

/** The model has one cluster, so all other data becomes that of a foreign one. Such data still starts. */
function beginNewCluster(cluster: Cluster, first: Machine, { member: id, set }: BuiltData, recovery: string): void {
  for (const machine of cluster.machines) machine.etcdData &&= { ...machine.etcdData, cluster: "01d" };
  cluster.members = [{ id, name: "", peerURLs: [peerUrlOf(first)], clientURLs: [], started: false, learner: false }];
  cluster.bootstrap(first, id);
  cluster.alarms = [];
  if (set === undefined) return;
  cluster.nodes = structuredClone([...snapshotOfSet(cluster, set).etcd.nodes]);
  cluster.restores.push(recovery);
}

export const recoverySteps: SimulatedSteps<keyof typeof recoveryActions> = {
  "record-recovery": async (scope, { record, hosts }) => {
    const text = JSON.stringify(await completedRecord(scope.context, record));
    for (const host of hosts) {
      const recovery = parseRecoveryRecord(text);
      if (recovery === undefined) throw new Error(`invalid record: ${text}`);
      scope.connect(host).recovery = recovery;
      scope.checkpoint();
    }
  },
  "copy-programs": (scope, { host }) => {
    if (!isActive(scope.connect(host), nodeUnit)) throw new Error(`${host} cannot start a pod`);
  },
  "stop-pods": (scope, { host, manifests }) => {
    for (const manifest of components.filter((name) => manifests.includes(name))) {
      scope.cluster.setManifest(scope.connect(host), manifest, "disabled");
      scope.checkpoint();
    }
  },
  "build-member": (scope, { host, id, backup, revision }): BuildResult => {
    const machine = scope.connect(host);
    if (backup === undefined) requireStopped(machine);
    const member = backup ? scope.cluster.newId().slice(0, 16) : machine.etcdData?.member;
    if (member === undefined) throw new Error(`${host} has no data`);
    const set = backup && parseBackupSetId(backup.snapshot.archive);
    machine.builtData = { ...machine.builtData, [id]: { member, ...(set && { set }) } };
    return { revision, discarded: 0, wasCompacted: scope.cluster.alarms.length > 0 };
  },
  "replace-data": (scope, { host, id, isFirst }) => {
    const machine = scope.connect(host);
    const built = isFirst ? machine.builtData?.[id] : undefined;
    if (isFirst && built === undefined) return;
    requireStopped(machine);
    if (machine.etcdData) machine.keptData = [...(machine.keptData ?? []), machine.etcdData];
    machine.etcdData = undefined;
    if (machine.sickness === "etcd-damaged") cureMachine(scope.cluster, machine);
    if (built === undefined) return;
    scope.checkpoint();
    beginNewCluster(scope.cluster, machine, built, id);
    machine.builtData = {};
  },
  "add-member": (scope, step) => {
    const { host, joining, through, isService } = step;
    const { cluster, context } = scope;
    if (memberOfHost(host, context.change, cluster.members) === undefined) {
      requireLeader(cluster, scope.connect(through));
      cluster.addMember(joining.peerURLs);
      scope.checkpoint();
    }
    const machine = scope.connect(host);
    if (isService) cluster.startService(machine, "etcd");
    else scope.startPod(step, "etcd.yaml");
    requireLeader(cluster, machine);
  },
  "start-flannel": (scope, { host }) => {
    if (!scope.cluster.hasQuorum) throw new Error(`flanneld on ${host} waits for etcd`);
    scope.cluster.startService(scope.connect(host), "flanneld", false);
    scope.checkpoint();
    scope.cluster.startService(scope.connect(host), "flanneld");
  },
  "verify-write": (scope, { host }) => scope.requireApi(host),
  "restart-kubelet": (scope, { host }) => {
    const machine = scope.connect(host);
    if (isActive(machine, nodeUnit)) scope.cluster.startService(machine, nodeUnit, false);
  },
};
