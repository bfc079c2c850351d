/** Tests a resource's lifecycle on a fake session, which has a list of remaining work and records every command. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { type Decision, noDecision } from "../../../providers/engine/ledger/decision.ts";
import { updateOperations } from "../../../providers/engine/ledger/ledger.ts";
import { toStoredLedger } from "../../../providers/engine/ledger/schema.ts";
import { Interruption } from "../../../providers/engine/lifecycle/interruption.ts";
import type { FactKeeper, ResourceKind } from "../../../providers/engine/lifecycle/resource-definition.ts";
import { RunPages } from "../../../providers/engine/lifecycle/run-pages.ts";
import type { Session } from "../../../providers/engine/lifecycle/session.ts";
import { leavingHosts, retiredMasters, stayingAs } from "../../../providers/engine/model/change-hosts.ts";
import type { Inputs } from "../../../providers/engine/model/inputs.ts";
import { controlPlaneRoles } from "../../../providers/engine/model/nodes.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { stripSchemeAndPort } from "../../../providers/formats/addresses.ts";
import { addressesOf } from "../../../providers/formats/roles.ts";
import { FactsUnavailable, Refusal } from "../../../providers/formats/text/refusal.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import { retirementChain } from "../../../providers/resources/chain.ts";
import { loadBalancerPool } from "../../../providers/resources/load-balancer-pool/resource.ts";
import { withFakeClock } from "../../support/fake-clock.ts";
import { manualReference, refusalsWithMessages, refusedHeading } from "../../support/preflight.ts";
import {
  changeWithout,
  fileFactsOf,
  master,
  masterParts,
  mastersOf,
  probeOutput,
  removalPlanOf,
  unreachable,
  withHaproxyConfig,
} from "../../support/world.ts";
import { decisionToRetire, retirementsIn, retiringLedger } from "../ledger/ledgers.ts";
import { SharedFactsHolder, loggingRecord, noConnections, silentRecord } from "./fake-session-parts.ts";
import { plainProvider } from "./plain-provider.ts";

const [m0, m1, m2, m3] = [master(0), master(1), master(2), master(3)];
const four = mastersOf(4);
const three = mastersOf(3);

/** The probe output of a master with a healthy etcd and API. */
const healthyMaster = probeOutput(masterParts(0, 4));

/** A fake session. `left` lists the hosts on which flanneld still needs a restart, which removes the host from it. */
class FakeSession extends SharedFactsHolder {
  readonly chain = retirementChain;
  readonly settings = changeWithout(4, [3]).settings;
  readonly run = "run";
  readonly date = "20261123";
  readonly connections = noConnections();
  readonly pages = new RunPages("/nonexistent");
  readonly interruption = new Interruption(
    () => undefined,
    () => undefined,
  );
  record = silentRecord;
  readonly commands: string[] = [];
  /** The calls of `requirePermission` (as "leave") and the restarts, in order. */
  readonly events: string[] = [];
  readonly asked: { change: Change; begun: string[] }[] = [];
  permits = 0;
  forgot = 0;
  left: string[];
  world: World = removalPlanOf(4, [3]).world;
  /** The host whose commands fail. `locked` means that another run holds the lock. */
  broken = "";
  locked = false;
  /** Called whenever facts are collected. */
  seen: () => void = () => undefined;
  /** Hosts on which the response to a restart is lost, either before or after it takes effect. */
  readonly silent = new Map<string, "before" | "after">();
  /** If false, a restart has no effect. */
  works = true;

  constructor(...left: string[]) {
    super();
    this.left = left;
  }
  get session(): Session {
    return this as unknown as Session;
  }
  forget(): void {
    this.forgot += 1;
  }
  collectFacts(change: Change, begun: ReadonlySet<string> = new Set()): Promise<{ world: World; change: Change }> {
    return Promise.resolve().then(() => {
      this.seen();
      this.asked.push({ change, begun: [...begun] });
      return { world: this.world, change };
    });
  }
  requirePermission(): Promise<void> {
    this.permits += 1;
    this.events.push("leave");
    return this.locked ? Promise.reject(new Error("held by another run")) : Promise.resolve();
  }
  step<T>(work: () => Promise<T>): Promise<T> {
    return work();
  }
  host(name: string, address: string) {
    const run = (script: string) => {
      this.connections.sentTo.set(name, (this.connections.sentTo.get(name) ?? 0) + 1);
      this.commands.push(`${name} ${script}`);
      if (name === this.broken) return Promise.reject(new Error(`${name} is gone\x1b[2J`));
      const lost = script.includes("restart") ? this.silent.get(name) : undefined;
      const what = "restarting flanneld";
      const seen = "the connection was lost (ECONNRESET)";
      const unknown = new RemoteError({ host: name, what, outcome: "unknown", seen, took: 3000 });
      if (lost === "before") return Promise.reject(unknown);
      if (script.includes("restart")) this.events.push(name);
      if (this.works && script.includes("restart")) this.left = this.left.filter((entry) => entry !== name);
      if (lost === "after") return Promise.reject(unknown);
      const output = script.includes("is-active") ? "active\n" : script.includes("e3 member list") ? healthyMaster : "";
      return Promise.resolve({ code: 0, stdout: output, stderr: "", took: 1 });
    };
    return { name, address, ask: run, run };
  }
}

/** Returns the leaving hosts of the change for which facts were collected. */
const leavingIn = (asked: FakeSession["asked"][number] | undefined) => asked && addressesOf(leavingHosts(asked.change));
const restart = (host: string): Step => ({ do: "restart-flannel", host, title: "restart flanneld" });
const label = (host: string): string => `${host}: restart flanneld`;
const drift = (host: string): string =>
  `drift: flanneld on ${host} was not restarted after its configuration changed. The next run will repair this with the step "restart flanneld".`;
const stoppedPage = (error: string): string => `The run stopped.\n\nError: ${error}`;
const inStep = (host: string): string => `\n\nThe step that was running (for some time): ${label(host)}.`;
const maskDuration = (message: string): string => message.replace(/\(for \d+\.\d s\)/, "(for some time)");
/** Returns the failure of a `check` with one refusal. */
const refusedPage = (summary: string, reference = manualReference()): string =>
  `\n${refusedHeading}\n\nError: ${summary}${reference}`;
const refusedTwicePage = (first: string, second: string): string =>
  `\n${refusedHeading}\nFix these 2 errors in this order.\n\nError 1 of 2: ${first}${manualReference()}\n\nError 2 of 2: ${second}${manualReference()}`;
