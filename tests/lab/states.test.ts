/**
 * Tests three operators with separate states, states from the first releases, and a lost state. A retirement stops
 * right after the etcd removal, the state is deleted, and three masters are declared. The preview shows the
 * half-finished retirement, and `up` finishes it. The lab runs etcd 3.4, so leadership is transferred and the members'
 * hashes are compared.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, test } from "node:test";
import { workFolder } from "../../lab/cluster.ts";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { controlPlaneProcesses } from "./control-plane.ts";
import { assertMigrationToPackage } from "./migration.ts";
import { secondOperatorTests } from "./second-operator.ts";
import {
  TestStack,
  assertSucceeded,
  cutLink,
  fingerprintOf,
  labEtcdctl,
  makeLeader,
  memberIdsOn,
  runScriptOn,
  waitForSsh,
} from "./stack.ts";

const stayingWithState = ["master-0", "master-1", "master-2"];
const [name, address] = ["master-3.example.com", "192.168.55.21"];
let stack: TestStack;
let ids: string[];

/** Returns a new stack that has no state and declares three masters. */
async function withoutState(): Promise<TestStack> {
  const newStack = await TestStack.create("stateless");
  // Other stories restart the API servers.
  return newStack.drop("master-3").set("restart", "later");
}
const pools = async (balancer: string): Promise<string> =>
  (await runScriptOn(balancer, "grep -E '^ *server +master' /etc/haproxy/haproxy.cfg")).output;

before(() => resetLab({ masters: 4, etcd: "3.4" }));

describe("three operators", secondOperatorTests);

for (const commit of ["3785390", "ede7d90"])
  test(`refresh and preview work with a state written by release ${commit}, and nothing in it is lost`, async () => {
    const released = await TestStack.create("released");
    const file = join(workFolder, "state-released/.pulumi/stacks/openshift-masters/released.json");
    const written = readFileSync(join(import.meta.dirname, `../fixtures/states/released-${commit}.json`), "utf8");
    writeFileSync(file, written.replaceAll("/home/admin/openshift-masters/.lab", workFolder));
    const [before, backups] = [await released.outputs(), await released.backups()];
    // Use the same configuration as when the state was written.
    await makeLeader("master-2");
    const opened = await released.preview("--refresh=false");
    assertSucceeded(opened);
    assert.match(opened.output, / 17 unchanged/, "the program alone is no reason for an update");
    assert.match(opened.output, / 3 to create/, "MasterAddition, Controllers and MasterReturn came later");
    assertSucceeded(await released.refresh());
    const seen = await released.preview();
    assertSucceeded(seen);
    assert.doesNotMatch(seen.output, /to (delete|replace)/, "each resource is taken for what it was");
    assert.match(seen.output, / 3 to create/, "these three, and no other");
    assert.match(seen.output, /to back up every master again/, "its backups are not here");
    assert.deepEqual(await released.backups(), backups);
    const after = await released.outputs();
    for (const name of ["masters", "etcd", "certificateAuthorities", "endpoints", "retired"])
      assert.deepEqual(after[name], before[name], name);
  });

test("the stack of a checkout keeps working in the installed package, and that migration can be undone", async () => {
  stack = await TestStack.create("lost");
  assertSucceeded(await stack.up());
  await assertMigrationToPackage(stack);
});

