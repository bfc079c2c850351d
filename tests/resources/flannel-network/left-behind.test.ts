/** Tests how FlannelNetwork handles failing nodes. The real resource runs on a fake session with simulated hosts. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { planFlannel } from "../../../providers/actions/plan-flannel.ts";
import { sshDriver } from "../../../providers/actions/apply-over-ssh.ts";
import { parseNodeFacts } from "../../../providers/cluster/master/facts.ts";
import { updateOperations } from "../../../providers/engine/ledger/ledger.ts";
import { Interruption } from "../../../providers/engine/lifecycle/interruption.ts";
import { RunPages } from "../../../providers/engine/lifecycle/run-pages.ts";
import type { Session } from "../../../providers/engine/lifecycle/session.ts";
import { withLeaving, withStaying } from "../../../providers/engine/model/change-edits.ts";
import type { Inputs } from "../../../providers/engine/model/inputs.ts";
import { type SharedFacts, noSharedFacts } from "../../../providers/engine/model/shared-facts.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { checkSettings } from "../../../providers/formats/check-settings.ts";
import { asMasters } from "../../../providers/formats/roles.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import { retirementChain } from "../../../providers/resources/chain.ts";
import { flannelNetwork } from "../../../providers/resources/flannel-network/resource.ts";
import { decisionToRetire } from "../../engine/ledger/ledgers.ts";
import {
  type FakeAuditRecord,
  loggingRecord,
  noConnections,
  silentRecord,
} from "../../engine/lifecycle/fake-session-parts.ts";
import { plainProvider } from "../../engine/lifecycle/plain-provider.ts";
import {
  healthyWorld,
  master,
  masterParts,
  mastersOf,
  nodeParts,
  probeOutput,
  settingsWith,
  unreachable,
  worldAfter,
} from "../../support/world.ts";

const [m0, m2, m3] = [master(0), master(2), master(3)];
const [four, three] = [mastersOf(4), mastersOf(3)];
const node = (n: number): string => `node-${n}.example.com`;
const path = "/etc/sysconfig/flanneld";

/** A fake session. Commands on its hosts change the facts in `world`. */
class FlannelHosts {
  readonly chain = retirementChain;
  readonly nodes: Record<string, string>;
  readonly settings;
  readonly run = "run";
  readonly driver = sshDriver;
  readonly connections = noConnections();
  readonly pages = new RunPages("/nonexistent");
  readonly interruption = new Interruption(
    () => undefined,
    () => undefined,
  );
  record = silentRecord;
  world: World;
  /** Hosts that restarted flanneld, in order. */
  readonly restarted: string[] = [];
  /** Hosts whose flanneld fails to restart (`failing`), and hosts that do not answer a command (`silent`). */
  readonly failing = new Set<string>();
  readonly silent = new Set<string>();
  /** Hosts on which docker is restarted together with flanneld, although that must not happen. */
  readonly hurt = new Set<string>();
  /** The hosts that are running a command. `most` is their peak number; `mixed` is set if a master ran in parallel. */
  readonly busy = new Set<string>();
  most = 0;
  mixed = false;
  locked = false;
  /** Called with each command. */
  sent: (host: string, what: string) => void = () => undefined;