const unavailableReference = manualReference("facts-unavailable", "reaching-the-hosts");
const kindOf = (hosts: FakeSession, more: Partial<ResourceKind> = {}): ResourceKind => ({
  type: "FlannelNetwork",
  list: "masters",
  roles: controlPlaneRoles,
  updateOn: ["stamp"],
  plan: () => hosts.left.map(restart),
  ...more,
});
const fakeProvider = (hosts: FakeSession, more: Partial<ResourceKind> = {}) =>
  plainProvider(kindOf(hosts, more), () => hosts.session);

type Provider = ReturnType<typeof plainProvider>;
const checkInputs = async (provider: Provider, olds: Inputs, news: Inputs) =>
  (await provider.check?.(olds, news)) as { inputs: Inputs; failures?: { property: string; reason: string }[] };
const changes = async (provider: Provider, olds: Inputs, news: Inputs): Promise<boolean> =>
  (await provider.diff?.("id", olds, news))?.changes === true;
const update = async (provider: Provider, olds: Inputs, news: Inputs): Promise<Inputs> =>
  (await provider.update?.("id", olds, news))?.outs as Inputs;
const read = async (provider: Provider, props: Inputs): Promise<Inputs> =>
  (await provider.read?.("id", props))?.props as Inputs;

/** The fields that Pulumi would store after a failed update. */
interface Failure extends Error {
  readonly id?: string;
  readonly properties?: Inputs;
  readonly reasons?: string[];
}
async function failure(work: Promise<unknown>): Promise<Failure> {
  try {
    await work;
  } catch (error) {
    assert.ok(error instanceof Error);
    return error;
  }
  return assert.fail("it did not fail");
}

let printedMessages: string[] = [];
beforeEach(() => {
  printedMessages = [];
  mock.method(console, "log", (line: string) => printedMessages.push(line));
});
afterEach(() => mock.reset());

