/** Tests which hosts are searched for leftovers, and the final report, using a fake session with canned responses. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { collectLeftovers } from "../../../providers/checks/leftovers/collect.ts";
import { Interruption } from "../../../providers/engine/lifecycle/interruption.ts";
import { RunPages } from "../../../providers/engine/lifecycle/run-pages.ts";
import type { Session } from "../../../providers/engine/lifecycle/session.ts";
import { withLeaving } from "../../../providers/engine/model/change-edits.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import type { RetirementRecord } from "../../../providers/engine/pages/follow-up.ts";
import { asMasters } from "../../../providers/formats/roles.ts";
import { resourceChain, retirementChain } from "../../../providers/resources/chain.ts";
import { planReport } from "../../../providers/resources/retirement-report/plan.ts";
import { retirementReport } from "../../../providers/resources/retirement-report/resource.ts";
import { SharedFactsHolder, noConnections, silentRecord } from "../../engine/lifecycle/fake-session-parts.ts";
import { plainProvider } from "../../engine/lifecycle/plain-provider.ts";
import { changeWithout, master, mastersOf, probeOutput, removalPlanOf, unreachable } from "../../support/world.ts";

const [m0, m1, m2, m3] = [master(0), master(1), master(2), master(3)];
const [lb0, lb1, node0] = ["lb-0.example.com", "lb-1.example.com", "node-0.example.com"];

/** A fake session whose hosts have no leftovers, unless `said` holds a response. An Error in `said` is thrown. */
class FakeSession extends SharedFactsHolder {
  readonly chain = retirementChain;
  settings = changeWithout(4, [3]).settings;
  readonly run = "run";
  readonly connections = noConnections();
  readonly pages = new RunPages("/nonexistent");
  readonly interruption = new Interruption(
    () => undefined,
    () => undefined,
  );
  readonly record = silentRecord;
  readonly asked: string[] = [];
  readonly said: Record<string, string | Error> = {};
  world: World;
  constructor(world: World) {
    super();
    this.world = world;
  }
  get session(): Session {
    return this as unknown as Session;
  }
  forget(): void {
    // This fake has no cache.
  }
  requirePermission(): Promise<void> {
    return Promise.resolve();
  }
  endRun(): Promise<void> {
    return Promise.resolve();
  }
  step<T>(work: () => Promise<T>): Promise<T> {
    return work();
  }
  async collectFacts(change: Change): Promise<{ world: World; change: Change }> {
    return { world: { ...this.world, ...(await collectLeftovers(this.session, this.world, change)) }, change };
  }
  host(name: string) {
    return {
      ask: (script: string) => {
        const what = ["cluster", "leftovers", "files"].find((part) => script.includes(`part ${part}`)) ?? "credentials";
        this.asked.push(`${what} ${name}`);
        const answer = this.said[`${what} ${name}`] ?? probeOutput({ api: "", kubeconfigs: "", [what]: "end\n" });
        return answer instanceof Error ? Promise.reject(answer) : Promise.resolve({ stdout: answer });
      },
    };
  }
}

