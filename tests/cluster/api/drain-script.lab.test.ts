/** The drain and the queries of PodDisruptionBudgets, with the lab's kubectl 1.23 against a fake API. */
import assert from "node:assert/strict";
import { type Server, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { kubernetes } from "../../../lab/kubernetes.ts";
import { evictScript } from "../../../providers/cluster/api/change-scripts.ts";
import {
  type PdbFacts,
  parsePdbFacts,
  pdbProbe,
  selectsPod,
} from "../../../providers/cluster/api/disruption-budgets.ts";
import { beginDrainScript } from "../../resources/node-drain/begin-script.ts";
import { FakeShellHost } from "../../support/fake-host.ts";

const node = "master-3.example.com";
let host: FakeShellHost;
beforeEach(() => (host = new FakeShellHost(["touch", "python", "python3"])));
afterEach(() => host.remove());

const kubectl = join(kubernetes()?.folder ?? "", "kubectl");
describe("the lab's kubectl", () => {
  let api: Server;
  /** The number of evictions that the PDB allows, and the pods that are still on the node. */
  let allowed = 0;
  let remainingPods: string[] = [];
  const podOf = (name: string) => ({
    metadata: {
      name,
      namespace: "demo",
      uid: name,
      labels: { app: "web", note: "a" },
      ownerReferences: [{ apiVersion: "apps/v1", kind: "ReplicaSet", name: "web", uid: "r", controller: true }],
    },
    spec: { nodeName: node, containers: [{ name: "c", image: "x" }] },
    status: { phase: "Running" },
  });
  const pdbObject = (name: string, selector: object | undefined, status?: object) => ({
    metadata: { name, namespace: "demo" },
    spec: { minAvailable: 2, ...(selector && { selector }) },
    ...(status && { status }),
  });
  const budgets = () => [
    pdbObject(
      "web",
      { matchLabels: { app: "web" } },
      { currentHealthy: 2, desiredHealthy: 2, disruptionsAllowed: allowed, expectedPods: 2 },
    ),
    pdbObject("odd", {
      matchExpressions: [
        { key: "app", operator: "In", values: ["a|b\nc;,:= +%", "end"] },
        { key: "x", operator: "DoesNotExist" },
      ],
    }),
    pdbObject("all", {}, { currentHealthy: 2, desiredHealthy: 1, disruptionsAllowed: 1, expectedPods: 2 }),
    pdbObject("none", undefined),
  ];
  const resources = (groupVersion: string, ...found: object[]) => ({
    kind: "APIResourceList",
    apiVersion: "v1",
    groupVersion,
    resources: found,
  });
  const status = (code: number, message: string, reason: string) => ({
    kind: "Status",
    apiVersion: "v1",
    metadata: {},
    status: code < 300 ? "Success" : "Failure",
    message,
    reason,
    code,
  });
  const list = (apiVersion: string, kind: string, items: object[]) => ({
    apiVersion,
    kind: `${kind}List`,
    metadata: {},
    items,
  });

  function answer(method: string, path: string): [code: number, body: object] {
    const [, evicted] = /\/pods\/([^/]+)\/eviction$/.exec(path) ?? [];
    if (evicted !== undefined) {
      if (allowed === 0)
        return [
          429,
          status(429, "Cannot evict pod as it would violate the pod's disruption budget.", "TooManyRequests"),
        ];
      allowed -= 1;
      remainingPods = remainingPods.filter((name) => name !== evicted);
      return [201, status(201, "", "")];
    }
    const [, podName] = /\/namespaces\/demo\/pods\/([^/]+)$/.exec(path) ?? [];
    if (podName !== undefined && remainingPods.includes(podName))
      return [200, { apiVersion: "v1", kind: "Pod", ...podOf(podName) }];
    const version = { groupVersion: "policy/v1", version: "v1" };
    const answers: Record<string, object> = {
      "/api": { kind: "APIVersions", versions: ["v1"] },
      "/apis": {
        kind: "APIGroupList",
        apiVersion: "v1",
        groups: [{ name: "policy", versions: [version], preferredVersion: version }],
      },
      "/api/v1": resources(
        "v1",
        { name: "pods", singularName: "", namespaced: true, kind: "Pod", verbs: ["get", "list", "delete"] },
        {
          name: "pods/eviction",
          singularName: "",
          namespaced: true,
          group: "policy",
          version: "v1",
          kind: "Eviction",
          verbs: ["create"],
        },
        { name: "nodes", singularName: "", namespaced: false, kind: "Node", verbs: ["get", "list", "patch"] },
      ),
      "/apis/policy/v1": resources("policy/v1", {
        name: "poddisruptionbudgets",
        singularName: "",
        namespaced: true,
        kind: "PodDisruptionBudget",
        verbs: ["get", "list"],
      }),
      [`/api/v1/nodes/${node}`]: {
        apiVersion: "v1",
        kind: "Node",
        metadata: { name: node },
        spec: { unschedulable: true },
      },
      "/api/v1/pods": list("v1", "Pod", remainingPods.map(podOf)),
      "/apis/policy/v1beta1/poddisruptionbudgets": list("policy/v1", "PodDisruptionBudget", budgets()),
    };
    return path in answers && (method === "GET" || method === "PATCH")
      ? [200, answers[path] ?? {}]
      : [404, status(404, `${path} not found`, "NotFound")];
  }

  beforeEach(async () => {
    [allowed, remainingPods] = [0, ["web-0", "web-1"]];
    api = createServer((request, response) => {
      request.resume().once("end", () => {
        const [code, body] = answer(request.method ?? "", new URL(request.url ?? "", "http://x").pathname);
        response.writeHead(code, { "content-type": "application/json" }).end(JSON.stringify(body));
      });
    });
    await new Promise<void>((resolve) => void api.listen(0, "127.0.0.1", resolve));
    const { port } = api.address() as AddressInfo;
    const config = {
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name: "c", cluster: { server: `http://127.0.0.1:${port}` } }],
      contexts: [{ name: "c", context: { cluster: "c", user: "u" } }],
      users: [{ name: "u", user: {} }],
      "current-context": "c",
    };
    host.file("kubeconfig", JSON.stringify(config));
    host.fake("oc", `[ "$1" != adm ] || shift; KUBECONFIG="$HERE/kubeconfig" exec ${kubectl} "$@"`);
  });
  afterEach(() => new Promise((resolve) => api.close(resolve)));

  const read = (stdout: string): PdbFacts => {
    const found = parsePdbFacts(stdout, [node]);
    return "unknown" in found ? assert.fail(found.unknown) : found;
  };

  it("lists PDBs and pod labels", async () => {
    const { code, stdout } = await host.run(pdbProbe([node]));
    assert.equal(code, 0);
    const { budgets: found, pods } = read(stdout);
    assert.deepEqual([...(pods.get(node)?.keys() ?? [])], ["demo/web-0", "demo/web-1"]);
    const labels = pods.get(node)?.get("demo/web-0")?.labels ?? assert.fail("no labels");
    assert.deepEqual(
      found.map((budget) => [
        budget.name,
        budget.allowed,
        budget.rule,
        selectsPod(budget, { namespace: "demo" }, labels),
      ]),
      [
        ["web", 0, "minAvailable 2", true],
        ["odd", 0, "minAvailable 2", false],
        ["all", 1, "minAvailable 2", false],
        ["none", 0, "minAvailable 2", false],
      ],
    );
    assert.deepEqual(found[1]?.selector?.requirements[0]?.values, ["a|b\nc;,:= +%", "end"]);
  });
  it("reports the PDBs as unknown if the API is down", async () => {
    await new Promise((resolve) => api.close(resolve));
    const found = parsePdbFacts((await host.run(pdbProbe([node]))).stdout, [node]);
    assert.match("unknown" in found ? found.unknown : "", /connection.* refused/);
  });
  it("drains a node", async () => {
    allowed = 2;
    const { code, stdout } = await beginDrainScript(host, evictScript(node, ["--ignore-daemonsets"], 10), "sh").ended;
    assert.equal(code, 0, stdout);
    assert.deepEqual(remainingPods, []);
  });
  it("reports what blocks the drain, and exits with 1 after the timeout", async () => {
    allowed = 1;
    const { code, stdout } = await beginDrainScript(host, evictScript(node, ["--ignore-daemonsets"], 2), "sh").ended;
    assert.equal(code, 1);
    assert.equal(remainingPods.length, 1);
    assert.match(
      stdout,
      /^error when evicting pods\/"web-\d" -n "demo" \(will retry after 5s\): Cannot evict pod as it would violate the pod's disruption budget\.$/m,
    );
    assert.match(
      stdout,
      /^There are pending pods in node "master-3\.example\.com" when an error occurred: .*global timeout reached: 2s/m,
    );
  });
});
