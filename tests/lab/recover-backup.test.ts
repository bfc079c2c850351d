/** Recovers from an encrypted backup, on masters that have etcd's programs only in the pod. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { workFolder } from "../../lab/cluster.ts";
import { keepEtcdOnlyInPods } from "../../lab/etcd-in-pod.ts";
import { containerName, podman, runInHost } from "../../lab/hosts.ts";
import { resetLab } from "../../lab/lab.ts";
import {
  assertHealthyMembers,
  awaitLostQuorum,
  createMarker,
  cutPower,
  goneArgs,
  killRecovery,
  labEtcdctlV2,
  markersOn,
  mustRecover,
  newestSnapshotSet,
  plannedRecovery,
} from "./recovery.ts";
import { assertSucceeded, outputOn, TestStack } from "./stack.ts";

const allMasters = ["master-0", "master-1", "master-2"];
let stack: TestStack;
let source: string[];
let network: string;

const networkConfig = (): Promise<string> => labEtcdctlV2("master-1", "get /openshift.com/network/config");

before(async () => {
  await resetLab({ masters: 3 });
  await keepEtcdOnlyInPods();
  const [identity, key] = [await generateIdentity(), join(workFolder, "age")];
  writeFileSync(key, identity);
  writeFileSync(`${key}.pub`, await identityToRecipient(identity));
  stack = await TestStack.create("recover-backup", 3);
  stack.edit((text) => text.replace('stamp: "lab"', `$&\n    encrypt: ${key}.pub`));
  await createMarker("master-0", "saved");
  network = await networkConfig();
  assert.match(network, /Network/);
  assertSucceeded(await stack.up());
  source = ["--from", newestSnapshotSet(), "--identity", key];
  await createMarker("master-0", "too-late");
});

async function assertRestored(...members: readonly string[]): Promise<void> {
  await assertHealthyMembers(...members);
  assert.deepEqual(await markersOn("master-1"), ["saved"]);
  assert.equal(await networkConfig(), network);
}

test("with every member's data damaged, the recovery continues after a kill at each kind of step", async () => {
  const damage = "cd /var/lib/etcd/member/snap; rm db; head -c 1M /dev/urandom >db; kill -9 $(pidof etcd)";
  await Promise.all(allMasters.map((host) => runInHost(host, damage)));
  // A kubelet that starts without an API stops no static pod.
  await runInHost("master-2", "systemctl restart origin-node");
  const { approved } = await plannedRecovery(stack, ...source);
  const kinds =
    "copy-programs build-member record-recovery stop-pods edit replace-data start-member add-member restart-flannel enable-manifest verify-write";
  for (const kind of kinds.split(" ")) await killRecovery(stack, `${kind}:in`, approved);
  await labEtcdctlV2("master-1", "set /lab/meanwhile kept");
  await killRecovery(stack, "restart-kubelet:in", approved);
  assert.match((await stack.up()).output, /recovery-unfinished/);
  assertSucceeded(await stack.own("recover", ...approved));
  await assertRestored(...allMasters);
  assert.equal(await labEtcdctlV2("master-1", "get /lab/meanwhile"), "kept\n");
  for (const host of allMasters)
    assert.equal(await outputOn(host, "stat -c %s /var/lib/etcd/*-*/snap/db"), `${2 ** 20}\n`);
});

test("with two masters and the key lost, the third gets the objects and v2 keys from the host's copies", async () => {
  await createMarker("master-1", "too-late");
  await cutPower("master-0", "master-2");
  await awaitLostQuorum("master-1");
  const request = [...source.slice(0, 2), ...goneArgs("master-0", "master-2")];
  const { output } = await stack.own("recover", ...request);
  const copies = [...output.matchAll(/(master-\d)\.example\.com:(\/\S+)\s+to\s+(\S+)/g)];
  assert.equal(copies.length, 2, output);
  for (const [, host = "", from = "", to = ""] of copies) await podman("cp", `${containerName(host)}:${from}`, to);
  const { plan, approved } = await plannedRecovery(stack, ...request);
  assert.match(
    plan,
    /Less would be lost with the data of master-1.* The snapshot has no Node for node-0\.example\.com\./,
  );
  await killRecovery(stack, "balance:in", approved);
  assertSucceeded(await stack.own("recover", ...approved));
  await assertRestored("master-1");
});

test("a roll-back that has replaced the only member's data is called off before its point of no return", async () => {
  await createMarker("master-1", "unsaved");
  const gone = goneArgs("master-0", "master-2");
  const { approved } = await plannedRecovery(stack, ...source, ...gone, "--roll-back");
  await killRecovery(stack, "check-fence:before", approved);
  const { output } = await stack.own("recover");
  const [, callOff = ""] = /To call the roll-back off[^]* (--from-member .*)/.exec(output) ?? assert.fail(output);
  assert.match(
    await mustRecover(stack, ...callOff.split(" ").slice(0, 2), ...gone),
    /Its data is in \S+before-recovery/,
  );
  assert.deepEqual(await markersOn("master-1"), ["saved", "unsaved"]);
});
