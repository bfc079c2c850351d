/**
 * Tests three operators with separate states, a state from the first release, and lost or outdated states. A retirement
 * is killed right after the etcd removal, the state is deleted, and three masters are declared. The preview shows the
 * half-finished retirement and the host's address, and `up` finishes it. Last week's state, which lists four masters,
 * then finds nothing to do. An intact but undeclared master is refused. The lab runs etcd 3.4, so leadership is
 * transferred and the members' hashes are compared.
 */
import assert from "node:assert/strict";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, test } from "node:test";
import { workFolder } from "../../lab/cluster.ts";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { controlPlaneProcesses, etcdOfApi } from "./control-plane.ts";
import { secondOperatorTests } from "./second-operator.ts";
import {
  TestStack,
  labEtcdctl,
  assertSucceeded,
  fingerprintOf,
  makeLeader,
  memberIdsOn,
  runScriptOn,
} from "./stack.ts";

const stayingWithState = ["master-0", "master-1", "master-2"];
const [name, address] = ["master-3.example.com", "192.168.55.21"];
const state = join(workFolder, "state-lost");
const lastWeek = `${state}-last-week`;
let stack: TestStack;
let ids: string[];

/** Returns a new stack that has no state and declares three masters. */
async function withoutState(): Promise<TestStack> {
  const newStack = await TestStack.create("lost");
  return newStack.drop("master-3");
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
    const before = await released.outputs();
    // Use the same configuration as when the state was written.
    await makeLeader("master-2");
    const opened = await released.preview("--refresh=false");
    assertSucceeded(opened);
    assert.match(opened.output, / 17 unchanged/, "the program alone is no reason for an update");
    assert.match(opened.output, / 2 to create/, "Controllers and MasterReturn came later");
    assertSucceeded(await released.refresh());
    const seen = await released.preview();
    assertSucceeded(seen);
    assert.doesNotMatch(seen.output, /to (delete|replace)/, "each resource is taken for what it was");
    assert.match(seen.output, / 2 to create/, "these two, and no other");
    assert.match(seen.output, /to back up every master again/, "its backups are not here");
    const after = await released.outputs();
    for (const name of ["masters", "etcd", "backups", "certificateAuthorities", "endpoints"])
      assert.deepEqual(after[name], before[name], name);
  });

describe("a lost or outdated state", () => {
  before(async () => {
    stack = await TestStack.create("lost");
    assertSucceeded(await stack.up());
    rmSync(lastWeek, { recursive: true, force: true });
    cpSync(state, lastWeek, { recursive: true });
    ids = await memberIdsOn("master-0");
  });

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

  test("after a kill right after the etcd removal and the loss of the state, the preview shows what is half done and where", async () => {
    rmSync(state, { recursive: true });
    cpSync(lastWeek, state, { recursive: true });
    // The second `create` wrote the configuration without the fourth master, but the state still lists it.
    await makeLeader("master-3");
    const killed = await stack.killedBy("EtcdMembership:remove-member:after:kill-engine");
    assert.match(killed.output, /etcdctl move-leader/);
    assert.doesNotMatch(
      killed.output,
      /cannot compute a data hash|cannot transfer leadership|has no move-leader command/,
    );
    assert.equal((await memberIdsOn("master-0")).length, 3);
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
    const { retired } = (await stack.outputs()) as { retired: Record<string, { steps: { step: string }[] }> };
    assert.deepEqual(Object.keys(retired), [name]);
    assert.ok(retired[name]?.steps.some(({ step }) => step.startsWith("NodeRemoval: delete the Node")));
    assert.match((await stack.up()).output, /19 unchanged/);
  });

  test("the end state is that of an undisturbed run", async () => {
    const urls = stayingWithState.map((host) => `https://${host}.example.com:2379`);
    for (const host of stayingWithState) {
      const { output } = await runScriptOn(
        host,
        "cat /etc/etcd/etcd.conf /etc/origin/master/master-config.yaml /etc/origin/master/master.env /etc/sysconfig/flanneld",
      );
      assert.doesNotMatch(output, /master-3|192\.168\.55\.21[^0-9]/, host);
      assert.deepEqual(await etcdOfApi(host), urls, host);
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

  test("with last week's state of four masters, up takes a backup, changes nothing else, and then has nothing to do", async () => {
    rmSync(state, { recursive: true });
    cpSync(lastWeek, state, { recursive: true });
    const texts = () =>
      Promise.all(
        [...stayingWithState, "lb-0", "lb-1"].map(
          async (host) =>
            (
              await runScriptOn(
                host,
                "cat /etc/etcd/etcd.conf /etc/origin/master/master-config.yaml /etc/haproxy/haproxy.cfg 2>&1",
              )
            ).output,
        ),
      );
    const was = await texts();
    const ran = await stack.up();
    assertSucceeded(ran);
    assert.doesNotMatch(
      ran.output,
      /remove etcd member|\[NodeRemoval\].*delete the Node|restarting the API|systemctl reload haproxy/,
    );
    assert.deepEqual(await texts(), was);
    assert.match((await stack.up()).output, /19 unchanged/);
    rmSync(lastWeek, { recursive: true });
  });
});