describe("check", () => {
  it("adds nothing to the inputs in the first run", async () => {
    const hosts = new FakeSession();
    assert.deepEqual(await checkInputs(fakeProvider(hosts), {}, { masters: four }), { inputs: { masters: four } });
    assert.deepEqual(leavingIn(hosts.asked[0]), {});
  });

  it("shows the plan for the leaving hosts, stores their addresses, and changes nothing", async () => {
    const hosts = new FakeSession(m0, m1);
    const found = await checkInputs(fakeProvider(hosts), { masters: four }, { masters: three });
    const leaving = { [m3]: "192.168.55.21" };
    assert.deepEqual(found, { inputs: { masters: three, ledger: toStoredLedger(retiringLedger(leaving)) } });
    assert.deepEqual(leavingIn(hosts.asked[0]), leaving);
    assert.deepEqual([hosts.permits, hosts.commands], [0, []]);
    assert.deepEqual(printedMessages, [
      "[FlannelNetwork] to do, in this order:",
      `[FlannelNetwork]   1, 2. ${m0}, ${label(m1)}`,
    ]);
  });

  it("adds the hash of every file to be edited to the inputs", async () => {
    const before = fileFactsOf("/etc/x", "a\n");
    const plan = (): Step[] => [
      { do: "edit", host: m0, title: "t", edit: { before, after: "b\n" } },
      { do: "edit", host: m1, title: "t", edit: { before, after: "b\n" } },
    ];
    const { inputs } = await checkInputs(
      fakeProvider(new FakeSession(), { plan }),
      { masters: four },
      { masters: three },
    );
    assert.deepEqual(inputs["files"], { [`${m0}:/etc/x`]: before.sha256, [`${m1}:/etc/x`]: before.sha256 });
  });

  it("adds a resource's stored facts to the inputs, and passes them to its plan", async () => {
    const given: Inputs[] = [];
    const plan: ResourceKind["plan"] = (_world, _change, inputs) => {
      given.push({ ...inputs });
      return [];
    };
    const storeFacts: FactKeeper<Inputs>["storedFacts"] = (world, change, news, olds) => ({
      lines: {
        masters: Object.keys(world.hosts).length,
        leaving: addressesOf(leavingHosts(change)),
        stamp: news["stamp"],
        was: olds["lines"],
      },
    });
    const olds = { masters: four, lines: "before" };
    const { inputs } = await checkInputs(fakeProvider(new FakeSession(), { plan, storedFacts: storeFacts }), olds, {
      masters: three,
      stamp: "s",
    });
    const lines = { masters: 4, leaving: { [m3]: "192.168.55.21" }, stamp: "s", was: "before" };
    const leaving = { [m3]: "192.168.55.21" };
    assert.deepEqual(inputs, { masters: three, stamp: "s", ledger: toStoredLedger(retiringLedger(leaving)), lines });
    assert.deepEqual(given, [inputs]);
  });
  it("stores no facts if the change is refused", async () => {
    const fakeCheck = () => ({ refusals: refusalsWithMessages("no"), transient: [], notes: [] });
    const storeFacts: ResourceKind["storedFacts"] = () => assert.fail("not asked");
    const { inputs } = await checkInputs(
      fakeProvider(new FakeSession(), { checkChange: fakeCheck, storedFacts: storeFacts }),
      { masters: four },
      { masters: four },
    );
    assert.deepEqual(inputs, { masters: four });
  });

  it("keeps a retired host in the ledger, and plans nothing for it", async () => {
    const hosts = new FakeSession();
    const olds = { masters: three, retired: { [m3]: "192.168.55.21" }, leaving: { [m3]: "192.168.55.21" } };
    const { inputs } = await checkInputs(fakeProvider(hosts), olds, { masters: mastersOf(2) });
    assert.deepEqual(retirementsIn(inputs, "waiting"), { [m3]: "192.168.55.21" });
    assert.deepEqual(
      [retirementsIn(inputs), leavingIn(hosts.asked[0])],
      [{ [m2]: "192.168.55.13" }, retirementsIn(inputs)],
    );
  });
  it("causes an update if a later resource has undone the work, although the host list is unchanged", async () => {
    const hosts = new FakeSession(m0);
    hosts.shareFacts({ decision: decisionToRetire({ [m3]: "192.168.55.21" }) });
    const provider = fakeProvider(hosts);
    const olds = { masters: three, ledger: toStoredLedger(retiringLedger({ [m3]: "192.168.55.21" })) };
    const { inputs } = await checkInputs(provider, olds, { masters: three });
    assert.deepEqual(inputs["due"], [label(m0)]);
    assert.equal(await changes(provider, olds, inputs), true);
    const outs = await update(provider, olds, inputs);
    assert.deepEqual([outs["pending"], await changes(provider, outs, { masters: three })], [[], false]);
  });
  it("follows Preflight's decision, and plans nothing for a superseded retirement", async () => {
    const hosts = new FakeSession();
    const ledger = updateOperations(retiringLedger({ [m3]: "192.168.55.21" }), () => ({ state: "superseded" }));
    hosts.shareFacts({ decision: { ...noDecision, ledger } });
    const { inputs } = await checkInputs(fakeProvider(hosts), { masters: four }, { masters: three });
    assert.deepEqual([retirementsIn(inputs), leavingIn(hosts.asked[0])], [{}, {}]);
  });
  it("removes a host that has left the cluster only where it is still listed as a master", async () => {
    const hosts = new FakeSession();
    const leaves = { [m3]: "192.168.55.21" };
    for (const [at, leaving] of [
      [[], {}],
      [["server"], leaves],
    ] as const) {
      hosts.shareFacts({ decision: decisionToRetire(leaves, { staleListings: { [m3]: at } }) });
      await checkInputs(
        plainProvider(loadBalancerPool, () => hosts.session),
        { servers: four },
        { servers: three, loadBalancer: "lb-0.example.com" },
      );
      assert.deepEqual(leavingIn(hosts.asked.at(-1)), leaving);
    }
  });

  it("reads the address from every supported form of input", () => {
    const cases: [string, string][] = [
      ["192.168.55.8", "192.168.55.8"],
      ["192.168.55.8:8443", "192.168.55.8"],
      ["https://192.168.55.8:2380", "192.168.55.8"],
      ["https://[fd00::8]:2380", "fd00::8"],
      ["[fd00::8]:8443", "fd00::8"],
      ["fd00::8", "fd00::8"],
      ["m1.example.com:8443", "m1.example.com"],
      ["m1.example.com", "m1.example.com"],
    ];
    for (const [value, address] of cases) assert.equal(stripSchemeAndPort(value), address, value);
  });

  it("combines Preflight's refusals into one failure, with control characters escaped", async () => {
    const fakeCheck = () => ({ refusals: refusalsWithMessages("one\x07", "two"), transient: [], notes: ["a note"] });
    const hosts = new FakeSession(m0);
    const { failures } = await checkInputs(
      fakeProvider(hosts, { checkChange: fakeCheck }),
      { masters: four },
      { masters: three },
    );
    assert.deepEqual(
      failures?.map(({ reason }) => reason),
      [refusedTwicePage("one\\x07.", "two.")],
    );
    assert.deepEqual(printedMessages, ["[FlannelNetwork] note: a note"]);
  });
  it("names the stack's file in a refusal, using the stack in the resource's URN", async () => {
    const refusal = new Refusal("change-refused", { summary: "It is risky." }, { risks: ["even-members"] });
    const urn =
      "urn:pulumi:prod::openshift-masters::openshift:cluster:ControlPlane$pulumi-nodejs:dynamic/openshift:FlannelNetwork::flannel";
    const refusedByCheck = { checkChange: () => ({ refusals: [refusal], transient: [], notes: [] }) };
    const refusedByPlan = {
      plan: (): never => {
        throw refusal;
      },
    };
    for (const kind of [refusedByCheck, refusedByPlan]) {
      const pageFor = async (news: Inputs): Promise<string> =>
        (await checkInputs(fakeProvider(new FakeSession(), kind), { masters: four }, news)).failures?.[0]?.reason ?? "";
      // Pulumi passes the `urn` input with the prefix that hides it.
      assert.match(await pageFor({ masters: three, __urn: urn }), /under `config:` in Pulumi\.prod\.yaml, /);
      assert.match(await pageFor({ masters: three }), /under `config:` in Pulumi\.<stack>\.yaml, /);
    }
  });
  it("passes the masters of the last `up` to the checks, or undefined in the first run", async () => {
    const before: unknown[] = [];
    const fakeCheck: ResourceKind["checkChange"] = (_world, _change, hosts) => {
      before.push(hosts);
      return { refusals: [], transient: [], notes: [] };
    };
    const provider = fakeProvider(new FakeSession(), { checkChange: fakeCheck });
    await checkInputs(provider, {}, { masters: three });
    await checkInputs(provider, { masters: four }, { masters: three });
    assert.deepEqual(before, [undefined, four]);
  });
  it("waits for a temporary refusal to clear", async () => {
    mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.now() });
    let attempts = 0;
    const fakeCheck = () => ({
      refusals: [],
      transient: attempts++ === 0 ? refusalsWithMessages("The API is restarting.") : [],
      notes: [],
    });
    const checked = checkInputs(
      fakeProvider(new FakeSession(), { checkChange: fakeCheck }),
      { masters: four },
      { masters: three },
    );
    await withFakeClock(() => checked);
    const { failures } = await checked;
    assert.deepEqual([failures, attempts], [undefined, 2]);
    assert.match(
      printedMessages[0] ?? "",
      /^\[FlannelNetwork\] waiting up to \d+ s for this problem to clear \(no action is needed yet\): The API is restarting\.$/,
    );
  });
  it("does not wait if there is also a permanent refusal, and reports both", async () => {
    const fakeCheck = () => ({
      refusals: refusalsWithMessages("lasting"),
      transient: refusalsWithMessages("The API is restarting."),
      notes: [],
    });
    const { failures } = await checkInputs(
      fakeProvider(new FakeSession(), { checkChange: fakeCheck }),
      { masters: four },
      { masters: three },
    );
    assert.equal(failures?.[0]?.reason, refusedTwicePage("lasting.", "The API is restarting."));
  });
  it("returns a refused plan as a failure, and throws any other error", async () => {
    const failing = (error: Error) =>
      checkInputs(
        fakeProvider(new FakeSession(), {
          plan: () => {
            throw error;
          },
        }),
        { masters: four },
        { masters: three },
      );
    assert.equal(
      (await failing(new Refusal("change-refused", { summary: "Line 3 is invalid." }))).failures?.[0]?.reason,
      refusedPage("Line 3 is invalid."),
    );
    assert.equal((await failure(failing(new TypeError("x")))).name, "TypeError");
  });
  it("reports a temporary refusal that has not cleared after a minute, and keeps the notes", async () => {
    mock.timers.enable({ apis: ["setTimeout", "Date"] });
    try {
      const hosts = new FakeSession(m0);
      const fakeCheck = () => ({
        refusals: [],
        transient: refusalsWithMessages("The API is restarting.", "A server is DOWN."),
        notes: ["a note"],
      });
      const found: Awaited<ReturnType<typeof checkInputs>>[] = [];
      void checkInputs(fakeProvider(hosts, { checkChange: fakeCheck }), { masters: four }, { masters: three }).then(
        (checked) => found.push(checked),
      );
      let waited = 0;
      for (; found.length === 0 && waited < 100; waited += 1) {
        await new Promise((resolve) => setImmediate(resolve));
        mock.timers.tick(2000);
      }
      assert.equal(found[0]?.failures?.[0]?.reason, refusedTwicePage("The API is restarting.", "A server is DOWN."));
      assert.deepEqual([hosts.asked.length, hosts.forgot, waited], [31, 30, 31]);
      assert.deepEqual(printedMessages, [
        "[FlannelNetwork] waiting up to 60 s for this problem to clear (no action is needed yet): The API is restarting. A server is DOWN.",
        "[FlannelNetwork] note: a note",
      ]);
    } finally {
      mock.timers.reset();
    }
  });
  it("fails if the plan lacks facts that it needs", async () => {
    const plan = (): never => {
      throw new FactsUnavailable({ summary: "Could not query lb-0." });
    };
    const { failures } = await checkInputs(
      fakeProvider(new FakeSession(), { plan }),
      { masters: four },
      { masters: three },
    );
    assert.deepEqual(failures, [
      {
        property: "",
        reason: refusedPage("Could not query lb-0.", unavailableReference),
      },
    ]);
  });
  for (const masters of ["master-0", undefined, null, [], ["10.0.0.1"], { [m0]: 1 }, { [m0]: null }])
    it(`rejects ${JSON.stringify(masters)}, which is not a map of addresses`, async () => {
      const { failures } = await checkInputs(fakeProvider(new FakeSession()), {}, { masters });
      assert.deepEqual(failures, [{ property: "masters", reason: "masters must be a map of host name to address" }]);
    });
  it("shows the steps of an `always` resource only if it will be updated", async () => {
    const provider = fakeProvider(new FakeSession(m0), { always: true });
    await checkInputs(provider, { masters: four, stamp: "a" }, { masters: four, stamp: "a" });
    assert.deepEqual(printedMessages, []);
    await checkInputs(provider, { masters: four, stamp: "a" }, { masters: four, stamp: "b" });
    assert.equal(printedMessages.length, 2);
    await checkInputs(provider, {}, { masters: four, stamp: "b" });
    assert.equal(printedMessages.length, 4);
  });
});

