/** A master comes back by its line, on an imaginary cluster: the resources' own checks, with kills at every step. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { World } from "../../providers/change/world.ts";
import { mapValues } from "../../providers/collections.ts";
import { ifReachable } from "../../providers/openshift/host/facts.ts";
import type { MasterFacts } from "../../providers/openshift/master/facts.ts";
import {
  authorityFactsAt,
  healthyWorld,
  master,
  mastersOf,
  probedAt,
  settingsWith,
  sha256OfText,
  swap,
  unreachable,
  withCluster,
  withEtcd,
  withFile,
  withMaster,
  withNode,
} from "../change/world.ts";
import { type ImaginaryRun, ImaginaryStack } from "./imaginary-stack.ts";

const [m0, m1, m3, m4] = [master(0), master(1), master(3), master(4)];
const marks = { labels: ["node-role.kubernetes.io/master=true", "rack=r7"], taints: ["own=yes:NoSchedule"] };

function declare(stack: ImaginaryStack, count: number, ...without: readonly string[]): ImaginaryStack {
  const masters = mapValues(mastersOf(count), (address, name) => (without.includes(name) ? undefined : address));
  stack.config = settingsWith(masters, ["even-members"]);
  return stack;
}

async function adopted(count = 4): Promise<ImaginaryStack> {
  const world = withCluster(healthyWorld(count, Object.keys(mastersOf(count))), ({ nodes }) => ({
    nodes: nodes.map((node) => ({ ...node, marks })),
  }));
  const stack = declare(new ImaginaryStack(world, {}), count);
  await done(stack);
  return stack;
}

async function done(stack: ImaginaryStack, most?: number): Promise<ImaginaryRun> {
  const run = await stack.up(most);
  assert.equal(run.refusal, "");
  return run;
}

/** Retired, and its line is back. */
async function declaredAgain(name = m3): Promise<ImaginaryStack> {
  const stack = await adopted();
  await done(declare(stack, 4, name));
  return declare(stack, 4);
}

function withoutMember(stack: ImaginaryStack): ImaginaryStack {
  const line = { address: mastersOf(4)[m3] ?? "", etcd: false };
  stack.config = { ...stack.config, masters: { ...stack.config.masters, [m3]: line } };
  return stack;
}

const refusalOf = async (stack: ImaginaryStack): Promise<string> => (await stack.up()).refusal.replace(/\s+/g, " ");
const nodeNamed = ({ cluster }: World, name: string) => ifReachable(cluster)?.nodes.find((node) => node.name === name);
const configOf = ({ hosts }: World, name: string): string => ifReachable(hosts[name])?.files.masterConfig?.text ?? "";

/** Every file, but for the etcd.conf of the one that joins. */
const filesIn = (
  { hosts, balancers, nodes, inventory }: World,
  back: string,
): Record<"hosts" | "balancers" | "nodes" | "inventory", unknown> => ({
  hosts: mapValues(hosts, (facts, name) => ({ ...ifReachable(facts)?.files, ...(name === back && { etcdConf: "" }) })),
  balancers: mapValues(balancers, (facts) => ifReachable(facts)?.config.files.map(({ text }) => text)),
  nodes: mapValues(nodes, (facts) => ifReachable(facts)?.flanneldFile),
  inventory: ifReachable(inventory)?.texts.files.map(({ text }) => text),
});

async function assertAsBefore(stack: ImaginaryStack, name: string): Promise<void> {
  const facts = ifReachable(stack.world.hosts[name]);
  assert.deepEqual(filesIn(stack.world, name), filesIn(healthyWorld(4), name));
  assert.deepEqual(facts?.pods.toSorted(), ["apiserver.yaml", "controller.yaml", "etcd.yaml"]);
  assert.equal(facts.etcd?.members.length, 4);
  assert.equal(nodeNamed(stack.world, name)?.unschedulable, false);
  assert.deepEqual(nodeNamed(stack.world, name)?.marks, marks);
  assert.deepEqual((await done(stack)).updated, []);
}

