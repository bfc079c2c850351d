/** Which lists the capacity probe reads from clusters of different sizes. Only the API's metrics make a cluster large. */
import assert from "node:assert/strict";
import { after, it } from "node:test";
import { probeCapacity } from "../../../providers/cluster/api/collect-capacity.ts";
import type { ScriptRunner } from "../../../providers/remote/host/host.ts";
import { type ApiObject, type FakeApiOptions, curlAsOc, withFakeApi } from "../../checks/dependents/fake-api.ts";
import { FakeShellHost } from "../../support/fake-host.ts";

const host = new FakeShellHost(["mktemp", "python", "python3", "curl"]);
after(() => host.remove());

const node = (name: string, role: string): ApiObject => ({ kind: "Node", metadata: { name, labels: { role } } });
const pod = (namespace: string, name: string, nodeName: string, role: string): ApiObject => {
  const metadata = { namespace, name, ownerReferences: [{ kind: "ReplicaSet", name: namespace, controller: true }] };
  return { kind: "Pod", metadata, spec: { nodeName, nodeSelector: { role } } };
};
const objects: readonly ApiObject[] = [
  ...["m0", "m1"].map((name) => node(name, "master")),
  ...Array.from({ length: 102 }, (_, n) => node(`n${n}`, "compute")),
  pod("console", "leaves", "m0", "master"),
  pod("other", "takes-room", "m1", "master"),
  pod("shop", "shop-a", "n0", "compute"),
  pod("shop", "shop-b", "n1", "compute"),
  pod("far", "unrelated", "n2", "compute"),
  {
    kind: "ReplicaSet",
    metadata: { namespace: "shop", name: "shop" },
    spec: { template: { spec: { nodeName: "n0" } } },
  },
];

async function probe(leaving: string, options: FakeApiOptions) {
  const requests: string[] = [];
  const facts = await withFakeApi(objects, { ...options, requests }, (url) => {
    host.fake("oc", curlAsOc(url));
    return probeCapacity({ ask: (script: string) => host.run(script) } as unknown as ScriptRunner, [leaving]);
  });
  if ("unknown" in facts) assert.fail(facts.unknown);
  const pods = facts.pods.map(({ name, pinned }) => name + (pinned ? " (pinned)" : "")).sort();
  const podLists = requests
    .filter((url) => url.includes("/pods"))
    .map((url) => url.replaceAll(/^\/api\/v1\/|.limit.*/g, ""));
  return { ...facts, pods, podLists, counts: requests.filter((url) => url === "/metrics").length };
}

it("a small cluster's pods are all listed, from etcd", async () => {
  const { pods, podLists, isPartial, counts } = await probe("n0", { podCount: 5000 });
  assert.equal(counts, 1, "the metrics are read once");
  assert.deepEqual(podLists, ["pods?fieldSelector=spec.nodeName=n0", "pods"]);
  assert.deepEqual([pods, isPartial], [["leaves", "shop-a (pinned)", "shop-b", "takes-room", "unrelated"], false]);
});

it("a master of a large cluster needs only the pods of the masters and of its namespaces", async () => {
  const { pods, podLists, isPartial, noForecast } = await probe("m0", { podCount: 150_000 });
  assert.deepEqual(podLists, [
    "pods?fieldSelector=spec.nodeName=m0&resourceVersion=0",
    "pods?fieldSelector=spec.nodeName=m1&resourceVersion=0",
    "namespaces/default/pods",
    "namespaces/console/pods",
  ]);
  assert.deepEqual([pods, isPartial, noForecast], [["leaves", "takes-room"], true, undefined]);
});

it("a cluster beyond the limit loses only the forecast, without listing other Nodes' pods", async () => {
  const { pods, podLists, noForecast } = await probe("n0", { podCount: 200_001 });
  assert.equal(noForecast, "the cluster has 200001 pods, and the limit for a forecast is 200000");
  assert.deepEqual([pods, podLists.length], [["shop-a (pinned)", "shop-b"], 3]);
});

it("if the list of all pods fails, only the forecast is lost", async () => {
  const { pods, noForecast = "" } = await probe("n0", { failing: "/api/v1/pods?limit" });
  assert.match(noForecast, /^listing \/api\/v1\/pods failed: .*403/);
  assert.deepEqual(pods, ["shop-a (pinned)", "shop-b"]);
});
