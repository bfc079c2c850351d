/** A master is replaced, on an imaginary cluster: by an empty machine at its address, or by one that was scaled up. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isStillDue } from "../../providers/change/read-back.ts";
import type { Step } from "../../providers/change/step.ts";
import type { World } from "../../providers/change/world.ts";
import { filterKeys, mapValues } from "../../providers/collections.ts";
import { refusalOfUnshownEdit, shownFiles } from "../../providers/lifecycle/outcome.ts";
import type { MasterArchive } from "../../providers/master-return/facts.ts";
import { type Unknown, ifReachable } from "../../providers/openshift/host/facts.ts";
import {
  fileFactsOf,
  flanneldText,
  haproxyText,
  healthyWorld,
  inventoryOfFile,
  inventoryText,
  master,
  masterEnvText,
  mastersOf,
  memberIdOf,
  probedAt,
  settingsWith,
  sha256OfText,
  unreachable,
  withCluster,
  withEtcd,
  withFile,
  withMaster,
  withMasterConfig,
  withNode,
} from "../change/world.ts";
import { type ImaginaryRun, ImaginaryStack } from "./imaginary-stack.ts";

const [m0, m1, m2, m3] = [master(0), master(1), master(2), master(3)];
const [lb0, node0] = ["lb-0.example.com", "node-0.example.com"];

function declare(stack: ImaginaryStack, names: readonly string[], ...risks: readonly string[]): ImaginaryStack {
  stack.config = settingsWith(
    filterKeys(mastersOf(6), (name) => names.includes(name)),
    risks,
  );
  return stack;
}

async function done(stack: ImaginaryStack, most?: number): Promise<ImaginaryRun> {
  const run = await stack.up(most);
  assert.equal(run.refusal, "");
  return run;
}

const refusalOf = async (stack: ImaginaryStack): Promise<string> => (await stack.up()).refusal.replace(/\s+/g, " ");
const kindsOf = (steps: readonly Step[]): string[] =>
  steps
    .map((step) => step.do)
    .filter((kind) => kind !== "prune")
    .filter((kind, at, all) => kind !== all[at - 1]);

async function adopted(count = 3): Promise<ImaginaryStack> {
  const names = Object.keys(mastersOf(count));
  const healthy = healthyWorld(count, names);
  const world = withCluster(healthy, ({ nodes }) => ({
    nodes: nodes.map((node) => ({ ...node, machine: ifReachable(healthy.hosts[node.name])?.identity.machineId ?? "" })),
  }));
  const stack = declare(new ImaginaryStack(world, {}), names);
  await done(stack);
  return stack;
}

const withNodeDown = (world: World, name: string): World =>
  withCluster(world, ({ nodes }) => ({
    nodes: nodes.map((node) => (node.name === name ? { ...node, ready: false } : node)),
  }));

/** Every file of the other hosts; a master may stand before or behind the last entry of NO_PROXY. */
const textsIn = (
  { hosts, balancers, nodes, inventory }: World,
  without: string,
): Record<string, string | undefined> => ({
  ...Object.fromEntries(
    Object.entries(filterKeys(hosts, (name) => name !== without)).flatMap(([name, facts]) =>
      Object.values(ifReachable(facts)?.files ?? {}).map(({ path, text }) => [
        `${name}:${path}`,
        text.replace(",172.30.0.1", ""),
      ]),
    ),
  ),
  ...mapValues(balancers, (facts) => ifReachable(facts)?.config.files[0]?.text),
  ...mapValues(nodes, (facts) => ifReachable(facts)?.flanneldFile?.text),
  inventory: ifReachable(inventory)?.texts.files[0]?.text,
});

