/** If an interrupted operation overlaps with another, it is finished, or the plan reports that another run is needed. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { masterPaths } from "../../../providers/cluster/paths.ts";
import { newMachineRisk, smallClusterRisks } from "../../../simulator/config.ts";
import { failAt, killAt } from "../../harness/interruption.ts";
import { announcesSecondRun } from "../../harness/invariants/second-run.ts";
import { reinstall, setPower, site } from "../../../simulator/model/install.ts";
import { textOf } from "../../../simulator/model/machine.ts";
import { adoptedStack } from "../../harness/prepared-stacks.ts";
import {
  assertNoAction,
  assertNoUpdate,
  masterName,
  oneLineOf,
  quickUp,
  refusalOfUp,
} from "../../simulation/support.ts";
import { beforeArrival } from "./scenario-helpers.ts";

const [m2, m3, m4] = [masterName(2), masterName(3), masterName(4)];

it("[slow] a rejoin that is killed after its last edit is still verified", async () => {
  const stack = await beforeArrival("rejoin");
  await quickUp(stack, killAt("prove-cluster"));
  const steps = (await quickUp(stack)).steps.map((step) => step.do);
  assert.deepEqual(steps.slice(-2), ["prove-cluster", "record-end"]);
  await assertNoUpdate(stack);
});

it("[slow] a return that is killed late adds its master to [etcd] while another master is retired", async () => {
  const stack = (await adoptedStack({ masters: 5 })).acknowledge(...smallClusterRisks);
  await quickUp(stack.putLine(m2, { etcd: false }));
  await quickUp(stack.deleteLine(m2));
  await quickUp(stack.putLine(m2), killAt("restore-node", "after"));
  await quickUp(stack.deleteLine(m3));
  const [etcdGroup = ""] = /^\[etcd\][^[]*/m.exec(stack.cluster.inventory.text) ?? [];
  assert.ok(etcdGroup.includes(m2) && !etcdGroup.includes(m3), etcdGroup);
  await assertNoAction(stack);
});

it("[slow] a return needs no API restart if it only undoes an edit that was never loaded", async () => {
  const stack = await adoptedStack();
  await stack.deleteLine(m3).up({ skipPreview: true, stop: failAt("restart-master") });
  const run = await stack.putLine(m3).mustUp();
  assert.ok(!announcesSecondRun(run), run.plan);
  await assertNoAction(stack);
});

it("[slow] a return reports that it leaves an API restart to the next run", async () => {
  const stack = (await adoptedStack({ masters: 5 })).acknowledge(...smallClusterRisks);
  await quickUp(stack.configure({ restart: "later" }).deleteLine(m4));
  await quickUp(stack.deleteLine(m3));
  const run = await stack.configure({ restart: "now" }).putLine(m3).mustUp();
  assert.ok(announcesSecondRun(run), run.plan);
  assert.match(oneLineOf(run.plan), /again to restart the API server on master-\d/);
  assert.match((await quickUp(stack)).actions.join(), /^(?:restart-master master-\d,?){3}$/);
  await assertNoAction(stack);
});

it("[slow] a half-retired master cannot return with `etcd: false` while etcd has its member", async () => {
  const stack = await adoptedStack();
  await quickUp(stack.deleteLine(m3), killAt("drain"));
  assert.match(await refusalOfUp(stack.putLine(m3, { etcd: false })), /Restore the master without `etcd: false`/);
  await quickUp(stack.putLine(m3));
  assert.match((await quickUp(stack.putLine(m3, { etcd: false }))).actions.join(), /remove-member/);
});

it("[slow] a replacement that continues with `etcd: false` reports that the next run cleans the lists of members", async () => {
  const stack = await adoptedStack();
  stack.acknowledge(newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(m3))));
  await quickUp(stack, killAt("join-member"));
  const run = await stack.putLine(m3, { etcd: false }).mustUp();
  assert.match(
    oneLineOf(run.plan),
    /again to remove master-3\S* from the configuration files that list the etcd members/,
  );
  assert.ok((await quickUp(stack)).actions.includes("edit master-0 master-config.yaml"));
  await assertNoAction(stack);
});