describe("diff", () => {
  const cases: [what: string, olds: Inputs, news: Inputs, changed: boolean][] = [
    ["the same masters", { masters: four, pending: [] }, { masters: four }, false],
    [
      "the same masters in another order",
      { masters: four },
      { masters: Object.fromEntries(Object.entries(four).reverse()) },
      false,
    ],
    ["one master fewer", { masters: four }, { masters: three }, true],
    ["another address", { masters: four }, { masters: { ...four, [m0]: "10.0.0.1" } }, true],
    ["an additional input that changed", { masters: four, stamp: "a" }, { masters: four, stamp: "b" }, true],
    ["an additional input that is new", { masters: four }, { masters: four, stamp: "b" }, true],
    ["an input that is not compared", { masters: four, other: 1 }, { masters: four, other: 2 }, false],
    [
      "files and retired hosts are not a change",
      { masters: four },
      { masters: four, files: { a: "b" }, retired: { x: "y" } },
      false,
    ],
    ["pending steps", { masters: four, pending: ["x"] }, { masters: four }, true],
    ["an unreachable host", { masters: four, pending: [], unreachable: ["x"] }, { masters: four }, false],
  ];
  for (const [what, olds, news, changed] of cases)
    it(what, async () => assert.equal(await changes(fakeProvider(new FakeSession()), olds, news), changed));
});

describe("LoadBalancerPool stores the server lines of haproxy's files", () => {
  const lb = "lb-0.example.com";
  const servers = (count: number): Record<string, string> =>
    Object.fromEntries(Object.entries(mastersOf(count)).map(([name, address]) => [name, `${address}:8443`]));
  const newsOf = (count: number): Inputs => ({
    servers: servers(count),
    loadBalancer: lb,
    config: "/etc/haproxy/haproxy.cfg",
    service: "haproxy",
  });
  const of = (hosts: FakeSession) => plainProvider(loadBalancerPool, () => hosts.session);
  const key = "/etc/haproxy/haproxy.cfg backend atomic-openshift-api";
  const linesIn = (inputs: Inputs): string => (inputs["lines"] as Record<string, string>)[key] ?? "";

  it("reads them from the facts", async () => {
    const { inputs } = await checkInputs(of(new FakeSession()), {}, newsOf(4));
    for (const n of [0, 1, 2, 3]) assert.match(linesIn(inputs), new RegExp(`server {6}master${n} 192\\.168\\.55\\.`));
  });
  it("shares them with later resources of the run, which a blocked drain needs", async () => {
    const hosts = new FakeSession();
    const { inputs } = await checkInputs(of(hosts), {}, newsOf(4));
    assert.deepEqual(hosts.sharedFacts.serverLines, { [lb]: inputs["lines"] });
    // A killed run has removed the lines without recording that.
    const later = new FakeSession();
    later.world = withHaproxyConfig(later.world, lb, (text) => text.replace(/ {4}server {6}master3 .*\n/, ""));
    await checkInputs(of(later), inputs, newsOf(3));
    assert.deepEqual(later.sharedFacts.serverLines, { [lb]: inputs["lines"] });
  });
  it("keeps the stored lines while the host is unreachable or a line is missing", async () => {
    const olds = (await checkInputs(of(new FakeSession()), {}, newsOf(4))).inputs;
    const hosts = new FakeSession();
    hosts.world = unreachable(hosts.world, lb);
    assert.deepEqual((await checkInputs(of(hosts), olds, newsOf(4))).inputs["lines"], olds["lines"]);
    hosts.world = withHaproxyConfig(removalPlanOf(4, []).world, lb, (text) =>
      text.replace(/ {4}server {6}master2 .*\n/, ""),
    );
    assert.deepEqual((await checkInputs(of(hosts), olds, newsOf(4))).inputs["lines"], olds["lines"]);
    assert.match(printedMessages.join("\n"), /restore the missing server lines of master-2\.example\.com/);
  });
  it("does not treat different stored lines as a change, unless steps are pending", async () => {
    const olds = (await checkInputs(of(new FakeSession()), {}, newsOf(4))).inputs;
    const provider = of(new FakeSession());
    assert.equal(await changes(provider, { ...olds, pending: [] }, { ...olds, lines: { other: "text" } }), false);
    assert.equal(await changes(provider, { ...olds, pending: [] }, newsOf(4)), false);
    assert.equal(await changes(provider, { ...olds, pending: ["x"] }, newsOf(4)), true);
    assert.equal(await changes(provider, { ...olds, pending: [] }, newsOf(3)), true);
  });
  it("read reports a missing line as drift, and marks it pending only if its backend still exists", async () => {
    const olds = (await checkInputs(of(new FakeSession()), {}, newsOf(4))).inputs;
    const lost = (text: string): string => text.replace(/ {4}server {6}master2 .*\n/, "");
    const hosts = new FakeSession();
    hosts.world = withHaproxyConfig(hosts.world, lb, lost);
    const title =
      "restore the missing server lines of master-2.example.com, reload haproxy, verify that the masters' servers are UP";
    assert.deepEqual((await read(of(hosts), olds))["pending"], [`${lb}: ${title}`]);
    assert.deepEqual(printedMessages.slice(-1), [
      `[LoadBalancerPool ${lb}] drift: Server lines are missing from the haproxy configuration on ${lb}. The next run will repair this with the step "${title}".`,
    ]);
    hosts.world = withHaproxyConfig(hosts.world, lb, (text) => text.replaceAll("atomic-openshift-api", "other"));
    assert.deepEqual((await read(of(hosts), olds))["pending"], []);
    assert.match(
      printedMessages.slice(-2).join("\n"),
      /drift: .*`backend atomic-openshift-api` is no longer in .* Manually add this line .*:\n.* server {6}master2 192\.168\.55\.13:8443 check$/,
    );
  });
});

