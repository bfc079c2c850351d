/** Nodes that leave by their lines: whole runs of a stack on an imaginary cluster. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ansibleInventory } from "../../providers/ansible-inventory/resource.ts";
import { withNodes } from "../../providers/change/nodes.ts";
import { scheduleOf } from "../../providers/change/schedule.ts";
import type { Step } from "../../providers/change/step.ts";
import type { World } from "../../providers/change/world.ts";
import { filterKeys, groupBy } from "../../providers/collections.ts";
import { failureForEngine } from "../../providers/lifecycle/outcome.ts";
import type { Budget } from "../../providers/node-drain/disruption-budgets.ts";
import { nodeDrain } from "../../providers/node-drain/resource.ts";
import type { RoomPod } from "../../providers/node-drain/room/facts.ts";
import type { ClusterNode } from "../../providers/openshift/cluster/facts.ts";
import { ifReachable } from "../../providers/openshift/host/facts.ts";
import { nodeNameOf } from "../../providers/openshift/host/identity.ts";
import { planPage } from "../../providers/pages/plan-page.ts";
import { judgeChange } from "../../providers/preflight/judge.ts";
import { judgeNodeDepartures, refuseNodesInCompany } from "../../providers/preflight/nodes/departures.ts";
import { checkSettings, declaredHosts } from "../../providers/settings.ts";
import { refusalTexts } from "../../providers/text/refusal.ts";
import { etcdAddress, etcdHost, etcdHostLines, worldWithEtcdOn } from "../change/apart-world.ts";
import {
  budgetOf,
  roomPod,
  withWorkloads,
  workerAddresses,
  workerCreated,
  workerLines,
  worldWithWorkers,
} from "../change/nodes-world.ts";
import {
  changeWithout,
  master,
  mastersOf,
  settingsWith,
  unreachable,
  withBalancer,
  withCluster,
  withMaster,
} from "../change/world.ts";
import { type ImaginaryRun, ImaginaryStack } from "./imaginary-stack.ts";

type Config = ImaginaryStack["config"];

async function adoptedWithWorkers(more: Config = {}, world = worldWithWorkers()): Promise<ImaginaryStack> {
  const config = { ...settingsWith(mastersOf(4)), nodes: workerLines(), retireNodes: true, ...more };
  const stack = new ImaginaryStack(world, config);
  assert.equal((await stack.up()).refusal, "");
  return stack;
}

async function upWith(stack: ImaginaryStack, more: Config = {}): Promise<ImaginaryRun> {
  stack.config = { ...stack.config, ...more };
  const run = await stack.up();
  assert.equal(run.refusal, "");
  return run;
}

async function refusedWith(stack: ImaginaryStack, more: Config): Promise<string> {
  stack.config = { ...stack.config, ...more };
  const { refusal, steps } = await stack.up();
  assert.deepEqual(steps, []);
  return refusal;
}

const without = (...names: string[]): Config => ({ nodes: workerLines(...names) });

const doings = ({ steps }: ImaginaryRun): string[] =>
  steps.map((step) => `${step.do} ${"node" in step && typeof step.node === "string" ? step.node : step.host}`);

const withNodeObject = (world: World, name: string, more: Partial<ClusterNode>): World =>
  withCluster(world, ({ nodes }) => ({
    nodes: nodes.map((node) => (node.name === name ? { ...node, ...more } : node)),
  }));

const nodesOfCluster = ({ world }: ImaginaryStack): string[] =>
  (ifReachable(world.cluster)?.nodes ?? []).flatMap((node) => (node.master ? [] : [node.name]));

const inventoryTextIn = ({ world }: ImaginaryStack): string => ifReachable(world.inventory)?.texts.files[0]?.text ?? "";

const poolsOf = ({ world }: ImaginaryStack): string =>
  Object.values(world.balancers)
    .map((facts) => ifReachable(facts)?.config.files[0]?.text)
    .join("");

const drainsOf = ({ steps }: ImaginaryRun): Step<"drain-node">[] => steps.filter((step) => step.do === "drain-node");

describe("nodes whose lines are deleted", () => {
  it("leave pools, cluster and inventory in that order, and nothing of the control plane is touched", async () => {
    const stack = await adoptedWithWorkers();
    const run = await upWith(stack, without("infra-1", "node-1"));
    assert.deepEqual(doings(run), [
      "balance lb-0.example.com",
      "balance lb-1.example.com",
      ...["cordon infra-1", "cordon node-1", "drain-node infra-1", "drain-node node-1", `scale ${master(0)}`],
      ...["infra-1", "node-1"].flatMap((name) => [
        `stop-node-service ${name}`,
        `stop-node-service ${name}`,
        `delete-node ${name}`,
      ]),
      "edit-inventory this machine",
      ...[`prove-cluster ${master(0)}`, "report infra-1", "report node-1"],
    ]);
    assert.deepEqual(run.steps.find((step) => step.do === "scale")?.commands, [
      "oc scale deploymentconfig/router -n default '--current-replicas=2' '--replicas=1'",
    ]);
    assert.deepEqual(nodesOfCluster(stack), ["infra-0", "node-2", "node-3", "node-4"]);
    assert.doesNotMatch(inventoryTextIn(stack) + poolsOf(stack), /infra-1|node-1\b/);
    assert.match(
      run.notes.join("\n"),
      /2 pods ask for 1 CPU, 2 GiB; 4 hosts have .* free; memory asked for: 10 % → 16 %; none stays/,
    );
    assert.deepEqual((await upWith(stack)).updated, []);
  });

  it("are finished by the next run, after whichever step the first was killed", async () => {
    const begun = await adoptedWithWorkers();
    begun.config = { ...begun.config, ...without("infra-1", "node-1") };
    const whole = begun.copy();
    const { steps } = await upWith(whole);
    for (const most of steps.keys()) {
      const stack = begun.copy();
      await stack.up(most);
      const second = doings(await upWith(stack));
      assert.ok(second.includes("report node-1"), `after ${most} steps`);
      assert.deepEqual(
        [nodesOfCluster(stack), inventoryTextIn(stack), poolsOf(stack)],
        [nodesOfCluster(whole), inventoryTextIn(whole), poolsOf(whole)],
      );
      assert.deepEqual((await upWith(stack)).updated, []);
    }
  });

  it("leave beside a master, whose pods cannot move to them", async () => {
    const stack = await adoptedWithWorkers();
    const done = doings(await upWith(stack, { ...without("node-3"), ...pickMasters(3) }));
    assert.deepEqual(
      done.filter((step) => /^(?:cordon|drain|delete-node)/.test(step)),
      [
        "cordon node-3",
        `cordon ${master(3)}`,
        `drain ${master(3)}`,
        "drain-node node-3",
        `delete-node ${master(3)}`,
        "delete-node node-3",
      ],
    );
    assert.deepEqual((await upWith(stack)).updated, []);
  });

  it("are known by the names that their Nodes have, and reached as their lines said", async () => {
    const nodes = { ...workerLines("node-3"), "mail.example.com": { address: "192.168.55.44", port: 2222 } };
    const seen = worldWithWorkers();
    const world = { ...seen, hosts: { ...seen.hosts, "mail.example.com": seen.hosts["node-3"] ?? assert.fail() } };
    const stack = await adoptedWithWorkers({ nodes }, world);
    const { change } = await upWith(stack, without("node-3"));
    assert.equal(change && nodeNameOf("mail.example.com", change), "node-3");
    assert.deepEqual(change?.logIns?.["mail.example.com"], { port: 2222 });
  });
});

const pickMasters = (count: number): Config => ({ masters: settingsWith(mastersOf(count)).masters });

describe("a line that retires nothing", () => {
  const address = workerAddresses["node-1"] ?? "";
  const cases: Record<string, Config> = {
    "is deleted without retireNodes": { ...without("node-1"), retireNodes: false },
    "is renamed": { nodes: { ...workerLines("node-1"), "node-1.example.com": { address } } },
    "gets another address": { nodes: { ...workerLines(), "node-1": { address: "192.168.55.99" } } },
  };
  for (const [what, config] of Object.entries(cases))
    it(`${what}, nor later`, async () => {
      const stack = await adoptedWithWorkers();
      assert.deepEqual(doings(await upWith(stack, config)), []);
      assert.deepEqual(doings(await upWith(stack, { retireNodes: true })), []);
    });

  it("moves to masters, etcd.hosts or loadBalancers", () => {
    const moved: Config[] = [
      { masters: { ...pickMasters(4).masters, "node-1": { address } } },
      { etcd: { hosts: { "node-1": { address } } } },
      { loadBalancers: { other: { address } } },
    ];
    for (const config of moved) {
      const settings = checkSettings({
        ...settingsWith(mastersOf(4)),
        retireNodes: true,
        ...without("node-1"),
        ...config,
      });
      const change = { ...changeWithout(4, []), stays: declaredHosts(settings), settings };
      const knownNodes = { "node-1": { address, node: "node-1", created: workerCreated } };
      const judged = judgeNodeDepartures(worldWithWorkers(), change, { knownNodes, nodesOut: {}, etcdHosts: {} });
      assert.deepEqual([judged.out, judged.refusals], [{}, []]);
      assert.match(judged.told.notes.join(), /only forgotten: node-1, since .* is declared below/);
    }
  });

  it("is put back in the middle: what is left to undo is told", async () => {
    const stack = await adoptedWithWorkers();
    stack.config = { ...stack.config, ...without("node-1") };
    await stack.up(2);
    const run = await upWith(stack, without());
    assert.deepEqual(doings(run), []);
    assert.match(run.notes.join("\n"), /node-1 stays, half retired: `oc adm uncordon node-1`/);
  });

  it("was last seen by an earlier release: that is refused", async () => {
    const stack = await adoptedWithWorkers({ retireNodes: false });
    stack.state.set("preflight", withNodes(stack.state.get("preflight") ?? {}, {}));
    const earlier = stack.copy();
    assert.match(await refusedWith(stack, { ...without("node-1"), retireNodes: true }), /node-1 cannot be retired yet/);
    assert.deepEqual((await upWith(earlier)).updated, []);
    assert.ok(
      doings(await upWith(earlier, { ...without("node-1"), retireNodes: true })).includes("delete-node node-1"),
    );
  });
});

describe("a retirement of a node has an end", () => {
  it("spares what has its name and address next year, with or without a Node", async () => {
    const stack = await adoptedWithWorkers();
    await upWith(stack, without("infra-1"));
    const again = worldWithWorkers();
    stack.world = withCluster(again, ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== "infra-1") }));
    assert.deepEqual((await upWith(stack)).updated, []);
    stack.world = withNodeObject(again, "infra-1", { created: workerCreated + 1 });
    assert.deepEqual(doings(await upWith(stack)), []);
  });

  it("is no order to a load balancer that is declared later", async () => {
    const stack = await adoptedWithWorkers({ loadBalancers: { "lb-0.example.com": { address: "192.168.55.5" } } });
    await upWith(stack, without("infra-1"));
    assert.deepEqual(doings(await upWith(stack, { loadBalancers: settingsWith({}).loadBalancers })), []);
  });

  it("leaves the state as it was where a part fails that outlives the Node", () => {
    const run = {
      news: { masters: {}, nodesOut: { a: { address: "b" } } },
      olds: { masters: {} },
      left: [],
      records: [],
      record: {},
    };
    assert.ok(!("properties" in failureForEngine(ansibleInventory, "no", run)));
    assert.ok("properties" in failureForEngine(nodeDrain, "no", run));
  });
});

describe("a node that may not leave", () => {
  const cases: Record<string, readonly [change: (world: World) => World, leaves: string[], says: RegExp]> = {
    "has another Node and machine": [
      (world) => withNodeObject(world, "node-1", { created: 5, machine: "ab" }),
      ["node-1"],
      /is not the node of the last `pulumi up`: its Node was registered anew/,
    ],
    "has the address of another Node": [
      (world) => withNodeObject(world, "node-2", { address: workerAddresses["node-1"] ?? "" }),
      ["node-1"],
      /its address is that of the Node node-2/,
    ],
    "does not answer": [(world) => unreachable(world, "node-1"), ["node-1"], /acknowledge `host-gone:node-1`/],
    "is answered for by another machine": [
      (world) => withMaster(world, "node-1", ({ identity }) => ({ identity: { ...identity, machineId: "abc" } })),
      ["node-1"],
      /answers another machine: its machine id is abc/,
    ],
    "is answered for by a clone with another Node's name": [
      (world) => withMaster(world, "node-1", ({ identity }) => ({ identity: { ...identity, hostname: "node-2" } })),
      ["node-1"],
      /answers another machine: it calls itself node-2/,
    ],
    "has the only copy of a volume": [
      (world) => ({ ...world, volumes: [{ name: "pv-1", claim: "demo/data", host: "node-1", only: true }] }),
      ["node-1"],
      /node-1 stores data of the cluster: it has the only copy of the volume pv-1 \(demo\/data\)/,
    ],
    "has the last routers": [
      (world) => world,
      ["infra-0", "infra-1"],
      /no pod of default\/router would run any more.*no-host-left:router/,
    ],
  };
  for (const [what, [changed, leaves, says]] of Object.entries(cases))
    it(what, async () => {
      const stack = await adoptedWithWorkers();
      stack.world = changed(stack.world);
      assert.match(await refusedWith(stack, without(...leaves)), says);
    });

  it("has a Node by neither the name nor the address of its line", async () => {
    const seen = worldWithWorkers();
    const world = { ...seen, hosts: { ...seen.hosts, mail: seen.hosts["node-3"] ?? assert.fail() } };
    const stack = await adoptedWithWorkers({ nodes: { mail: { address: "10.0.0.1" } } }, world);
    assert.match(await refusedWith(stack, { nodes: {} }), /the host there is the Node node-3, by what it calls itself/);
  });

  it("is one of more than a hundred", () => {
    const refused = (count: number): string[] => {
      const present = Array.from({ length: count }, (_, n) => `node-${n}`);
      return refuseNodesInCompany({ present }, { coming: [], members: [] }).map(({ code }) => code);
    };
    assert.deepEqual([refused(100), refused(101)], [[], ["nodes-too-many"]]);
  });

  /** What Preflight would wait for, before it refuses. */
  async function awaited(changed: (world: World) => World, ...leaves: string[]): Promise<string> {
    const stack = await adoptedWithWorkers();
    const { change = assert.fail() } = await upWith(stack.copy(), without(...leaves));
    const { refusals, passing } = judgeChange(changed(stack.world), change, mastersOf(4));
    assert.deepEqual(refusals, []);
    return refusalTexts(passing).join("\n");
  }

  it("is the only one that is UP in a pool", async () => {
    const down = (world: World): World =>
      withBalancer(world, "lb-1.example.com", ({ stats = [] }) => ({
        stats: stats.map((row) => (row.server === "infra-0" ? { ...row, status: "DOWN" } : row)),
      }));
    assert.match(await awaited(down, "infra-1"), /lb-1.example.com: only hosts that leave are UP in backend router80/);
  });

  it("is not Ready and has pods, or nobody knows what its pods want", async () => {
    assert.match(await awaited((world) => withNodeObject(world, "node-1", { ready: false }), "node-1"), /is not Ready/);
    assert.match(
      await awaited((world) => ({ ...world, room: { unknown: "no answer" } }), "node-1"),
      /could not be asked/,
    );
  });

  it("is blocked by a budget, and no other is left to drain", async () => {
    const blocked = (world: World): World => withWorkloads(world, [roomPod("web", "node-1")], [budgetOf("web", 0)]);
    assert.match(await awaited(blocked, "node-1"), /the drain of node-1 would be blocked/);
    assert.equal(await awaited(blocked, "node-1", "node-3"), "");
  });
});

