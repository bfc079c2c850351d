/** Every script that the program generates for hosts, with sample values, for the shell checks and the golden files. */
import { settingsProbe } from "../commands/init/ansible-machine.ts";
import { recordEndScript } from "../providers/actions/apply-record-end.ts";
import { memberViewScript } from "../providers/actions/etcd/apply-view.ts";
import { moveManifestScript } from "../providers/actions/static-pods/apply.ts";
import { folderLinksScript } from "../providers/backup/collect-credentials.ts";
import { signingSeedScript } from "../providers/backup/off-site/signatures.ts";
import { cleanUpScript, linksScript, restoreScript, statFilesScript } from "../providers/backup/restore/script.ts";
import { capacityProbe } from "../providers/cluster/api/capacity-probe.ts";
import {
  deleteLeaseScript,
  deletePodsScript,
  evictScript,
  removeEndpointScript,
} from "../providers/cluster/api/change-scripts.ts";
import { pdbProbe } from "../providers/cluster/api/disruption-budgets.ts";
import { egressProbe } from "../providers/cluster/api/egress.ts";
import {
  apiReadProbe,
  clusterProbe,
  endpointsProbe,
  leasesProbe,
  nodeListProbe,
  podsProbe,
} from "../providers/cluster/api/probe.ts";
import { sdnProbe } from "../providers/cluster/api/sdn.ts";
import { storageServersProbe, volumeProbe } from "../providers/cluster/api/storage.ts";
import { verificationProbe } from "../providers/cluster/api/verification.ts";
import { auditLogsShell } from "../providers/cluster/archive/audit-logs-shell.ts";
import {
  masterArchiveContent,
  prepareArchiveScript,
  savedHostProbe,
  streamArchiveScript,
} from "../providers/cluster/archive/script.ts";
import {
  discardBackupScript,
  downloadBackupScript,
  finalizeBackupScript,
  listBackupsScript,
  removeBackupsScript,
  verifyBackupScript,
} from "../providers/cluster/archive/shell.ts";
import { destroyFilesScript } from "../providers/cluster/credentials/destroy-script.ts";
import { auditLogsScript } from "../providers/cluster/archive/collect-audit-logs.ts";
import { credentialsScript, hashedFilesScript } from "../providers/cluster/credentials/facts.ts";
import {
  emptyFilesScript,
  missingFilesScript,
  restoreInHomeScript,
  usableHomesScript,
} from "../providers/cluster/credentials/restore-scripts.ts";
import { credentialTable } from "../providers/cluster/credentials/table.ts";
import {
  apiStartScript,
  etcdStartScript,
  linkMountedFilesScript,
  memoryUsedScript,
  programVersionScript,
  publishedCasScript,
  snapshotRestoreScript,
  unpackScript,
  writeHostsFileScript,
} from "../providers/cluster/drill/boot-scripts.ts";
import { objectCountsProbe } from "../providers/cluster/drill/objects.ts";
import { programCopyScript, programProbe } from "../providers/cluster/drill/programs.ts";
import { isolationProbe, sandboxScript } from "../providers/cluster/drill/sandbox-script.ts";
import { etcdBinariesScript } from "../providers/cluster/etcd/binaries.ts";
import { defaultEtcdFolders } from "../providers/cluster/etcd/folders.ts";
import { queryMembersScript } from "../providers/cluster/etcd/member-survey.ts";
import { renameEtcdDataScript } from "../providers/cluster/etcd/shell.ts";
import { snapshotScript, v2BackupScript } from "../providers/cluster/etcd/snapshot-script.ts";
import { testRestoreScript } from "../providers/cluster/etcd/test-restore-script.ts";
import { flannelRestartScript } from "../providers/cluster/flannel-restart.ts";
import { balancerProbe } from "../providers/cluster/haproxy/probe.ts";
import {
  drainScript,
  reloadScript,
  runtimeCommandsScript,
  verifyBalancerScript,
} from "../providers/cluster/haproxy/scripts.ts";
import {
  hostCertificatesProbe,
  pendingRequestsProbe,
  secretCertificatesProbe,
} from "../providers/cluster/host/certificates.ts";
import { fitnessProbe } from "../providers/cluster/host/fitness.ts";
import { hostsFileScript } from "../providers/cluster/host/hosts-file.ts";
import { copyTextsProbe, newestCopiesProbe } from "../providers/cluster/host/kept-copies.ts";
import { hostPatterns } from "../providers/cluster/host/patterns.ts";
import { identityProbe, machineLineShell, machineProbe } from "../providers/cluster/host/probe.ts";
import { ansibleCheckScript } from "../providers/cluster/inventory/ansible-check.ts";
import { inventoryCopiesProbe, inventoryProbe } from "../providers/cluster/inventory/facts.ts";
import { commitScript, gitProbe } from "../providers/cluster/inventory/git.ts";
import { ansibleVariablesScript } from "../providers/cluster/inventory/variables/ansible.ts";
import { variableFilesProbe } from "../providers/cluster/inventory/variables/files.ts";
import { clusterLeftoversScript } from "../providers/cluster/leftovers/cluster.ts";
import { hostLeftoversScript } from "../providers/cluster/leftovers/host-files.ts";
import {
  installEtcdCaShell,
  installFolderShell,
  installSerialShell,
  packCaShell,
} from "../providers/cluster/master/ca-transfer.ts";
import { apiLogTailScript, backOffsScript } from "../providers/cluster/master/crash-log.ts";
import { firstStartCommands, firstStartScript } from "../providers/cluster/master/first-start.ts";
import { digestsProbe, nodeImagesProbe } from "../providers/cluster/master/images.ts";
import { prerequisitesProbe } from "../providers/cluster/master/prerequisites.ts";
import { masterProbe, nodeProbe } from "../providers/cluster/master/probe.ts";
import { profileProbe } from "../providers/cluster/master/profile.ts";
import {
  type CertificateOrder,
  installCertificateScript,
  ownKeyPairs,
  requestCertificateScript,
  signCertificateScript,
} from "../providers/cluster/new-master/certificates.ts";
import { handshakesScript, neighbourProbe, testListenersScript } from "../providers/cluster/new-master/network.ts";
import { buildMemberScript, replaceDataScript, uploadScript } from "../providers/cluster/recovery/data-scripts.ts";
import {
  awaitStopScript,
  firstWriteScript,
  renewKubeconfigScript,
  restartKubeletScript,
  startJoiningServiceScript,
  writeRecordScript,
} from "../providers/cluster/recovery/host-scripts.ts";
import { copyProgramsScript } from "../providers/cluster/recovery/programs.ts";
import { copyListProbe, diskProbe, openPortsProbe } from "../providers/cluster/recovery/survey-scripts.ts";
import { backupLocation } from "../providers/formats/backup-names.ts";
import { InventoryTexts } from "../providers/formats/inventory/texts.ts";
import { readFileScript } from "../providers/remote/host/files.ts";
import { replaceScript } from "../providers/remote/host/replace-script.ts";
import { clearLockScript, inspectLockScript, takeLockScript } from "../providers/remote/lock/script.ts";
import { journalScript, readJournalScript } from "../providers/remote/record/journal-script.ts";
import { sshCommandLine } from "../providers/remote/ssh/command-line.ts";
import {
  ignoreInGitScript,
  moveHostVarsScript,
  restoreHostVarsScript,
  unusedCopyPathScript,
} from "../providers/resources/ansible-inventory/apply.ts";
import { portCheckScript, resolveScript } from "../providers/resources/master-return/new-machine/apply-first-start.ts";