  constructor(count: number, atOnce = 3) {
    this.nodes = Object.fromEntries(Array.from({ length: count }, (_, n) => [node(n), `10.1.${n >> 8}.${n & 255}`]));
    const nodes = Object.fromEntries(Object.entries(this.nodes).map(([name, address]) => [name, { address }]));
    this.settings = checkSettings({ ...settingsWith(four), nodes, flannel: { atOnce } });
    const facts = Object.keys(nodes).map((name) => [name, parseNodeFacts(probeOutput(nodeParts(name, 4)))] as const);
    this.world = { ...healthyWorld(4, [m3]), nodes: Object.fromEntries(facts) };
  }
  get session(): Session {
    return this as unknown as Session;
  }
  /** Imitates Preflight: the retirement of master-3 stays open while a node's file may still list it. */
  get sharedFacts(): SharedFacts {
    const isNamed = JSON.stringify(this.world.nodes).includes(m3);
    const decision = decisionToRetire({ [m3]: four[m3] ?? "" });
    const ledger = updateOperations(decision.ledger, () => ({ state: isNamed ? "open" : "done" }));
    return { ...noSharedFacts, decision: { ...decision, ledger } };
  }
  shareFacts(): void {
    // Nothing is stored, because `sharedFacts` is computed each time.
  }
  forget(): void {
    // This fake has no cache.
  }
  collectFacts(change: Change): Promise<{ world: World; change: Change }> {
    return Promise.resolve({ world: this.world, change });
  }
  requirePermission(): Promise<void> {
    return this.locked ? Promise.reject(new Error("held by another run")) : Promise.resolve();
  }
  step<T>(work: () => Promise<T>): Promise<T> {
    return work();
  }
  host(name: string, address: string) {
    const run = async (script: string, { what, stdin }: { what: string; stdin?: Buffer }) => {
      this.sent(name, what);
      this.busy.add(name);
      this.most = Math.max(this.most, this.busy.size);
      this.mixed ||= this.busy.size > 1 && [...this.busy].some((name) => name in four);
      await new Promise((resolve) => setImmediate(resolve));
      this.busy.delete(name);
      if (this.silent.has(name))
        throw new RemoteError({ host: name, what, outcome: "failed", seen: "no SSH connection", output: "x" });
      if (stdin !== undefined) this.#write(name);
      if (script.includes("e3 member list")) return this.#said(probeOutput(masterParts(0, 4)));
      if (!script.includes("restart")) return this.#said(script.includes("is-active") ? "active\n" : `${path}\0`);
      if (this.failing.has(name)) throw new Error(`restarting flanneld on ${name} failed: exit 1`);
      this.restarted.push(name);
      this.world = worldAfter(this.world, { do: "restart-flannel", host: name, title: "" });
      return this.#said(script.includes("ignore-dependencies") ? this.#restartOutput(name) : "");
    };
    return { name, address, ask: run, run };
  }
  /** Makes docker depend on flanneld on a host, as the vendor's systemd unit does. */
  tie(name: string): void {
    const { [name]: facts } = this.world.nodes;
    if (facts === undefined || !("flanneld" in facts) || facts.flanneld === undefined) return assert.fail(name);
    const flanneld = { ...facts.flanneld, requiredBy: ["docker.service"] };
    this.world = { ...this.world, nodes: { ...this.world.nodes, [name]: { ...facts, flanneld } } };
  }
  #write(name: string): void {
    const declared = withStaying({ hosts: {}, settings: this.settings }, asMasters(three));
    const change = withLeaving(declared, asMasters({ [m3]: four[m3] ?? "" }));
    const edit = planFlannel(this.world, change).find((step) => step.do === "edit" && step.host === name);
    this.world = worldAfter(this.world, edit ?? assert.fail(`${name} has nothing to edit`));
  }
  /** Returns the output of `flannelRestartScript`. It reports a docker restart if the host is in `hurt`. */
  #restartOutput(name: string): string {
    const units = (flannelStart: number, docker: number) =>
      `Id=flanneld.service\nActiveState=active\nMainPID=${flannelStart}\n\nId=docker.service\nActiveState=active\nMainPID=${docker}\n`;
    return probeOutput({
      before: units(1, 7),
      "subnet:before": "",
      "subnet:after": "",
      restart: ["", 0],
      after: units(2, this.hurt.has(name) ? 8 : 7),
    });
  }
  #said(stdout: string) {
    return { code: 0, stdout, stderr: "", took: 1 };
  }
}

const flannelProvider = (hosts: FlannelHosts) => plainProvider(flannelNetwork, () => hosts.session);
const newsOf = (hosts: FlannelHosts, masters = three): Inputs => ({ masters, nodes: hosts.nodes });
async function checked(hosts: FlannelHosts, olds: Inputs, news: Inputs): Promise<Inputs> {
  const found = await flannelProvider(hosts).check?.(olds, news);
  assert.deepEqual(found?.failures ?? [], []);
  return found?.inputs as Inputs;
}
/** Runs one `up`: check, diff, and then update if there is a diff. */
async function upOnHosts(hosts: FlannelHosts, state: Inputs, news: Inputs): Promise<Inputs> {
  const inputs = await checked(hosts, state, news);
  const differs = await flannelProvider(hosts).diff?.("id", state, inputs);
  if (differs?.changes !== true) return { ...state, unchanged: true };
  return (await flannelProvider(hosts).update?.("id", state, inputs))?.outs as Inputs;
}
const withoutKey = <T>(record: Readonly<Record<string, T>>, gone: string): Record<string, T> =>
  Object.fromEntries(Object.entries(record).filter(([key]) => key !== gone));
const adopted = (hosts: FlannelHosts): Inputs => ({ ...newsOf(hosts, four), left: {}, pending: [], record: {} });
const failure = async (work: Promise<unknown>): Promise<Error & { properties?: Inputs }> => {
  try {
    await work;
  } catch (error) {
    if (error instanceof Error) return error;
  }
  return assert.fail("it did not fail");
};