describe("update", () => {
  it("drops an input that is no longer declared, so that the next run shows no change", async () => {
    const provider = fakeProvider(new FakeSession());
    const news = { masters: three };
    const outs = await update(provider, { masters: three, stamp: "monday", snapshot: "kept" }, news);
    assert.deepEqual(
      [outs["stamp"], outs["snapshot"], await changes(provider, outs, news)],
      [undefined, "kept", false],
    );
  });
  const olds = { masters: four, etcd: "known", pending: ["x"], unreachable: ["y"], files: { old: "1" } };

  it("runs the steps in order, calls permit before each, verifies them, and leaves nothing pending", async () => {
    const hosts = new FakeSession(m1, m0);
    hosts.connections.sentTo.set(m1, 5); // These commands were sent earlier in this run.
    const outs = await update(fakeProvider(hosts, { liveOutputs: () => ({ fact: "new" }) }), olds, {
      masters: three,
    });
    assert.deepEqual(
      hosts.commands.filter((command) => command.includes("restart")),
      [m1, m0].map((host) => `${host} systemctl restart flanneld.service`),
    );
    const order = hosts.events.filter((event, at) => event !== hosts.events[at - 1]);
    assert.deepEqual(order, ["leave", m1, "leave", m0]);
    assert.equal(
      printedMessages.at(-1),
      `[FlannelNetwork] verified that the steps took effect. Number of SSH commands: 3 on ${m1}, 3 on ${m0}. Total in this run so far: 7 commands over 2 connections`,
    );
    const { record, ...rest } = outs;
    assert.deepEqual(rest, { masters: three, etcd: "known", fact: "new", pending: [], unreachable: [] });
    const { at, steps } = (record as Record<string, { at: string; steps: Inputs[] }>)[m3] ?? assert.fail();
    assert.match(at, /^\d{4}-\d\d-\d\dT.*Z$/);
    assert.deepEqual(
      steps.map(({ took, ...step }) => [step, /^\d+\.\d s$/.test(String(took))]),
      [m1, m0].map((host) => [{ step: "FlannelNetwork: restart flanneld", host, result: "done" }, true]),
    );
  });

  describe("after a lost response", () => {
    const restarts = (hosts: FakeSession) => hosts.commands.filter((command) => command.includes("restart"));
    beforeEach(() => mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.now() }));
    const ended = async <T>(work: Promise<T>): Promise<T> => {
      await withFakeClock(() =>
        work.then(
          () => undefined,
          () => undefined,
        ),
      );
      return work;
    };

    it("continues without repeating the command if the hosts show that the step is done", async () => {
      const hosts = new FakeSession(m0, m1);
      hosts.silent.set(m0, "after");
      const messages: string[] = [];
      hosts.record = loggingRecord(messages);
      const outs = await ended(update(fakeProvider(hosts), olds, { masters: three }));
      assert.ok(messages.includes(`FlannelNetwork read back ${m0}`), messages.join());
      assert.deepEqual(outs["pending"], []);
      assert.deepEqual(
        restarts(hosts),
        [m0, m1].map((host) => `${host} systemctl restart flanneld.service`),
      );
      assert.match(
        printedMessages.join("\n"),
        /got no result from a command; checking whether the step took effect .* Restarting flanneld on master-0\.example\.com failed/,
      );
      assert.ok(
        printedMessages.includes(
          "[FlannelNetwork] verified that the step took effect, although its command returned no result",
        ),
      );
      const steps = (outs["record"] as Record<string, { steps: Inputs[] }>)[m3]?.steps ?? [];
      assert.deepEqual(
        steps.map(({ host, took }) => [host, String(took).startsWith("an unknown time")]),
        [
          [m0, true],
          [m1, false],
        ],
      );
    });

    it("does not repeat an undone step, but reports host, step and time and leaves it pending", async () => {
      const hosts = new FakeSession(m0, m1);
      hosts.silent.set(m0, "before");
      const { message, properties } = await failure(ended(update(fakeProvider(hosts), olds, { masters: three })));
      assert.match(
        message,
        /Restarting flanneld on master-0\.example\.com failed after 3\.0 s: the connection was lost \(ECONNRESET\)\. The command may have run completely, partly or not at all\./,
      );
      assert.match(
        message,
        /A later check of the hosts found:\n {2}- The step has not taken effect\. The step was "restart flanneld", on master-0\.example\.com\.\n.* Run `pulumi up` again\. .* repeats the step only if it is still needed\./s,
      );
      assert.deepEqual(restarts(hosts), [`${m0} systemctl restart flanneld.service`]);
      assert.deepEqual(properties?.["pending"], [label(m0), label(m1)]);
      hosts.silent.clear();
      const outs = await ended(update(fakeProvider(hosts), properties, { masters: three }));
      assert.deepEqual(outs["pending"], []);
      assert.equal(restarts(hosts).length, 3);
    });

    it("polls the hosts if the effect appears late", async () => {
      const hosts = new FakeSession(m0);
      hosts.silent.set(m0, "before");
      setTimeout(() => (hosts.left = []), 5000);
      const outs = await ended(update(fakeProvider(hosts), olds, { masters: three }));
      assert.deepEqual(outs["pending"], []);
      assert.equal(restarts(hosts).length, 1);
    });

    it("does not check the hosts for an `always` resource", async () => {
      const hosts = new FakeSession(m0);
      hosts.silent.set(m0, "after");
      const { message, properties } = await failure(
        ended(update(fakeProvider(hosts, { always: true }), olds, { masters: three })),
      );
      assert.doesNotMatch(
        [message, ...printedMessages].join("\n"),
        /later check of the hosts|whether the step took effect/,
      );
      assert.deepEqual(properties?.["pending"], [label(m0)]);
    });
  });

  it("writes each step and the result to the audit record, and the journals last, even after a failure", async () => {
    const hosts = new FakeSession(m0, m1);
    const messages: string[] = [];
    hosts.record = loggingRecord(messages);
    hosts.connections.flushJournals = () => Promise.resolve(void messages.push("journals"));
    await update(fakeProvider(hosts), { masters: four }, { masters: three });
    hosts.left = [m2];
    hosts.broken = m2;
    await failure(update(fakeProvider(hosts), { masters: four }, { masters: three }));
    assert.deepEqual(messages, [
      ...[`FlannelNetwork 1/2 ${m0}`, `FlannelNetwork 2/2 ${m1}`, "FlannelNetwork done", "journals"],
      ...[`FlannelNetwork 1/1 ${m2}`, `FlannelNetwork ${m2} is gone\x1b[2J`, "journals"],
    ]);
  });

  it("collects facts before and after its steps, and leaves cache invalidation to the session", async () => {
    const hosts = new FakeSession(m0);
    hosts.seen = () => hosts.events.push("look");
    await update(fakeProvider(hosts), olds, { masters: three });
    assert.deepEqual([hosts.events[0], hosts.events.at(-1), hosts.forgot], ["look", "look", 0]);
    assert.ok(hosts.events.includes(m0));
  });

  it("runs no step if another run holds the lock", async () => {
    const hosts = new FakeSession(m0);
    hosts.locked = true;
    const { message, properties } = await failure(update(fakeProvider(hosts), olds, { masters: three }));
    assert.equal(maskDuration(message), stoppedPage(`held by another run.${inStep(m0)}`));
    assert.deepEqual([hosts.commands, properties?.["masters"], properties?.["pending"]], [[], four, [label(m0)]]);
  });

  it("does not repeat work that is already done", async () => {
    const hosts = new FakeSession();
    const outs = await update(fakeProvider(hosts), olds, { masters: three });
    assert.deepEqual([hosts.permits, hosts.commands, printedMessages], [0, [], []]);
    assert.deepEqual([outs["masters"], outs["pending"]], [three, []]);
  });

  it("keeps the record of an earlier change", async () => {
    const earlier = { "master-9": { at: "2026-01-01T00:00:00.000Z", steps: [{ step: "s" }] } };
    const before = { ...olds, record: structuredClone(earlier) };
    const outs = await update(fakeProvider(new FakeSession(m0)), before, { masters: three });
    assert.deepEqual((outs["record"] as Inputs)["master-9"], earlier["master-9"]);
    assert.deepEqual(before.record, earlier);
  });

  it("does not lose a record that it cannot read", async () => {
    const before = { ...olds, record: { "master-9": { steps: "edited" } } };
    const outs = await update(fakeProvider(new FakeSession(m0)), before, { masters: three });
    assert.deepEqual((outs["record"] as Record<string, Inputs>)["master-9"]?.["unreadable"], { steps: "edited" });
  });

  it("stores the old host list, the pending steps and the finished steps after a failure", async () => {
    const hosts = new FakeSession(m0, m1, m2);
    hosts.broken = m1;
    const error = await failure(update(fakeProvider(hosts), olds, { masters: three, stamp: "s" }));
    assert.equal(maskDuration(error.message), stoppedPage(`${m1} is gone\\x1b[2J.${inStep(m1)}`));
    assert.equal(error.id, "flannelnetwork");
    assert.deepEqual(error.reasons, [error.message]);
    const { record, ...rest } = error.properties ?? assert.fail();
    assert.deepEqual(rest, {
      masters: four,
      etcd: "known",
      stamp: "s",
      pending: [label(m1), label(m2)],
      unreachable: [],
    });
    const { at, steps } = (record as Record<string, { at: string; steps: Inputs[] }>)[m3] ?? assert.fail();
    assert.deepEqual([at, steps.map(({ host }) => host)], ["", [m0]]);
    assert.deepEqual(hosts.left, [m1, m2]);
  });

  it("continues a failed update where it stopped", async () => {
    const hosts = new FakeSession(m0, m1, m2);
    hosts.broken = m1;
    const provider = fakeProvider(hosts);
    const saved = (await failure(update(provider, olds, { masters: three }))).properties ?? assert.fail();
    hosts.broken = "";
    hosts.commands.length = 0;
    assert.equal(await changes(provider, saved, { masters: three }), true);
    const outs = await update(provider, saved, { masters: three });
    assert.deepEqual(
      hosts.commands.filter((command) => command.includes("restart")).map((command) => command.split(" ")[0]),
      [m1, m2],
    );
    assert.deepEqual([outs["masters"], outs["pending"]], [three, []]);
    const { steps } = (outs["record"] as Record<string, { steps: Inputs[] }>)[m3] ?? assert.fail();
    assert.deepEqual(
      steps.map(({ host }) => host),
      [m0, m1, m2],
    );
  });

  it("stores a pending step even if it fails before it has a plan", async () => {
    const hosts = new FakeSession(m0);
    hosts.seen = () => {
      throw new Error("no answer");
    };
    const { properties, reasons } = await failure(update(fakeProvider(hosts), olds, { masters: three }));
    assert.deepEqual(
      [properties?.["masters"], properties?.["pending"], reasons],
      [four, ["verify FlannelNetwork"], [stoppedPage("no answer.")]],
    );
  });

  it("fails if the hosts still show work to do after all steps have run", async () => {
    const hosts = new FakeSession(m0);
    hosts.works = false;
    const { message, properties } = await failure(update(fakeProvider(hosts), olds, { masters: three }));
    assert.match(
      message,
      /these steps are still needed:\n {2}- master-0\.example\.com: restart flanneld\n\n {2}Check whether .* is undoing these changes\.$/,
    );
    assert.deepEqual([properties?.["masters"], properties?.["pending"]], [four, ["verify FlannelNetwork"]]);
  });

  it("does not require an empty plan afterwards for an `always` resource", async () => {
    const hosts = new FakeSession(m0);
    hosts.works = false;
    const outs = await update(fakeProvider(hosts, { always: true, outputsFromSteps: () => ({ backups: 1 }) }), olds, {
      masters: three,
    });
    assert.deepEqual([outs["pending"], outs["backups"]], [[], 1]);
  });

  it("runs Preflight's checks during `up` too, before any change", async () => {
    const hosts = new FakeSession(m0);
    const fakeCheck = () => ({ refusals: refusalsWithMessages("one", "two"), transient: [], notes: [] });
    const error = await failure(update(fakeProvider(hosts, { checkChange: fakeCheck }), olds, { masters: three }));
    assert.match(error.message, /no step was started\.\n\n {2}- one\.\n {2}- two\.\n/);
    assert.deepEqual([hosts.permits, hosts.commands], [0, []]);
    assert.deepEqual(error.properties?.["masters"], four);
  });

  it("waits for a temporary refusal during `up` too, and collects fresh facts", async () => {
    mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.now() });
    const hosts = new FakeSession(m0);
    const transient = [refusalsWithMessages("The API is restarting."), []];
    const fakeCheck = () => ({ refusals: [], transient: transient.shift() ?? [], notes: [] });
    const updated = update(fakeProvider(hosts, { checkChange: fakeCheck }), olds, { masters: three });
    await withFakeClock(() => updated);
    const outs = await updated;
    assert.deepEqual([outs["pending"], hosts.forgot, hosts.left], [[], 1, []]);
    assert.equal(
      printedMessages[0],
      "[FlannelNetwork] waiting up to 60 s for this problem to clear (no action is needed yet): The API is restarting.",
    );
  });

  it("fails and stays pending if the hosts are unreachable during verification", async () => {
    const hosts = new FakeSession(m0);
    const plan = () => {
      if (hosts.left.length === 0) throw new FactsUnavailable({ summary: "Could not query the cluster." });
      return hosts.left.map(restart);
    };
    const { message, properties } = await failure(update(fakeProvider(hosts, { plan }), olds, { masters: three }));
    assert.equal(message, stoppedPage(`Could not query the cluster.${unavailableReference}`));
    assert.deepEqual([properties?.["masters"], properties?.["pending"]], [four, ["verify FlannelNetwork"]]);
  });

  it("does not fail if computing the outputs is refused or hits a bug, but reports the bug", async () => {
    for (const [error, reported] of [
      [new Refusal("member-ambiguous", { summary: "Two members match." }), false],
      [new TypeError("x is undefined"), true],
    ] as const) {
      const facts = () => {
        throw error;
      };
      assert.equal(
        (await update(fakeProvider(new FakeSession(m0), { liveOutputs: facts }), olds, { masters: three }))["etcd"],
        "known",
      );
      assert.equal(
        printedMessages.some((line) => /This is a bug in openshift-masters\. .*: x is undefined$/.test(line)),
        reported,
      );
    }
  });
});

