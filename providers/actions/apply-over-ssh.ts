/** The driver for a real cluster. It runs scripts over SSH, and uses the files on this machine. */
import { probeProfile } from "../backup/collect-compared-files.ts";
import { collectCredentials } from "../backup/collect-credentials.ts";
import { listSnapshotSets, verifySnapshotSet } from "../backup/collect-snapshot-sets.ts";
import { probeBackupStatus } from "../backup/collect-status.ts";
import { findDrillProblem } from "../backup/drill/apply-drill.ts";
import { collectNewMachine } from "../backup/new-machine/collect.ts";
import { fetchLastArchives } from "../backup/off-site/apply-fetch.ts";
import {
  findCaArchives,
  hasSnapshotBetween,
  intactOrLaterArchive,
  intactOrNewerSnapshot,
  readCaArchive,
  verifiedArchiveKinds,
} from "../backup/store/own-backups.ts";
import { archiveState, freeBytesFor } from "../backup/store/local-archive.ts";
import { probeCapacity } from "../cluster/api/collect-capacity.ts";
import { probeApiRead, probeEgress, probeSdnPods, probeStorage } from "../cluster/api/collect.ts";
import { parseClusterFacts } from "../cluster/api/facts.ts";
import { clusterProbe, clusterProbePurpose } from "../cluster/api/probe.ts";
import { probeAuditLogs } from "../cluster/archive/collect-audit-logs.ts";
import { probeSavedHost } from "../cluster/archive/collect.ts";
import { probeCredentials } from "../cluster/credentials/collect.ts";
import { parseBalancerFacts } from "../cluster/haproxy/facts.ts";
import { balancerProbe } from "../cluster/haproxy/probe.ts";
import {
  probeCopyTexts,
  probeFitness,
  probeHostCertificates,
  probeHostsFile,
  probeMachine,
  probeNewestCopies,
  probePendingRequests,
  probeSecretCertificates,
} from "../cluster/host/collect.ts";
import { addGitFacts, probeInventory, readInventoryBackups, verifyWithAnsible } from "../cluster/inventory/collect.ts";
import { probeClusterLeftovers, probeHostLeftovers, probeNodeWithLeftovers } from "../cluster/leftovers/collect.ts";
import { factQueryOptions, probeMaster } from "../cluster/master/collect.ts";
import { parseNodeFacts } from "../cluster/master/facts.ts";
import { nodeProbe } from "../cluster/master/probe.ts";
import { neighbourProbe, parseNeighbourFacts } from "../cluster/new-master/network.ts";
import { probeMemberDisk, probeOpenPorts, probeOtherCopies } from "../cluster/recovery/collect.ts";
import type { ProbeContext, Probes } from "../engine/lifecycle/probes.ts";
import { type Driver, actionOf } from "../engine/lifecycle/session.ts";
import { wasLastRunInterrupted } from "../engine/lifecycle/transcript-end.ts";
import { nodeNamesByHost } from "../engine/model/identity.ts";
import type { LocalFacts } from "../engine/model/world.ts";
import type { Unreachable } from "../formats/facts.ts";
import { messageOf } from "../formats/text/explained-error.ts";
import { type RemoteHost, queryHost } from "../remote/host/host.ts";
import { lockAllHosts } from "../remote/lock/take-lock.ts";
import { waitSeconds } from "../remote/machine/clock.ts";
import { RunRecord } from "../remote/record/run-record.ts";
import { ConnectionPool } from "../remote/ssh/connections.ts";
import { probePdbs } from "./collect-cluster.ts";
import { surveyFromHost } from "./etcd/collect.ts";

const runProbe = <T>(host: RemoteHost, script: string, parse: (stdout: string) => T): Promise<T | Unreachable> =>
  queryHost(host, script, factQueryOptions, parse);

/** The pods of each host are a query of their own. */
const clusterQueryOptions = (hosts: readonly string[]) => ({
  ...factQueryOptions,
  what: clusterProbePurpose,
  deadline: factQueryOptions.deadline + hosts.length,
});

async function probeThisMachine(probeContext: ProbeContext): Promise<LocalFacts> {
  const keyProblem = await probeContext.encryption().then(() => undefined, messageOf);
  const { settings, archive } = probeContext;
  const drillProblem = settings.backup.drill
    ? await probeContext.once("drill", () => findDrillProblem(settings))
    : undefined;
  return {
    keyProblem,
    freeBackupBytes: await freeBytesFor(archive),
    ...(drillProblem !== undefined && { drillProblem }),
  };
}

const probes: Probes = {
  master: probeMaster,
  node: (host) => runProbe(host, nodeProbe(), parseNodeFacts),
  searchNode: probeNodeWithLeftovers,
  balancer: (host, probe, api) =>
    runProbe(host, balancerProbe(probe), (stdout) => parseBalancerFacts(stdout, probe.config, api)),
  savedBalancerFiles: probeNewestCopies,
  savedCopies: probeCopyTexts,
  hostLeftovers: probeHostLeftovers,
  fitness: probeFitness,
  machine: probeMachine,
  savedHost: probeSavedHost,
  memberDisk: probeMemberDisk,
  otherCopies: probeOtherCopies,
  openPorts: probeOpenPorts,
  credentials: probeCredentials,
  auditLogs: probeAuditLogs,
  hostsFile: probeHostsFile,
  missingCredentials: collectCredentials,
  newMachine: collectNewMachine,
  neighbour: (host, query) => runProbe(host, neighbourProbe(query), (stdout) => parseNeighbourFacts(stdout, query)),
  profile: probeProfile,
  hostCertificates: probeHostCertificates,

  cluster: (host, nodes, knownHosts) =>
    queryHost(host, clusterProbe(nodes, nodeNamesByHost(nodes, knownHosts)), clusterQueryOptions(nodes), (stdout) =>
      parseClusterFacts(stdout, ["nodes", "endpoints", ...nodes.map((name) => `pods:${name}`)]),
    ),
  apiRead: probeApiRead,
  budgets: probePdbs,
  storage: probeStorage,
  egress: probeEgress,
  sdn: probeSdnPods,
  secretCertificates: probeSecretCertificates,
  pendingRequests: probePendingRequests,
  capacity: (host, nodes, known) => probeCapacity(host, Object.values(nodeNamesByHost(nodes, known))),
  members: (host, members) => surveyFromHost(host, members).catch((error: unknown) => ({ unknown: messageOf(error) })),
  clusterLeftovers: probeClusterLeftovers,

  inventory: probeInventory,
  inventoryCopies: readInventoryBackups,
  git: addGitFacts,
  ansible: verifyWithAnsible,

  local: probeThisMachine,
  archivedCas: findCaArchives,
  caArchive: readCaArchive,
  verifiedBackups: verifiedArchiveKinds,
  backupStatus: probeBackupStatus,
  fetchArchives: fetchLastArchives,
  snapshotSets: listSnapshotSets,
  verifySnapshotSet,
  hasSnapshotBetween,
  wasLastRunInterrupted,
  archiveState,
  intactOrLaterBackup: intactOrLaterArchive,
  intactOrLaterSnapshot: intactOrNewerSnapshot,
};

export const sshDriver: Driver = {
  clock: { now: () => Date.now(), sleep: waitSeconds },
  probes,
  apply: (context, step) => actionOf(step, context.session.chain).apply(context, step),
  connect: (settings, log) => new ConnectionPool(settings, log),
  lock: lockAllHosts,
  openRecord: (archive, run, log) => new RunRecord(archive, run, log),
};