const sampleRun = { directory: "/backup", run: "120000-abcdef", date: "20260101" };
const sampleHash = "a".repeat(64);
const sampleHost = "master-3.example.com";
const endpoint = "https://192.0.2.1:2379";
const api = "192.0.2.9:8443";
const sampleArchive = { members: ["ca"], root: "etc/etcd", gzip: true, digest: sampleHash, run: sampleRun.run };
const samplePatterns = [hostPatterns(sampleHost, "192.0.2.4", {})];
const file = { path: "/etc/ansible/hosts", text: "[masters]\n", sha256: sampleHash };

const sampleKeptFile = { ...file, kept: ["hosts.before-120000-abcdef.orig"] };
const server = { section: "backend api", server: "master0" };

const kubeconfig = {
  path: "home/ops/.kube/config",
  type: "file",
  mode: "0600",
  uid: 1000,
  gid: 1000,
  size: 1,
  sha256: sampleHash,
} as const;

const sampleFiles = { host: sampleHost, read: () => undefined };
const bootedMember = {
  files: sampleFiles,
  settings: { ETCD_NAME: sampleHost, ETCD_INITIAL_ADVERTISE_PEER_URLS: endpoint },
};
const bootedMaster = {
  files: sampleFiles,
  mountedFiles: {},
  server: `https://${api}`,
  addresses: [],
  serving: { certFile: "/a.crt", keyFile: "/a.key", clientCA: "/ca.crt" },
  etcd: { urls: [endpoint], certFile: "/a.crt", keyFile: "/a.key", ca: "/ca.crt" },
  prefix: "/kubernetes.io/",
  admin: { authority: "", certificate: "" },
};