let linesOfFlannel: string[] = [];
beforeEach(() => {
  linesOfFlannel = [];
  mock.method(console, "log", (line: string) => linesOfFlannel.push(line.replace("[FlannelNetwork] ", "")));
});
afterEach(() => mock.restoreAll());

describe("flannel on many nodes", () => {
  it("[slow] updates the masters one by one, then a limited number of nodes at a time, and reports every ten hosts", async () => {
    const hosts = new FlannelHosts(25);
    const outs = await upOnHosts(hosts, adopted(hosts), newsOf(hosts));
    assert.deepEqual(hosts.restarted.slice(0, 3), Object.keys(three));
    assert.deepEqual(hosts.restarted.slice(3).toSorted(), Object.keys(hosts.nodes).toSorted());
    assert.deepEqual([hosts.most, hosts.mixed], [3, false]);
    assert.deepEqual([outs["pending"], outs["left"]], [[], {}]);
    const messages = linesOfFlannel.filter((line) => / hosts/.test(line));
    assert.deepEqual(messages.slice(0, 4), [
      "working on 25 hosts, at most 3 at a time …",
      "processed 10 of 25 hosts",
      "processed 20 of 25 hosts",
      "processed 25 of 25 hosts",
    ]);
    assert.match(
      messages[4] ?? "",
      /^verified that the steps took effect\. Number of SSH commands: \d+ on 28 hosts\. /,
    );
    const { steps } = (outs["record"] as Record<string, { steps: { host: string }[] }>)[m3] ?? assert.fail();
    assert.equal(steps.length, 2 * 28);
  });

  it("skips a node whose flanneld fails and a node that does not answer, and finishes the others", async () => {
    const hosts = new FlannelHosts(8);
    hosts.failing.add(node(1));
    hosts.silent.add(node(5));
    const outs = await upOnHosts(hosts, adopted(hosts), newsOf(hosts));
    assert.equal(hosts.restarted.length, 3 + 6);
    assert.deepEqual(outs["masters"], three);
    assert.deepEqual(outs["left"], {
      [node(1)]: `restarting flanneld on ${node(1)} failed: exit 1`,
      [node(5)]: `Resolving the path ${path} on ${node(5)} failed: no SSH connection.`,
    });
    assert.deepEqual((outs["pending"] as string[]).toSorted(), [
      `${node(1)}: restart flanneld and verify that it is active`,
      `${node(5)}: ${path}: remove ${m3} from flannel's etcd endpoints`,
      `${node(5)}: restart flanneld and verify that it is active`,
    ]);
    assert.ok(linesOfFlannel.includes("processed 8 of 8 hosts, 2 postponed"), linesOfFlannel.join("\n"));
    assert.deepEqual(linesOfFlannel.slice(-2), [
      `postponed the work on ${node(1)}. The next run tries again. Cause: restarting flanneld on ${node(1)} failed: exit 1`,
      `postponed the work on ${node(5)}. The next run tries again. Cause: Resolving the path ${path} on ${node(5)} failed: no SSH connection.`,
    ]);
  });

  it("the audit record lists the skipped nodes, and a gap in the record stops the remaining steps", async () => {
    const hosts = new FlannelHosts(30);
    hosts.failing.add(node(1));
    const messages: string[] = [];
    hosts.record = loggingRecord(messages);
    await upOnHosts(hosts, adopted(hosts), newsOf(hosts));
    assert.deepEqual(
      messages.filter((line) => !line.includes("/")),
      [`FlannelNetwork left ${node(1)}: restarting flanneld on ${node(1)} failed: exit 1`, "FlannelNetwork done"],
    );
    const full = new FlannelHosts(30);
    const refuse = () => assert.fail("no further step is begun");
    const step: FakeAuditRecord["step"] = (_place, { host }, work) =>
      host === node(4) ? Promise.resolve().then(refuse) : work();
    full.record = { ...silentRecord, require: refuse, step };
    const { message } = await failure(upOnHosts(full, adopted(full), newsOf(full)));
    assert.match(message, /no further step is begun/);
    assert.ok(full.restarted.length < 15);
  });

  it("the next `up` updates only the skipped nodes, and the one after that has nothing to do", async () => {
    const hosts = new FlannelHosts(8);
    hosts.failing.add(node(1));
    hosts.silent.add(node(5));
    const state = await upOnHosts(hosts, adopted(hosts), newsOf(hosts));
    hosts.failing.clear();
    hosts.silent.clear();
    hosts.restarted.length = 0;
    const next = await upOnHosts(hosts, state, newsOf(hosts));
    assert.deepEqual(hosts.restarted, [node(1), node(5)]);
    assert.deepEqual([next["pending"], next["left"]], [[], {}]);
    assert.equal((await upOnHosts(hosts, next, newsOf(hosts)))["unchanged"], true);
  });

  it("an unreachable node stays pending until it can be queried, and does not block the change", async () => {
    const hosts = new FlannelHosts(3);
    const whole = hosts.world;
    hosts.world = unreachable(whole, node(2));
    let state = await upOnHosts(hosts, adopted(hosts), newsOf(hosts));
    const left = { [node(2)]: `${node(2)}: Timed out while waiting for handshake` };
    assert.equal(hosts.restarted.length, 3 + 2);
    for (const again of [1, 2]) {
      assert.deepEqual(
        [state["left"], state["pending"]],
        [left, [`${node(2)}: the work on this host was postponed, and the next run tries again`]],
        String(again),
      );
      state = await upOnHosts(hosts, state, newsOf(hosts));
    }
    const read = (await flannelProvider(hosts).read?.("id", state))?.props as Inputs;
    assert.deepEqual(
      [read["left"], read["pending"]],
      [left, [`${node(2)}: the work on this host was postponed, and the next run tries again`]],
    );
    assert.ok(
      linesOfFlannel.some((line) =>
        line.startsWith(`An earlier run postponed the work on ${node(2)}. The next run tries again. Cause: `),
      ),
    );
    hosts.world = { ...hosts.world, nodes: { ...hosts.world.nodes, [node(2)]: whole.nodes[node(2)] ?? assert.fail() } };
    hosts.restarted.length = 0;
    const outs = await upOnHosts(hosts, read, newsOf(hosts));
    assert.deepEqual([hosts.restarted, outs["left"], outs["pending"]], [[node(2)], {}, []]);
  });

  it("a node that is no longer declared is no longer pending", async () => {
    const hosts = new FlannelHosts(3);
    hosts.world = unreachable(hosts.world, node(2));
    const state = await upOnHosts(hosts, adopted(hosts), newsOf(hosts));
    const declared = <T>(nodes: Readonly<Record<string, T>>) => withoutKey(nodes, node(2));
    hosts.world = { ...hosts.world, nodes: declared(hosts.world.nodes) };
    const outs = await upOnHosts(hosts, state, { masters: three, nodes: declared(hosts.nodes) });
    assert.deepEqual([outs["left"], outs["pending"]], [{}, []]);
  });

  it("an unreachable node is ignored if no host leaves", async () => {
    const hosts = new FlannelHosts(2);
    hosts.world = unreachable(hosts.world, node(1));
    const outs = (await flannelProvider(hosts).create(newsOf(hosts, four))).outs as Inputs;
    assert.deepEqual([outs["left"], outs["pending"]], [{}, []]);
  });

  it("skips a node whose file was not in the preview, or has changed since", async () => {
    const hosts = new FlannelHosts(3);
    const inputs = await checked(hosts, adopted(hosts), newsOf(hosts));
    const shown = withoutKey(inputs["files"] as Record<string, string>, `${node(1)}:${path}`);
    const files = { ...shown, [`${node(0)}:${path}`]: "0".repeat(64) };
    const outs = (await flannelProvider(hosts).update?.("id", adopted(hosts), { ...inputs, files }))?.outs as Inputs;
    assert.deepEqual(hosts.restarted, [...Object.keys(three), node(2)]);
    const left = outs["left"] as Record<string, string>;
    assert.match(left[node(0)] ?? "", /has changed since the plan was shown\. The file was not written/);
    assert.match(left[node(1)] ?? "", /needs an edit that was not in the plan\. The file was not written/);
    assert.equal((outs["pending"] as string[]).length, 4);
  });

  it("a node that stops answering after its restart is queried again by the next `up`", async () => {
    const hosts = new FlannelHosts(2);
    hosts.sent = (host, what) => {
      if (host === node(1) && what === "checking the status of flanneld")
        setImmediate(() => (hosts.world = unreachable(hosts.world, node(1))));
    };
    const outs = await upOnHosts(hosts, adopted(hosts), newsOf(hosts));
    assert.deepEqual(Object.keys(outs["left"] as object), [node(1)]);
    assert.deepEqual(outs["pending"], [
      `${node(1)}: the work on this host was postponed, and the next run tries again`,
    ]);
  });

  it("a node that is reachable again still shows its pending steps", async () => {
    const hosts = new FlannelHosts(2);
    const whole = hosts.world;
    hosts.world = unreachable(whole, node(1));
    hosts.sent = (host) => {
      if (host === node(0))
        hosts.world = {
          ...hosts.world,
          nodes: { ...hosts.world.nodes, [node(1)]: whole.nodes[node(1)] ?? assert.fail() },
        };
    };
    const outs = await upOnHosts(hosts, adopted(hosts), newsOf(hosts));
    assert.match(
      (outs["left"] as Record<string, string>)[node(1)] ?? "",
      /^The final check found that the step "restart flanneld .*" had not taken effect/,
    );
    assert.equal((outs["pending"] as string[]).length, 2);
  });
});

