/**
 * Who is asked for the leftovers, and the final report as the resource's life makes it: on a session whose hosts answer
 * from a table.
 */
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
import { retirementChain } from "../../../providers/resources/chain.ts";
import { planReport } from "../../../providers/resources/retirement-report/plan.ts";
import { retirementReport } from "../../../providers/resources/retirement-report/resource.ts";
import { plainProvider } from "../../engine/lifecycle/plain-provider.ts";
import { Learning, noConnections, silentRecord } from "../../engine/lifecycle/unrecorded.ts";
import { changeWithout, master, mastersOf, probed, removalPlanOf, unreachable } from "../../support/world.ts";

const [m0, m1, m2, m3] = [master(0), master(1), master(2), master(3)];
const [lb0, lb1, node0] = ["lb-0.example.com", "lb-1.example.com", "node-0.example.com"];

/** Hosts that have no leftovers, unless the table says otherwise; an Error is thrown. */
class AnsweringHosts extends Learning {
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
    // nothing is remembered here
  }
  permit(): Promise<void> {
    return Promise.resolve();
  }
  step<T>(work: () => Promise<T>): Promise<T> {
    return work();
  }
  async look(change: Change): Promise<{ world: World; change: Change }> {
    return { world: { ...this.world, ...(await collectLeftovers(this.session, this.world, change)) }, change };
  }
  host(name: string) {
    return {
      ask: (script: string) => {
        const what = ["cluster", "leftovers", "files"].find((part) => script.includes(`part ${part}`)) ?? "credentials";
        this.asked.push(`${what} ${name}`);
        const answer = this.said[`${what} ${name}`] ?? probed({ [what]: "end\n" });
        return answer instanceof Error ? Promise.reject(answer) : Promise.resolve({ stdout: answer });
      },
    };
  }
}