const build = {
  id: "20260101-120000-abcdef",
  folders: { ...defaultEtcdFolders, wal: "/var/lib/wal" },
  member: { name: sampleHost, peerURLs: [endpoint] },
  programs: "/programs",
  revision: "12",
  quotaBytes: 1000,
};

const order: CertificateOrder = {
  ...{ stem: ownKeyPairs.api, ca: "openshift", subject: `/CN=${sampleHost}` },
  ...{ usage: "serverAuth", names: [sampleHost, "192.0.2.4"], days: 730 },
};

/** Each key is the name of the function that generates the script. */
export const hostScripts = (): Record<string, string> => ({
  ansibleCheckScript: ansibleCheckScript([
    { path: `${file.path}.yml`, before: Buffer.from("a"), after: Buffer.from("b") },
  ]),
  balancerProbe: balancerProbe({
    config: "/etc/haproxy/haproxy.cfg",
    service: "haproxy",
    api,
    address: "192.0.2.5",
    names: [sampleHost],
  }),
  diskProbe: diskProbe("/var/lib/etcd/member/snap/db", "/var/lib/etcd/member/wal"),
  copyListProbe: copyListProbe(build.folders, "/backup"),
  renewKubeconfigScript,
  openPortsProbe: openPortsProbe([api]),
  uploadScript: uploadScript(build, "snapshot.db", "0".repeat(64)),
  buildMemberScript: buildMemberScript(build, "member"),
  buildMemberScriptFromSnapshot: buildMemberScript(build, "snapshot"),
  replaceDataScript: replaceDataScript(build, ".old", true),
  writeRecordScript: writeRecordScript(100),
  awaitStopScript: awaitStopScript([8443, 8444]),
  firstWriteScript: firstWriteScript(build.id),
  moveManifestScript: moveManifestScript("etcd.yaml"),
  copyProgramsScript: copyProgramsScript(100, "0a"),
  startJoiningServiceScript,
  restartKubeletScript,
  pdbProbe: pdbProbe([sampleHost], true),
  signingSeedScript: signingSeedScript(),
  recordEndScript: recordEndScript(["20260101-120000-abcdef-123456"]),
  queryMembersScript: queryMembersScript("192.0.2.1", [endpoint], "12"),
  clearLockScript: clearLockScript("a line", [{ pid: 7, start: "8" }]),
  clusterProbe: clusterProbe([sampleHost, "a", "b", "c", "d"]),
  nodeListProbe: nodeListProbe(),
  endpointsProbe: endpointsProbe(),
  podsProbe: podsProbe(sampleHost, sampleHost),
  apiReadProbe: apiReadProbe(),
  sdnProbe: sdnProbe(),
  profileProbe: profileProbe({
    certificates: ["/a.crt"],
    secrets: ["/a.key"],
    images: ["registry.example.com/pod:v3.11"],
  }),
  hostCertificatesProbe: hostCertificatesProbe(["/a.crt"]),
  secretCertificatesProbe: secretCertificatesProbe(),
  pendingRequestsProbe: pendingRequestsProbe(),
  clusterLeftoversScript: clusterLeftoversScript(samplePatterns),
  commitScript: commitScript({ top: "/srv/git", paths: [file.path], message: "message" }, "/root"),
  auditLogsScript: auditLogsScript(["/var/log/origin/audit.log"]),
  credentialsScript: credentialsScript(credentialTable(sampleHost, "/backup")),
  deletePodsScript: deletePodsScript(sampleHost, "default", [{ name: "pod", uid: "uid" }]),
  destroyFilesScript: destroyFilesScript({ machineId: "a".repeat(32) }, [
    { path: "/etc/origin/master/ca.key", sha256: sampleHash },
    { path: `/${kubeconfig.path}`, sha256: sampleHash, inUserHome: true },
  ]),
  discardBackupScript: discardBackupScript(backupLocation("master", sampleHost, sampleRun)),
  drainScript: drainScript({
    socket: "/run/haproxy.sock",
    peers: [api],
    out: ["set server api/master0 state drain"],
    back: ["set server api/master0 state ready"],
    then: ["set server api/master0 state maint"],
    seconds: 60,
    still: 20,
  }),
  evictScript: evictScript(sampleHost, ["--force"], 300),
  inventoryCopiesProbe: inventoryCopiesProbe({ texts: new InventoryTexts([sampleKeptFile]) }),
  gitProbe: gitProbe([file.path], "/root"),
  hashedFilesScript: hashedFilesScript(credentialTable(sampleHost, "/backup")),
  missingFilesScript: missingFilesScript(),
  usableHomesScript: usableHomesScript([kubeconfig]),
  restoreInHomeScript: restoreInHomeScript(kubeconfig),
  identityProbe,
  machineProbe: machineProbe(),
  machineLineShell: machineLineShell(),
  ansibleVariablesScript: ansibleVariablesScript(file.path, "."),
  variableFilesProbe: `beside=/etc/ansible${variableFilesProbe}`,
  inventoryProbe: inventoryProbe(file.path, sampleHost),
  journalScript: journalScript(["a line"], "mark"),
  portCheckScript: portCheckScript("192.168.55.21", [8443, 2380]),
  linksScript: linksScript(""),
  prerequisitesProbe: prerequisitesProbe(["localhost/lab/pod:v1"]),
  digestsProbe: digestsProbe(["localhost/lab/pod:v1"]),
  nodeImagesProbe: nodeImagesProbe(),
  firstStartScript: firstStartScript(firstStartCommands(true)),
  resolveScript: resolveScript(5),
  newestCopiesProbe: newestCopiesProbe(["/etc/haproxy/haproxy.cfg"]),
  copyTextsProbe: copyTextsProbe(["/etc/haproxy/haproxy.cfg"], "master-3"),
  apiLogTailScript,
  leasesProbe: leasesProbe(),
  inspectLockScript,
  etcdBinariesScript,
  statFilesScript: statFilesScript(""),
  masterProbe: masterProbe({ address: "192.0.2.1", backupFolder: "/backup" }),
  fitnessProbe: fitnessProbe({
    paths: ["/etc/hosts"],
    pods: true,
    mounts: true,
    peers: ["https://192.0.2.1:2380"],
    files: [{ port: 8443, paths: ["/a"] }],
  }),
  nodeProbe: nodeProbe(),
  packCaShell: packCaShell("/etc/etcd", ["ca"]),
  prepareArchiveScript: prepareArchiveScript(backupLocation("master", sampleHost, sampleRun), masterArchiveContent),
  verifyBalancerScript: verifyBalancerScript({
    service: "haproxy",
    api: "openshift.example.com:443",
    address: "192.0.2.5",
    standbyFor: "192.0.2.7",
    socket: "/run/haproxy.sock",
    wanted: [{ be: "gone", server }],
    seconds: 30,
    first: { script: reloadScript("haproxy", false), reloads: true },
  }),
  verificationProbe: verificationProbe(),
  restoreScript: restoreScript(
    { root: "", folder: "/backup/master-3", run: sampleRun.run, changes: [], compressed: true },
    { bytes: 1, sha256: sampleHash, kib: 3 },
  ),
  readJournalScript: readJournalScript(sampleRun.run, 1000),
  testRestoreScript: testRestoreScript({
    bytes: 1000,
    revision: "12",
    etcd: "/usr/bin/etcd",
    etcdctl: "/usr/bin/etcdctl",
    restorer: "/usr/bin/etcdctl",
    version: "3.2.32",
  }),
  reloadScript: reloadScript("haproxy", true),
  replaceScript: replaceScript({
    path: "/etc/a",
    temporary: "/etc/.a.new",
    backupPath: "/etc/a.before-120000-abcdef",
    expected: sampleHash,
    newSha256: sampleHash,
    validation: "true",
    remove: ["/etc/a.before-110000-abcdef"],
  }),
  flannelRestartScript: flannelRestartScript(["docker.service"]),
  downloadBackupScript: downloadBackupScript(backupLocation("etcd-snapshot", sampleHost, sampleRun)),
  finalizeBackupScript: finalizeBackupScript(backupLocation("master", sampleHost, sampleRun)),
  listBackupsScript: listBackupsScript(`/backup/${sampleHost}`),
  removeBackupsScript: removeBackupsScript([backupLocation("master", sampleHost, sampleRun).path]),
  renameEtcdDataScript: renameEtcdDataScript(["/ssd/wal", "/data/member"], ".old", "/etc/etcd.yaml"),
  auditLogsShell: `${auditLogsShell(["/var/log/audit.log"])}; audit_logs`,
  linkMountedFilesScript: linkMountedFilesScript({ "/site/key": "/opt/site/key" }),
  snapshotScript: snapshotScript(backupLocation("etcd-snapshot", sampleHost, sampleRun), {
    via: "host",
    endpoint,
    run: sampleRun.run,
    folders: defaultEtcdFolders,
  }),
  savedHostProbe: savedHostProbe(),
  prepareReadableFiles: prepareArchiveScript(backupLocation("master", sampleHost, sampleRun), masterArchiveContent, {
    skipsUnreadable: true,
  }),
  streamWithoutHostCopy: streamArchiveScript(backupLocation("master", sampleHost, sampleRun), "tar", {
    noHostCopy: "the disk is full",
  }),
  streamArchiveScript: streamArchiveScript(backupLocation("master", sampleHost, sampleRun), "tar.gz"),
  backOffsScript: backOffsScript(1),
  emptyFilesScript: emptyFilesScript(["/etc/a"]),
  hostsFileScript: hostsFileScript(),
  hostLeftoversScript: hostLeftoversScript(samplePatterns),
  cleanUpScript: cleanUpScript({ root: "", folder: "/backup/master-3", run: sampleRun.run }),
  installEtcdCaShell: installEtcdCaShell({ ...sampleArchive, folder: "/etc/etcd" }),
  installFolderShell: installFolderShell({ ...sampleArchive, folder: "/etc/origin", name: "logging" }),
  takeLockScript: takeLockScript("an owner"),
  installSerialShell: installSerialShell({ ...sampleArchive, folder: "/etc/origin/master" }),
  runtimeCommandsScript: runtimeCommandsScript("/run/haproxy.sock", ["show info"]),
  v2BackupScript: v2BackupScript(backupLocation("etcd-v2", sampleHost, sampleRun), {
    via: "host",
    run: sampleRun.run,
    folders: defaultEtcdFolders,
  }),
  verifyBackupScript: verifyBackupScript(backupLocation("master", sampleHost, sampleRun)),
  capacityProbe: capacityProbe(
    (["nodes", "volumes", "pods", "services", "controllers"] as const).map((kind) => ({
      kind,
      url: `/api/v1/${kind}`,
    })),
  ),
  volumeProbe: volumeProbe(),
  storageServersProbe:
    storageServersProbe([
      { servers: [{ protocol: "NFS", host: "nfs.example.com" }], glusterEndpoints: ["demo/gluster"] },
    ]) ?? "",
  egressProbe: egressProbe(),
  removeEndpointScript: removeEndpointScript("192.0.2.4"),
  deleteLeaseScript: deleteLeaseScript("192.0.2.1", "192.0.2.4"),
  sandboxScript: sandboxScript({ bytes: 1000, addresses: ["192.0.2.1"], programs: { oc: "/usr/bin/oc" } }),
  isolationProbe,
  programProbe: programProbe("openshift"),
  programCopyScript: programCopyScript("oc"),
  programVersionScript: programVersionScript("etcd"),
  unpackScript: unpackScript(1000, true, ["/etc/etcd"]),
  writeHostsFileScript: writeHostsFileScript("127.0.0.1 localhost\n"),
  snapshotRestoreScript: snapshotRestoreScript(bootedMember, 1000),
  etcdStartScript: etcdStartScript(bootedMaster, bootedMember, endpoint, 60),
  publishedCasScript: publishedCasScript(bootedMaster, endpoint),
  apiStartScript: apiStartScript(bootedMaster, 60),
  objectCountsProbe: objectCountsProbe(bootedMaster.server),
  memoryUsedScript,
  sshCommandLine: sshCommandLine("true", { become: true, deadline: 60, stdin: false }),
  readFileScript: readFileScript(file.path, 1000),
  settingsProbe: settingsProbe(file.path),
  memberViewScript: memberViewScript("192.0.2.1"),
  folderLinksScript: folderLinksScript("", ["etc", "root"]),
  unusedCopyPathScript: unusedCopyPathScript(file.path),
  ignoreInGitScript: ignoreInGitScript("/etc/ansible", ["*.before-*.cfg"]),
  moveHostVarsScript: moveHostVarsScript(`/etc/ansible/host_vars/${sampleHost}`, "/etc/ansible/host_vars/retired-1"),
  restoreHostVarsScript: restoreHostVarsScript(`/etc/ansible/host_vars/retired-1/${sampleHost}`),
  requestCertificateScript: requestCertificateScript(order),
  signCertificateScript: signCertificateScript(order, "/etc/origin/master"),
  signCertificateScriptForEtcd: signCertificateScript({ ...order, stem: ownKeyPairs.peer, ca: "etcd" }, "/etc/etcd/ca"),
  installCertificateScript: installCertificateScript(order, "/ca.crt"),
  installCertificateScriptForKubelet: installCertificateScript({ ...order, stem: ownKeyPairs.kubelet }, "/ca.crt"),
  neighbourProbe: neighbourProbe({ names: [sampleHost], peer: "192.0.2.4", caFolders: ["/etc/etcd/ca"] }),
  handshakesScript: handshakesScript([
    { from: "", host: "192.0.2.4", port: 2380, expects: sampleHost, ca: "/ca.crt", stem: ownKeyPairs.peer },
  ]),
  testListenersScript: testListenersScript({ 2380: ownKeyPairs.peer, 8443: ownKeyPairs.api }, "/ca.crt"),
});
