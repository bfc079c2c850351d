/** Simulates the steps that back up, restore and edit files, and the final report. */
import { type BackupRecord, backupSetNameOf, reportSingleCopy } from "../../providers/backup/apply-archive.ts";
import type { TestRestore } from "../../providers/backup/snapshot-record.ts";
import { credentialsOf } from "../../providers/cluster/credentials/table.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { remoteHostOf } from "../../providers/engine/lifecycle/step-context.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import type { ClusterVerification } from "../../providers/engine/pages/summary-page.ts";
import type { BackupKind } from "../../providers/formats/backup-names.ts";
import { filterKeys } from "../../providers/formats/collections.ts";
import { isSameMachine } from "../../providers/formats/machines.ts";
import type { EtcdFolders } from "../../providers/cluster/etcd/folders.ts";
import type { SetHistory } from "../../providers/formats/recovery-record.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { reportSnapshot } from "../../providers/resources/etcd-snapshot/apply.ts";
import { retirementRecord } from "../../providers/resources/retirement-report/record.ts";
import {
  backupRecordOf,
  completeArchivesOf,
  deriveArchive,
  pruneArchives,
  restoreArchive,
  takeBackup,
} from "../model/archives.ts";
import { type Archive, logOf } from "../model/cluster.ts";
import { authorityOf } from "../model/install.ts";
import { dataIn, machineIdsOf, textOf } from "../model/machine.ts";
import { credentialFactsOn, reachableAt, sshTimeoutMessage } from "./probes.ts";
import type { SimulatedSteps, StepScope } from "./step-scope.ts";

function backUpHost(
  scope: StepScope,
  host: string,
  kind: BackupKind,
  set = scope.context.session.set,
  from?: { readonly folders: EtcdFolders } & SetHistory,
): BackupRecord {
  const [folder, machine] = [scope.context.session.archive, scope.connect(host)];
  const etcdData = from && dataIn(machine, from.folders.member);
  const data = etcdData && { log: logOf(etcdData), recovery: from.recovery, earlierRecoveries: from.earlierRecoveries };
  return backupRecordOf(takeBackup(scope.cluster, machine, { kind, host, folder, set, data }));
}

function archiveAt({ cluster }: StepScope, path: string): Archive {
  const found = cluster.archives.find(({ archive }) => archive === path);
  if (found === undefined) throw new Refusal("no-backup", { summary: `The backup ${path} is missing.` });
  return found;
}

function unpack(
  scope: StepScope,
  { host, machine: confirmed }: Step<"restore-master" | "copy-master">,
  archive: Archive,
) {
  const machine = scope.connect(host);
  if (!isSameMachine(machineIdsOf(machine), confirmed))
    throw new Refusal("restore-other-machine", {
      summary: `${host} is a different machine now, so no files were restored.`,
      details: `Its machine id is ${machine.id}.`,
    });
  restoreArchive(machine, archive, scope.cluster.tick());
  // The manifests are written last.
  const { manifests } = machine;
  machine.manifests = {};
  scope.checkpoint();
  machine.manifests = manifests;
}

/** The model has no host_vars or group_vars files, and no programs with which to boot a backup. */
function notSimulated(_scope: StepScope, step: Step): never {
  throw new Error(`the step ${step.do} is not simulated`);
}

export const fileSteps: SimulatedSteps<
  | "backup"
  | "snapshot"
  | "prune"
  | "drill"
  | "edit"
  | "hand-over"
  | "take-signer"
  | "destroy-credentials"
  | "restore-credentials"
  | "restore-master"
  | "copy-master"
  | "edit-inventory"
  | "commit-inventory"
  | "move-host-vars"
  | "restore-host-vars"
  | "prove-cluster"
  | "report"
