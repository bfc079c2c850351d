/** Removes a master's damaged etcd member, and adds it again with a fault in every step. The master keeps serving. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { parseMasterFacts } from "../../providers/cluster/master/facts.ts";
import { masterProbe } from "../../providers/cluster/master/probe.ts";
import { assertCaHolders } from "../lab/authorities.ts";
import { assertMembers, assertNoRiskRemains, refusedPreview, underClientLoad } from "../lab/members.ts";
import { apiProcessesOn } from "../lab/returns.ts";
import { type TestStack, assertSucceeded, eventually, makeLeader, memberIdsByHost, runScriptOn } from "../lab/stack.ts";
import type { RunWithFaults } from "./grid-test.ts";

const threeMasters = ["master-0", "master-1", "master-2"];
const staying = threeMasters.slice(1);

/** The damaged member is refused with both remedies. `etcd: false` removes it, after the CA has been handed over. */
async function removeDamagedMember(stack: TestStack): Promise<void> {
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
  await underClientLoad("a damaged member leaves", staying, async () => {
    await stack.killedBy("EtcdMembership:remove-member:in:kill-engine");
    const ran = await stack.upInBrief();
    assertSucceeded(ran);
    assert.match(ran.output, /master-0\.example\.com is removed from etcd/);
  });
  await assertMembers(staying, threeMasters);
  const there = await runScriptOn(
    "master-0",
    "ls /etc/origin/node/pods/*.yaml; oc get node master-0.example.com --no-headers",
  );
  assert.match(there.output, /^\S+apiserver\.yaml\n\S+controller\.yaml\nmaster-0\.example\.com +Ready /);
  await assertCaHolders(stack, "master-0", "master-1");
  await assertNoRiskRemains(stack);
}

/** The stack must have adopted three healthy masters. */
export async function rejoinWithFaults(
  stack: TestStack,
  runWithFaults: RunWithFaults,
  context: TestContext,
): Promise<void> {
  await makeLeader("master-1", "master-2");
  const oldMember = (await memberIdsByHost("master-1")).get("master-0");
  await removeDamagedMember(stack);

  const apis = await apiProcessesOn(threeMasters);
  const output = await runWithFaults("rejoin", stack.withMember("master-0", true), { staying });
  await context.test("it is a new member, its old data is kept, and no API server was restarted", async () => {
    assert.match(output, /master-0\.example\.com is in etcd again/);
    await assertMembers(threeMasters, threeMasters);
    assert.notEqual((await memberIdsByHost("master-1")).get("master-0"), oldMember);
    assert.match((await runScriptOn("master-0", "cat /var/lib/etcd/member.removed-*/wal/*.wal")).output, /^damaged/);
    assert.deepEqual(await apiProcessesOn(threeMasters), apis);
    const facts = parseMasterFacts(
      (await runScriptOn("master-1", masterProbe({ address: "", backupFolder: "/" }))).output,
    );
    assert.equal(facts.loaded?.etcdUrls.length, 2, "the probe finds the members that the running API has read");
  });
}
