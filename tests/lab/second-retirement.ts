/**
 * Tests a later retirement, from three masters to two, on the cluster that the first retirement left. The output
 * mentions only the new retirement, and the hosts retired earlier are not contacted. A Node that is not ready at the
 * end is reported, and the leaving host's credentials are destroyed.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  type PulumiRun,
  type TestStack,
  cutLink,
  labEtcdctl,
  eventually,
  fingerprintOf,
  makeLeader,
  runScriptOn,
  onlyWithAll,
  assertSucceeded,
} from "./stack.ts";

const [before, leaving, silent] = ["master-4", "master-2", "master-1"];
const risks = ["below-three-masters", "even-members"];
/** Counts the SSH logins on the host. This query adds one. */
const logIns = async (host: string): Promise<number> =>
  Number((await runScriptOn(host, "journalctl -u ssh -o cat --no-pager | grep -c 'session opened'")).output);

/** @param current returns the stack, which has three masters after two were retired */
export function secondRetirementTests(current: () => TestStack, everyone: readonly string[]): void {
  let visits = 0;

  test(
    "going to two masters is refused with both risk names, in a preview and in up --skip-preview, and nothing is touched",
    onlyWithAll,
    async () => {
      const stack = current();
      const config = readFileSync(stack.config, "utf8");
      stack.drop(leaving);
      const prints = await Promise.all(everyone.map(fingerprintOf));
      for (const refused of [await stack.preview(), await stack.up()]) {
        assert.notEqual(refused.code, 0);
        for (const risk of risks) assert.match(refused.output, new RegExp(risk));
      }
      assert.deepEqual(await Promise.all(everyone.map(fingerprintOf)), prints);
      stack.edit(() => config);
    },
  );

  test("the next plan mentions only the next master, and does not need the hosts retired earlier", async () => {
    const stack = current();
    const config = readFileSync(stack.config, "utf8");
    stack.drop(leaving).acknowledge(...risks);
    visits = await logIns(before);
    const isBack = cutLink(before);
    const seen = await stack.previewInBrief().finally(isBack);
    assertSucceeded(seen);
    assert.match(seen.output, /Retire master-2\.example\.com \(192\.168\.55\.13\)/);
    assert.match(seen.output, /back up {7}3 masters/);
    assert.doesNotMatch(seen.output.slice(seen.output.indexOf("Retire master-2")), /master-[34]/);
    await eventually("the link is back", 60, async () =>
      (await runScriptOn(before, "true")).code === 0 ? undefined : "no answer",
    );
    visits += 2;
    assert.equal(await logIns(before), visits);
    stack.edit(() => config);
  });

  test(
    "if the etcd leader leaves, its pod is stopped first, and the other two members keep the quorum",
    onlyWithAll,
    async () => {
      const stack = current()
        .drop(leaving)
        .acknowledge(...risks);
      await makeLeader(leaving);
      assert.match((await labEtcdctl("master-0", "version")).output, /etcdctl version: 3\.2\.32/);
      const seen = await stack.preview();
      assertSucceeded(seen);
      assert.match(
        seen.output,
        /is the etcd leader\. It is stopped before its removal, because etcd(ctl)? 3\.2\.32 cannot transfer leadership/,
      );
    },
  );

  test("a pod without a controller on the leaving master is a separate risk", onlyWithAll, async () => {
    const stack = current();
    await runScriptOn(
      "master-0",
      'oc run bare -n demo --restart=Never --image=localhost/lab/pod:v1 --image-pull-policy=Never --overrides=\'{"spec":{"nodeName":"master-2.example.com","terminationGracePeriodSeconds":1}}\'',
    );
    await eventually("the bare pod runs", 30, async () => {
      const { output } = await runScriptOn("master-0", "oc get pod bare -n demo --no-headers");
      return output.includes("Running") ? undefined : output;
    });
    const bare = await stack.preview();
    assert.notEqual(bare.code, 0);
    assert.match(bare.output, /demo\/bare.*evict-bare-pods:master-2\.example\.com/s);
    stack.acknowledge(...risks, "evict-bare-pods:master-2.example.com");
  });

  test(
    "the retirement finishes, and its summary reports the Node that has stopped sending heartbeats",
    onlyWithAll,
    async () => {
      const stack = current().edit((text) =>
        text.replace(/^ {2}openshift-masters:acknowledge/m, "  openshift-masters:credentials: destroy\n$&"),
      );
      let stopped: Promise<PulumiRun> | undefined;
      const ran = await stack.watchedUp((output) => {
        if (output.includes("[FlannelNetwork] 1/")) stopped ??= runScriptOn(silent, "systemctl stop origin-node");
      });
      assertSucceeded(ran);
      assert.equal((await stopped)?.code, 0);
      const [, end = ""] = /(master-2\.example\.com is retired: [^]*?`npm run report`)/.exec(ran.output) ?? [];
      assert.match(end, /1 of 2 masters ready, 2 of 2 etcd members healthy, 1 of 2 nodes ready/);
      assert.match(end, /degraded +The Node of master-1\.example\.com is NotReady\./);
      assert.match(end, /problems +master-1\.example\.com is NotReady: /);
      assert.doesNotMatch(end, /master-[34]/);
      assert.equal(await logIns(before), visits + 1);
    },
  );

  test("… no key is left on the retired host, and the cluster knows two masters", onlyWithAll, async () => {
    const { output: keys } = await runScriptOn(
      leaving,
      "ls /etc/origin/master/*.key /etc/origin/master/admin.kubeconfig /etc/etcd/*.key /root/.kube/config 2>/dev/null; ls -d /var/lib/etcd/member",
    );
    assert.equal(keys, "/var/lib/etcd/member\n");
    const listed = (await labEtcdctl("master-0", "member list")).output.trim().split("\n");
    assert.equal(listed.length, 2);
    for (const host of ["master-0", "master-1"])
      assert.match((await labEtcdctl(host, "endpoint health 2>&1")).output, /is healthy/);
    assert.equal(
      (await runScriptOn("master-0", "oc get nodes -o name")).output,
      "node/master-0.example.com\nnode/master-1.example.com\n",
    );
  });

  test("afterwards there is nothing to do", onlyWithAll, async () => {
    await runScriptOn(silent, "systemctl start origin-node");
    await eventually("the Node is ready again", 120, async () => {
      const { output } = await runScriptOn("master-0", `oc get node ${silent}.example.com`);
      return / Ready /.test(output) ? undefined : output;
    });
    assert.match((await current().up()).output, /19 unchanged/);
  });
}