> = {
  backup: (scope, step) =>
    reportSingleCopy(scope.context, step, {
      ...backUpHost(scope, step.host, step.what, backupSetNameOf(scope.context, step), step.data),
      ...(step.noHostCopy !== undefined && { path: "", noHostCopy: step.noHostCopy }),
    }),
  snapshot: (scope, step) => {
    const { host, revision } = step;
    const [{ cluster }, machine] = [scope, scope.connect(host)];
    if (![...cluster.voters, ...cluster.formerQuorum(machine.etcdData?.cluster ?? "")].includes(machine))
      throw new Error(`etcd on ${host} does not respond`);
    const { whyNoTestRestore: why } = cluster;
    const copy = backUpHost(scope, host, "etcd-snapshot", undefined, step);
    const rehearsal: TestRestore =
      why === undefined
        ? { rehearsed: true, where: "this machine", etcd: "3.2.32", keys: 1, revision, seconds: 1 }
        : { rehearsed: false, why };
    return reportSnapshot(scope.context, step, {
      ...copy,
      member: host,
      revision,
      keys: 1,
      liveKeys: 1,
      rehearsal,
      v2: null,
    });
  },
  prune: ({ cluster, context }, { outOfService }) =>
    pruneArchives(cluster, context.session.set, context.change.settings.backup.keep, outOfService),
  drill: notSimulated,
  edit: (scope, { host, edit }) => scope.replaceFile(scope.connect(host), edit),
  "hand-over": (scope, { host, authority, from, serial, digest }) => {
    if ("host" in from) scope.connect(from.host);
    const machine = scope.connect(host);
    const place = { ...authorityOf(authority, serial), certificate: machine.pki.trust[authority], digest };
    const others = machine.pki.authority.filter(({ path }) => path !== place.path);
    machine.pki = { ...machine.pki, authority: [...others, place] };
  },
  "take-signer": (scope, { host, folder }) => {
    const machine = scope.connect(host);
    machine.pki = { ...machine.pki, signers: [...machine.pki.signers, folder] };
  },
  // master-config.yaml represents all credentials. It is destroyed only if an archive contains it.
  "destroy-credentials": (scope, { host }) => {
    const machine = scope.connect(host);
    if (
      completeArchivesOf(scope.cluster, host).some((archive) => isSameMachine(machineIdsOf(machine), archive.machine))
    )
      machine.files = filterKeys(machine.files, (path) => path !== masterPaths.masterConfig);
  },
  "restore-credentials": (scope, { host, archive, paths }) => {
    const { content } = archiveAt(scope, archive);
    for (const path of paths) scope.cluster.write(scope.connect(host), path, textOf(content, path));
  },
  "restore-master": (scope, step) => unpack(scope, step, archiveAt(scope, step.archive)),
  "copy-master": (scope, step) => unpack(scope, step, deriveArchive(archiveAt(scope, step.source), step.derivation)),
  "edit-inventory": ({ cluster, context }, { edit: { before, after } }) => {
    const { inventory } = cluster;
    if (inventory.text !== before.text)
      throw new Refusal("file-changed", { summary: `${before.path} changed after this run read it.` });
    inventory.keptCopies.unshift({ path: before.path, text: before.text, run: context.session.run, at: cluster.now });
    inventory.text = after;
  },
  "commit-inventory": ({ cluster: { inventory } }) => (inventory.committed = inventory.text),
  "move-host-vars": notSimulated,
  "restore-host-vars": notSimulated,
  "prove-cluster": ({ cluster }): ClusterVerification => ({
    troubles: cluster.nodes.filter((node) => !cluster.isReady(node)).map(({ name }) => `the Node ${name} is not Ready`),
  }),
  report: (scope, { host, findings, notSwept, gone, destroyed, as }) => {
    const backupDirectory = scope.context.change.settings.backup.directory;
    const machine = reachableAt(scope.cluster, remoteHostOf(scope.context, host).address);
    const seen = machine && credentialFactsOn(machine, credentialsOf(host, backupDirectory, as));
    return retirementRecord({
      name: host,
      reportedAt: new Date(scope.cluster.now * 1000).toISOString(),
      findings,
      notSwept,
      credentialFacts: gone === undefined && seen ? seen : { unreachable: gone ?? sshTimeoutMessage(host) },
      backupDirectory,
      auditLogs: scope.context.change.hosts[host]?.auditLogs,
      destroyed: destroyed === true,
      as,
    });
  },
};