describe("update makes only the edits that the plan showed", () => {
  const before = fileFactsOf("/etc/x", "a\n");
  const edit = (host: string): Step => ({ do: "edit", host, title: "edit", edit: { before, after: "b\n" } });
  const attempt = async (files: Inputs | undefined) => {
    const hosts = new FakeSession(m0);
    const provider = fakeProvider(hosts, { plan: () => [...hosts.left.map(restart), edit(m1)] });
    const error = await failure(update(provider, { masters: four }, { masters: three, ...(files && { files }) }));
    return { hosts, error };
  };
  for (const [what, files, message] of [
    [
      "no plan was shown",
      undefined,
      /Error: \/etc\/x on master-1\.example\.com needs an edit that was not in the plan\.\s+The file was not written\./,
    ],
    ["another host's file was shown", { [`${m0}:/etc/x`]: before.sha256 }, /an edit that was not in the plan/],
    [
      "the file was changed since",
      { [`${m1}:/etc/x`]: "0".repeat(64) },
      /Error: \/etc\/x on master-1\.example\.com has changed since the plan was shown\.\s+The file was not written\./,
    ],
  ] as const)
    it(what, async () => {
      const { hosts, error } = await attempt(files);
      assert.match(error.message, message);
      assert.deepEqual([hosts.permits, hosts.commands], [0, []], "not even the steps before it");
      assert.deepEqual(error.properties?.["pending"], [label(m0), `${m1}: edit`]);
      assert.deepEqual(error.properties["masters"], four);
    });
  it("proceeds if the file is exactly as it was shown", async () => {
    const { hosts } = await attempt({ [`${m1}:/etc/x`]: before.sha256 });
    assert.deepEqual(hosts.events.slice(0, 2), ["leave", m0]);
  });
});