describe("the search for leftovers", () => {
  it("covers remaining masters, load balancers, nodes and the cluster, but not the leaving master", async () => {
    const { world, change } = removalPlanOf(4, [3]);
    const hosts = new FakeSession(world);
    hosts.said[`leftovers ${node0}`] = probeOutput({
      api: "",
      kubeconfigs: "",
      leftovers: "named 0 7, /etc/hosts\nend\n",
    });
    hosts.said[`cluster ${m0}`] = probeOutput({ cluster: "named 0 Lease|kube-system|a|holderIdentity\nend\n" });
    const { leftovers: found } = await collectLeftovers(hosts.session, world, change);
    assert.deepEqual(
      hosts.asked.toSorted(),
      [`cluster ${m0}`, ...[lb0, lb1, m0, m1, m2, node0].map((name) => `leftovers ${name}`)].toSorted(),
    );
    assert.deepEqual(found?.hosts[node0], {
      named: [{ leaving: m3, path: "/etc/hosts", lines: [7] }],
      unread: [],
      cut: "",
    });
    assert.deepEqual(found.cluster, {
      named: [{ leaving: m3, kind: "Lease", namespace: "kube-system", name: "a", key: "holderIdentity" }],
      unknown: [],
    });
  });
  it("queries no host if none leaves, or if the leaving host is no longer contacted", async () => {
    const { world, change } = removalPlanOf(4, []);
    const hosts = new FakeSession(world);
    assert.deepEqual(await collectLeftovers(hosts.session, world, change), {});
    assert.deepEqual(
      await collectLeftovers(hosts.session, world, withLeaving(change, asMasters({ "old.example.com": "10.0.0.9" }))),
      {},
    );
    assert.deepEqual(hosts.asked, []);
  });
  it("skips hosts that were just unreachable, reports hosts that fail now, and never throws", async () => {
    const { world: whole, change } = removalPlanOf(4, [3]);
    const world = unreachable(unreachable(whole, node0), m0);
    const hosts = new FakeSession(world);
    hosts.said[`leftovers ${lb0}`] = new Error("lb-0: gone");
    hosts.said[`cluster ${m1}`] = probeOutput({ cluster: "unknown leases: EOF\nend\n" });
    hosts.said[`cluster ${m2}`] = new Error("m2: gone");
    const { leftovers: found } = await collectLeftovers(hosts.session, world, change);
    assert.match(JSON.stringify(found?.hosts[node0]), /unreachable.*Timed out/);
    assert.deepEqual(found?.hosts[lb0], { unreachable: "lb-0: gone" });
    assert.deepEqual(found.cluster, { unreachable: "m2: gone" });
    assert.ok(!hosts.asked.some((command) => command.endsWith(node0) || command.endsWith(m0)));
  });
});

/** The report resource without its cluster verification, which would wait for kubelets and controllers. */
const reporting = {
  ...retirementReport,
  plan: (world: World, change: Change) => planReport(world, change, resourceChain),
};