it("[slow] the stack can recover from a lost state, a lost machine and a half-finished retirement together", async () => {
  const stack = (await adoptedStack({ masters: 5 })).acknowledge(...smallClusterRisks);
  await quickUp(stack.deleteLine(m3), killAt("remove-member"));
  const accepted = [...smallClusterRisks, newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(m4)))];
  stack.restoreState();
  assert.match(await refusalOfUp(stack.acknowledge(...accepted)), /Power it off\. Delete master-4/);
  setPower(stack.cluster, stack.cluster.machine(m4), false);
  await quickUp(stack.deleteLine(m4).acknowledge(...accepted, `host-gone:${m4}`));
  setPower(stack.cluster, stack.cluster.machine(m4), true);
  assert.ok((await quickUp(stack.putLine(m4).acknowledge(...accepted))).actions.includes("join-member master-4"));
  await assertNoAction(stack);
});

it("[slow] a replacement counts the member of a half-retired master that returns in the same run", async () => {
  const stack = await adoptedStack();
  await quickUp(stack.deleteLine(m2), killAt("drain"));
  stack.acknowledge(newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(m3))));
  assert.ok((await quickUp(stack.putLine(m2))).actions.includes("join-member master-3"));
  await assertNoAction(stack);
});

it("[slow] a master without a member is replaced without a state", async () => {
  const stack = await adoptedStack({ members: [site.master(0), site.master(1), site.etcd(2)] });
  stack.acknowledge(newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(m2)))).restoreState();
  assert.ok((await quickUp(stack)).actions.includes("restore-node master-2"));
  await assertNoAction(stack);
});

it("[slow] a replacement that is cancelled and then requested again still removes the lost member", async () => {
  const stack = await adoptedStack();
  stack.acknowledge(newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(m3))));
  await quickUp(stack, killAt("take-out"));
  await quickUp(stack.deleteLine(m3), killAt("drain"));
  assert.ok((await quickUp(stack.putLine(m3))).actions.includes("join-member master-3"));
  await assertNoAction(stack);
});

it("[slow] a master whose rejoin was interrupted gets the next joining member in its etcd.conf", async () => {
  const stack = (await adoptedStack({ masters: 5 })).acknowledge(...smallClusterRisks);
  await quickUp(stack.putLine(m2, { etcd: false }).putLine(m3, { etcd: false }));
  await quickUp(stack.putLine(m3), killAt("restart-flannel"));
  assert.ok((await quickUp(stack.putLine(m2))).actions.includes("edit master-3 etcd.conf"));
  await assertNoAction(stack);
});

it("[slow] a retired and a half-retired master return one after the other, and list each other", async () => {
  const stack = (await adoptedStack({ masters: 5 })).acknowledge(...smallClusterRisks);
  await quickUp(stack.deleteLine(m2));
  await quickUp(stack.deleteLine(m3), killAt("cordon"));
  assert.match(await refusalOfUp(stack.putLine(m2).putLine(m3)), /Undo your change for master-2/);
  await quickUp(stack.deleteLine(m2));
  await quickUp(stack.putLine(m2));
  assert.ok(textOf(stack.cluster.machine(m3), masterPaths.masterConfig).includes(m2));
  await assertNoAction(stack);
});

it("[slow] a master whose return skipped a node is edited as a remaining master by the next return", async () => {
  const stack = await adoptedStack({ members: [site.master(0), site.master(1), site.etcd(2)] });
  await quickUp(
    stack
      .acknowledge(...smallClusterRisks)
      .deleteLine(m2)
      .deleteLine(m3),
  );
  setPower(stack.cluster, stack.cluster.machine(site.node(0).name), false);
  await quickUp(stack.putLine(m2));
  await quickUp(stack.putLine(m3), killAt("restore-node", "after"));
  assert.ok((await quickUp(stack)).actions.includes("edit master-2 master.env"));
  await assertNoAction(stack);
});

