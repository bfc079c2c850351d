/** Tests whether evicted pods fit on the remaining hosts. The lab's tests run the query templates on a real API. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { describe, it } from "node:test";
import { predictRescheduling, workloadKey } from "../../../providers/actions/drain/capacity.ts";
import { checkCapacity } from "../../../providers/checks/capacity.ts";
import {
  type CapacityNode,
  type CapacityPod,
  parseCapacityRows,
  parseQuantity,
} from "../../../providers/cluster/api/capacity-facts.ts";
import { withNodesLeaving } from "../../../providers/engine/model/change-edits.ts";
import { everyRole, forRoles } from "../../../providers/engine/model/nodes.ts";
import type { Change } from "../../../providers/engine/model/world.ts";
import { asNodes } from "../../../providers/formats/roles.ts";
import { capacityNodeOf, capacityPodOf, routerPod } from "../../support/nodes-world.ts";
import { rowsPart } from "../../support/oc-output.ts";
import { changeWithout, healthyWorld, master, probeOutput } from "../../support/world.ts";

const gibibyte = 2 ** 30;

const noObjects = { volumes: [], services: [] };

const nodesLeaving = (...names: string[]): Change =>
  forRoles(
    everyRole,
    withNodesLeaving(changeWithout(4, []), asNodes(Object.fromEntries(names.map((name) => [name, name])))),
  );

function pendingReasons(pods: readonly CapacityPod[], staying: readonly CapacityNode[]): string[] {
  const { pendingPods } = predictRescheduling(
    { ...noObjects, nodes: [capacityNodeOf("node-1"), ...staying], pods },
    nodesLeaving("node-1"),
  );
  return pendingPods.map(({ why }) => why);
}

describe("the output of the capacity probe", () => {
  const parseRows = (stdout: string) =>
    parseCapacityRows(stdout, [
      { kind: "nodes", url: "objects" },
      { kind: "pods", url: "pods" },
    ]);

  it("is parsed with Kubernetes' notation for quantities", () => {
    const amounts = {
      "250m": 0.25,
      "2": 2,
      "1.5Gi": 1.5 * gibibyte,
      "16Ki": 16_384,
      "129M": 129e6,
      "3k": 3000,
      "12e6": 12e6,
      "1E": 1e18,
      "": 0,
      lots: 0,
    };
    for (const [text, amount] of Object.entries(amounts)) assert.equal(parseQuantity(text), amount, text);
  });

  it("gives a pod's requests as the sum of its containers, or its largest init container", () => {
    const row =
      "row&namespace=demo&name=a&ending=&label=x%2Fy+&owner=Job+j&node=n&tolerate=+Exists++&ask=1+1Mi&ask=+1Mi&first=2+1Ki&port=80+&near=0+a+In+b+c&near=1+d+Exists&apart=0+host+app+In+a&is=Ready+True+";
    const facts = parseRows(
      probeOutput({ podCount: "", objects: rowsPart(), pods: [`Warning: old\n${row}\nend\n`, 0] }),
    );
    const [pod] = "pods" in facts ? facts.pods : [];
    assert.deepEqual(pod, {
      ...capacityPodOf("j", "n", { name: "a", owner: "Job", selector: new Map(), labels: new Map([["x/y", ""]]) }),
      asks: { cpu: 2, memory: 2 * 2 ** 20 },
      hostPorts: ["80/TCP"],
      tolerations: [{ key: "", value: "", effect: "", matchesAnyValue: true }],
      nodeAffinity: [
        [{ key: "a", operator: "In", values: ["b", "c"] }],
        [{ key: "d", operator: "Exists", values: [] }],
      ],
      apart: [{ by: "host", from: [{ key: "app", operator: "In", values: ["a"] }] }],
    });
  });

  it("[slow] is parsed for 25,000 pods within a heap of 128 MiB", () => {
    const row = (n: number): string =>
      `row&namespace=production&name=app-${n}&ending=${["app", "deployment", "deploymentconfig", "template"].map((key) => `&label=${key}+application-${n}`).join("")}` +
      `&owner=ReplicationController+app-${n}&mirror=&config=app&node=node-7&select=compute+true&tolerate=pressure+Exists++NoSchedule` +
      `&image=registry%2Fapp%40sha256%3A${"ab".repeat(32)}&ask=100m+128Mi&apart=0+hostname+app+In+app-${n}` +
      "&is=Initialized+True+&is=Ready+True+&is=ContainersReady+True+&is=PodScheduled+True+\n";
    const input = probeOutput({
      podCount: "",
      pods: [`${Array.from({ length: 25_000 }, (_, n) => row(n)).join("")}end\n`, 0],
    });
    const script = `import { text } from "node:stream/consumers";
      import { parseCapacityRows } from "${import.meta.resolve("../../../providers/cluster/api/capacity-facts.ts")}";
      console.log(parseCapacityRows(await text(process.stdin), [{ kind: "pods", url: "pods" }]).pods.length);`;
    const args = ["--max-old-space-size=128", "--input-type=module", "-e", script];
    assert.equal(spawnSync(process.execPath, args, { input, encoding: "utf8" }).stdout, "25000\n");
  });

  it("is unknown if the probe failed or its output was truncated", () => {
    assert.deepEqual(parseRows(probeOutput({ objects: rowsPart(), pods: ["row&name=a\n", 0] })), {
      unknown: "listing pods failed: the output of oc was cut off",
    });
    assert.deepEqual(parseRows(probeOutput({ objects: ["Forbidden", 1], pods: ["end\n", 0] })), {
      unknown: "listing objects failed: Forbidden",
    });
    assert.deepEqual(parseRows(probeOutput({ pods: rowsPart() })), {
      unknown: "listing objects failed: no response",
    });
  });
});

describe("a pod that would stay Pending", () => {
  const taint = { key: "gpu", value: "yes", effect: "NoSchedule" };
  const web = [{ key: "app", operator: "In", values: ["web"] }];
  const cases: readonly (readonly [Partial<CapacityPod>, Partial<CapacityNode>, string | undefined])[] = [
    [{}, {}, undefined],
    [{}, { canRunPods: false }, "no remaining node is Ready and schedulable"],
    [{ selector: new Map([["disk", "ssd"]]) }, {}, "no remaining node matches the node selector disk=ssd"],
    [
      { nodeAffinity: [[{ key: "host", operator: "In", values: ["node-1"] }]] },
      {},
      "no remaining node matches the pod's node affinity",
    ],
    [{}, { taints: [taint] }, "every eligible node has a taint that the pod does not tolerate"],
    [
      { tolerations: [{ ...taint, value: "no", matchesAnyValue: false }] },
      { taints: [taint] },
      "every eligible node has a taint that the pod does not tolerate",
    ],
    [{ tolerations: [{ key: "gpu", value: "", effect: "", matchesAnyValue: true }] }, { taints: [taint] }, undefined],
    [{}, { taints: [{ ...taint, effect: "PreferNoSchedule" }] }, undefined],
    [{ hostPorts: ["53/TCP"] }, {}, "a required host port (53/TCP) is already in use on every eligible node"],
    [{ hostPorts: ["53/UDP"] }, {}, undefined],
    [{ apart: [{ by: "host", from: web }] }, {}, "pod anti-affinity excludes every eligible node"],
    [
      {},
      { allocatable: { cpu: 4, memory: 8 * gibibyte, pods: 1 } },
      "every eligible node has reached its maximum number of pods",
    ],
    [{ asks: { cpu: 3.6, memory: 0 } }, {}, "no eligible node has the requested 3.6 CPU free"],
    [{ asks: { cpu: 3.5, memory: 7 * gibibyte } }, {}, undefined],
    [{ asks: { cpu: 0, memory: 7.5 * gibibyte } }, {}, "no eligible node has the requested 7.5 GiB of memory free"],
    [{ asks: { cpu: 9, memory: 0 }, owner: "DaemonSet" }, {}, undefined],
  ];
  it("is reported with the rule that excluded its last candidate hosts", () => {
    for (const [pod, node, why] of cases) {
      const pods = [capacityPodOf("web", "node-1", pod), capacityPodOf("web", "node-2", { hostPorts: ["53/TCP"] })];
      assert.deepEqual(pendingReasons(pods, [capacityNodeOf("node-2", node)]), why === undefined ? [] : [why]);
    }
  });

  it("may be a pod that fits on its own, but not after the other pods are placed", () => {
    const pods = ["a", "b", "c"].map((name) =>
      capacityPodOf(name, "node-1", { asks: { cpu: 0, memory: 5 * gibibyte } }),
    );
    assert.deepEqual(pendingReasons(pods, [capacityNodeOf("node-2"), capacityNodeOf("node-3")]), [
      "no eligible node has the requested 5 GiB of memory free",
    ]);
  });

  it("[slow] is found quickly among 20,000 pods, of which 4,000 are evicted", () => {
    const nodes = Array.from({ length: 200 }, (_, n) => capacityNodeOf(`node-${n}`));
    const asks = { cpu: 0.035, memory: 2 ** 20 };
    const pods = nodes.flatMap(({ name }) =>
      Array.from({ length: 100 }, (_, n) => capacityPodOf(`app${n}`, name, { asks })),
    );
    const before = process.cpuUsage();
    const { pendingPods } = predictRescheduling(
      { ...noObjects, nodes, pods },
      nodesLeaving(...nodes.slice(0, 40).map(({ name }) => name)),
    );
    assert.equal(pendingPods.length, 4000 - 160 * 14);
    assert.ok(process.cpuUsage(before).user < 5e6);
  });

  it("is found without comparing every pod with every other, when one namespace is full of anti-affinity", () => {
    let lookups = 0;
    class CountedLabels extends Map<string, string> {
      override get(key: string): string | undefined {
        lookups += 1;
        return super.get(key);
      }
    }
    const nodes = Array.from({ length: 20 }, (_, n) => ({
      ...capacityNodeOf(`node-${n}`),
      labels: new Map([["host", `${n}`]]),
    }));
    const replica = (app: string, node: string): CapacityPod => {
      const labels = new CountedLabels(Object.entries({ tier: "web", app }));
      const from = [...labels].map(([key, value]) => ({ key, operator: "In", values: [value] }));
      return capacityPodOf(app, node, {
        selector: new Map(),
        asks: { cpu: 0, memory: 0 },
        labels,
        apart: [{ by: "host", from }],
      });
    };
    const pods = nodes.flatMap(({ name }, at) =>
      Array.from({ length: 50 }, (_, n) => replica(n === 0 ? "everywhere" : `app-${n}-${at % 4}`, name)),
    );
    const facts = { ...noObjects, nodes, pods };
    const rehearse = () => predictRescheduling(facts, nodesLeaving("node-0", "node-1", "node-2", "node-3"));
    const room = rehearse();
    assert.deepEqual(
      room.pendingPods.map(({ pod, why }) => `${pod.controller}: ${why}`),
      Array(4).fill("everywhere: pod anti-affinity excludes every eligible node"),
    );
    assert.ok(lookups < 10 * pods.length, `${lookups} lookups of labels`);
    assert.equal(rehearse(), room, "Preflight and the plan share one result");
    assert.equal(predictRescheduling(facts, nodesLeaving("node-0")).movingPods.length, 50);
  });
});

describe("routers and the registry", () => {
  const nodes = ["infra-0", "infra-1", "node-1"].map((name) => capacityNodeOf(name));
  const counts = (pods: readonly CapacityPod[], leaving = "infra-1", all = nodes): string[] =>
    predictRescheduling({ ...noObjects, nodes: all, pods }, nodesLeaving(leaving)).scalings.map(
      ({ workload, from, to }) => `${workloadKey(workload)} ${from} ${to}`,
    );
  const routers = [routerPod("infra-0"), routerPod("infra-1")];

  it("are scaled down to the number of remaining hosts, with the same result before and after the drain", () => {
    const drained = [routerPod("infra-0"), routerPod("infra-1", { ending: true }), routerPod("")];
    for (const pods of [routers, drained]) assert.deepEqual(counts(pods), ["default/deploymentconfig/router 2 1"]);
  });

  it("are not scaled if a host is free, or if they could never run on the leaving node", () => {
    assert.deepEqual(counts(routers, "infra-1", [...nodes, capacityNodeOf("infra-2")]), []);
    assert.deepEqual(counts([...routers, routerPod("")], "node-1"), []);
  });

  it("are the only workloads that are scaled", () => {
    const registry = { labels: new Map([["docker-registry", "default"]]), config: "docker-registry" };
    const of = (more: Partial<CapacityPod>): string[] => counts(routers.map((pod) => ({ ...pod, ...more })));
    assert.deepEqual(of(registry), ["default/deploymentconfig/docker-registry 2 1"]);
    assert.deepEqual(of({ namespace: "shop" }), []);
    assert.deepEqual(of({ namespace: "shard", images: ["openshift3/ose-haproxy-router:v3.11"] }), [
      "shard/deploymentconfig/router 2 1",
    ]);
  });

  it("are reported as Pending, and not scaled, if they run on a master", () => {
    const pods = [routerPod("infra-0"), routerPod(master(3))];
    const world = {
      ...healthyWorld(4),
      room: { ...noObjects, nodes: [capacityNodeOf("infra-0"), capacityNodeOf(master(3))], pods },
    };
    const { room } = checkCapacity(world, changeWithout(4, [3]), undefined, [], []);
    assert.deepEqual(room, [
      "1 evicted pod requests 0.5 CPU, 1 GiB. 1 remaining node has 3.5 CPU, 7 GiB free. Requested memory goes from 13 % to 25 %.",
      `default/router-1-${master(3)} would stay Pending, because a required host port (80/TCP, 443/TCP) is already in use on every eligible node.`,
    ]);
  });
});