describe("failures that stop the run", () => {
  it("if a master fails, the resource fails, no node is changed, and the state keeps the old list", async () => {
    const hosts = new FlannelHosts(4);
    hosts.failing.add(m2);
    const { message, properties } = await failure(upOnHosts(hosts, adopted(hosts), newsOf(hosts)));
    assert.match(
      message,
      /^The run stopped\.\n\nError: restarting flanneld on master-2\.example\.com failed: exit 1\.\n\nThe step that was running \(for \d+\.\d s\): master-2\.example\.com: restart flanneld and verify that it is active\.$/,
    );
    assert.deepEqual(hosts.restarted, [m0, master(1)]);
    assert.deepEqual(properties?.["masters"], four);
    assert.equal((properties["pending"] as string[]).length, 1 + 2 * 4);
  });

  it("if docker was restarted with flanneld on a node, no further node is started", async () => {
    const hosts = new FlannelHosts(30);
    for (const name of Object.keys(hosts.nodes)) hosts.tie(name);
    hosts.hurt.add(node(4));
    const { message, properties } = await failure(upOnHosts(hosts, adopted(hosts), newsOf(hosts)));
    assert.match(
      message,
      /^Error: Restarting flanneld on node-4\.example\.com .*\n\n {2}docker\.service stopped unexpectedly while flanneld was restarted/m,
    );
    assert.ok(hosts.restarted.length < 15, hosts.restarted.join());
    assert.ok((properties?.["pending"] as string[]).length > 30);
    hosts.hurt.clear();
    const outs = await upOnHosts(hosts, properties ?? {}, newsOf(hosts));
    assert.deepEqual([outs["pending"], outs["left"], hosts.restarted.length], [[], {}, 3 + 30]);
  });

  it("if a master does not answer during the verification, the resource fails", async () => {
    const hosts = new FlannelHosts(1);
    hosts.sent = (host) => {
      if (host === node(0)) hosts.world = unreachable(hosts.world, m2);
    };
    const { message } = await failure(upOnHosts(hosts, adopted(hosts), newsOf(hosts)));
    assert.match(message, /^Error: Could not query master-2\.example\.com\.\n\n {2}master-2\.example\.com: Timed out/m);
  });

  it("if the lock is lost, no node is blamed and no further node is started", async () => {
    const hosts = new FlannelHosts(30);
    hosts.sent = (host, what) => {
      if (host === node(4) && what.startsWith("restarting")) hosts.locked = true;
    };
    const { message, properties } = await failure(upOnHosts(hosts, adopted(hosts), newsOf(hosts)));
    assert.match(message, /^Error: held by another run/m);
    assert.deepEqual([hosts.busy.size, hosts.restarted.length < 15], [0, true]);
    assert.deepEqual(properties?.["masters"], four);
    assert.ok((properties["pending"] as string[]).length > 30);
  });
});

it("reports the progress after 10 s without output", async () => {
  mock.timers.enable({ apis: ["setInterval", "Date"] });
  try {
    const hosts = new FlannelHosts(2, 1);
    let ticked = false;
    hosts.sent = (host) => {
      if (host !== node(1) || ticked) return;
      ticked = true;
      mock.timers.tick(10_000);
    };
    await upOnHosts(hosts, adopted(hosts), newsOf(hosts));
    assert.ok(linesOfFlannel.includes("processed 1 of 2 hosts"), linesOfFlannel.join("\n"));
  } finally {
    mock.timers.reset();
  }
});

it("a node is never edited twice, because the next run sees an edit that was made before the node failed", async () => {
  const hosts = new FlannelHosts(1);
  hosts.failing.add(node(0));
  const state = await upOnHosts(hosts, adopted(hosts), newsOf(hosts));
  hosts.failing.clear();
  const commands: string[] = [];
  hosts.sent = (_host, what) => commands.push(what);
  await upOnHosts(hosts, state, newsOf(hosts));
  assert.deepEqual(commands, ["restarting flanneld", "checking the status of flanneld"]);
});
