/** Recovers etcd 3.3, which runs on two masters and as a service on a dedicated host. */
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { qualifiedName } from "../../lab/cluster.ts";
import { runInHost } from "../../lab/hosts.ts";
import { resetLab } from "../../lab/lab.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import {
  assertHealthyMembers,
  awaitLostQuorum,
  createMarker,
  cutPower,
  goneArgs,
  killRecovery,
  labBackupFiles,
  labEtcdctlV2,
  markersOn,
  mustRecover,
  newestSnapshotSet,
  plannedRecovery,
} from "./recovery.ts";
import { assertSucceeded, TestStack } from "./stack.ts";

let stack: TestStack;

before(async () => {
  await resetLab({ masters: 3, shape: ["etcd-mixed"], etcd: "3.3.25" });
  stack = await TestStack.create("recover-mixed", 3);
  await createMarker("master-0", "saved");
  assertSucceeded(await stack.up());
});

test("a healthy cluster is rolled back after a new backup, and `up` accepts its new members", async () => {
  await createMarker("master-0", "too-late");
  const { approved } = await plannedRecovery(stack, "--from", newestSnapshotSet(), "--roll-back");
  await killRecovery(stack, "snapshot:in", approved);
  assertSucceeded(await stack.own("recover", ...approved));
  await assertHealthyMembers("master-0", "master-1", "etcd-2");
  assert.deepEqual(await markersOn("master-2"), ["saved"]);
  assert.match(await labEtcdctlV2("etcd-2", "get /openshift.com/network/config"), /Network/);
  assert.equal(labBackupFiles().filter((file) => file.endsWith(".db")).length, 3);
  assert.match((await stack.own("recover", ...approved)).output, /This is not the plan that was approved/);
  const up = await stack.up();
  assertSucceeded(up);
  assert.doesNotMatch(up.output, /member-changed/);
});

test("the data from before the roll-back comes back as the manual describes", async () => {
  const [manifest, disabled] = [masterPaths.pods, masterPaths.disabled].map((folder) => `${folder}/etcd.yaml`);
  const onMembers = (pod: string, service = pod) =>
    Promise.all([runInHost("master-0", pod), runInHost("master-1", pod), runInHost("etcd-2", service)]);
  await onMembers(`mv ${manifest} ${disabled}`, "systemctl stop etcd");
  await onMembers("cd /var/lib/etcd && flock -w 120 member/snap/db mv member member.undone");
  await runInHost("master-0", "cd /var/lib/etcd && mv member.before-recovery-* member");
  for (const host of ["master-1", "etcd-2"]) await runInHost(host, "touch /var/lib/etcd/member");
  await onMembers(`mv ${disabled} ${manifest}`, "systemctl --no-block start etcd");
  await mustRecover(stack, "--from-member", qualifiedName("master-0"));
  await assertHealthyMembers("master-0", "master-1", "etcd-2");
  assert.deepEqual(await markersOn("master-2"), ["saved", "too-late"]);
});

test("the dedicated host is the source, and is forced again when the second member never starts", async () => {
  await createMarker("master-2", "written");
  await runInHost("master-1", "echo ETCD_HEARTBEAT_INTERVAL=never >>/etc/etcd/etcd.conf; kill -9 $(pidof etcd)");
  await cutPower("master-0");
  await awaitLostQuorum("etcd-2");
  const request = ["--from-member", qualifiedName("etcd-2"), ...goneArgs("master-0")];
  const { approved } = await plannedRecovery(stack, ...request);
  for (const kind of ["stop-etcd-service", "backup", "add-member"]) await killRecovery(stack, `${kind}:in`, approved);
  await mustRecover(stack, ...request, "--leave-out", qualifiedName("master-1"));
  await assertHealthyMembers("etcd-2");
  assert.deepEqual(await markersOn("master-1"), ["saved", "too-late", "written"]);
});