describe("a node that is gone", () => {
  for (const ready of [true, false])
    it(`is ${ready ? "drained while its Node is Ready" : "not drained"}, and nothing is done on it`, async () => {
      const stack = await adoptedWithWorkers();
      stack.world = withNodeObject(unreachable(stack.world, "node-1"), "node-1", { ready });
      const done = doings(await upWith(stack, { ...without("node-1"), acknowledge: ["host-gone:node-1"] }));
      assert.deepEqual(done.slice(0, -3), [
        "cordon node-1",
        ...(ready ? ["drain-node node-1"] : []),
        "delete-node node-1",
      ]);
    });

  it("leaves pools and inventory alone, once somebody has deleted its Node", async () => {
    const stack = await adoptedWithWorkers();
    stack.world = withCluster(stack.world, ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== "infra-1") }));
    const { steps } = await upWith(stack, without("infra-1"));
    assert.deepEqual(
      [...new Set(steps.map((step) => step.do))],
      ["balance", "edit-inventory", "prove-cluster", "report"],
    );
  });
});

describe("a node with a member of etcd", () => {
  const [host, places] = [etcdHost(0), [0, 1, 2, 3].map(etcdHost)];
  const line = { [host]: { address: etcdAddress(0) } };

  function withMemberOnNode(): Promise<ImaginaryStack> {
    const node = { name: host, address: etcdAddress(0), ready: true, unschedulable: false, created: workerCreated };
    const service = { unit: "origin-node", active: true, enabled: true, stale: false };
    const apart = withMaster(worldWithEtcdOn(places), host, {
      nodeService: service,
      flanneld: { ...service, unit: "flanneld" },
    });
    const world = withCluster(apart, ({ nodes }) => ({ nodes: [...nodes, node] }));
    return adoptedWithWorkers({ nodes: line, etcd: { hosts: etcdHostLines(places) } }, world);
  }

  it("keeps it, and docker, and that is told", async () => {
    const stack = await withMemberOnNode();
    const run = await upWith(stack, { nodes: {} });
    const stopped = run.steps.flatMap((step) => (step.do === "stop-node-service" ? [step.unit] : []));
    assert.deepEqual(stopped, ["origin-node"]);
    assert.ok(doings(run).includes(`delete-node ${host}`));
    assert.match(run.notes.join("\n"), /keeps its member of etcd/);
    assert.ok(inventoryTextIn(stack).includes(host));
    assert.deepEqual((await upWith(stack)).updated, []);
  });

  it("gives up its two roles in two changes, in either order", async () => {
    const stack = await withMemberOnNode();
    const others = { etcd: { hosts: filterKeys(etcdHostLines(places), (name) => name !== host) } };
    assert.match(await refusedWith(stack.copy(), { nodes: {}, ...others }), /leaves as a node and as a host of etcd/);
    for (const [first, second] of [
      [{ nodes: {} }, others],
      [others, { nodes: {} }],
    ] as const) {
      const copy = stack.copy();
      const done = [...doings(await upWith(copy, first)), ...doings(await upWith(copy, second))];
      assert.equal(done.filter((step) => /^(?:remove-member|delete-node)/.test(step)).length, 2);
    }
  });
});

