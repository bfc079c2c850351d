/** Tests the session's cache of facts and its lock, on fake hosts. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, beforeEach, describe, it, mock } from "node:test";
import { planFlannel } from "../../../providers/actions/plan-flannel.ts";
import { sshDriver } from "../../../providers/actions/apply-over-ssh.ts";
import type { ChangedFacts } from "../../../providers/engine/lifecycle/fact-cache.ts";
import { Session } from "../../../providers/engine/lifecycle/session.ts";
import {
  withLeaving,
  withNodesLeaving,
  withRetired,
  withStaying,
} from "../../../providers/engine/model/change-edits.ts";
import { leavingHostNames, stayingAs } from "../../../providers/engine/model/change-hosts.ts";
import type { Change, ExtraFacts } from "../../../providers/engine/model/world.ts";
import { checkSettings } from "../../../providers/formats/check-settings.ts";
import { asMasters, asNodes } from "../../../providers/formats/roles.ts";
import { declaredHosts } from "../../../providers/formats/settings.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import type { RecordEntry } from "../../../providers/remote/record/entries.ts";
import { retirementChain } from "../../../providers/resources/chain.ts";
import { rowsPart } from "../../support/oc-output.ts";
import { preflightTexts as judge } from "../../support/preflight.ts";
import {
  balancerParts,
  clusterParts,
  inventoryText,
  master,
  masterParts,
  mastersOf,
  nodeParts,
  probeOutput,
  probedAt,
  settingsWith,
} from "../../support/world.ts";

const [m0, m3] = [master(0), master(3)];
const node = (n: number): string => `node-${n}.example.com`;
const four = mastersOf(4);

const sessionFolder = mkdtempSync(join(tmpdir(), "session-"));
const inventoryFile = join(sessionFolder, "hosts");
writeFileSync(inventoryFile, inventoryText(3));
after(() => rmSync(sessionFolder, { recursive: true }));

/** A session whose fake hosts form a cluster from which master-3 was retired. */
class FakeHostSession {
  readonly session: Session;
  readonly change: Change;
  asked: string[] = [];
  running = 0;
  most = 0;
  /** The node whose flannel configuration still lists the retired master. */
  naming = "";
  /** Hosts that have pods. */
  withPods: readonly string[] = [];
  readonly silent = new Set<string>();

  /** Returns a host's response to the request for the lock. */
  lockLine: (name: string) => string = () => "locked";

