/**
 * Tests etcd 3.2.32 on four dedicated hosts. The leader, which holds the CA, is retired by deleting its line. Then the
 * CA's new holder dies, and a master and the dead host are retired.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { before, test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { assertCaHolders } from "./authorities.ts";
import { assertWrongEtcdCaReported, bootedBy } from "./drills.ts";
import { assertInitPreviews } from "./installed.ts";
import {
  assertEtcdServiceOff,
  assertMembers,
  assertNoRiskRemains,
  assertNothingToDo,
  refusedPreview,
  underClientLoad,
} from "./members.ts";
import { TestStack, assertSucceeded, cutLink, makeLeader, memberIdsOn, runScriptOn } from "./stack.ts";

const fourMasters = ["master-0", "master-1", "master-2", "master-3"];
const threeMasters = fourMasters.slice(1);
const living = ["etcd-2", "etcd-3"];
const caHashScript = "cd /etc/etcd && find ca generated_certs -type f | sort | xargs sha256sum";
const otherKey = "/etc/site-peer.key";
let stack: TestStack;

before(async () => {
  await resetLab({ masters: 4, shape: ["etcd-apart", "port-443"] });
  // Other stories restart the API servers.
  stack = (await TestStack.create("etcd-hosts")).set("restart", "later");
  // The drill boots only if the backup has this key, and only a key with a backup is destroyed.
  const useOtherKey = `cp -p /etc/etcd/peer.key ${otherKey} && echo ETCD_PEER_KEY_FILE=${otherKey} >>/etc/etcd/etcd.conf`;
  for (const host of ["etcd-0", "etcd-1", ...living]) assertSucceeded(await runScriptOn(host, useOtherKey));
  // systemd accepts syntax here that a shell would reject.
  await runScriptOn(
    "etcd-2",
    "sed -i -e 's/^ETCD_INITIAL_CLUSTER=/ETCD_INITIAL_CLUSTER = /' -e \"1i ; don't edit (Ansible)\" /etc/etcd/etcd.conf",
  );
});

test("the project that `init` writes can be previewed without edits", assertInitPreviews);

test("a backup set that was taken before any `up` boots with an etcd host's member, unless its CA is wrong", async () => {
  const ran = await stack.own("backup");
  assertSucceeded(ran);
  assert.match(
    ran.output,
    /contains the files of 4 masters, the configuration of 4 etcd members and an etcd snapshot\.\n/,
  );
  const { master, member, objects, lacks } = await bootedBy(stack);
  assert.match(`${master} ${member}`, /^master-0\S+ etcd-\d/);
  assert.deepEqual([objects[0], lacks.others.length], [{ kind: "Nodes", backup: 4, today: 4 }, 1]);
  await assertWrongEtcdCaReported(stack, "etcd-");
  const config = readFileSync(stack.config, "utf8");
  const { output } = await stack.edit((text) => text.replace(/^ {4}programs: .*\n/m, "")).own("drill");
  stack.edit(() => config);
  assert.match(output, /downloading the etcd binary from etcd-0/);
});

test("the leader, which holds the CA, is retired although pulumi is killed while it stops", async () => {
  assertSucceeded(await stack.up());
  await makeLeader("etcd-0");
  const authority = (await runScriptOn("etcd-0", caHashScript)).output;
  const preview = await stack.set("credentials", "destroy").drop("etcd-0").previewInBrief();
  assertSucceeded(preview);
  assert.match(preview.output, /Retire etcd-0\.example\.com \(192\.168\.55\.41\), an etcd host\n/);
  assert.match(preview.output, /masters: 4 \(unchanged\)\s+etcd members: 4 \(4 healthy\) → 3/);

  await underClientLoad("the leader of 3.2.32 leaves", ["etcd-1", ...living, "etcd-0"], async () => {
    await stack.killedBy("EtcdMembership:stop-leader:in:kill-engine");
    assertSucceeded(await stack.up());
  });
  await assertMembers(["etcd-1", ...living], fourMasters);
  await assertEtcdServiceOff("etcd-0");
  assert.equal((await runScriptOn("etcd-1", caHashScript)).output, authority);
  const { reports: report } = await stack.stored();
  const left = report["etcd-0.example.com"]?.credentials.map(({ path }) => path);
  assert.deepEqual(left, ["/backup/etcd-0.example.com", "/var/lib/etcd"]);
  assert.equal((await runScriptOn("etcd-0", `find /etc/etcd -name '*.key'; ls ${otherKey} 2>/dev/null`)).output, "");
});

test("the first master is retired while an etcd host is dead, and no member is removed", async () => {
  await makeLeader("etcd-2", "etcd-3");
  // Its clients see their connections close, as they would a minute after a machine has died.
  await runScriptOn("etcd-1", "systemctl stop etcd");
  cutLink("etcd-1");
  assert.match(await refusedPreview(stack.drop("master-0")), /acknowledge: \[member-down:etcd-1\.example\.com\]/);

  const members = await memberIdsOn("etcd-2");
  stack.acknowledge("member-down:etcd-1.example.com");
  await underClientLoad("a master is retired while an etcd host is dead", living, async () =>
    assertSucceeded(await stack.up()),
  );
  assert.deepEqual(await memberIdsOn("etcd-2"), members);
  assert.equal((await runScriptOn("master-1", "oc get nodes -o name | wc -l")).output, "3\n");
  assert.equal(((await stack.outputs()) as { etcd: { faultTolerance: number } }).etcd.faultTolerance, 0);
  await assertCaHolders(stack, "master-1", "etcd-1");
});

test("the dead host is retired by deleting its line, and its CA is taken from its archive", async () => {
  stack.drop("etcd-1").acknowledge("host-gone:etcd-1.example.com", "below-three-masters", "even-members");
  await underClientLoad("a dead etcd host leaves", living, async () => assertSucceeded(await stack.up()));
  await assertMembers(living, threeMasters);
  assert.equal((await runScriptOn("etcd-2", "test -s /etc/etcd/ca/ca.key")).code, 0);
  await assertNothingToDo(stack);
  await assertNoRiskRemains(stack);
});
