/** Removes a master's damaged etcd 3.2.32 member and adds it again, while the master keeps serving. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { parseMasterFacts } from "../../providers/cluster/master/facts.ts";
import { masterProbe } from "../../providers/cluster/master/probe.ts";
import {
  assertDoneWithoutRisks,
  assertMembers,
  assertNothingToDo,
  underClientLoad,
  refusedPreview,
} from "./members.ts";
import { apiProcessesOn } from "./returns.ts";
import { TestStack, assertSucceeded, eventually, makeLeader, memberIdsByHost, runScriptOn } from "./stack.ts";

const threeMasters = ["master-0", "master-1", "master-2"];
const others = threeMasters.slice(1);
let stack: TestStack;
let oldMember: string | undefined;

test("a damaged member is refused with both remedies, and `etcd: false` removes it after the CA has been handed over", async () => {
  await resetLab({ masters: 3 });
  stack = await TestStack.create("member-back", 3);
  assertSucceeded(await stack.up());
  await makeLeader("master-1", "master-2");
  oldMember = (await memberIdsByHost("master-1")).get("master-0");
  await runScriptOn(
    "master-0",
    "for f in /var/lib/etcd/member/wal/*.wal; do echo damaged >$f; done; pkill -KILL -x etcd",
  );
  await eventually(
    "its etcd has ended",
    60,
    async () => (await runScriptOn("master-0", "ss -Hltn 'sport = :2379'")).output || undefined,
  );
  assert.match(
    await refusedPreview(stack),
    /acknowledge `member-down:master-0\.example\.com`\. (?:- )?To keep the master but remove its etcd member, add `etcd: false` to the entry of master-0/,
  );

  stack.withMember("master-0", false).acknowledge("below-three-masters", "even-members");
  await underClientLoad("a damaged member leaves", others, async () => {
    await stack.killedBy("EtcdMembership:remove-member:in:kill-engine");
    const ran = await stack.upInBrief();
    assertSucceeded(ran);
    assert.match(ran.output, /master-0\.example\.com is removed from etcd/);
  });
  await assertMembers(others, threeMasters);
  const there = await runScriptOn(
    "master-0",
    "ls /etc/origin/node/pods/*.yaml; oc get node master-0.example.com --no-headers",
  );
  assert.match(there.output, /^\S+apiserver\.yaml\n\S+controller\.yaml\nmaster-0\.example\.com +Ready /);
  assert.deepEqual((await stack.outputs())["certificateAuthorities"], {
    openshift: "master-0.example.com",
    etcd: "master-1.example.com",
  });
  await assertDoneWithoutRisks(stack);
});

test("without `etcd: false` it rejoins as a new member with empty data, although pulumi is killed repeatedly", async () => {
  stack.withMember("master-0", true);
  const apis = await apiProcessesOn(threeMasters);
  await underClientLoad("it joins again", threeMasters, async () => {
    // The pod is running, but its member has not been added yet.
    await stack.killedBy("EtcdMembership:join-member:in:kill-engine");
    await stack.killedBy("MasterConfig:edit:after:kill-engine");
    const ran = await stack.upInBrief();
    assertSucceeded(ran);
    assert.match(ran.output, /master-0\.example\.com is in etcd again/);
  });
  await assertMembers(threeMasters, threeMasters);
  assert.notEqual((await memberIdsByHost("master-1")).get("master-0"), oldMember);
  assert.match((await runScriptOn("master-0", "cat /var/lib/etcd/member.removed-*/wal/*.wal")).output, /^damaged/);
  await assertNothingToDo(stack);
  assert.deepEqual(await apiProcessesOn(threeMasters), apis);
  const facts = parseMasterFacts(
    (await runScriptOn("master-1", masterProbe({ address: "", backupDirectory: "/" }))).output,
  );
  assert.equal(facts.apiEtcdUrls?.length, 2, "the probe finds the members that the running API has read");
});
