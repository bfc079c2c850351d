/** Of three masters the first dies and is back on an empty machine; then one that was scaled up replaces another. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { loseMachine, newMachineFor } from "../../lab/new-machine.ts";
import { scaleUpMaster } from "../../lab/scale-up.ts";
import { assertMembers, assertNothingToDo, besideClients, refusedPreview, upAsPlanned } from "./members.ts";
import {
  assertSavedWithoutVolume,
  assertServing,
  declareMaster,
  furnish,
  machineRisk,
  masterFilesOn,
  pullImageOn,
} from "./replacements.ts";
import { apiProcessesOn, assertBack, editedFilesOn } from "./returns.ts";
import { TestStack, assertSucceeded, memberIdsByHost, onlyWithAll, runScriptOn } from "./stack.ts";

const stay = ["master-1", "master-2"];
const others = [...stay, "lb-0", "lb-1", "node-0"];
let stack: TestStack;
let own = "";

test("a new machine gets nothing until its host key and its id are confirmed, and it has the images", async () => {
  await resetLab({ masters: 3 });
  await furnish("master-0");
  stack = await TestStack.create("replace", 3);
  assertSucceeded(await stack.up());
  await assertSavedWithoutVolume("master-0", stack);
  own = await masterFilesOn("master-0");

  await loseMachine("master-0");
  const { machineId, trustHostKey } = await newMachineFor("master-0");
  assert.match(await refusedPreview(stack), /master-0\S+ cannot be reached.* its host key is not the one in /);
  trustHostKey();
  const risk = machineRisk("master-0", machineId);
  assert.match(await refusedPreview(stack), new RegExp(`is an empty machine.* acknowledge \`${risk}\``));
  assert.match(await refusedPreview(stack.acknowledge(risk)), /run there: `docker pull localhost\/lab\/pod:v1`/);
  assert.equal((await runScriptOn("master-0", "ls -d /etc/origin /backup 2>/dev/null")).output, "");
  await pullImageOn("master-0");
});

test("the first master is back from its archive in one run; the others' files and APIs are as they were", async () => {
  const [files, apis] = [await editedFilesOn(others), await apiProcessesOn(stay)];
  const lost = (await memberIdsByHost("master-1")).get("master-0");
  await besideClients("the first master comes back on a new machine", stay, async () => {
    const { plan } = await upAsPlanned(stack, others);
    assert.equal(plan.title, "Bring back master-0.example.com (192.168.55.8) on a new machine, from its archive");
    assert.deepEqual(
      plan.parts.map(({ what }) => what),
      ["back up", "snapshot", "make ready", "etcd", "switch on", "node", "balancers", "report"],
    );
  });
  assert.deepEqual([await editedFilesOn(others), await apiProcessesOn(stay)], [files, apis]);
  assert.equal(await masterFilesOn("master-0"), own);
  const machine = "systemctl is-active flanneld; ls /etc/sysconfig/network-scripts 2>/dev/null";
  assert.equal((await runScriptOn("master-0", machine)).output, "active\n");
  assert.notEqual((await memberIdsByHost("master-1")).get("master-0"), lost);
  await assertMembers(["master-0", ...stay], ["master-0", ...stay]);
  await assertBack("master-0", stack);
  assert.deepEqual((await stack.outputs())["certificateAuthorities"], {
    openshift: "master-0.example.com",
    etcd: "master-0.example.com",
  });
  await assertNothingToDo(stack);
});

test("one run adopts a master that was scaled up, completes it, and retires another", onlyWithAll, async () => {
  const added = await scaleUpMaster();
  const after = ["master-0", "master-2", added];
  declareMaster(stack, added).drop("master-1").acknowledge();
  await besideClients("one master replaces another", after, async () => {
    const { plan, ran } = await upAsPlanned(stack, [...others, "master-0", added]);
    assert.equal(plan.title, "Adopt master-3.example.com. Retire master-1.example.com (192.168.55.12)");
    assert.match(ran.output, /master-3\.example\.com is adopted; master-1\.example\.com is retired: /);
  });
  await assertMembers(after, after);
  await assertServing(after);
  await assertNothingToDo(stack);
});