describe("a master's machine is lost, and an empty one has its name and address", () => {
  const newId = "0123456789abcdef0123456789abcdef";
  const confirmed = (name: string, id = newId): string => `machine-changed:${name}:${id.slice(0, 12)}`;
  const archive: MasterArchive = {
    archive: "/srv/backups/a.tar.gz",
    takenAt: "2026-11-20T10:00:00.000Z",
    paths: ["/etc/origin"],
    passedOver: [],
    lacks: { packages: undefined, images: [], otherPackages: [] },
  };

  /** As the look has it: with the facts that the machine has once the archive is put back. */
  function withNewMachine(
    world: World,
    name: string,
    found: MasterArchive | Unknown = archive,
    machineId = newId,
  ): World {
    const old = {
      ...world,
      hosts: { ...world.hosts, ...filterKeys(healthyWorld(4).hosts, (other) => other === name) },
    };
    const machine = withMaster(old, name, ({ identity, pods, nodeService, readiness }) => ({
      identity: { ...identity, machineId },
      pods: [],
      disabledPods: pods,
      listeners: [],
      etcd: undefined,
      etcdData: false,
      readiness: { ...readiness, ready: false },
      nodeService: nodeService && { ...nodeService, active: false, enabled: false },
    }));
    const forReturn = { kept: world.forReturn?.kept ?? {}, credentials: {}, archives: { [name]: found } };
    return { ...withNodeDown(machine, name), forReturn };
  }

  async function lost(name = m2, found?: MasterArchive | Unknown): Promise<ImaginaryStack> {
    const stack = await adopted();
    stack.world = withNewMachine(stack.world, name, found);
    return declare(stack, [m0, m1, m2], confirmed(name));
  }

  async function assertWhole(stack: ImaginaryStack, name: string): Promise<void> {
    const facts = ifReachable(stack.world.hosts[name]);
    assert.deepEqual(textsIn(stack.world, name), textsIn(healthyWorld(3), name));
    assert.deepEqual(facts?.pods.toSorted(), ["apiserver.yaml", "controller.yaml", "etcd.yaml"]);
    assert.equal(facts.etcd?.members.length, 3);
    const next = await done(stack);
    assert.deepEqual(next.steps, []);
    assert.doesNotMatch(next.notes.join("\n"), /is another/);
    assert.match(next.notes.join("\n"), /machine-changed\S+ is acknowledged and needed no more/);
  }

  it("one run: the snapshot, its files, the dead member out, a new one in, and only then clients", async () => {
    const stack = await lost();
    const { steps } = await done(stack);
    assert.deepEqual(kindsOf(steps), [
      ...["backup", "snapshot", "restore-master", "edit", "start-node-service", "take-out", "remove-lost-member"],
      ...["join-member", "enable-manifest", "restore-node", "put-back", "prove-cluster"],
    ]);
    assert.equal(steps.find((step) => step.do === "remove-lost-member")?.member, memberIdOf(2));
    await assertWhole(stack, m2);
  });

  for (const name of [m2, m0])
    it(`${name}: killed after any step, the next run ends it`, async () => {
      const start = await lost(name);
      const total = (await done(start.copy())).steps.length;
      for (let most = 0; most < total; most += 1) {
        const stack = start.copy();
        await done(stack, most);
        await done(stack);
        await assertWhole(stack, name);
      }
    });

  it("the very next change may retire it, or find its machine lost again", async () => {
    const stack = await lost();
    await done(stack);
    const retired = await done(declare(stack.copy(), [m0, m1], "below-three-masters", "even-members"));
    assert.ok(kindsOf(retired.steps).includes("remove-member"));
    const third = "fedcba9876543210fedcba9876543210";
    stack.world = withNewMachine(stack.world, m2, archive, third);
    const { steps } = await done(declare(stack, [m0, m1, m2], confirmed(m2, third)));
    assert.deepEqual(kindsOf(steps).slice(0, 3), ["backup", "snapshot", "restore-master"]);
    assert.ok(kindsOf(steps).includes("remove-lost-member"));
  });

  it("given up after any step, with the machine switched off, it is retired as a dead master", async () => {
    const start = await lost();
    const total = (await done(start.copy())).steps.length;
    for (let most = 0; most < total; most += 1) {
      const stack = start.copy();
      await done(stack, most);
      stack.world = withNodeDown(unreachable(stack.world, m2), m2);
      await done(declare(stack, [m0, m1], "below-three-masters", "even-members", `host-gone:${m2}`));
      assert.equal(ifReachable(stack.world.hosts[m0])?.etcd?.members.length, 2, `${most}`);
      assert.doesNotMatch(JSON.stringify(textsIn(stack.world, m2)), /master-2|55\.13/);
    }
  });

  it("one that was retired while it was dead comes back once the machine is acknowledged", async () => {
    const stack = await adopted(4);
    stack.world = withNodeDown(unreachable(stack.world, m3), m3);
    await done(declare(stack, [m0, m1, m2], `host-gone:${m3}`));
    stack.world = withNewMachine(stack.world, m3);
    assert.match(
      await refusalOf(declare(stack, [m0, m1, m2, m3])),
      /is an empty machine.* acknowledge `machine-changed:master-3\S+:0123456789ab`/,
    );
    const { steps } = await done(declare(stack, [m0, m1, m2, m3], confirmed(m3)));
    assert.deepEqual(kindsOf(steps).slice(2, 6), ["restore-master", "edit", "start-node-service", "join-member"]);
    assert.deepEqual(textsIn(stack.world, m3), textsIn(healthyWorld(4), m3));
  });

  it("without its very id acknowledged it gets nothing", async () => {
    const stack = await lost();
    stack.world = withMaster(stack.world, m2, { files: {}, disabledPods: [] });
    for (const risks of [[], [`machine-changed:${m2}`], [confirmed(m2, "f".repeat(32))]])
      assert.match(
        await refusalOf(declare(stack, [m0, m1, m2], ...risks)),
        /master-2\S+ \(192\.168\.55\.13\) is an empty machine.*console says 0123456789abcdef/,
      );
  });

  it("an id that is left acknowledged does nothing to a master that works", async () => {
    const stack = await adopted();
    const id = ifReachable(stack.world.hosts[m2])?.identity.machineId;
    assert.deepEqual((await done(declare(stack, [m0, m1, m2], confirmed(m2, id)))).steps, []);
  });

  const lacks = {
    packages: "yum install origin-node-3.11.0-1.x86_64",
    images: ["docker pull r/cp:v3.11"],
    otherPackages: [],
  };
  const cases: [string, (world: World) => World, RegExp][] = [
    [
      "no archive will do",
      (world) => withNewMachine(world, m2, { unknown: "it lacks the unit" }),
      /it lacks the unit; mend that, or take its line out, let openshift-ansible/,
    ],
    [
      "packages and images are missing",
      (world) => withNewMachine(world, m2, { ...archive, lacks }),
      /`yum install origin-node-3\.11\.0-1\.x86_64`.*`docker pull r\/cp:v3\.11`/,
    ],
    [
      "a kubelet runs there",
      (world) =>
        withMaster(world, m2, ({ nodeService }) => ({ nodeService: nodeService && { ...nodeService, active: true } })),
      /origin-node runs there/,
    ],
    [
      "another member is ill",
      (world) => withEtcd(world, { healthy: false }, m1),
      /member on master-1\S+ is not healthy/,
    ],
    [
      "the archive is older than the cluster's authority",
      (world) => withMaster(world, m2, ({ trust }) => ({ trust: { ...trust, etcd: [] } })),
      /etcd\/ca\.crt lacks/,
    ],
  ];
  for (const [what, change, says] of cases)
    it(`refused: ${what}`, async () => {
      const stack = await lost();
      const world = (stack.world = change(stack.world));
      assert.match(await refusalOf(stack), says);
      assert.equal(stack.world, world);
    });

  it("while its Node is Ready the old machine may be running: that is waited for, then refused", async (t) => {
    const stack = await lost();
    stack.world = withCluster(stack.world, ({ nodes }) => ({ nodes: nodes.map((node) => ({ ...node, ready: true })) }));
    let now = 0;
    t.mock.method(Date, "now", () => (now += 61_000));
    assert.match(await refusalOf(stack), /the Node master-2\S+ is still Ready/);
  });
});

