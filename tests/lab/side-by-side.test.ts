/** Interrupts a retirement in the middle of each of its concurrent steps, and then reverses or finishes it. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { giveLeasesTo, leaseHoldersOn } from "./control-plane.ts";
import { assertMembers, assertNothingToDo, underClientLoad, upAsPlanned } from "./members.ts";
import { assertBack } from "./returns.ts";
import { TestStack, assertSucceeded, makeLeader, runScriptOn } from "./stack.ts";

const stay = ["master-0", "master-1", "master-2"];
let stack: TestStack;

test("if the first load balancer fails while the controllers stop, restoring the line starts them again", async () => {
  await resetLab({ masters: 4 });
  await makeLeader("master-0", "master-1", "master-2");
  await giveLeasesTo("master-3", stay);
  stack = await TestStack.create("side-by-side", 4);
  assertSucceeded(await stack.up());
  const config = readFileSync(stack.config, "utf8");
  await underClientLoad("a retirement fails at once, and turns round", stay, async () => {
    const ran = await stack.drop("master-3").meeting(["LoadBalancerPool:balance:in:fail"], () => stack.up());
    assert.notEqual(ran.code, 0, ran.output.slice(-4000));
    assert.doesNotMatch(ran.output, /\[(?:LoadBalancerPool lb-1\S+|NodeDrain)\] 1\//);
    const holders = await leaseHoldersOn("master-0");
    assert.deepEqual(
      holders.map((holder) => stay.includes(holder)),
      [true, true, true],
    );
    const { plan } = await upAsPlanned(
      stack.edit(() => config),
      [...stay, "master-3", "lb-0", "lb-1"],
    );
    assert.ok(plan.parts.some(({ what }) => what === "start pods"));
  });
  await assertBack("master-3", stack);
});

/** The first step of each kind, in the order of a retirement. */
const killedIn = [
  "MasterBackup:backup",
  "EtcdSnapshot:backup",
  "EtcdSnapshot:snapshot",
  "Controllers:disable-manifest",
  "LoadBalancerPool:balance",
  "NodeDrain:cordon",
  "NodeDrain:drain",
  "StaticPods:disable-manifest",
  "EtcdMembership:remove-member",
  "EtcdMembership:disable-manifest",
  "EtcdMembership:edit",
  "MasterConfig:edit",
  "MasterConfig:restart-master",
  "FlannelNetwork:edit",
  "FlannelNetwork:restart-flannel",
  "NodeRemoval:stop-node-service",
  "NodeRemoval:delete-node",
];

test("if pulumi is killed in the middle of every step, no request or write is lost, and nothing is left unfinished", async () => {
  stack.drop("master-3");
  await underClientLoad("a retirement is killed in every step", stay, async () => {
    for (const step of killedIn) await stack.killedBy(`${step}:in:kill-engine`);
    assertSucceeded(await stack.up());
  });
  await assertMembers(stay, stay);
  await assertNothingToDo(stack);
  for (const host of stay)
    assert.equal((await runScriptOn(host, "find /backup -name '*.part' -o -name '*.work'")).output, "", host);
  assert.deepEqual(globSync("**/*.part", { cwd: stackFiles.archive }), []);
});