it("[slow] after a lost state, the plan reports the controllers that a killed retirement has disabled", async () => {
  const stack = await adoptedStack();
  await quickUp(stack.deleteLine(m3), killAt("disable-manifest", "after"));
  const run = await stack.restoreState().putLine(m3).mustUp();
  assert.match(
    oneLineOf(run.plan),
    /The controllers on master-3\S+ are disabled\. If nobody disabled that pod on purpose, run `mv /,
  );
  assert.deepEqual(run.actions, []);
});

it("[slow] with an old state, the plan reports the cordon of a killed retirement, unless every master has one", async () => {
  const stack = await adoptedStack();
  const { state } = stack;
  await quickUp(stack.deleteLine(m3), killAt("cordon", "after"));
  const run = await stack.restoreState(state).putLine(m3).mustUp();
  assert.match(oneLineOf(run.plan), /master-3\S* is cordoned\. To schedule pods on it, run `oc adm uncordon master-3/);
  assert.equal(stack.cluster.node(m3).unschedulable, true);

  for (const node of stack.cluster.nodes) node.unschedulable = true;
  assert.doesNotMatch((await stack.mustUp()).plan, /uncordon/);
});

it("[slow] a master that was retired while it was dead returns with `etcd: false` in one run", async () => {
  const stack = (await adoptedStack()).acknowledge(`host-gone:${m3}`);
  setPower(stack.cluster, stack.cluster.machine(m3), false);
  await quickUp(stack.deleteLine(m3));
  setPower(stack.cluster, stack.cluster.machine(m3), true);
  const { actions } = await quickUp(stack.putLine(m3, { etcd: false }));
  assert.ok(actions.includes("disable-manifest master-3 etcd.yaml"), actions.join("\n"));
  await assertNoAction(stack);
});

it("[slow] a replacement shows that it takes the master out of a pool whose reload is pending", async () => {
  const stack = await adoptedStack();
  const loseMachine = () => stack.acknowledge(newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(m3))));
  await quickUp(loseMachine(), { how: "lose-answer", at: "put-back", phase: "within" });
  const { actions } = await loseMachine().mustUp();
  assert.ok(actions.includes("take-out master-3"), actions.join("\n"));
});

it("[slow] a master without a member that died during its return is restored, not adopted, when it boots again", async () => {
  const stack = (await adoptedStack({ members: [0, 1, 2].map(site.etcd) })).acknowledge(`host-gone:${m3}`);
  await quickUp(stack.deleteLine(m3));
  await quickUp(stack.putLine(m3), killAt("enable-manifest", "after"));
  setPower(stack.cluster, stack.cluster.machine(m3), false);
  assert.match((await stack.deleteLine(m3).mustUp()).plan, /^Retire master-3/);
  setPower(stack.cluster, stack.cluster.machine(m3), true);
  assert.ok((await quickUp(stack.putLine(m3))).actions.includes("enable-manifest master-3 controller.yaml"));
  await assertNoAction(stack);
});

it("after a lost state, the plan reports a member that an interrupted rejoin has left out of [etcd]", async () => {
  const stack = await beforeArrival("rejoin");
  await quickUp(stack, failAt("edit-inventory"));
  assert.match(
    oneLineOf((await stack.restoreState().mustUp()).plan),
    /to the \[etcd\] group of the inventory, because it runs an etcd member/,
  );
});

it("[slow] a new machine's flanneld is restarted if its file is edited after the first start", async () => {
  const stack = await beforeArrival("return");
  stack.acknowledge(newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(m3))));
  await quickUp(stack, killAt("join-member"));
  const { actions } = await quickUp(stack.putLine(m3, { etcd: false }));
  assert.ok(actions.includes("restart-flannel master-3"), actions.join("\n"));
});
