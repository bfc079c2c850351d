/** Tests that the plan's page shows every danger, and gives no misleading advice. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { failAt } from "../harness/interruption.ts";
import { setPower } from "../../simulator/model/install.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { masterName, oneLineOf, powerOff, quickUp } from "./support.ts";

const [m0, m3, m4] = [masterName(0), masterName(3), masterName(4)];

it("says how to stop a retired master that runs again, although there is nothing to do", async () => {
  const stack = powerOff(await adoptedStack(), m3)
    .deleteLine(m3)
    .acknowledge(`host-gone:${m3}`);
  await quickUp(stack);
  setPower(stack.cluster, stack.cluster.machine(m3), true);
  assert.match(
    oneLineOf((await stack.up()).plan),
    /^Nothing to do.* \(1\) .*apiserver\.yaml.* \(3\) Run `oc delete node/,
  );
});

it("[slow] says all that a lost CA means, on a full page", async () => {
  const stack = await adoptedStack({ masters: 5 });
  for (const name of [m0, m3]) powerOff(stack.deleteLine(name), name);
  stack.cluster.archives = [];
  const { plan } = await stack.acknowledge(`host-gone:${m0}`, `host-gone:${m3}`, "authority-lost").mustUp();
  assert.match(oneLineOf(plan), /The etcd CA is lost\. .* or renew etcd certificates\./);
  assert.doesNotMatch(plan.slice(plan.indexOf("    warning")), /…/);
});

it("[slow] has a row for destroying credentials, between the check and the report", async () => {
  const { plan } = await (await adoptedStack({}, { credentials: "destroy" })).deleteLine(m3).mustUp();
  assert.match(plan, /^ 13 verify .*\n 14 credentials +destroy the credentials on master-3 .*\n 15 report /m);
});

it("[slow] estimates a retirement as it was measured with the binaries of 3.11", async () => {
  const { masters } = await (await adoptedStack()).doctor();
  const seconds = masters[3]?.seconds ?? 0;
  assert.ok(seconds >= 197 && seconds <= 231, `${seconds} s`);
});

it("[slow] does not advise adding a leaving master to the inventory", async () => {
  const stack = await adoptedStack();
  stack.cluster.inventory.text = stack.cluster.inventory.text.replaceAll(`${m3}\n`, "");
  assert.doesNotMatch(oneLineOf((await stack.deleteLine(m3).mustUp()).plan), /is a configured master/);
});

it("[slow] calls an unfinished restore a restore", async () => {
  const stack = await adoptedStack({ masters: 5 });
  await quickUp(stack.deleteLine(m3).deleteLine(m4));
  await quickUp(stack.putLine(m4), failAt("balance"));
  assert.match(oneLineOf((await stack.copy().putLine(m3).up()).refusal), /with the restore of master-4/);
  const { plan, summary } = await stack.deleteLine(m0).mustUp();
  assert.match(oneLineOf(plan), /^Finish restoring master-4\S+ Retire master-0/);
  assert.doesNotMatch(oneLineOf(plan), /Add master-4\S+ to \[masters\]/);
  assert.match(summary, /master-4\S+ is restored/);
});

it("the plan's row names the one master that gets etcd's CA", async () => {
  const { plan } = await (await adoptedStack()).deleteLine(masterName(0)).mustUp();
  assert.match(
    oneLineOf(plan.replace(/ +\d+ s$/gm, "")),
    /copy CAs etcd's CA to master-1; ca\.serial\.txt to master-1, master-2, master-3; back up master-1 again/,
  );
});
