/** An interrupted operation that meets another one is finished, or the plan says that another run is needed. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { failAt, killAt } from "../../simulator/interruption.ts";
import { announcesSecondRun } from "../../simulator/invariants/second-run.ts";
import { adoptedStack } from "../../simulator/prepared-stacks.ts";
import { assertNoAction, assertNoUpdate, masterName, oneLineOf, quickUp, refusalOfUp } from "../simulation/support.ts";
import { beforeArrival } from "./stories.ts";

const [m2, m3, m4] = [masterName(2), masterName(3), masterName(4)];
const smallCluster = ["even-members", "below-three-masters"];

it("a rejoin that is killed after its last edit is still verified", async () => {
  const stack = await beforeArrival("rejoin");
  await quickUp(stack, killAt("prove-cluster"));
  const steps = (await quickUp(stack)).steps.map((step) => step.do);
  assert.deepEqual(steps.slice(-2), ["prove-cluster", "record-end"]);
  await assertNoUpdate(stack);
});

it("a return that is killed late adds its master to [etcd] while another master is retired", async () => {
  const stack = (await adoptedStack({ masters: 5 })).acknowledge(...smallCluster);
  await quickUp(stack.putLine(m2, { etcd: false }));
  await quickUp(stack.deleteLine(m2));
  await quickUp(stack.putLine(m2), killAt("restore-node", "after"));
  await quickUp(stack.deleteLine(m3));
  const [etcdGroup = ""] = /^\[etcd\][^[]*/m.exec(stack.cluster.inventory.text) ?? [];
  assert.ok(etcdGroup.includes(m2) && !etcdGroup.includes(m3), etcdGroup);
  await assertNoAction(stack);
});

it("a return that leaves an API restart to the next run says so", async () => {
  const stack = (await adoptedStack({ masters: 5 })).acknowledge(...smallCluster);
  await quickUp(stack.deleteLine(m4));
  await stack.deleteLine(m3).up({ skipPreview: true, stop: failAt("restart-master") });
  const run = await stack.putLine(m3).mustUp();
  assert.ok(announcesSecondRun(run), run.plan);
  assert.match(oneLineOf(run.plan), /it restarts the API of master-\d/);
  assert.match((await quickUp(stack)).actions.join(), /^restart-master master-\d$/);
  await assertNoAction(stack);
});

it("a half-retired master cannot return with `etcd: false` while etcd has its member", async () => {
  const stack = await adoptedStack();
  await quickUp(stack.deleteLine(m3), killAt("drain"));
  assert.match(await refusalOfUp(stack.putLine(m3, { etcd: false })), /restore it without `etcd: false`/);
  await quickUp(stack.putLine(m3));
  assert.match((await quickUp(stack.putLine(m3, { etcd: false }))).actions.join(), /remove-member/);
});
