/**
 * Tests etcd 3.3.25 on two masters and one dedicated host. That host is the leader, and is retired in the first `up`
 * after an update of the program. Then etcd shrinks to one member, and grows back to two.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { workFolder } from "../../lab/cluster.ts";
import { resetLab } from "../../lab/lab.ts";
import { assertInitPreviews } from "./installed.ts";
import {
  assertEtcdServiceOff,
  assertMembers,
  assertNoRiskRemains,
  assertNothingToDo,
  refusedPreview,
  underClientLoad,
  upAsPlanned,
} from "./members.ts";
import { TestStack, assertSucceeded, makeLeader } from "./stack.ts";

const threeMasters = ["master-0", "master-1", "master-2"];
const fewer = ["below-three-masters", "even-members"];
let stack: TestStack;

/** Earlier releases did not store a list of the etcd hosts. */
async function makeStateOld(): Promise<void> {
  const file = join(workFolder, "exported.json");
  assertSucceeded(await stack.pulumi("stack", "export", "--stack", stack.name, "--file", file));
  const text = readFileSync(file, "utf8");
  assert.match(text, /"etcdHosts"/);
  writeFileSync(
    file,
    JSON.stringify(JSON.parse(text), (key, value: unknown) => (key === "etcdHosts" ? undefined : value)),
  );
  assertSucceeded(await stack.pulumi("stack", "import", "--stack", stack.name, "--file", file));
}

before(() => resetLab({ masters: 3, shape: ["etcd-mixed"], etcd: "3.3.25" }));

test("the project that `init` writes can be previewed without edits", assertInitPreviews);

test("a live host that leads etcd is retired as planned, although the state lacks its address", async () => {
  stack = await TestStack.create("mixed", 3);
  assertSucceeded(await stack.up());
  await makeStateOld();
  await makeLeader("etcd-2");
  // Other stories restart the API servers.
  stack
    .drop("etcd-2")
    .set("restart", "later")
    .acknowledge(...fewer);
  await underClientLoad("the leader of 3.3.25 leaves", ["master-0", "master-1", "etcd-2"], async () => {
    const { plan, ran } = await upAsPlanned(stack, Object.keys(stack.hosts));
    assert.equal(plan.title, "Retire etcd-2.example.com (192.168.55.43), an etcd host");
    assert.match(ran.output, /transfer etcd leadership from etcd-2/);
  });
  await assertMembers(["master-0", "master-1"], threeMasters);
  await assertEtcdServiceOff("etcd-2");
});

test("a master's healthy member can be removed on its own, and rejoins as the second member only if that is acknowledged", async () => {
  await makeLeader("master-1");
  assert.match(await refusedPreview(stack.withMember("master-1", false)), /acknowledge `one-master`/);
  stack.acknowledge("below-three-masters", "one-master");
  await underClientLoad("a master's member leaves", ["master-0", "master-1"], async () => {
    await stack.killedBy("EtcdMembership:move-leader:in:kill-engine");
    assertSucceeded(await stack.up());
  });
  await assertMembers(["master-0"], threeMasters);

  assert.match(await refusedPreview(stack.withMember("master-1", true)), /acknowledge `second-member`/);
  await upAsPlanned(stack.acknowledge("second-member"), Object.keys(stack.hosts));
  // master-2 never had a member, and does not get one.
  await assertMembers(["master-0", "master-1"], threeMasters);
  await assertNothingToDo(stack);
  await assertNoRiskRemains(stack);
});
