/** Tests interrupted replacements: on an empty machine, after a retirement, and of a dead master. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { loseMachine } from "../../lab/new-machine.ts";
import { scaleUpMaster } from "../../lab/scale-up.ts";
import { assertMembers, assertNothingToDo, underClientLoad } from "./members.ts";
import { assertServing, declareMaster, addSpecialFiles, masterFilesOn, readyMachineFor } from "./replacements.ts";
import { assertBack, editedFilesOn } from "./returns.ts";
import { TestStack, assertSucceeded, changeNetworkOf, memberIdsOn } from "./stack.ts";

const three = ["master-0", "master-1", "master-2"];
const balancersAndNode = ["lb-0", "lb-1", "node-0"];
let stack: TestStack;

test("a firewall stops the run before etcd is touched, and later runs survive a kill within each kind of step", async () => {
  await resetLab({ masters: 3 });
  for (const host of three) await addSpecialFiles(host);
  stack = await TestStack.create("replace-killed", 3);
  assertSucceeded(await stack.up());
  const stay = ["master-0", "master-1"];
  const [files, own] = [await editedFilesOn([...stay, ...balancersAndNode]), await masterFilesOn("master-2")];
  const members = await memberIdsOn("master-0");
  await loseMachine("master-2");
  stack.acknowledge(await readyMachineFor("master-2"));
  const firewall = (verb: string): void =>
    changeNetworkOf("master-2", "ip", "rule", verb, "ipproto", "tcp", "sport", "2380", "blackhole");
  await underClientLoad("it comes back through kills", stay, async () => {
    await stack.killedBy("MasterReturn:restore-master:in:kill-engine");
    firewall("add");
    assert.match(
      (await stack.up()).output,
      /cannot reach master-2\S+ on port 2380\.\s+A firewall probably blocks the connection to 192\.168\.55\.13/,
    );
    assert.deepEqual(await memberIdsOn("master-0"), members);
    firewall("del");
    await stack.killedBy("MasterReturn:start-node-service:in:kill-engine");
    await stack.killedBy("MasterReturn:take-out:after:kill-engine");
    for (const kind of ["remove-lost-member", "join-member", "enable-manifest"])
      await stack.killedBy(`MasterReturn:${kind}:in:kill-engine`);
    await stack.killedBy("MasterReturn:restore-node:after:kill-engine");
    assertSucceeded(await stack.up());
  });
  assert.deepEqual(await editedFilesOn([...stay, ...balancersAndNode]), files);
  assert.equal(await masterFilesOn("master-2"), own);
  await assertMembers(three, three);
  await assertBack("master-2", stack);
  await assertNothingToDo(stack);
});

test("the first master is retired while it is dead, and comes back on an empty machine in one run", async () => {
  const stay = ["master-1", "master-2"];
  const files = await editedFilesOn([...stay, ...balancersAndNode]);
  await loseMachine("master-0");
  stack.drop("master-0").acknowledge("host-gone:master-0.example.com", "below-three-masters", "even-members");
  assertSucceeded(await stack.up());
  declareMaster(stack, "master-0").acknowledge(await readyMachineFor("master-0"));
  await underClientLoad("a retired master comes back on a new machine", stay, async () => {
    assertSucceeded(await stack.up());
  });
  assert.deepEqual(await editedFilesOn([...stay, ...balancersAndNode]), files);
  await assertMembers(three, three);
  await assertBack("master-0", stack);
  await assertNothingToDo(stack);
});

test("a scaled-up master replaces one that has since died, despite a kill during the pool edit", async () => {
  const after = ["master-0", "master-2", await scaleUpMaster()];
  await loseMachine("master-1");
  declareMaster(stack, "master-3").drop("master-1").acknowledge("host-gone:master-1.example.com");
  await underClientLoad("one master replaces a dead one", after, async () => {
    await stack.killedBy("LoadBalancerPool:balance:in:kill-engine");
    assertSucceeded(await stack.up());
  });
  await assertMembers(after, after);
  await assertServing(after);
  await assertNothingToDo(stack);
});
