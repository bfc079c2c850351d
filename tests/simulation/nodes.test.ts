/** Tests retiring nodes by deleting their lines. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { CapacityPod } from "../../providers/cluster/api/capacity-facts.ts";
import type { Pdb } from "../../providers/cluster/api/disruption-budgets.ts";
import { scheduleOf } from "../../providers/engine/model/schedule.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import { groupBy } from "../../providers/formats/collections.ts";
import type { StackConfig } from "../../simulator/config.ts";
import { describeStep } from "../harness/describe.ts";
import { failAt, killAt } from "../harness/interruption.ts";
import { applyRemedy } from "../harness/invariants/advice.ts";
import type { Cluster } from "../../simulator/model/cluster.ts";
import {
  addToInventory,
  editHaproxies,
  installCluster,
  installNode,
  setPower,
  site,
} from "../../simulator/model/install.ts";
import { makeSick } from "../../simulator/model/sickness.ts";
import { backendText, shortName } from "../../simulator/model/texts.ts";
import { appPdb, appPod } from "../../simulator/model/workloads.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { asFormat2, withoutProperties } from "../harness/released-state.ts";
import { type Run, Stack } from "../harness/stack.ts";
import {
  afterEachKill,
  assertNoUpdate,
  filesOfSite,
  masterName,
  nodeName,
  oneLineOf,
  quickUp,
  refusalOfUp,
} from "./support.ts";

const [infra0, infra1] = [site.infra(0).name, site.infra(1).name];
const [node0, node1, node2, node3] = [nodeName(0), nodeName(1), nodeName(2), nodeName(3)];

function withApplications(stack: Stack, pods: readonly CapacityPod[], budgets: Pdb[]): Stack {
  const { cluster } = stack;
  cluster.pods = [...cluster.pods.filter(({ namespace }) => namespace !== "demo"), ...pods];
  cluster.budgets = budgets;
  return stack;
}

/** Two routers in the pools, and four compute nodes, of which node-0 is empty. */
async function adoptedWithNodes(config: Partial<StackConfig> = {}): Promise<Stack> {
  const stack = await adoptedStack({ nodes: 4, routers: 2 }, { retireNodes: true, ...config });
  return withApplications(
    stack,
    [appPod("web", node1), appPod("web", node2), appPod("mail", node3)],
    [appPdb("web", 1)],
  );
}

const without = (stack: Stack, ...names: string[]): Stack =>
  names.reduce((now, name) => now.deleteLine(name, "nodes"), stack);

const allSteps = ({ steps }: Run): string[] => steps.filter((step) => step.do !== "record-end").map(describeStep);

const workerNodes = ({ nodes }: Cluster): string[] =>
  nodes.map(({ name }) => shortName(name)).filter((name) => !name.startsWith("master"));

const drainsOf = ({ steps }: Run): Step<"drain-node">[] => steps.filter((step) => step.do === "drain-node");

