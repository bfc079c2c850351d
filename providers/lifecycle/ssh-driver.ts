/** The driver for a real cluster: scripts over SSH, and the files of this machine. */
import { compareInAnsible } from "../ansible-inventory/look-ansible-check.ts";
import { askGit, readKeptCopies } from "../ansible-inventory/look-git.ts";
import { askForInventory } from "../ansible-inventory/look.ts";
import { archivedAuthorities } from "../archive/remote/archived-authority.ts";
import { archiveState, freeBytesFor } from "../archive/remote/local-archive.ts";
import { flawOfDrill } from "../backup-drill/look.ts";
import { probeHostCertificates, probePendingRequests, probeSecretCertificates } from "../certificate-expiry/look.ts";
import { stepActions } from "../chain.ts";
import type { StepAction } from "../change/apply-context.ts";
import type { Steps } from "../change/step.ts";
import type { LocalFacts } from "../change/world.ts";
import { probeEgress, probeStorage } from "../dependents/look.ts";
import { surveyThrough } from "../etcd-membership/look.ts";
import { orLaterSnapshot } from "../etcd-snapshot/look.ts";
import { probeMachine } from "../follow-up/look-machine.ts";
import { probeHostsFile } from "../hosts-file/look.ts";
import { orLaterBackup } from "../master-backup/apply.ts";
import { probeProfile } from "../master-comparison/look.ts";
import { probeSdnPods } from "../master-health/look.ts";
import { lookAtCredentials } from "../master-return/look-credentials.ts";
import { probeKeptTexts } from "../master-return/look.ts";
import { lookAtNewMachine } from "../master-return/new-machine/look.ts";
import { askForBudgets } from "../node-drain/look.ts";
import { askForRoom } from "../node-drain/room/look.ts";
import { clusterFacts } from "../openshift/cluster/facts.ts";
import { clusterProbe } from "../openshift/cluster/probe.ts";
import { balancerFacts } from "../openshift/haproxy/facts.ts";
import { balancerProbe } from "../openshift/haproxy/probe.ts";
import type { Unreachable } from "../openshift/host/facts.ts";
import { largestFile } from "../openshift/host/framed-answers.ts";
import { nodeNames } from "../openshift/host/identity.ts";
import { masterFacts, nodeFacts } from "../openshift/master/facts.ts";
import { masterProbe, nodeProbe } from "../openshift/master/probe.ts";
import { probeKeptFiles } from "../preflight/look.ts";
import { type RemoteHost, askHost } from "../remote/host/host.ts";
import { lockAll } from "../remote/lock/take-lock.ts";
import { waitSeconds } from "../remote/machine/clock.ts";
import { RunRecord } from "../remote/record/run-record.ts";
import { Connections } from "../remote/ssh/connections.ts";
import { probeCredentials } from "../retirement-report/look-credentials.ts";
import { probeClusterLeftovers, probeHostLeftovers, probeSearchedNode } from "../retirement-report/look.ts";
import { messageOf } from "../text/refusal.ts";
import type { ProbeContext, Probes } from "./probes.ts";
import type { Driver } from "./session.ts";
import { wasLastRunInterrupted } from "./transcript-end.ts";

function runProbe<T>(host: RemoteHost, script: string, parse: (stdout: string) => T): Promise<T | Unreachable> {
  const options = { what: "asking for the state of things", deadline: 60, limit: 8 * largestFile };
  return askHost(host, script, options, parse);
}

async function probeThisMachine(access: ProbeContext): Promise<LocalFacts> {
  const keyFlaw = await access.encryption().then(() => undefined, messageOf);
  const { settings, archive } = access;
  const drillFlaw = settings.backup.drill ? await access.once("drill", () => flawOfDrill(settings)) : undefined;
  return { keyFlaw, freeForArchive: await freeBytesFor(archive), ...(drillFlaw !== undefined && { drillFlaw }) };
}

const probes: Probes = {
  master: (host, backupDirectory) =>
    runProbe(host, masterProbe({ address: host.address, backupDirectory }), masterFacts),
  node: (host) => runProbe(host, nodeProbe(), nodeFacts),
  searchedNode: probeSearchedNode,
  balancer: (host, probe, api) =>
    runProbe(host, balancerProbe(probe), (stdout) => balancerFacts(stdout, probe.config, api)),
  keptBalancerFiles: probeKeptFiles,
  keptTexts: probeKeptTexts,
  hostLeftovers: probeHostLeftovers,
  machine: probeMachine,
  credentials: probeCredentials,
  hostsFile: probeHostsFile,
  missingCredentials: lookAtCredentials,
  newMachine: lookAtNewMachine,
  profile: probeProfile,
  hostCertificates: probeHostCertificates,

  cluster: (host, nodes, known) => runProbe(host, clusterProbe(nodes, nodeNames(nodes, known)), clusterFacts),
  budgets: askForBudgets,
  storage: probeStorage,
  egress: probeEgress,
  sdn: probeSdnPods,
  secretCertificates: probeSecretCertificates,
  pendingRequests: probePendingRequests,
  capacity: askForRoom,
  members: (host, members) => surveyThrough(host, members).catch((error: unknown) => ({ unknown: messageOf(error) })),
  clusterLeftovers: probeClusterLeftovers,

  inventory: askForInventory,
  inventoryCopies: readKeptCopies,
  git: askGit,
  ansible: compareInAnsible,

  local: probeThisMachine,
  archivedAuthorities,
  wasLastRunInterrupted,
  archiveState,
  orLaterBackup,
  orLaterSnapshot,
};

export const sshDriver: Driver = {
  clock: { now: () => Date.now(), sleep: waitSeconds },
  probes,
  apply: (context, step) => (stepActions[step.do] as StepAction<keyof Steps>).apply(context, step),
  connect: (settings, say) => new Connections(settings, say),
  lock: lockAll,
  openRecord: (archive, run, say) => new RunRecord(archive, run, say),
};
