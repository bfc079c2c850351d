/** Retires three of a dozen nodes under application load: one runs a router, one serves a volume, one is blocked. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { requestLabApi } from "../../lab/cluster-api.ts";
import { qualifiedName } from "../../lab/cluster.ts";
import type { NodeSimulator } from "../../lab/simulated-nodes.ts";
import { allowNoDisruption, allowOneDisruption } from "../../lab/workloads.ts";
import { assertNothingToDo, upAsPlanned } from "./members.ts";
import {
  assertNodesRetired,
  labNodeNames,
  nodeServiceStateOn,
  resetLabWithNodes,
  routerServersOn,
  underRouteLoad,
  wantedRouterReplicas,
} from "./nodes.ts";
import { apiProcessesOn } from "./returns.ts";
import { type PulumiRun, TestStack, assertSucceeded, runScriptOn } from "./stack.ts";

const leaving = ["infra-1", "node-0", "node-1"];
const threeMasters = ["master-0", "master-1", "master-2"];
let stack: TestStack;
let simulator: NodeSimulator | undefined;

after(() => simulator?.stop());

const onOneLine = ({ output }: PulumiRun): string => output.replace(/\s+/g, " ");

/** Makes node-0 the NFS server of a volume, sees `up` refused, and pastes the suggested `acknowledge` line. */
async function acceptLossOfVolume(): Promise<void> {
  await requestLabApi("POST", "/api/v1/persistentvolumes", {
    metadata: { name: "registry-volume" },
    spec: {
      capacity: { storage: "1Gi" },
      accessModes: ["ReadWriteMany"],
      nfs: { server: qualifiedName("node-0"), path: "/exports/registry" },
    },
  });
  const refused = await stack.upInBrief();
  assert.notEqual(refused.code, 0);
  assert.match(
    onOneLine(refused),
    /Nothing was changed\. Error: Retiring node-0\.example\.com would lose data .* node-0\.example\.com serves the NFS volume registry-volume\./,
  );
  const [line = ""] = /openshift-masters:acknowledge: \[.*\]/.exec(refused.output) ?? [];
  assert.match(line, /lost-replicas:node-0\.example\.com/);
  stack.edit((text) =>
    text.replace(/^ +openshift-masters:acknowledge:.*\n/m, "").replace("config:\n", `$&  ${line}\n`),
  );
}

test("a node that serves a volume is refused, and then the preview shows which pods are evicted and which are blocked", async () => {
  ({ stack, simulator } = await resetLabWithNodes("nodes"));
  // A line that is added after the first `up` is recorded even by an `up` that does not update Preflight.
  const whole = readFileSync(stack.config, "utf8");
  assertSucceeded(await stack.drop("node-1").up());
  assertSucceeded(await stack.edit(() => whole).up());
  await allowNoDisruption();
  stack.set("retireNodes", "true").set("drain", "{ timeout: 30, atOnce: 3 }");
  for (const name of leaving) stack.drop(name);
  await acceptLossOfVolume();
  const ran = await stack.previewInBrief();
  assertSucceeded(ran);
  const page = onOneLine(ran);
  assert.match(page, /Retire 3 nodes: infra-1, node-0, node-1 stack \S+ · nodes: 12 → 9 · masters and etcd: unchanged/);
  assert.match(
    page,
    /1 load balancer lb-0, lb-1: remove infra-1 from router-http,.* 2 drain infra-1, node-0, then .*evict 3 pods .* 3 scale down default\/router 2 → 1/,
  );
  assert.match(page, /dependents node-0\.example\.com serves the NFS volume registry-volume/);
  assert.match(page, /capacity The 3 evicted pods fit/);
  assert.match(page, /would block the drain of node-1\.example\.com\. The PDB shop\/shop/);
});

