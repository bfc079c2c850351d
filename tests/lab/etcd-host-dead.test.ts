/** Tests etcd 3.3.25 on four dedicated hosts. The CA's holder dies, and then a master and the dead host are retired. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { assertDoneWithoutRisks, assertMembers, underClientLoad, refusedPreview } from "./members.ts";
import { TestStack, assertSucceeded, cutLink, makeLeader, runScriptOn } from "./stack.ts";

const threeMasters = ["master-0", "master-1", "master-2"];
const living = ["etcd-1", "etcd-2", "etcd-3"];
let stack: TestStack;

test("a master is retired while an etcd host is dead", async () => {
  await resetLab({ masters: 4, shape: ["etcd-apart"], etcd: "3.3.25" });
  stack = await TestStack.create("host-dead");
  assertSucceeded(await stack.up());
  await makeLeader("etcd-1");
  // Its clients see their connections close, as they would a minute after a machine has died.
  await runScriptOn("etcd-0", "systemctl stop etcd");
  cutLink("etcd-0");
  assert.match(await refusedPreview(stack.drop("master-3")), /acknowledge: \[member-down:etcd-0\.example\.com\]/);

  stack.acknowledge("member-down:etcd-0.example.com");
  await underClientLoad("a master retires beside a dead host of etcd", living, async () =>
    assertSucceeded(await stack.up()),
  );
  assert.equal((await runScriptOn("master-0", "oc get nodes -o name | wc -l")).output, "3\n");
  const outputs = (await stack.outputs()) as {
    etcd: { faultTolerance: number };
    certificateAuthorities: { etcd: string };
  };
  assert.deepEqual([outputs.etcd.faultTolerance, outputs.certificateAuthorities.etcd], [0, "etcd-0.example.com"]);
});

test("the dead host is retired by deleting its line, and its CA is taken from its archive", async () => {
  assert.match(
    await refusedPreview(stack.drop("etcd-0").acknowledge()),
    /acknowledge: \[host-gone:etcd-0\.example\.com\]/,
  );
  stack.acknowledge("host-gone:etcd-0.example.com");
  await underClientLoad("a dead host of etcd leaves", living, async () => {
    await stack.killedBy("EtcdMembership:remove-member:after:kill-engine");
    assertSucceeded(await stack.up());
  });
  await assertMembers(living, threeMasters);
  assert.equal((await runScriptOn("etcd-1", "test -s /etc/etcd/ca/ca.key")).code, 0);
  await assertDoneWithoutRisks(stack);
});