describe("a master was scaled up, without the load balancers", () => {
  /** Its member, its API and its Node work; pools, flannel, NO_PROXY and etcd.conf of the others know nothing of it. */
  async function scaledUp(count = 3): Promise<ImaginaryStack> {
    const stack = await adopted(count);
    const grown = healthyWorld(count + 1, Object.keys(mastersOf(count)));
    const pools = Object.keys(grown.balancers).reduce(
      (now, name) => withMasterConfig(now, name, () => haproxyText(count, name !== lb0)),
      grown,
    );
    const hosts = Object.keys(mastersOf(count)).reduce((now, name) => {
      const conf = ifReachable(stack.world.hosts[name])?.files.etcdConf?.text ?? "";
      const env = withFile(
        withFile(now, name, "etcdConf", () => conf),
        name,
        "masterEnv",
        () => masterEnvText(count),
      );
      return withFile(env, name, "flanneld", () => flanneldText(count));
    }, pools);
    const balancers = mapValues(hosts.balancers, (facts) =>
      "stats" in facts ? { ...facts, stats: facts.stats?.filter(({ server }) => server !== `master${count}`) } : facts,
    );
    stack.world = withNode({ ...hosts, balancers }, node0, {
      flanneldFile: fileFactsOf("/etc/sysconfig/flanneld", flanneldText(count)),
    });
    return stack;
  }

  /** As if the four had always been there, and this one had been retired. */
  async function textsWithout(name: string): Promise<object> {
    const stack = await adopted(4);
    await done(
      declare(
        stack,
        [m0, m1, m2, m3].filter((other) => other !== name),
      ),
    );
    return textsIn(stack.world, name);
  }

  const poolEdits = (steps: readonly Step[]): string[] =>
    steps.flatMap((step) => (step.do === "balance" && step.host === lb0 ? [step.title.replace(/, reload.*/, "")] : []));

  it("declared, it is completed; declared where nothing lacks, it is only backed up", async () => {
    const stack = declare(await scaledUp(), [m0, m1, m2, m3]);
    await done(stack);
    assert.deepEqual(textsIn(stack.world, ""), textsIn(healthyWorld(4), ""));
    assert.deepEqual((await done(stack)).updated, []);
    const whole = declare(await adopted(), [m0, m1, m2, m3]);
    whole.world = withMaster(healthyWorld(4), m0, { configChanged: probedAt });
    assert.deepEqual(kindsOf((await done(whole)).steps), ["backup", "snapshot"]);
  });

  it("in place of a living one: it is in the pools first, and every API and flanneld restarts once", async () => {
    const stack = declare(await scaledUp(), [m1, m2, m3]);
    const { steps } = await done(stack);
    assert.deepEqual(poolEdits(steps), [`put ${m3} into the pools`, `take ${m0} out of the pools`]);
    const hostsOf = (kind: Step["do"]) =>
      steps
        .filter((step) => step.do === kind)
        .map(({ host }) => host)
        .toSorted();
    assert.deepEqual(hostsOf("restart-master"), [m1, m2, m3]);
    assert.deepEqual(hostsOf("restart-flannel"), [m1, m2, m3, node0]);
    assert.deepEqual(textsIn(stack.world, m0), await textsWithout(m0));
  });

  it("both edits of haproxy's file are among those that were shown, the second on what the first writes", async () => {
    const stack = declare(await scaledUp(), [m0, m1, m3]);
    const edits = (await done(stack)).steps.filter((step) => step.do === "balance").filter(({ host }) => host === lb0);
    const [first, second] = edits.flatMap((step) => step.edits);
    assert.equal(second?.before.sha256, sha256OfText(first?.after ?? ""));
    for (const step of edits) assert.equal(refusalOfUnshownEdit(step, { files: shownFiles(edits) }), undefined);
    assert.deepEqual(
      edits.map((step) => isStillDue(step, edits.slice(1))),
      [false, true],
    );
  });

  it("in place of a dead one: that leaves the pools with the first reload", async () => {
    const stack = declare(await scaledUp(), [m0, m1, m3], `host-gone:${m2}`);
    stack.world = withNodeDown(unreachable(stack.world, m2), m2);
    assert.deepEqual(poolEdits((await done(stack)).steps), [`put ${m3} into the pools, take ${m2} out`]);
    assert.deepEqual(textsIn(stack.world, m2), await textsWithout(m2));
  });

  it("in place of the only master, no pool or list is ever empty", async () => {
    const stack = declare(await scaledUp(1), [m1], "below-three-masters");
    await done(stack);
    const texts = textsIn(stack.world, m0);
    assert.match(texts[lb0] ?? "", /mode tcp\n +server +master1 192\.168\.55\.12:8443 check\n$/);
    assert.match(texts[node0] ?? "", /ENDPOINTS=https:\/\/master-1\.example\.com:2379\n/);
  });

  it("killed after any step, the next run ends it", async () => {
    const start = declare(await scaledUp(), [m0, m1, m3]);
    const [total, wanted] = [(await done(start.copy())).steps.length, await textsWithout(m2)];
    for (let most = 0; most < total; most += 1) {
      const stack = start.copy();
      await done(stack, most);
      await done(stack);
      assert.deepEqual(textsIn(stack.world, m2), wanted, `${most}`);
      assert.deepEqual((await done(stack)).updated, []);
    }
  });

  it("a node that could not be asked gets the endpoint later", async () => {
    const stack = declare(await scaledUp(), [m0, m1, m2, m3]);
    const { nodes } = stack.world;
    stack.world = unreachable(stack.world, node0);
    await done(stack);
    assert.deepEqual((await done(stack)).steps, []);
    stack.world = { ...stack.world, nodes };
    await done(stack);
    assert.equal(textsIn(stack.world, "")[node0], flanneldText(4));
  });

  const cases: [string, (world: World) => World, RegExp][] = [
    [
      "it has no Node",
      (world) => withCluster(world, ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== m3) })),
      /master-3\S+ is declared and has no Node/,
    ],
    [
      "it has no member",
      (world) => withEtcd(world, ({ members }) => ({ members: members.slice(0, 3) })),
      /master-3\S+ is declared and is not a member/,
    ],
    [
      "the inventory lacks it",
      (world) => ({ ...world, inventory: inventoryOfFile("/srv/stack/hosts", inventoryText(3)) }),
      /master-3\S+ is declared and not in \[masters\]/,
    ],
    [
      "its server line would be a guess",
      (world) => withMasterConfig(world, lb0, (text) => text.replaceAll(" check", " check cookie a")),
      /lb-0\S+ .*is no model for master-3\S+ add its server line by hand/,
    ],
  ];
  for (const [what, change, says] of cases)
    it(`no master is retired for it if ${what}`, async () => {
      const stack = declare(await scaledUp(), [m0, m1, m3]);
      const world = (stack.world = change(stack.world));
      assert.match(await refusalOf(stack), says);
      assert.equal(stack.world, world);
    });
});