describe("nodes whose lines are deleted", () => {
  it("[slow] leave pools, cluster and inventory in that order, and the control plane is not touched", async () => {
    const stack = without(await adoptedWithNodes(), infra1, node1);
    const run = await stack.mustUp();
    assert.deepEqual(allSteps(run), [
      ...[
        "balance lb-0",
        "balance lb-1",
        "cordon infra-1",
        "cordon node-1",
        "drain-node infra-1",
        "drain-node node-1",
        "scale master-0",
      ],
      ...["infra-1", "node-1"].flatMap((name) => [
        `stop-node-service ${name} origin-node`,
        `stop-node-service ${name} flanneld`,
        `delete-node ${name}`,
      ]),
      ...["edit-inventory this machine", "prove-cluster master-0", "report infra-1", "report node-1"],
    ]);
    assert.deepEqual(run.steps.find((step) => step.do === "scale")?.commands, [
      "oc scale deploymentconfig/router -n default '--current-replicas=2' '--replicas=1'",
    ]);
    assert.deepEqual(workerNodes(stack.cluster), ["infra-0", "node-0", "node-2", "node-3"]);
    assert.doesNotMatch(Object.values(filesOfSite(stack.cluster)).join(), /infra-1|node-1\b/);
    assert.match(run.plan, /^ +capacity +The 2 evicted pods fit on the remaining nodes\.$/m);
    await assertNoUpdate(stack);
  });

  it("are planned with capacity figures if their pods need most of the free capacity", async () => {
    const large = { ...appPod("db", node1), asks: { cpu: 0.5, memory: 7 * 2 ** 30 } };
    const stack = await adoptedStack({ nodes: 2 }, { retireNodes: true });
    const { notes } = await without(withApplications(stack, [large], []), node1).preflight();
    assert.match(
      notes.join("\n"),
      /1 evicted pod requests 0.5 CPU, 7 GiB\. .* free\. Requested memory goes from .* No pod stays Pending/,
    );
  });

  it("[slow] are finished by the next run, whichever step the first was killed at", async () => {
    const start = without(await adoptedWithNodes(), infra1, node1);
    const undisturbed = start.copy();
    await quickUp(undisturbed);
    await afterEachKill(start, async (stack) => {
      assert.ok(allSteps(await quickUp(stack)).includes("report node-1"));
      assert.deepEqual(workerNodes(stack.cluster), workerNodes(undisturbed.cluster));
      assert.deepEqual(filesOfSite(stack.cluster), filesOfSite(undisturbed.cluster));
      await assertNoUpdate(stack);
    });
  });

  it("[slow] are cordoned before a master that leaves with them is drained, so that its pods cannot move to them", async () => {
    const stack = without(await adoptedWithNodes(), node3).deleteLine(masterName(3));
    assert.deepEqual(
      (await quickUp(stack)).actions.filter((step) => /^(?:cordon|drain|delete-node)/.test(step)),
      [
        "cordon node-3",
        "cordon master-3",
        "drain master-3",
        "drain-node node-3",
        "delete-node master-3",
        "delete-node node-3",
      ],
    );
    await assertNoUpdate(stack);
  });

  it("[slow] follow a master that leaves with them in the title of the plan", async () => {
    const { plan } = await without(await adoptedWithNodes(), node3)
      .deleteLine(masterName(3))
      .mustUp();
    assert.match(
      oneLineOf(plan),
      /^Retire master-3\.example\.com \(192\.168\.55\.21\)\. Retire node node-3\.example\.com \([\d.]+\) /,
    );
  });

  it("[slow] are identified by their Node names, and reached with the SSH settings of their deleted lines", async () => {
    const stack = new Stack(installCluster({ nodes: 4 })).configure({ retireNodes: true }).deleteLine(node3);
    const machine = Object.assign(stack.cluster.machine(node3), { sshPort: 2222 });
    await quickUp(stack.putLine("mail.example.com", { address: machine.address, port: 2222 }, "nodes"));
    await quickUp(stack.deleteLine("mail.example.com"));
    assert.deepEqual([stack.cluster.findNode(node3), machine.services["origin-node"]?.enabled], [undefined, false]);
  });
});