test("two are drained while the third is blocked; later runs finish all three, and no request fails", async () => {
  const apis = await apiProcessesOn(threeMasters);
  const started = Date.now();
  const { requests } = await underRouteLoad(async () => {
    const blocked = await stack.own("up", "--yes", "--skip-preview", "--stack", stack.name);
    assert.notEqual(blocked.code, 0);
    assert.match(
      onOneLine(blocked),
      /Could not drain node-1\.example\.com\. Drained 2 of 3 nodes: .*whose PDB shop\/shop/,
    );
    assert.equal(await nodeServiceStateOn("infra-1"), "active enabled");
    for (const balancer of ["lb-0", "lb-1"])
      assert.deepEqual(await routerServersOn(balancer), ["router-http,infra-0,UP", "router-https,infra-0,UP"]);

    await allowOneDisruption();
    // Once the Nodes are deleted, only the state shows what is left to do.
    await stack.meeting(["AnsibleInventory:1:before:fail"], () => stack.upInBrief());
    assert.equal((await labNodeNames()).length, threeMasters.length + 9);
    const { plan, ran } = await upAsPlanned(stack, ["lb-0", "infra-1"]);
    assert.deepEqual(
      plan.parts.map(({ what }) => what),
      ["inventory", "verify"],
    );
    assert.match(ran.output, /3 nodes are retired: /);
    assert.match(onOneLine(ran), /dependents node-0\.example\.com serves the NFS volume registry-volume/);
    assert.doesNotMatch(ran.output, /^ +problems /m);
  });
  console.log(
    `three nodes leave: ${((Date.now() - started) / 1000).toFixed(0)} s; none of ${requests} requests failed`,
  );
  await assertNodesRetired(leaving, 9);
  const history = await stack.pulumi("stack", "history", "--stack", stack.name);
  assert.match(history.output, /retire nodes infra-1\.example\.com, node-0\.example\.com, node-1\.example\.com/);
  assert.equal(await wantedRouterReplicas(), 1);
  for (const name of ["infra-1", "node-1"]) assert.equal(await nodeServiceStateOn(name), "inactive disabled");
  assert.equal((await runScriptOn("node-0", "systemctl is-active flanneld")).output, "inactive\n");
  assert.deepEqual(await apiProcessesOn(threeMasters), apis);
  const { reports: report } = await stack.stored();
  const found = report["node-1.example.com"]?.credentials.map(({ path }) => path);
  assert.ok(found?.includes("/etc/origin/node/node.kubeconfig"), String(found));
  assert.deepEqual(report["node-0.example.com"]?.dependents, [
    "node-0.example.com serves the NFS volume registry-volume",
  ]);
  await assertNothingToDo(stack);
});

test("a pod that fits on no remaining node is reported", async () => {
  const config = readFileSync(stack.config, "utf8");
  for (const n of [3, 4, 5, 6, 7, 8, 9]) stack.drop(`node-${n}`);
  stack.acknowledge("no-host-left:filler");
  assert.match(
    onOneLine(await stack.previewInBrief().finally(() => stack.edit(() => config))),
    /shop\/filler-\S+, .* would stay Pending, because no remaining node matches the node selector lab\.example\.com\/kubelet=simulated/,
  );
});

test("a node and a master with a bare pod leave in one change, and the last two API servers restart", async () => {
  const risks = ["below-three-masters", "even-members", "evict-bare-pods:master-2.example.com"];
  const container = { name: "bare", image: "localhost:5000/lab/pod:v1", imagePullPolicy: "Never" };
  await requestLabApi("POST", "/api/v1/namespaces/demo/pods", {
    metadata: { name: "bare" },
    spec: { nodeName: qualifiedName("master-2"), terminationGracePeriodSeconds: 1, containers: [container] },
  });
  stack
    .drop("node-8")
    .drop("master-2")
    .acknowledge(...risks);
  await underRouteLoad(async () => {
    const { plan } = await upAsPlanned(stack, [...threeMasters, "lb-0", "lb-1", "node-8"]);
    assert.match(plan.title, /^Retire master-2\.example\.com .*\. Retire node node-8\.example\.com/);
  });
  const left = await labNodeNames();
  assert.deepEqual([left.length, left.filter((name) => /^(?:master-2|node-8)\./.test(name))], [10, []]);
  assert.match((await runScriptOn("master-0", "oc get pod bare -n demo")).output, /NotFound/);
  await assertNothingToDo(stack);
});
