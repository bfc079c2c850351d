/** Two of three masters lose power while a client writes. The cluster is recovered from the third, and grows again. */
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { everyHost, qualifiedName } from "../../lab/cluster.ts";
import { resetLab } from "../../lab/lab.ts";
import { loseMachine } from "../../lab/new-machine.ts";
import { describeWrites, startWriter } from "../../lab/writer.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { assertDiagnosed } from "../simulation/expected-diagnoses.ts";
import {
  assertHealthyMembers,
  assertOldMastersStayFenced,
  createMarker,
  cutPower,
  goneArgs,
  labBackupFiles,
  labEtcdctlV2,
  markersOn,
  mustRecover,
} from "./recovery.ts";
import { assertServing, declareMaster, readyMachineFor } from "./replacements.ts";
import { assertSucceeded, outputOn, TestStack } from "./stack.ts";

const allMasters = ["master-0", "master-1", "master-2"];
const gone = ["master-0", "master-2"];
const request = ["--from-member", qualifiedName("master-1"), ...goneArgs(...gone)];
let stack: TestStack;

/** Lists the UIDs of the static pods that the survivor's kubelet has. Other pods have hyphens in theirs. */
const staticPodUids = async (): Promise<string[]> =>
  (await outputOn("master-1", "ls /var/lib/origin/openshift.local.volumes/pods")).match(/^[0-9a-f]{32}$/gm) ?? [];

before(async () => {
  await resetLab({ masters: 3 });
  stack = await TestStack.create("recover", 3);
  assertSucceeded(await stack.up());
});

test("the survivor's data brings the API back, with every write from more than a second before the loss", async () => {
  const writer = startWriter(allMasters.map((host) => everyHost[host] ?? ""));
  const stopWriter = () => writer.stop(everyHost["master-1"] ?? "");
  try {
    await createMarker("master-0", "after-backup");
    await labEtcdctlV2("master-0", "set /lab/late yes");
    assert.match((await stack.own("recover", ...request.slice(0, 2))).output, /quorum-present/);
    const oldPods = await staticPodUids();
    const lossTime = Date.now();
    await cutPower(...gone);

    const [backup, survey, doctor] = await Promise.all([
      stack.own("backup"),
      stack.own("recover"),
      stack.own("doctor", "--quiet"),
    ]);
    console.log(doctor.output);
    assertDiagnosed(doctor.output, "lost quorum");
    assert.match(backup.output, /no etcd snapshot\. This machine also has the data and \/etc\/etcd of 1 member/);
    assert.ok(survey.output.includes(request.join(" ")), survey.output);
    assert.match((await stack.own("recover")).output, /etcd-data-master-1\S+:\s+revision\s+\d+/);
    const summary = await mustRecover(stack, ...request);
    assert.match(summary, /The masters' Nodes are Ready/);
    assert.doesNotMatch(summary, /cannot be compared|Nothing shows/);
    // The kubelet keeps its back-off for each pod's UID.
    const newPods = await staticPodUids();
    assert.deepEqual([newPods.length, newPods.filter((uid) => oldPods.includes(uid))], [3, []]);

    const written = await stopWriter();
    console.log(describeWrites(written));
    assert.ok(written.acknowledged > 100);
    assert.deepEqual(
      written.lostAt.filter((time) => Math.abs(time - lossTime) > 1000),
      [],
    );
  } finally {
    await stopWriter().catch(() => undefined);
  }
  assert.deepEqual(await markersOn("master-1"), ["after-backup"]);
  assert.equal(await labEtcdctlV2("master-1", "get /lab/late"), "yes\n");
  assert.match(
    await outputOn("master-1", "ls /var/lib/etcd; grep FORCE /etc/etcd/etcd.conf"),
    /^member\nmember\.before-recovery-\S+\n$/,
  );
  assert.equal(labBackupFiles().filter((file) => /etcd-data-.*\.json$/.test(file)).length, 2);
});

test("the old masters stay fenced when they start again", () => assertOldMastersStayFenced(stack));

test("both masters are retired and then replaced, and the history names the recovery", async () => {
  for (const host of gone) await loseMachine(host);
  stack
    .drop("master-0")
    .drop("master-2")
    .acknowledge("below-three-masters", ...gone.map((host) => `host-gone:${qualifiedName(host)}`));
  assertSucceeded(await stack.own("up", "--yes", "--skip-preview", "--stack", stack.name));
  const history = await stack.pulumi("stack", "history", "--stack", stack.name);
  assert.match(history.output, /after the etcd recovery \d{8}-\S+: retire master-0/);
  for (const host of gone) {
    declareMaster(stack, host).acknowledge(await readyMachineFor(host), "second-member");
    assertSucceeded(await stack.up());
  }
  await assertHealthyMembers(...allMasters);
  await assertServing(allMasters);
  const ids = await Promise.all(allMasters.map((host) => outputOn(host, `grep -m 1 '"id"' ${masterPaths.recovery}`)));
  assert.equal(new Set(ids).size, 1, ids.join());
  assert.ok((await markersOn("master-2")).includes("after-backup"));
});