describe("a retired master's line is put back", () => {
  it("it works before anybody is sent to it, and no API is restarted", async () => {
    const stack = await declaredAgain();
    const { steps } = await done(stack);
    assert.deepEqual(
      steps.map((step) => step.do).filter((kind, at, all) => kind !== all[at - 1]),
      [
        ...["backup", "prune", "backup", "snapshot", "prune"],
        ...["edit", "set-aside-data", "start-node-service", "join-member", "enable-manifest"],
        ...["restore-node", ...Array.from({ length: 4 }, () => ["edit", "restart-flannel"]).flat()],
        ...["balance", "edit-inventory", "prove-cluster"],
      ],
    );
    await assertAsBefore(stack, m3);
  });

  for (const name of [m3, m0])
    it(`${name}: killed after any step, the next run ends it`, async () => {
      const start = await declaredAgain(name);
      const total = (await done(start.copy())).steps.length;
      for (let most = 0; most < total; most += 1) {
        const stack = start.copy();
        await done(stack, most);
        await done(stack);
        await assertAsBefore(stack, name);
      }
    });

  it("a retirement that was killed after any step turns round", async () => {
    const start = await adopted();
    const total = (await done(declare(start.copy(), 4, m3))).steps.length;
    for (let most = 0; most < total; most += 1) {
      const stack = start.copy();
      await done(declare(stack, 4, m3), most);
      await done(declare(stack, 4));
      await assertAsBefore(stack, m3);
    }
  });

  it("a return that is given up at any kind of step is a retirement again, and the labels are not lost", async () => {
    const start = await declaredAgain();
    const { steps } = await done(start.copy());
    const firsts = new Set(steps.map((step) => steps.findIndex((other) => other.do === step.do)));
    for (const most of firsts) {
      const stack = start.copy();
      await done(stack, most);
      await done(declare(stack, 4, m3));
      assert.deepEqual(
        [ifReachable(stack.world.hosts[m3])?.pods, nodeNamed(stack.world, m3)],
        [[], undefined],
        `${most}`,
      );
      await done(declare(stack, 4));
      await assertAsBefore(stack, m3);
    }
  });

  it("two whose retirement ended at the drain turn round together", async () => {
    const stack = await adopted(5);
    const { steps } = await done(declare(await adopted(5), 5, m3, m4));
    await done(
      declare(stack, 5, m3, m4),
      steps.findIndex((step) => step.do === "disable-manifest"),
    );
    await done(declare(stack, 5));
    assert.deepEqual(filesIn(stack.world, ""), filesIn(healthyWorld(5), ""));
    assert.deepEqual(
      [m3, m4].map((name) => nodeNamed(stack.world, name)?.unschedulable),
      [false, false],
    );
  });

  it("its own lists lose a master that left meanwhile, and no later run restarts an API", async () => {
    const stack = await adopted(5);
    await done(declare(stack, 5, m3));
    await done(declare(stack, 5, m3, m4));
    await done(declare(stack, 5, m4));
    for (const name of [m0, m3])
      assert.match(configOf(stack.world, name), /master-2\S+\n {2}- https:\/\/master-3\S+\nkind[^]*Count: 4/);
    assert.doesNotMatch(JSON.stringify(ifReachable(stack.world.hosts[m3])?.files), /master-4/);
    assert.deepEqual((await done(stack)).steps, []);
  });

  it("what was changed meanwhile stays, and is told where the returning master lacks it", async () => {
    const stack = await declaredAgain();
    stack.world = withFile(stack.world, m0, "masterConfig", (text) => `${text}auditConfig:\n  enabled: true\n`);
    const { notes } = await done(stack);
    assert.equal(configOf(stack.world, m0), `${configOf(healthyWorld(4), m0)}auditConfig:\n  enabled: true\n`);
    assert.match(
      notes.join("\n"),
      /master-config\.yaml of master-3\S+ differs from that of master-0\S+ in auditConfig:/,
    );
  });

  it("the first master is not first again once the authority has signed meanwhile", async () => {
    const stack = await declaredAgain(m0);
    stack.world = withMaster(stack.world, m1, {
      authority: [
        authorityFactsAt("/etc/origin/master/ca.serial.txt", "20"),
        authorityFactsAt("/etc/etcd/ca/serial", "0A"),
      ],
    });
    await done(stack);
    const text = ifReachable(stack.world.inventory)?.texts.files[0]?.text ?? "";
    assert.match(text, /\[masters\]\nmaster-1\S+\nmaster-0/);
    assert.match(text, /\[etcd\]\nmaster-\[0:3\]/);
  });

  it("destroyed credentials come first, and the plan edits the file that they bring", async () => {
    const stack = await declaredAgain();
    const { masterConfig, ...files } = ifReachable(stack.world.hosts[m3])?.files ?? {};
    const credentials = { [m3]: { archive: "/srv/a.tar.gz", paths: [masterConfig?.path ?? ""], masterConfig } };
    stack.world = {
      ...withMaster(stack.world, m3, { files }),
      forReturn: { kept: stack.world.forReturn?.kept ?? {}, credentials },
    };
    const { steps } = await done(stack);
    assert.equal(steps.find(({ host }) => host === m3)?.do, "restore-credentials");
    await assertAsBefore(stack, m3);
  });

  it("a node that could not be asked gets the endpoint later, and a cordon since then stays", async () => {
    const stack = await declaredAgain();
    const { nodes } = stack.world;
    stack.world = unreachable(stack.world, "node-0.example.com");
    await done(stack);
    assert.deepEqual((await done(stack)).steps, []);
    stack.world = withCluster(withNode({ ...stack.world, nodes }, "node-0.example.com", {}), (cluster) => ({
      nodes: cluster.nodes.map((node) => ({ ...node, unschedulable: node.name === m3 })),
    }));
    const { steps } = await done(stack);
    assert.deepEqual(
      steps.map((step) => `${step.host} ${step.do}`),
      ["node-0.example.com edit", "node-0.example.com restart-flannel"],
    );
  });

  it("the very next change may be about it, or about another master", async () => {
    const stack = await declaredAgain();
    await done(stack);
    const other = declare(stack.copy(), 4, m0);
    await done(other);
    assert.equal(nodeNamed(other.world, m0), undefined);
    await done(withoutMember(stack));
    assert.deepEqual(ifReachable(stack.world.hosts[m3])?.pods.toSorted(), ["apiserver.yaml", "controller.yaml"]);
  });

  it("then another is retired and comes back, with no run in between", async () => {
    const stack = await declaredAgain();
    await done(stack);
    await done(declare(stack, 4, m0));
    const { change } = await done(declare(stack, 4));
    assert.deepEqual(Object.keys(change?.returns ?? {}), [m0]);
    assert.deepEqual(filesIn(stack.world, m0).balancers, filesIn(healthyWorld(4), m0).balancers);
    assert.deepEqual((await done(stack)).steps, []);
  });

  it("with `etcd: false` it comes back without a member", async () => {
    const stack = await declaredAgain();
    await done(withoutMember(stack));
    assert.deepEqual(ifReachable(stack.world.hosts[m3])?.pods.toSorted(), ["apiserver.yaml", "controller.yaml"]);
    assert.doesNotMatch(configOf(stack.world, m3) + configOf(stack.world, m0), /master-3/);
  });
});

