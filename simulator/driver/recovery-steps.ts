/** Simulates the steps that only a recovery has. */
import {
  checkFence,
  completedRecord,
  peerUrlRepair,
  recoveryActions,
  type BuildResult,
  type NodesResult,
} from "../../providers/actions/recovery/apply.ts";
import { replacedDataSuffix } from "../../providers/actions/recovery/copies.ts";
import { memberOfHost } from "../../providers/engine/model/members.ts";
import { parseBackupSetId } from "../../providers/formats/backup-names.ts";
import { parseRecoveryRecord, type RecoveryRecord } from "../../providers/formats/recovery-record.ts";
import { snapshotOfSet } from "../model/archives.ts";
import { logOf } from "../model/cluster.ts";
import { masterFactsOf } from "../model/facts.ts";
import {
  components,
  dataIn,
  isActive,
  isEtcdEnabled,
  isStarted,
  nodeUnit,
  renameData,
  type Machine,
} from "../model/machine.ts";
import { setPeerUrls } from "../model/restored-apart.ts";
import { cureMachine } from "../model/sickness.ts";
import { requireLeader } from "./etcd-steps.ts";
import type { SimulatedSteps } from "./step-scope.ts";

function requireStopped(machine: Machine): void {
  if (isEtcdEnabled(machine) || isStarted(machine, "etcd.yaml")) throw new Error(`etcd still runs on ${machine.name}`);
}

function storeRecord(machine: Machine, record: RecoveryRecord): void {
  const recovery = parseRecoveryRecord(JSON.stringify(record));
  if (recovery === undefined) throw new Error(`invalid record: ${JSON.stringify(record)}`);
  machine.recovery = recovery;
}

export const recoverySteps: SimulatedSteps<keyof typeof recoveryActions> = {
  "record-recovery": async (scope, { host, record, hosts }) => {
    if (record.isRestored && record.phase !== "begun") scope.cluster.returnToClusterOf(scope.connect(host));
    const completed = await completedRecord(scope.context, record);
    for (const each of hosts) {
      storeRecord(scope.connect(each), completed);
      scope.checkpoint();
    }
  },
  "copy-recovery": (scope, { host, record }) => storeRecord(scope.connect(host), record),
  "check-fence": ({ context }, step) => checkFence(context, step),
  "renew-kubeconfig": (scope, { host }) => void scope.connect(host),
  "await-nodes": ({ cluster }, { masters }): NodesResult => {
    const isReady = (name: string): boolean =>
      cluster.nodes.some((node) => node.name === name && cluster.isReady(node));
    return {
      notReady: Object.fromEntries(masters.flatMap((name) => (isReady(name) ? [] : [[name, "it is NotReady"]]))),
    };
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
  "build-member": (scope, { host, id, backup, revision, folders }): BuildResult => {
    const { cluster } = scope;
    const machine = scope.connect(host);
    if (backup === undefined) requireStopped(machine);
    const [set, own] = [backup && parseBackupSetId(backup.snapshot.archive), dataIn(machine, folders.member)];
    const newId = (): string => cluster.newId().slice(0, 16);
    const { peerURLs } =
      (cluster.formerClusters[own?.cluster ?? ""] ?? cluster).members.find((each) => each.id === own?.member) ?? {};
    const built = set
      ? { member: newId(), set, log: { ...snapshotOfSet(cluster, set).data.log, clusterId: newId() } }
      : own && { member: own.member, log: logOf(own), peerURLs };
    if (built === undefined) throw new Error(`${host} has no data`);
    machine.builtData = { ...machine.builtData, [id]: { ...built, recovery: id } };
    return { revision, discarded: 0, wasCompacted: cluster.alarms.length > 0 };
  },
  "replace-data": (scope, { host, id, isFirst, folders, after }) => {
    const { cluster, context } = scope;
    const machine = scope.connect(host);
    const built = isFirst ? machine.builtData?.[id] : undefined;
    if (isFirst && built === undefined) return;
    requireStopped(machine);
    renameData(machine, folders.member + replacedDataSuffix(context.session.set, after));
    if (machine.sickness === "etcd-damaged") cureMachine(cluster, machine);
    if (built === undefined) return;
    scope.checkpoint();
    machine.etcdData = {
      member: built.member,
      cluster: "built",
      hash: "1",
      created: cluster.tick(),
      log: built.log,
      built,
    };
    machine.builtData = {};
  },
  "add-member": (scope, step) => {
    const { host, joining, through, throughUrls, isService } = step;
    const { cluster, context } = scope;
    const [, id] = peerUrlRepair(masterFactsOf(cluster, scope.connect(through)).etcd, throughUrls) ?? [];
    setPeerUrls(cluster, id, [...throughUrls]);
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