describe("who is asked", () => {
  it("masters that stay, load balancers and nodes at once, the cluster through the first master; not the one that leaves", async () => {
    const { world, change } = removalPlanOf(4, [3]);
    const hosts = new AnsweringHosts(world);
    hosts.said[`leftovers ${node0}`] = probed({ leftovers: "named 0 7, /etc/hosts\nend\n" });
    hosts.said[`cluster ${m0}`] = probed({ cluster: "named 0 Lease|kube-system|a|holderIdentity\nend\n" });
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
  it("nobody leaves, or whoever left is visited no more: nobody is asked", async () => {
    const { world, change } = removalPlanOf(4, []);
    const hosts = new AnsweringHosts(world);
    assert.deepEqual(await collectLeftovers(hosts.session, world, change), {});
    assert.deepEqual(
      await collectLeftovers(hosts.session, world, withLeaving(change, asMasters({ "old.example.com": "10.0.0.9" }))),
      {},
    );
    assert.deepEqual(hosts.asked, []);
  });
  it("whoever could not be reached a moment ago is not tried again, and whoever fails now is told; it never throws", async () => {
    const { world: whole, change } = removalPlanOf(4, [3]);
    const world = unreachable(unreachable(whole, node0), m0);
    const hosts = new AnsweringHosts(world);
    hosts.said[`leftovers ${lb0}`] = new Error("lb-0: gone");
    hosts.said[`cluster ${m1}`] = probed({ cluster: "unknown leases: EOF\nend\n" });
    hosts.said[`cluster ${m2}`] = new Error("m2: gone");
    const { leftovers: found } = await collectLeftovers(hosts.session, world, change);
    assert.match(JSON.stringify(found?.hosts[node0]), /unreachable.*Timed out/);
    assert.deepEqual(found?.hosts[lb0], { unreachable: "lb-0: gone" });
    assert.deepEqual(found.cluster, { unreachable: "m2: gone" });
    assert.ok(!hosts.asked.some((command) => command.endsWith(node0) || command.endsWith(m0)));
  });
});

/** Without the proof of the cluster before it, which waits for kubelets and controllers. */
const reporting = { ...retirementReport, plan: planReport };

describe("the report at the end", () => {
  let printed: string[] = [];
  beforeEach(() => {
    printed = [];
    mock.method(console, "log", (line: string) => printed.push(line));
  });
  afterEach(() => mock.restoreAll());
  const [four, three] = [mastersOf(4), mastersOf(3)];
  const update = async (hosts: AnsweringHosts, olds: object, news: object) =>
    (await plainProvider(reporting, () => hosts.session).update?.("id", olds, news))?.outs as Record<string, unknown>;
  const reportIn = (outs: Record<string, unknown>) => outs["report"] as Record<string, RetirementRecord>;

  it("looks at the retired host, tells, and is kept beside those of earlier changes", async () => {
    const hosts = new AnsweringHosts(removalPlanOf(4, [3]).world);
    hosts.said[`credentials ${m3}`] = probed({
      credentials:
        "openssl\nfile 0 /etc/origin/master/admin.kubeconfig\nsubject=CN=system:admin\nnotAfter=Nov 22 10:00:00 2028 GMT\nend\n",
    });
    hosts.said[`leftovers ${m0}`] = probed({ leftovers: "named 0 5, /etc/hosts\nend\n" });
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
        what: "cluster administrator, may do everything",
        rotation: "OpenShift's CA",
        handling: "destroy",
        subject: "CN=system:admin",
        notAfter: "2028-11-22T10:00:00.000Z",
      },
    ]);
    assert.deepEqual(record.destroy, ["shred -u -- /etc/origin/master/admin.kubeconfig"]);
    assert.match(record.stillNamed.join("\n"), /^\/etc\/hosts:5 on master-0\.example\.com: delete the line/);
    const message = printed.join("\n");
    assert.match(message, /\[RetirementReport\] 1\/1 master-3\.example\.com: report who still names it/);
    assert.match(message, /\[RetirementReport\] {6}master-3\.example\.com is retired\. It is still named in:/);
    assert.match(message, /\$ shred -u -- \/etc\/origin\/master\/admin\.kubeconfig/);
    assert.deepEqual([outs["pending"], outs["masters"]], [[], three]);
  });
  it("a host that cannot be reached any more is reported as such, and the update does not fail", async () => {
    const hosts = new AnsweringHosts(removalPlanOf(4, [3]).world);
    hosts.said[`credentials ${m3}`] = new Error("no route\x1b[2J");
    const record = reportIn(await update(hosts, { masters: four }, { masters: three }))[m3];
    assert.deepEqual([record?.reachable, record?.seen], [false, "no route\\x1b[2J"]);
    assert.ok(printed.every((line) => !line.includes("\x1b")));
  });
  it("credentials are destroyed first: where that fails the next update does both", async () => {
    const hosts = new AnsweringHosts(removalPlanOf(4, [3]).world);
    hosts.settings = { ...hosts.settings, credentials: "destroy" };
    hosts.said[`files ${m3}`] = new Error("the link broke");
    // an error without properties makes the engine keep the old state, in which the report is still due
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
      /The credentials on it were destroyed; left are .*:\n.*none of those that are known/,
    );
  });
  it("one that was gone already is not asked", async () => {
    const hosts = new AnsweringHosts(unreachable(removalPlanOf(4, [3]).world, m3));
    const record = reportIn(await update(hosts, { masters: four }, { masters: three }))[m3];
    assert.equal(record?.reachable, false);
    assert.ok(!hosts.asked.some((command) => command.startsWith("credentials")));
  });
  it("nobody leaves: nothing is looked at, told or lost", async () => {
    const hosts = new AnsweringHosts(removalPlanOf(4, []).world);
    const outs = await update(hosts, { masters: three, report: { [m3]: { at: "before" } } }, { masters: four });
    assert.deepEqual([outs["report"], hosts.asked, printed], [{ [m3]: { at: "before" } }, [], []]);
  });
  it("a preview shows its step only when a change is due", async () => {
    const hosts = new AnsweringHosts(removalPlanOf(4, [3]).world);
    const provider = plainProvider(reporting, () => hosts.session);
    await provider.check?.({ masters: three, retired: { [m3]: "192.168.55.21" } }, { masters: three });
    assert.deepEqual(printed, []);
    await provider.check?.({ masters: four }, { masters: three });
    assert.match(printed.join("\n"), /to do, in this order:\n.*1\. master-3\.example\.com: report who still names it/);
  });
});
