/**
 * etcd 3.3.25 on four hosts of its own, of which the holder of the authority dies: a master retires, and then that
 * host.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { assertDoneWithoutRisks, assertMembers, besideClients, refusedPreview } from "./members.ts";
import { TestStack, assertSucceeded, cutLink, makeLeader, runScriptOn } from "./stack.ts";

const threeMasters = ["master-0", "master-1", "master-2"];
const living = ["etcd-1", "etcd-2", "etcd-3"];
let stack: TestStack;

test("a master retires while a host of etcd is dead", async () => {
  await resetLab({ masters: 4, shape: ["etcd-apart"], etcd: "3.3.25" });
  stack = await TestStack.create("host-dead");
  assertSucceeded(await stack.up());
  await makeLeader("etcd-1");
  // its clients see their connections end, as they do a minute after a machine has died
  await runScriptOn("etcd-0", "systemctl stop etcd");
  cutLink("etcd-0");
  assert.match(await refusedPreview(stack.drop("master-3")), /acknowledge: \[member-down:etcd-0\.example\.com\]/);

  stack.acknowledge("member-down:etcd-0.example.com");
  await besideClients("a master retires beside a dead host of etcd", living, async () =>
    assertSucceeded(await stack.up()),
  );
  assert.equal((await runScriptOn("master-0", "oc get nodes -o name | wc -l")).output, "3\n");
  const outputs = (await stack.outputs()) as {
    etcd: { faultTolerance: number };
    certificateAuthorities: { etcd: string };
  };
  assert.deepEqual([outputs.etcd.faultTolerance, outputs.certificateAuthorities.etcd], [0, "etcd-0.example.com"]);
});

test("the dead host leaves by its line, and its authority comes from its archive", async () => {
  assert.match(
    await refusedPreview(stack.drop("etcd-0").acknowledge()),
    /acknowledge: \[host-gone:etcd-0\.example\.com\]/,
  );
  stack.acknowledge("host-gone:etcd-0.example.com");
  await besideClients("a dead host of etcd leaves", living, async () => {
    await stack.killedBy("EtcdMembership:remove-member:after:kill-engine");
    assertSucceeded(await stack.up());
  });
  await assertMembers(living, threeMasters);
  assert.equal((await runScriptOn("etcd-1", "test -s /etc/etcd/ca/ca.key")).code, 0);
  await assertDoneWithoutRisks(stack);
});