describe("a lost state", () => {
  before(async () => (ids = await memberIdsOn("master-0")));

  test("an intact master that is not declared is refused with the line to declare it, and nothing is touched", async () => {
    const fresh = await withoutState();
    const [host, balancer] = [await fingerprintOf("master-3"), await pools("lb-0")];
    const refused = await fresh.up();
    assert.notEqual(refused.code, 0);
    const message = refused.output.replace(/\s+/g, " ");
    assert.match(
      message,
      /Nothing was changed\. Error: The master master-3\.example\.com \(192\.168\.55\.21\) is not in the stack configuration/,
    );
    assert.ok(
      message.includes(`Add this entry to \`openshift-masters:masters\`: ${name}: { address: ${address} }`),
      message.slice(-3000),
    );
    assert.doesNotMatch(message, /partly retired|remove etcd member/);
    assert.deepEqual(await memberIdsOn("master-0"), ids);
    assert.equal(await pools("lb-0"), balancer);
    assert.deepEqual(await fingerprintOf("master-3"), host);
  });

  test("if the removal's response is lost and the leaving host is cut off, the member is removed once and the rest is reported", async () => {
    await makeLeader("master-3");
    let reconnect: (() => void) | undefined;
    const cut = (output: string) => {
      if (/\[EtcdMembership\] \d+\/\d+ .*remove etcd member/.test(output)) reconnect ??= cutLink("master-3");
    };
    const ran = await stack
      .drop("master-3")
      .meeting(["EtcdMembership:remove-member:in:lose-answer"], () => stack.watchedUp(cut))
      .finally(() => reconnect?.());
    assert.notEqual(ran.code, 0, ran.output.slice(-4000));
    assert.match(ran.output, /etcdctl move-leader/);
    assert.doesNotMatch(ran.output, /cannot compute a data hash|cannot transfer leadership|has no move-leader command/);
    assert.match(ran.output, /`etcdctl member remove` on master-\d\S+ gave no answer; reading the member list/);
    assert.match(ran.output, /etcd\.yaml[^]*master-3\.example\.com/);
    assert.equal((await memberIdsOn("master-0")).length, 3);
    await waitForSsh("master-3");
  });

  test("without the state, the preview shows what is half done and where", async () => {
    stack = await withoutState();
    const seen = await stack.preview();
    assertSucceeded(seen);
    const message = seen.output.replace(/\s+/g, " ");
    assert.match(
      message,
      /note: This run will finish retiring master-3\.example\.com\. master-3\.example\.com \(192\.168\.55\.21\) is not in the stack configuration, and it is partly retired\. It was already removed from etcd, /,
    );
    assert.match(
      message,
      /the haproxy backend on lb-0\.example\.com.*? The backup \/etc\/haproxy\/haproxy\.cfg\.before-\S+ on lb-0\.example\.com shows that a retirement removed its server line/,
    );
    assert.match(
      message,
      /still appears in the Node list; in (the endpoints of the kubernetes service; in )?the inventory under \[masters\], \[etcd\]; (?:and )?in etcdClientInfo\.urls on master-0/,
    );
    assert.match(message, /\[NodeRemoval\].*delete the Node master-3\.example\.com/);
    assert.doesNotMatch(message, /etcdctl member remove/);
  });

  test("up finishes it, remembers it as retired, and then has nothing to do", async () => {
    assertSucceeded(await stack.up());
    const { retired } = await stack.stored();
    assert.deepEqual(Object.keys(retired), [name]);
    assert.ok(JSON.stringify(retired[name]).includes('"step":"NodeRemoval: delete the Node'));
    assert.match((await stack.up()).output, /20 unchanged/);
  });

  test("the end state is that of an undisturbed run", async () => {
    for (const host of stayingWithState) {
      const { output } = await runScriptOn(
        host,
        "cat /etc/etcd/etcd.conf /etc/origin/master/master-config.yaml /etc/origin/master/master.env /etc/sysconfig/flanneld",
      );
      assert.doesNotMatch(output, /master-3|192\.168\.55\.21[^0-9]/, host);
      assert.match((await labEtcdctl(host, "endpoint health")).output, /is healthy/);
    }
    for (const balancer of ["lb-0", "lb-1"]) assert.doesNotMatch(await pools(balancer), /master3|disabled/);
    const left = await memberIdsOn("master-0");
    assert.equal(left.length, 3);
    assert.ok(left.every((id) => ids.includes(id)));
    assert.doesNotMatch(readFileSync(stackFiles.inventory, "utf8"), /master-3/);
    assert.equal((await runScriptOn("master-0", "oc get nodes -o name | wc -l")).output, "3\n");
    const host = await runScriptOn(
      "master-3",
      `ls /etc/origin/node/pods; systemctl is-active origin-node; pidof ${controlPlaneProcesses}`,
    );
    assert.equal(host.output, "disabled\ninactive\n");
  });
});