describe("no node is retired by a line that", () => {
  const { address } = site.node(1);
  const cases: Record<string, (stack: Stack) => Stack> = {
    "is deleted without retireNodes": (stack) => without(stack, node1).configure({ retireNodes: false }),
    "is renamed": (stack) => without(stack, node1).putLine("node-1", { address }, "nodes"),
    "gets another address": (stack) => stack.putLine(node1, { address: "192.168.55.99" }),
  };
  for (const [what, edit] of Object.entries(cases))
    it(`[slow] ${what}, even in a later run`, async () => {
      const stack = edit(await adoptedWithNodes());
      assert.deepEqual((await quickUp(stack)).steps, []);
      assert.deepEqual((await quickUp(stack.configure({ retireNodes: true }))).steps, []);
    });

  for (const list of ["masters", "etcd", "loadBalancers"] as const)
    it(`moves to ${list}`, async () => {
      const stack = without(await adoptedWithNodes(), node1);
      const { notes, reasons } = await stack
        .putLine(list === "loadBalancers" ? "other" : node1, { address }, list)
        .preflight();
      assert.deepEqual(
        reasons.filter(({ code }) => code.startsWith("node-") && code !== "node-missing"),
        [],
      );
      assert.match(
        notes.join(),
        /node-1\S* was deleted from `openshift-masters:nodes`, but will not be retired, because .* listed in `openshift-masters:/,
      );
    });

  it("[slow] is added back during the retirement, and the plan lists what to undo", async () => {
    const stack = await adoptedWithNodes();
    await quickUp(without(stack, node1), killAt("stop-node-service"));
    const run = await quickUp(stack.putLine(node1));
    assert.deepEqual(run.steps, []);
    assert.match(
      run.notes.join("\n"),
      /retirement of node-1\S* is cancelled, but you must undo its completed steps manually\. Run `oc adm uncordon node-1\.example\.com`/,
    );
  });

  it("was last seen by an earlier release, which is refused", async () => {
    const stack = await adoptedWithNodes({ retireNodes: false });
    stack.state = withoutProperties(asFormat2(stack.state), ["knownNodes"]);
    const retire = (some: Stack): Stack => without(some, node1).configure({ retireNodes: true });
    assert.match(await refusalOfUp(retire(stack.copy())), /node-1\S* cannot be retired yet/);
    await assertNoUpdate(stack);
    assert.ok((await quickUp(retire(stack))).actions.includes("delete-node node-1"));
  });
});

describe("a node's retirement does not stay open forever", () => {
  it("[slow] does not touch a host that gets the same name and address a year later, with or without a Node", async () => {
    const stack = without(await adoptedWithNodes(), infra1);
    const { cluster } = stack;
    await quickUp(stack);
    const successor = stack.waitDays(365).cluster.addMachine(infra1, site.infra(1).address);
    editHaproxies(cluster, (text) => text + backendText("again", [successor], 80));
    addToInventory(cluster, "nodes", infra1);
    // Only the outputs are updated, because of the new backend and the new inventory line.
    const { steps, updated } = await quickUp(stack);
    const renewed = ["LoadBalancerPool lb-0.example.com", "LoadBalancerPool lb-1.example.com", "AnsibleInventory"];
    assert.deepEqual([steps, updated], [[], renewed]);
    installNode(cluster, successor);
    assert.deepEqual((await quickUp(stack)).steps, []);
  });

  it("[slow] does not apply to a load balancer that is declared later", async () => {
    const stack = await adoptedWithNodes({
      loadBalancers: { [site.balancer(0).name]: { address: site.balancer(0).address } },
    });
    await quickUp(without(stack, infra1));
    assert.deepEqual((await quickUp(stack.putLine(site.balancer(1).name))).steps, []);
  });

  it("[slow] is finished by the next run if a step fails after the Node was deleted", async () => {
    const stack = without(await adoptedWithNodes(), node1);
    await quickUp(stack, failAt("edit-inventory"));
    assert.deepEqual((await stack.mustUp()).actions, ["edit-inventory this machine"]);
    await assertNoUpdate(stack);
  });
});

describe("retiring a node is refused if it", () => {
  const cases: Record<string, readonly [change: (cluster: Cluster) => unknown, leaves: string[], says: RegExp]> = {
    "has another Node and machine": [
      (cluster) => Object.assign(cluster.node(node1), { created: 5, machine: "ab" }),
      [node1],
      /has changed since the last run\. .* its Node object was recreated/,
    ],
    "has the address of another Node": [
      (cluster) => (cluster.node(node2).address = site.node(1).address),
      [node1],
      /its address now belongs to the Node node-2/,
    ],
    "does not answer": [
      (cluster) => (cluster.machine(node1).ssh = false),
      [node1],
      /acknowledge `host-gone:node-1\.example\.com`/,
    ],
    "has another machine answering at its address": [
      (cluster) => (cluster.machine(node1).id = "abc"),
      [node1],
      /node-1\S+ no longer responds at \S+ A different machine now responds there: its machine id is abc/,
    ],
    "has a clone with another Node's name answering at its address": [
      (cluster) => (cluster.machine(node1).name = node2),
      [node1],
      /node-1\S+ no longer responds at \S+ A different machine now responds there: its host name is node-2/,
    ],
    "has the last routers": [
      () => undefined,
      [infra0, infra1],
      /the router default\/router\. After the retirement, default\/router would have no running pod.*no-host-left:router/,
    ],
  };
  for (const [what, [change, leaves, message]] of Object.entries(cases))
    it(what, async () => {
      const stack = without(await adoptedWithNodes(), ...leaves);
      change(stack.cluster);
      assert.match(await refusalOfUp(stack), message);
    });

  it("has a Node with neither the name nor the address of its line", async () => {
    const stack = new Stack(installCluster({ nodes: 4 })).configure({ retireNodes: true }).deleteLine(node3);
    stack.cluster.node(node3).address = "10.0.0.1";
    await quickUp(stack.putLine("mail", { address: site.node(3).address }, "nodes"));
    assert.match(await refusalOfUp(stack.deleteLine("mail")), /the host name of that machine matches the Node node-3/);
  });

  /** Returns the refusals that Preflight gives only after waiting for a minute. */
  async function awaited(change: (cluster: Cluster) => unknown, ...leaves: string[]): Promise<string> {
    const stack = without(await adoptedWithNodes(), ...leaves);
    change(stack.cluster);
    const started = stack.cluster.now;
    const { refusal } = await stack.preflight();
    assert.equal(stack.cluster.now - started >= 60, refusal !== "");
    return refusal;
  }

  it("[slow] is the only one that is UP in a pool", async () => {
    const stopRouter = (cluster: Cluster): unknown =>
      (cluster.pods = cluster.pods.map((pod) => (pod.node === infra0 ? { ...pod, hostPorts: [] } : pod)));
    assert.match(
      await awaited(stopRouter, infra1),
      /would leave backend router80 on lb-1.example.com without a server that is UP/,
    );
  });

  it("[slow] is not Ready and has pods", async () => {
    assert.match(await awaited((cluster) => (cluster.node(node1).ready = false), node1), /is NotReady/);
  });

  it("is blocked by a PDB, and no other node is left to drain", async () => {
    const block = (cluster: Cluster): unknown => (cluster.budgets = [appPdb("web", 0)]);
    assert.match(await awaited(block, node1), /\(PDB\) would block the drain of node-1/);
    assert.equal(await awaited(block, node1, node3), "");
  });
});

describe("a node that is gone", () => {
  for (const ready of [true, false])
    it(`[slow] is ${ready ? "drained while its Node is Ready" : "not drained"}, and nothing is done on it`, async () => {
      const stack = without(await adoptedWithNodes(), node1).acknowledge(`host-gone:${node1}`);
      setPower(stack.cluster, Object.assign(stack.cluster.machine(node1), { ssh: false }), ready);
      const { actions } = await quickUp(stack);
      assert.deepEqual(actions.slice(0, -1), [
        "cordon node-1",
        ...(ready ? ["drain-node node-1"] : []),
        "delete-node node-1",
      ]);
    });

  it("[slow] is only removed from pools and inventory if its Node was already deleted", async () => {
    const stack = without(await adoptedWithNodes(), infra1);
    stack.cluster.deleteNode(infra1);
    const { steps } = await quickUp(stack);
    assert.deepEqual(
      [...new Set(steps.map((step) => step.do))],
      ["balance", "edit-inventory", "prove-cluster", "report", "record-end"],
    );
  });
});

describe("a node with an etcd member", () => {
  const host = site.etcd(0).name;

  async function withMemberOnNode(): Promise<Stack> {
    const cluster = installCluster({ members: [0, 1, 2, 3].map(site.etcd) });
    installNode(cluster, cluster.machine(host));
    const stack = new Stack(cluster).configure({ retireNodes: true });
    await quickUp(stack);
    return stack;
  }

  it("[slow] is not to be powered off while it remains an etcd host", async () => {
    const stack = without(await withMemberOnNode(), host);
    makeSick(stack.cluster, stack.cluster.machine(host), "commands-fail");
    const refusal = await refusalOfUp(stack.acknowledge(`member-down:${host}`));
    assert.doesNotMatch(refusal, /Power etcd-0/);
    assert.match(refusal, /delete its entry from `openshift-masters:etcd\.hosts`/);
    stack.configure({ acknowledge: [] });
    for (const expected of ["delete-entry", "save"]) {
      const remedy = (await stack.preflight()).reasons.at(-1)?.remedies.at(-1);
      assert.equal(remedy?.do, expected);
      applyRemedy(stack, remedy, stack.config);
    }
    await quickUp(stack);
    await quickUp(without(stack, host));
    assert.deepEqual([stack.cluster.members.length, stack.cluster.findNode(host)], [3, undefined]);
  });

  it("[slow] keeps its member and docker, and a note says so", async () => {
    const stack = without(await withMemberOnNode(), host);
    const { actions, notes } = await quickUp(stack);
    assert.deepEqual(
      actions.filter((action) => action.startsWith("stop-")),
      ["stop-node-service etcd-0 origin-node"],
    );
    assert.ok(actions.includes("delete-node etcd-0"));
    assert.match(notes.join("\n"), /Keep etcd-0\S+ running, because it is still an etcd member/);
    assert.ok(stack.cluster.inventoryGroup("etcd").includes(host));
    await assertNoUpdate(stack);
  });

  it("[slow] can give up its two roles in two separate changes, in either order", async () => {
    const start = await withMemberOnNode();
    assert.match(
      await refusalOfUp(start.copy().deleteLine(host)),
      /cannot be retired as a node and as an etcd host in the same run/,
    );
    for (const lists of [
      ["nodes", "etcd"],
      ["etcd", "nodes"],
    ] as const) {
      const stack = start.copy();
      const actions: string[] = [];
      for (const list of lists) actions.push(...(await quickUp(stack.deleteLine(host, list))).actions);
      assert.equal(actions.filter((step) => /^(?:remove-member|delete-node)/.test(step)).length, 2);
    }
  });
});

describe("the drains of several nodes", () => {
  const wavesIn = (run: Run): string[][] =>
    [...groupBy(drainsOf(run), ({ wave }) => wave?.number).values()].map((steps) => steps.map(({ node }) => node));
  const withoutThree = (stack: Stack): Stack => without(stack, node1, node2, node3);

  it("[slow] run one after the other, and each waits for the pods that were evicted before", async () => {
    const run = await quickUp(withoutThree(await adoptedWithNodes()));
    assert.deepEqual(wavesIn(run), [[node1], [node2], [node3]]);
    const web = { namespace: "demo", owner: "ReplicationController", controller: "web", ready: 2 };
    assert.deepEqual(
      drainsOf(run).map(({ awaits }) => awaits),
      [[], [web], []],
    );
  });

  it("[slow] run in parallel up to drain.atOnce, unless they share a PDB or an application", async () => {
    const shared = { labels: new Map([["app", "web"]]) };
    const ways: [CapacityPod[], Pdb[]][] = [
      [[appPod("a", node1, shared), appPod("b", node2, shared)], [appPdb("web", 2)]],
      [[appPod("a", node1), appPod("a", node2)], []],
    ];
    for (const [pods, budgets] of ways) {
      const stack = withApplications(await adoptedWithNodes(), pods, budgets).configure({ drain: { atOnce: 3 } });
      const run = await quickUp(withoutThree(stack));
      assert.deepEqual(wavesIn(run), [[node1, node3], [node2]]);
      assert.deepEqual(
        scheduleOf(drainsOf(run), 1).map(({ atOnce }) => atOnce),
        [2, 1],
      );
    }
  });

  it("[slow] take one line of the plan, and the routers take another", async () => {
    const planOf = async (...names: string[]): Promise<string> =>
      oneLineOf(
        (
          await without(await adoptedWithNodes(), ...names)
            .acknowledge("no-host-left:web", "no-host-left:mail")
            .mustUp()
        ).plan,
      );
    assert.match(
      await planOf(infra1, node1),
      /^Retire 2 nodes: infra-1, node-1 nodes: 6 → 4 · .* 2 drain infra-1, then node-1: evict 2 pods .* 3 scale down default\/router 2 → 1/,
    );
    assert.match(await planOf(infra1, node0, node1, node2, node3), /5 hosts in 5 batches: evict 4 pods/);
  });

  it("[slow] leave the node that a PDB blocks until last, and the plan reports it", async () => {
    const stack = withApplications(await adoptedWithNodes(), [appPod("web", node1)], [appPdb("web", 0)]);
    const run = await withoutThree(stack).up();
    assert.deepEqual(wavesIn(run), [[node2], [node3], [node1]]);
    assert.match(run.notes.join("\n"), /would block the drain of node-1\S* The PDB demo\/web/);
    assert.match(oneLineOf(run.error), /Could not drain node-1\S* Drained 2 of 3 nodes: /);
  });
});