describe("create", () => {
  const create = async (provider: Provider, inputs: Inputs) => provider.create(inputs);
  it("adopts the cluster, does any remaining work, and returns an id", async () => {
    const hosts = new FakeSession();
    const created = await create(fakeProvider(hosts, { liveOutputs: () => ({ fact: 1 }) }), { masters: four });
    assert.equal(created.id, "flannelnetwork");
    assert.deepEqual(created.outs as Inputs, { masters: four, fact: 1, pending: [], record: {}, unreachable: [] });
    assert.deepEqual(hosts.commands, []);
  });
  it("finishes and records a retirement that was started with another state", async () => {
    const hosts = new FakeSession(m0);
    const leaving = { [m3]: "192.168.55.21" };
    hosts.shareFacts({ decision: decisionToRetire(leaving) });
    const provider = fakeProvider(hosts);
    const { inputs } = await checkInputs(provider, {}, { masters: three });
    assert.deepEqual(inputs, { masters: three, ledger: toStoredLedger(retiringLedger(leaving)) });
    const created = await create(provider, inputs);
    const record = (created.outs as Inputs)["record"] as Record<string, { steps: { step: string }[] }>;
    assert.deepEqual(
      record[m3]?.steps.map(({ step }) => step),
      ["FlannelNetwork: restart flanneld"],
    );
    assert.deepEqual(
      hosts.asked.map(leavingIn),
      hosts.asked.map(() => leaving),
    );
    // A finished retirement is not planned again.
    hosts.asked.length = 0;
    hosts.shareFacts({ decision: noDecision });
    await checkInputs(provider, inputs, { masters: three });
    assert.deepEqual(hosts.asked.map(leavingIn), [{}]);
  });
  describe("Preflight decides which hosts leave", () => {
    const fakeCheck = () => ({ refusals: [], transient: [], notes: [] });
    const leaves = { [m3]: "192.168.55.21" };
    const first = (hosts: FakeSession, decision: Decision) =>
      fakeProvider(hosts, { checkChange: fakeCheck, decide: () => Promise.resolve(decision) });

    it("decides without a state too, and shares the decision with all later resources", async () => {
      const hosts = new FakeSession();
      const { inputs } = await checkInputs(first(hosts, decisionToRetire(leaves)), {}, { masters: three });
      assert.deepEqual(inputs, { masters: three, ledger: toStoredLedger(retiringLedger(leaves)) });
      assert.deepEqual(retirementsIn(hosts.sharedFacts.decision), leaves);
    });
    it("reports only the decision's refusals if it has any", async () => {
      const provider = first(new FakeSession(), { ...noDecision, refusals: refusalsWithMessages("it has a new name") });
      const { failures } = await checkInputs(provider, { masters: four }, { masters: three });
      assert.deepEqual(failures, [{ property: "", reason: refusedPage("it has a new name.") }]);
    });
  });
  it("leaves no resource after a failure: neither an id nor properties", async () => {
    const hosts = new FakeSession(m0);
    hosts.broken = m0;
    const error = await failure(create(fakeProvider(hosts), { masters: four }));
    assert.equal(maskDuration(error.message), stoppedPage(`${m0} is gone\\x1b[2J.${inStep(m0)}`));
    for (const key of ["id", "properties", "reasons"]) assert.equal(key in error, false, key);
  });
});