  constructor(count: number, acknowledge: readonly string[] = []) {
    const nodes = Object.fromEntries(Array.from({ length: count }, (_, n) => [node(n), { address: `10.1.1.${n}` }]));
    const settings = checkSettings({
      ...settingsWith(four),
      nodes,
      inventory: { path: inventoryFile },
      backup: { archive: join(sessionFolder, "played") },
      acknowledge,
    });
    const { [m3]: address = "", ...survivors } = four;
    this.change = withLeaving(
      withStaying({ hosts: {}, settings }, declaredHosts(settings, survivors)),
      asMasters({ [m3]: address }),
    );
    this.session = new Session(retirementChain, settings, sshDriver);
    this.session.host = (name, address) =>
      ({ name, address, ask: () => this.#answer(name), hold: () => this.#hold(name) }) as unknown as RemoteHost;
  }
  #hold(name: string): Promise<object> {
    return Promise.resolve({ line: this.lockLine(name), lost: new Promise(() => undefined), release: () => undefined });
  }
  async #answer(name: string) {
    this.asked.push(name);
    const isNode = name.startsWith("node");
    if (isNode) this.most = Math.max(this.most, (this.running += 1));
    await new Promise((resolve) => setImmediate(resolve));
    if (isNode) this.running -= 1;
    if (this.silent.has(name)) throw new Error(`${name} is silent`);
    return { code: 0, stdout: probeOutput(this.#partsOf(name)), stderr: "", took: 1 };
  }
  #partsOf(name: string) {
    if (name.startsWith("node")) return nodeParts(name, name === this.naming ? 4 : 3);
    if (name.startsWith("lb")) return balancerParts(name, 3);
    return {
      ...masterParts(Object.keys(four).indexOf(name), 3),
      [`pods:${m3}`]: rowsPart(),
      ...clusterParts(3, this.withPods),
    };
  }
  /** Collects facts, and also returns the nodes that were queried. */
  async collectFacts(asks: readonly ExtraFacts[] = [], retired: readonly string[] = []) {
    this.asked = [];
    const { world, change } = await this.session.collectFacts(this.change, new Set(retired), asks);
    return {
      world,
      leaving: leavingHostNames(change),
      nodes: this.asked.filter((name) => name.startsWith("node")),
    };
  }
}

// Set the clock to the time that the fake hosts report.
beforeEach(() => mock.timers.enable({ apis: ["Date"], now: probedAt * 1000 }));
afterEach(() => mock.timers.reset());

describe("an unreachable master", () => {
  const asks = async (acknowledge: readonly string[], seconds: number) => {
    const fake = new FakeHostSession(0, acknowledge);
    fake.silent.add(m3);
    await fake.collectFacts();
    mock.timers.tick(seconds * 1000);
    fake.session.forget();
    const { world } = await fake.collectFacts();
    assert.deepEqual(world.hosts[m3], { unreachable: `${m3} is silent` });
    return fake.asked.filter((name) => name === m3).length;
  };
  it("is queried every time", async () => assert.equal(await asks([], 1), 1));
  it("is not queried again for five minutes if it is acknowledged as gone", async () => {
    assert.equal(await asks([`host-gone:${m3}`], 299), 0);
    assert.equal(await asks([`host-gone:${m3}`], 300), 1);
  });
});

describe("nodes", () => {
  it("are all in the World, and are queried 20 at a time", async () => {
    const fake = new FakeHostSession(45);
    const { world, nodes } = await fake.collectFacts();
    assert.deepEqual([Object.keys(world.nodes).length, nodes.length, fake.most], [45, 45, 20]);
  });
  it("are not queried if the control plane has never changed, except for a leaving node", async () => {
    const fake = new FakeHostSession(3);
    const change = withNodesLeaving(withLeaving(fake.change, {}), asNodes({ [node(7)]: "10.1.1.7" }));
    await fake.session.collectFacts(change, new Set(), ["nodes", "leftovers"]);
    assert.deepEqual(
      fake.asked.filter((name) => name.startsWith("node")),
      [node(7)],
    );
    const { world } = await fake.session.collectFacts(withRetired(change, { [m3]: "192.168.55.21" }));
    assert.equal(Object.keys(world.nodes).length, 3);
  });
  it("are queried only once by two concurrent requests", async () => {
    const fake = new FakeHostSession(30);
    await Promise.all([
      fake.session.collectFacts(fake.change),
      fake.session.collectFacts(withLeaving(fake.change, {}), new Set(), ["nodes", "undeclared"]),
    ]);
    assert.deepEqual([fake.asked.filter((name) => name.startsWith("node")).length, fake.most], [30, 20]);
  });

  const cases: [what: string, seconds: number, asks: readonly ExtraFacts[], asked: boolean][] = [
    ["a moment later", 0, [], false],
    ["a moment later, if `nodes` is requested", 0, ["nodes"], false],
    ["minutes later", 599, [], false],
    ["minutes later, if `nodes` is requested", 60, ["nodes"], true],
    ["ten minutes later", 600, [], true],
  ];
  for (const [what, seconds, asks, asked] of cases)
    it(`${what}: ${asked ? "queried again" : "not queried again"}, while masters are always queried`, async () => {
      const fake = new FakeHostSession(2);
      await fake.collectFacts();
      mock.timers.tick(seconds * 1000);
      fake.session.forget();
      const { nodes, world } = await fake.collectFacts(asks);
      assert.deepEqual([nodes.length, Object.keys(world.nodes).length], [asked ? 2 : 0, 2]);
      assert.ok(fake.asked.includes(m0));
    });
  it("are queried again after a step on that node, even if the step failed", async () => {
    const fake = new FakeHostSession(3);
    await fake.collectFacts();
    await fake.session.step(() => Promise.resolve(), node(1));
    assert.deepEqual((await fake.collectFacts()).nodes, [node(1)]);
    await assert.rejects(fake.session.step(() => Promise.reject(new Error("no")), node(2)));
    assert.deepEqual((await fake.collectFacts()).nodes, [node(2)]);
    await fake.session.step(() => Promise.resolve(), m0);
    assert.deepEqual((await fake.collectFacts()).nodes, []);
  });
  it("are not retried on every request if they are unreachable", async () => {
    const fake = new FakeHostSession(2);
    fake.silent.add(node(1));
    const { world } = await fake.collectFacts();
    assert.deepEqual(world.nodes[node(1)], { unreachable: `${node(1)} is silent` });
    fake.session.forget();
    assert.deepEqual((await fake.collectFacts()).nodes, []);
    mock.timers.tick(60_000);
    assert.deepEqual((await fake.collectFacts(["nodes"])).nodes, [node(0), node(1)]);
  });
});

describe("after a step", () => {
  const balancers = Object.keys(settingsWith(four).loadBalancers);
  const [lb0 = ""] = balancers;
  // The cluster is queried through the first remaining master.
  const cluster = m0;
  const everything = [...Object.keys(four), ...balancers, cluster];
  const cases: [changes: ChangedFacts, host: string, asked: readonly string[]][] = [
    ["nothing", lb0, []],
    ["host", lb0, [lb0]],
    ["host", m3, [m3]],
    ["cluster", m3, [cluster]],
    ["host and cluster", m3, [m3, cluster]],
    ["members", m3, Object.keys(four)],
    ["everything", lb0, everything],
  ];
  for (const [changes, host, asked] of cases)
    it(`on ${host} that changes ${changes}, only the invalidated facts are collected again`, async () => {
      const fake = new FakeHostSession(1);
      await fake.collectFacts();
      await fake.session.step(() => Promise.resolve(), host, changes);
      await fake.collectFacts();
      assert.deepEqual(fake.asked.toSorted(), asked.toSorted());
    });
  it("a step that does not declare its changes sees only fresh facts", async () => {
    const fake = new FakeHostSession(1);
    await fake.collectFacts();
    await fake.session.step(() => fake.collectFacts(), m0);
    assert.deepEqual(fake.asked.toSorted(), everything.toSorted());
  });
  it("a step that declares its changes starts with cached facts, and invalidates them when it finishes", async () => {
    const fake = new FakeHostSession(1);
    await fake.collectFacts();
    await fake.session.step(() => fake.collectFacts(), m3, "host");
    assert.deepEqual(fake.asked, []);
    await fake.collectFacts();
    assert.deepEqual(fake.asked, [m3]);
  });
  it("the PDBs are invalidated by a step on the cluster, but not by a step on a host", async () => {
    const fake = new FakeHostSession(1);
    fake.withPods = [m3];
    const { budgets } = (await fake.collectFacts(["budgets"])).world;
    assert.ok(budgets);
    await fake.session.step(() => Promise.resolve(), m3, "host");
    assert.equal((await fake.collectFacts(["budgets"])).world.budgets, budgets);
    await fake.session.step(() => Promise.resolve(), m3, "cluster");
    assert.notEqual((await fake.collectFacts(["budgets"])).world.budgets, budgets);
  });
  it("facts that no step has invalidated are cached for a minute", async () => {
    const fake = new FakeHostSession(1);
    await fake.collectFacts();
    mock.timers.tick(59_000);
    await fake.collectFacts();
    assert.deepEqual(fake.asked, []);
    mock.timers.tick(1000);
    await fake.collectFacts();
    assert.deepEqual(fake.asked.toSorted(), everything.toSorted());
  });
});

describe("a host that was retired earlier", () => {
  it("is not queried, and is dropped from the change, if nothing refers to it", async () => {
    const fake = new FakeHostSession(2);
    const { leaving } = await fake.collectFacts([], [m3]);
    assert.deepEqual([leaving, fake.asked.includes(m3)], [[], false]);
  });
  it("stays in the change while a node's flannel lists it, even if it is unreachable", async () => {
    const fake = new FakeHostSession(2);
    fake.silent.add(m3);
    fake.naming = node(1);
    const { leaving, world } = await fake.collectFacts(["nodes"], [m3]);
    assert.deepEqual([leaving, world.hosts[m3]], [[m3], { unreachable: `${m3} is silent` }]);
    assert.deepEqual(
      planFlannel(world, fake.change).map(({ do: what, host, apart }) => [what, host, apart]),
      [
        ["edit", node(1), true],
        ["restart-flannel", node(1), true],
      ],
    );
    assert.deepEqual(judge(world, fake.change, stayingAs(fake.change, "master")).refusals, []);
  });
});

describe("facts from the 30 s before the lock was taken", () => {
  const cases: [what: string, line: (name: string) => string, isAskedAnew: boolean][] = [
    ["are kept if no run has held the lock for a day", () => "locked 86400", false],
    ["are collected again if a run held the lock in that time", () => "locked 20", true],
    [
      "are collected again if a run held it on one master",
      (name) => (name === m0 ? "locked 20" : "locked 86400"),
      true,
    ],
    ["are collected again if whole seconds are too imprecise", () => "locked 31", true],
    ["are collected again if a host's clock was set back", () => "locked -3600", true],
    ["are collected again if the hosts report no time", () => "locked", true],
  ];
  for (const [what, line, isQueriedAgain] of cases)
    it(what, async () => {
      const fake = new FakeHostSession(0);
      fake.lockLine = line;
      await fake.collectFacts();
      mock.timers.tick(30_000);
      await fake.session.requirePermission(fake.change);
      await fake.collectFacts();
      await fake.session.close();
      assert.equal(fake.asked.includes(m3), isQueriedAgain);
    });
});

describe("the permit to change a host", () => {
  const archive = join(sessionFolder, "archive");
  const transcript = join(archive, "transcript.jsonl");
  const entries = () =>
    readFileSync(transcript, "utf8")
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line) as RecordEntry);
  /** Builds a session that records the transcript's content at each request for the lock. */
  const lockingSession = (line = "locked") => {
    const session = new Session(
      retirementChain,
      checkSettings({ ...settingsWith(four), backup: { archive } }),
      sshDriver,
    );
    const asked: string[] = [];
    const hold = () => {
      asked.push(readFileSync(transcript, "utf8"));
      const ask = () => Promise.resolve("");
      return Promise.resolve({ line, ask, lost: new Promise(() => undefined), release: () => undefined });
    };
    session.host = (name, address) => ({ name, address, hold }) as unknown as RemoteHost;
    const { [m3]: address = "", ...survivors } = four;
    return {
      session,
      asked,
      requirePermission: () =>
        session.requirePermission(
          withLeaving(withStaying({ hosts: {} }, asMasters(survivors)), asMasters({ [m3]: address })),
        ),
    };
  };
  beforeEach(() => {
    rmSync(archive, { recursive: true, force: true });
  });