describe("the drains of several nodes", () => {
  const wavesIn = (run: ImaginaryRun): string[][] =>
    [...groupBy(drainsOf(run), ({ wave }) => wave?.number).values()].map((steps) => steps.map(({ node }) => node));
  const all = without("node-1", "node-2", "node-3");

  it("go one after the other, and each waits for the pods that moved before", async () => {
    const run = await upWith(await adoptedWithWorkers(), all);
    assert.deepEqual(wavesIn(run), [["node-1"], ["node-2"], ["node-3"]]);
    const web = { namespace: "demo", owner: "ReplicationController", controller: "web", ready: 2 };
    assert.deepEqual(
      drainsOf(run).map(({ awaits }) => awaits),
      [[], [web], []],
    );
  });

  it("go together up to drain.atOnce, never with a budget or an application in common", async () => {
    const shared = { labels: new Map([["app", "web"]]) };
    const ways: [RoomPod[], Budget[]][] = [
      [[roomPod("a", "node-1", shared), roomPod("b", "node-2", shared)], [budgetOf("web", 2)]],
      [[roomPod("a", "node-1"), roomPod("a", "node-2")], []],
    ];
    for (const [pods, budgets] of ways) {
      const stack = await adoptedWithWorkers(
        { drain: { atOnce: 3 } },
        withWorkloads(worldWithWorkers(), pods, budgets),
      );
      const run = await upWith(stack, all);
      assert.deepEqual(wavesIn(run), [["node-1", "node-3"], ["node-2"]]);
      assert.deepEqual(
        scheduleOf(drainsOf(run), 1).map(({ atOnce }) => atOnce),
        [2, 1],
      );
    }
  });

  it("are one line of the plan's page, and the routers another", async () => {
    const pageOf = async (...names: string[]): Promise<string> => {
      const stack = await adoptedWithWorkers();
      const { world } = stack;
      const { steps, change = assert.fail() } = await upWith(stack, without(...names));
      const drains = steps.filter((step) => ["cordon", "drain-node", "scale"].includes(step.do));
      const parts = [{ ...nodeDrain, steps: drains }];
      return planPage({ world, change, before: mastersOf(4), parts, notes: [], left: [], secondsOf: () => 1 });
    };
    assert.match(
      await pageOf("infra-1", "node-1"),
      /^Retire 2 nodes: infra-1, node-1\s+nodes 6 → 4 · [^]*1 drain +2 pods move: infra-1, then node-1 .*\s+2 scale +default\/router 2 → 1/,
    );
    assert.match(await pageOf("infra-1", "node-1", "node-2", "node-3", "node-4"), /4 pods move: 5 hosts in 5 turns/);
  });

  it("end with the one that a budget blocks now, which is told", async () => {
    const world = withWorkloads(worldWithWorkers(), [roomPod("web", "node-1")], [budgetOf("web", 0)]);
    const run = await upWith(await adoptedWithWorkers({}, world), all);
    assert.deepEqual(wavesIn(run), [["node-2"], ["node-3"], ["node-1"]]);
    assert.match(run.notes.join("\n"), /the drain of node-1 would be blocked: the budget demo\/web/);
  });
});