describe("a return is refused, and nothing is touched", () => {
  const on = (patch: (facts: MasterFacts) => Partial<MasterFacts>) => (world: World) => withMaster(world, m3, patch);
  const cases: [string, (world: World) => World, RegExp][] = [
    [
      "it is off",
      (world) => unreachable(world, m3),
      /retired on 2023-11-15 and is to come back, and cannot be reached/,
    ],
    [
      "another machine",
      on(({ identity }) => ({ identity: { ...identity, machineId: "ab" } })),
      /is another machine now/,
    ],
    ["a manifest is gone", on(() => ({ disabledPods: ["etcd.yaml", "controller.yaml"] })), /lacks \S+apiserver\.yaml/],
    [
      "a new authority",
      on(({ trust }) => ({ trust: { ...trust, openshift: [sha256OfText("old")] } })),
      /master\/ca\.crt lacks/,
    ],
    ["a new authority of etcd", on(({ trust }) => ({ trust: { ...trust, etcd: [] } })), /etcd\/ca\.crt lacks/],
    [
      "its API's certificate has expired",
      on(() => ({ certificates: [{ path: "/etc/origin/master/master.server.crt", ends: probedAt - 60 }] })),
      /master\.server\.crt expired on/,
    ],
    [
      "the others were upgraded",
      (world) =>
        withMaster(on(() => ({ manifests: ["  image: r:5000/cp:v3.11.1\n"] }))(world), m0, {
          manifests: ["  image: r:5000/cp:v3.11.2\n"],
        }),
      /image r:5000\/cp:v3\.11\.1, and master-0\S+ runs r:5000\/cp:v3\.11\.2/,
    ],
    [
      "it is a plain node by now",
      (world) =>
        withCluster(world, ({ nodes }) => ({
          nodes: [...nodes, { name: m3, ready: true, unschedulable: false, master: false }],
        })),
      /was retired on 2023-11-15, and is a Node that is no master now/,
    ],
    [
      "it serves something else by now",
      on(({ identity }) => ({
        listeners: [{ port: 8443, since: identity.time }],
        disabledPods: ["etcd.yaml", "apiserver.yaml"],
      })),
      /something else listens there on port 8443/,
    ],
    ["a member is ill", (world) => withEtcd(world, { healthy: false }, m1), /member on master-1\S+ is not healthy/],
    [
      "no archive has its credentials",
      (world) => ({
        ...world,
        forReturn: { kept: world.forReturn?.kept ?? {}, credentials: { [m3]: { unknown: "it lacks a key" } } },
      }),
      /cannot come back: it lacks a key/,
    ],
    [
      "the kept copies were deleted",
      (world) => ({ ...world, forReturn: { kept: {}, credentials: {} } }),
      /cannot be put back into the pools of lb-0\S+: where its lines stood is not remembered/,
    ],
    [
      "its etcd.conf is another host's",
      (world) =>
        withFile(world, m3, "etcdConf", (text) =>
          swap(text, "ADVERTISE_PEER_URLS=https://192.168.55.21", "ADVERTISE_PEER_URLS=https://10.0.0.1"),
        ),
      /which is not this host/,
    ],
  ];
  for (const [what, change, says] of cases)
    it(what, async () => {
      const stack = await declaredAgain();
      const world = (stack.world = change(stack.world));
      assert.match(await refusalOf(stack), says);
      assert.equal(stack.world, world);
    });

  it("two at once, or one while another leaves", async () => {
    const stack = await adopted(5);
    await done(declare(stack, 5, m3, m4));
    assert.match(await refusalOf(declare(stack, 5)), /masters come back one at a time/);
    assert.match(
      await refusalOf(declare(stack, 5, m1, m4)),
      /master-3\S+ comes back, and the same change is about master-1/,
    );
  });

  it("a state that knows of no retirement", async () => {
    const { world, config } = await declaredAgain();
    assert.match(await refusalOf(new ImaginaryStack(world, config)), /is declared and is not a member of etcd/);
  });
});