  it("starts the audit record once, right after the lock is taken", async () => {
    const { session, asked, requirePermission } = lockingSession();
    assert.equal(existsSync(transcript), false, "who only looks has no record");
    await Promise.all([requirePermission(), requirePermission()]);
    await requirePermission();
    assert.deepEqual(asked, ["", "", ""], "the locks of three masters, and nothing written");
    const [first, ...more] = entries();
    assert.ok(first?.kind === "run" && first.state === "begin" && more.length === 0);
    assert.deepEqual([first.run, first.leaves, first.stays.length], [session.run, [m3], 3]);
    await session.close();
    assert.deepEqual(
      entries().map(({ kind, state }) => `${kind} ${state}`),
      ["run begin", "run end"],
    );
  });
  it("is refused before the lock is requested if the transcript cannot be written", async () => {
    mkdirSync(transcript, { recursive: true });
    const { session, asked, requirePermission } = lockingSession();
    await assert.rejects(requirePermission(), {
      name: "Refusal",
      message: /nothing was changed\. .*transcript\.jsonl/,
    });
    assert.deepEqual(asked, []);
    await session.close();
  });
  it("writes nothing to the transcript if another run holds the lock", async () => {
    const { session, requirePermission } = lockingSession("held run x");
    mock.timers.reset();
    mock.timers.enable({ apis: ["Date", "setTimeout"] });
    const refused = assert.rejects(requirePermission(), {
      name: "Refusal",
      message: /^Another run is working on this cluster\. .* is held by run x\./,
    });
    for (let n = 0; n < 100; n += 1) {
      mock.timers.tick(2000);
      await new Promise((resolve) => setImmediate(resolve));
    }
    await refused;
    await session.close();
    assert.equal(readFileSync(transcript, "utf8"), "");
  });
});