describe("the final report", () => {
  let printed: string[] = [];
  beforeEach(() => {
    printed = [];
    mock.method(console, "log", (line: string) => printed.push(line));
  });
  afterEach(() => mock.restoreAll());
  const [four, three] = [mastersOf(4), mastersOf(3)];
  const update = async (hosts: FakeSession, olds: object, news: object) =>
    (await plainProvider(reporting, () => hosts.session).update?.("id", olds, news))?.outs as Record<string, unknown>;
  const reportIn = (outs: Record<string, unknown>) => outs["report"] as Record<string, RetirementRecord>;

  it("checks the retired host, prints the result, and is stored next to earlier reports", async () => {
    const hosts = new FakeSession(removalPlanOf(4, [3]).world);
    hosts.said[`credentials ${m3}`] = probeOutput({
      credentials:
        "openssl\nfile 0 /etc/origin/master/admin.kubeconfig\nsubject=CN=system:admin\nnotAfter=Nov 22 10:00:00 2028 GMT\nend\n",
    });
    hosts.said[`leftovers ${m0}`] = probeOutput({
      api: "",
      kubeconfigs: "",
      leftovers: "named 0 5, /etc/hosts\nend\n",
    });
    const outs = await update(
      hosts,
      { masters: four, report: { "old.example.com": { at: "before" } } },
      { masters: three },
    );
    assert.deepEqual(Object.keys(reportIn(outs)), ["old.example.com", m3]);
    const record = reportIn(outs)[m3] ?? assert.fail();
    assert.equal(record.reachable, true);
    assert.deepEqual(record.credentials, [
      {
        path: "/etc/origin/master/admin.kubeconfig",
        what: "cluster administrator credentials (full access)",
        rotation: "OpenShift's CA",
        handling: "destroy",
        subject: "CN=system:admin",
        notAfter: "2028-11-22T10:00:00.000Z",
      },
    ]);
    assert.deepEqual(record.destroy, ["shred -u -- /etc/origin/master/admin.kubeconfig"]);
    assert.match(record.stillNamed.join("\n"), /^\/etc\/hosts \(line 5\) on master-0\.example\.com: Delete the line/);
    const message = printed.join("\n");
    assert.match(
      message,
      /\[RetirementReport\] 1\/1 master-3\.example\.com: list the remaining references to this host/,
    );
    assert.match(
      message,
      /\[RetirementReport\] {6}master-3\.example\.com is retired\. These places still refer to it:/,
    );
    assert.match(message, /\$ shred -u -- \/etc\/origin\/master\/admin\.kubeconfig/);
    assert.deepEqual([outs["pending"], outs["masters"]], [[], three]);
  });
  it("reports a host that has become unreachable, and the update does not fail", async () => {
    const hosts = new FakeSession(removalPlanOf(4, [3]).world);
    hosts.said[`credentials ${m3}`] = new Error("no route\x1b[2J");
    const record = reportIn(await update(hosts, { masters: four }, { masters: three }))[m3];
    assert.deepEqual([record?.reachable, record?.seen], [false, "no route\\x1b[2J"]);
    assert.ok(printed.every((line) => !line.includes("\x1b")));
  });
  it("destroys credentials before it reports, and the next update does both if destroying fails", async () => {
    const hosts = new FakeSession(removalPlanOf(4, [3]).world);
    hosts.settings = { ...hosts.settings, credentials: "destroy" };
    hosts.said[`files ${m3}`] = new Error("the link broke");
    // After an error without `properties`, Pulumi keeps the old state, in which the report is still pending.
    await assert.rejects(
      update(hosts, { masters: four }, { masters: three }),
      (error: Error) => error.message.includes("the link broke") && !("properties" in error),
    );
    Reflect.deleteProperty(hosts.said, `files ${m3}`);
    const outs = await update(hosts, { masters: four }, { masters: three });
    assert.deepEqual([reportIn(outs)[m3]?.destroyed, outs["pending"]], [true, []]);
    const lines = hosts.asked.filter((command) => command.endsWith(m3));
    assert.deepEqual(lines, [`files ${m3}`, `files ${m3}`, `credentials ${m3}`]);
    assert.match(
      printed.join("\n"),
      /The host's credentials were destroyed\. A search of the host found no remaining credentials of a known kind/,
    );
  });
  it("does not query a host that was already gone", async () => {
    const hosts = new FakeSession(unreachable(removalPlanOf(4, [3]).world, m3));
    const record = reportIn(await update(hosts, { masters: four }, { masters: three }))[m3];
    assert.equal(record?.reachable, false);
    assert.ok(!hosts.asked.some((command) => command.startsWith("credentials")));
  });
  it("queries and prints nothing if no host leaves, and keeps earlier reports", async () => {
    const hosts = new FakeSession(removalPlanOf(4, []).world);
    const outs = await update(hosts, { masters: three, report: { [m3]: { at: "before" } } }, { masters: four });
    assert.deepEqual([outs["report"], hosts.asked, printed], [{ [m3]: { at: "before" } }, [], []]);
  });
  it("appears in a preview only if a change is pending", async () => {
    const hosts = new FakeSession(removalPlanOf(4, [3]).world);
    const provider = plainProvider(reporting, () => hosts.session);
    await provider.check?.({ masters: three, retired: { [m3]: "192.168.55.21" } }, { masters: three });
    assert.deepEqual(printed, []);
    await provider.check?.({ masters: four }, { masters: three });
    assert.match(
      printed.join("\n"),
      /to do, in this order:\n.*1\. master-3\.example\.com: list the remaining references to this host/,
    );
  });
});
