/** Retires a master and brings it back by restoring its line, and reverses a half-finished retirement. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { assertMembers, assertNothingToDo, underClientLoad, upAsPlanned } from "./members.ts";
import { apiProcessesOn, assertBack, editedFilesOn } from "./returns.ts";
import { TestStack, assertSucceeded, runScriptOn } from "./stack.ts";

const stay = ["master-0", "master-1", "master-2"];
const others = [...stay, "lb-0", "lb-1", "node-0"];
const node = "master-3.example.com";
const marksOfNode = async (): Promise<string> =>
  (await runScriptOn("master-0", `oc get node ${node} -o 'jsonpath={.metadata.labels} {.spec}'`)).output;

let stack: TestStack;
let [config, marks] = ["", ""];
let files: Record<string, string>;

test("a retirement that stopped after the drain is reversed", async () => {
  await resetLab({ masters: 4 });
  stack = await TestStack.create("return", 4);
  assertSucceeded(await stack.up());
  assertSucceeded(
    await runScriptOn(
      "master-0",
      `oc label node ${node} rack=r7 && oc adm taint node ${node} own=yes:PreferNoSchedule`,
    ),
  );
  [config, marks, files] = [readFileSync(stack.config, "utf8"), await marksOfNode(), await editedFilesOn(others)];
  await underClientLoad("a retirement turns round", stay, async () => {
    await stack.drop("master-3").killedBy("NodeDrain:drain:after:kill-engine");
    const { plan } = await upAsPlanned(
      stack.edit(() => config),
      [...others, "master-3"],
    );
    assert.match(plan.title, /^Restore master-3\.example\.com \(192\.168\.55\.21\), partly retired on /);
    assert.deepEqual(
      plan.parts.map(({ what }) => what),
      ["back up", "back up etcd", "start pods", "node", "load balancer", "verify"],
    );
  });
  assert.deepEqual(await editedFilesOn(others), files);
  assert.equal(await marksOfNode(), marks);
  await assertBack("master-3", stack);
});

test("a retired master returns despite a kill within each kind of step, and no other API is restarted", async () => {
  assertSucceeded(await stack.drop("master-3").up());
  const apis = await apiProcessesOn(stay);
  const { output } = await stack.edit(() => config).previewInBrief();
  assert.match(output, /Restore master-3\.example\.com \(192\.168\.55\.21\), retired on \d{4}-/);
  assert.match(
    output,
    /masters: 3 → 4 · etcd members: 3 \(3 healthy\) → 4\s+etcd tolerates 1 failure, as before\n.*to undo, delete the entry again/,
  );
  assert.doesNotMatch(output, /differs\s+from|differ\s+between/);
  await underClientLoad("it comes back", stay, async () => {
    const kinds = ["edit", "set-aside-data", "start-node-service", "join-member", "enable-manifest", "restore-node"];
    for (const kind of [...kinds, "restart-flannel", "balance"])
      await stack.killedBy(`MasterReturn:${kind}:in:kill-engine`);
    await stack.killedBy("AnsibleInventory:edit-inventory:after:kill-engine");
    const ran = await stack.upInBrief();
    assertSucceeded(ran);
  });
  assert.deepEqual(await editedFilesOn(others), files);
  assert.equal(await marksOfNode(), marks);
  assert.deepEqual(await apiProcessesOn(stay), apis);
  await assertMembers([...stay, "master-3"], [...stay, "master-3"]);
  await assertBack("master-3", stack);
});

test("after the return has finished, a later cordon is left in place", async () => {
  assertSucceeded(await runScriptOn("master-0", `oc adm cordon ${node}`));
  await assertNothingToDo(stack);
  assert.match(await marksOfNode(), /"unschedulable":true/);
});