describe("read", () => {
  const props = { masters: four, etcd: "known", pending: [label(m2)], record: { x: 1 } };

  it("keeps the pending steps, and adds the steps that the hosts still need, without duplicates", async () => {
    const found = await read(fakeProvider(new FakeSession(m2, m0)), props);
    assert.deepEqual(found, { ...props, pending: [label(m2), label(m0)], unreachable: [] });
    assert.deepEqual(
      printedMessages,
      [m2, m0].map((host) => `[FlannelNetwork] ${drift(host)}`),
    );
  });
  it("keeps the pending steps of a failure even if the hosts show nothing to do", async () => {
    const provider = fakeProvider(new FakeSession());
    const found = await read(provider, props);
    assert.deepEqual(found["pending"], [label(m2)]);
    assert.equal(await changes(provider, found, { masters: four }), true);
  });
  it("still shows a change after a failed update and a refresh", async () => {
    const hosts = new FakeSession(m0);
    hosts.broken = m0;
    const provider = fakeProvider(hosts);
    const saved = (await failure(update(provider, { masters: four }, { masters: three }))).properties ?? assert.fail();
    hosts.left = [];
    const refreshed = await read(provider, saved);
    assert.deepEqual([refreshed["masters"], refreshed["pending"]], [four, [label(m0)]]);
    assert.equal(await changes(provider, refreshed, { masters: three }), true);
    assert.equal(await changes(provider, refreshed, { masters: four }), true);
  });
  it("changes nothing", async () => {
    const hosts = new FakeSession(m0);
    await read(fakeProvider(hosts), props);
    assert.deepEqual([hosts.permits, hosts.commands], [0, []]);
  });
  it("does not query retired hosts", async () => {
    const hosts = new FakeSession();
    const retired = { [m3]: "192.168.55.21" };
    await read(fakeProvider(hosts), { masters: three, retired, leaving: retired });
    assert.deepEqual(
      [leavingIn(hosts.asked[0]), retiredMasters(hosts.asked[0]?.change ?? assert.fail())],
      [{}, retired],
    );
  });
  it("refreshes the outputs, but keeps their last values if a host is unreachable", async () => {
    const hosts = new FakeSession();
    const provider = fakeProvider(hosts, { liveOutputs: () => ({ etcd: "new" }) });
    assert.equal((await read(provider, props))["etcd"], "new");
    hosts.world = unreachable(hosts.world, m1);
    const found = await read(provider, props);
    assert.equal(found["etcd"], "known");
    assert.deepEqual(found["unreachable"], [`${m1}: ${m1}: Timed out while waiting for handshake`]);
  });
  it("marks a missing archive as pending", async () => {
    const provider = fakeProvider(new FakeSession(m0), {
      always: true,
      lost: () => Promise.resolve(["the archive is gone"]),
    });
    assert.deepEqual((await read(provider, { ...props, pending: [] }))["pending"], ["the archive is gone"]);
  });

  it("reports drift that no update repairs, without marking it pending", async () => {
    const seen: unknown[] = [];
    const notes: ResourceKind["notes"] = (world, change, _skipped, outputs) => {
      seen.push(world, stayingAs(change, "master"), outputs);
      return ["the CA is doubled"];
    };
    const hosts = new FakeSession(m0);
    const found = await read(fakeProvider(hosts, { notes }), { ...props, pending: [] });
    assert.deepEqual(found["pending"], [label(m0)]);
    assert.deepEqual(printedMessages, [`[FlannelNetwork] ${drift(m0)}`, "[FlannelNetwork] drift: the CA is doubled"]);
    assert.deepEqual(seen, [hosts.world, four, { ...props, pending: [] }]);
  });

  const throwing = (): never => {
    throw new Error("no answer");
  };
  const silent = new FakeSession();
  silent.seen = throwing;
  const cases: [what: string, provider: Provider][] = [
    ["the session", plainProvider(kindOf(new FakeSession()), throwing)],
    ["collecting facts", fakeProvider(silent)],
    ["the plan", fakeProvider(new FakeSession(), { plan: throwing })],
    ["the notes", fakeProvider(new FakeSession(), { notes: throwing })],
    [
      "the archive",
      fakeProvider(new FakeSession(), { always: true, lost: () => Promise.reject(new Error("no answer")) }),
    ],
  ];
  for (const [what, provider] of cases)
    it(`does not throw if ${what} fails`, async () =>
      assert.deepEqual(await read(provider, props), { ...props, unreachable: ["no answer"] }));
  it("does not throw for a state without properties", async () =>
    assert.deepEqual((await fakeProvider(new FakeSession()).read?.("id", undefined))?.props, {
      pending: [],
      unreachable: [],
    }));
});

describe("delete", () => {
  it("only removes the resource from the state, and contacts no host", async () => {
    const provider = plainProvider(kindOf(new FakeSession()), () => assert.fail("a session was asked for"));
    assert.equal(await provider.delete?.("id", { masters: four }), undefined);
  });
});
