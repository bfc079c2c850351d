/** Tests the full text of each page, for a terminal of 80 columns, of which Pulumi uses four for indentation. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { renderRefusals } from "../../../providers/engine/pages/error-page.ts";
import { type PlannedResource, goneMasterWarnings, outlineOf } from "../../../providers/engine/pages/outline.ts";
import { renderPlan } from "../../../providers/engine/pages/plan-page.ts";
import { renderRunSummary } from "../../../providers/engine/pages/summary-page.ts";
import { Refusal } from "../../../providers/formats/text/refusal.ts";
import { runPreflightChecks } from "../../../providers/resources/preflight/run-checks.ts";
import { checkedRefusals, manualReference, refusalsWithMessages } from "../../support/preflight.ts";
import { changeWithout, healthyWorld, master, mastersOf, removalPlanOf, unreachable } from "../../support/world.ts";
import { planOf } from "./plan.ts";

const m3 = master(3);
const fits = (page: string): void => {
  const lines = page.split("\n");
  assert.ok(lines.length <= 40, `${lines.length} lines`);
  for (const line of lines) assert.ok(line.length <= 76, `${line.length} columns: ${line}`);
};

describe("the plan", () => {
  it("of a retirement", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const page = renderPlan(
      planOf(world, change, mastersOf(4), { left: ["/etc/hosts names master-3.example.com on 6 hosts"] }),
      "every file and command: --diff",
    );
    fits(page);
    assert.equal(
      page,
      `Retire master-3.example.com (192.168.55.21)

    masters 4 → 3 · etcd 4 of 4 healthy → 3: one may fail, as before
    about 3 min · undone by putting the line back

  1 back up       4 masters, there and in ./backups                     5 s
  2 snapshot      etcd, from master-2; /etc/etcd of each member         5 s
  3 controllers   master-3: off, until others lead                      5 s
  4 balancers     lb-0, lb-1: master-3 out of the pools, reload        10 s
  5 drain         master-3: 1 pod moves: default/router-1-abcde        10 s
  6 switch off    master-3: its API                                     5 s
  7 etcd          remove member ed4f0efd277d7599 (master-3)            25 s
  8 restart API   master-1, master-2, master-0, one by one, out of     45 s
                  lb-0, lb-1 meanwhile
  9 flannel       4 hosts: its etcd endpoints, restart without         40 s
                  docker
 10 endpoints     the kubernetes service names 3 masters                5 s
 11 node          master-3: node service off, Node deleted             10 s
 12 inventory     /srv/stack/hosts                                      5 s
 13 report        Nodes and controllers; who still names master-3;      5 s
                  credentials there

    left to you   /etc/hosts names master-3.example.com on 6 hosts

    every file and command: --diff`,
    );
  });
  it("adds up the time of the load balancers batch by batch", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const secondsWithThird = (restart: boolean): number | undefined => {
      const plan = planOf(world, change, mastersOf(4));
      const second = plan.parts.findLast(({ type }) => type === "LoadBalancerPool") ?? assert.fail();
      const third = { ...second, steps: second.steps.map((step) => ({ ...step, host: "lb-2" })) };
      const { loadBalancers } = change.settings;
      const entry = Object.values(loadBalancers).find((some) => some.kind === "haproxy") ?? assert.fail();
      const settings = { ...change.settings, loadBalancers: { ...loadBalancers, "lb-2": { ...entry, restart } } };
      const { parts } = outlineOf({ ...plan, parts: [...plan.parts, third], change: { ...change, settings } });
      return parts.find(({ brief }) => brief.what === "balancers")?.seconds;
    };
    assert.deepEqual([secondsWithThird(false), secondsWithThird(true)], [10, 15]);
  });
  it("of an adoption", () => {
    const page = renderPlan(planOf(healthyWorld(4), changeWithout(4, []), undefined), "every file and command: --diff");
    fits(page);
    assert.equal(
      page,
      `Adopt 4 masters: nothing is changed but the backups

    4 of 4 masters ready, etcd 4 of 4 healthy, 5 of 5 nodes ready
    about 5 s

  1 back up       4 masters, there and in ./backups                     5 s
  2 snapshot      etcd, from master-3; /etc/etcd of each member         5 s

    every file and command: --diff`,
    );
  });
  for (const [count, dead, leaves, line] of [
    [5, 4, 4, "etcd 4 of 5 healthy → 4: one may fail, as before"],
    [4, 3, 3, "etcd 3 of 4 healthy → 3: one may fail, none before"],
    [5, undefined, 4, "etcd 5 of 5 healthy → 4: one may fail, 2 before"],
  ] as const)
    it(`of ${count} masters${dead === undefined ? "" : ", one of them dead"} computes the fault tolerance from the healthy members`, () => {
      const { world, change } = removalPlanOf(count, [leaves], ["even-members", `host-gone:${master(leaves)}`]);
      const seen = dead === undefined ? world : unreachable(world, master(dead));
      assert.equal(outlineOf(planOf(seen, change, mastersOf(count))).standing.split(" · ")[1], line);
    });
  it("counts the time of parallel resources only once", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const part = (type: string, seconds: number, beside?: string, host = m3): PlannedResource => ({
      type,
      beside,
      steps: [{ do: "restart-flannel", host, title: String(seconds) }],
    });
    const secondsFor = (...parts: PlannedResource[]): number =>
      outlineOf(planOf(world, change, mastersOf(4), { parts, secondsOf: ({ title }) => Number(title) })).seconds;
    const pools = Object.keys(change.settings.loadBalancers).map((name, n) =>
      part("LoadBalancerPool", 4 + n, "Controllers", name),
    );
    assert.equal(secondsFor(part("MasterBackup", 7), part("EtcdSnapshot", 2, "MasterBackup"), part("NodeDrain", 1)), 8);
    assert.equal(secondsFor(...pools), 4 + 5);
    assert.equal(secondsFor(part("Controllers", 6), ...pools), 4 + 5);
    assert.equal(secondsFor(part("Controllers", 15), ...pools), 15);
  });
  it("with nothing to do is one line", () =>
    assert.equal(
      renderPlan(planOf(healthyWorld(4), changeWithout(4, []), mastersOf(4))),
      "Nothing to do: 4 of 4 masters ready, etcd 4 of 4 healthy, 5 of 5 nodes ready.",
    ));
  it("with nothing to do still shows the manual follow-up", () =>
    assert.equal(
      renderPlan(planOf(healthyWorld(4), changeWithout(4, []), mastersOf(4), { left: ["restart them"] })),
      "Nothing to do: 4 of 4 masters ready, etcd 4 of 4 healthy, 5 of 5 nodes ready.\n    left to you   restart them",
    ));
  it("fits on one screen, however many notes there are", () => {
    const { world, change } = removalPlanOf(6, [3, 4, 5], ["below-three-masters", "even-members"]);
    const many = Array.from({ length: 50 }, (_, n) => `${n} ${"a long sentence about a host ".repeat(10)}`);
    const page = renderPlan(planOf(world, change, mastersOf(6), { notes: many, left: many }), "more");
    fits(page);
    assert.match(page, /^Retire master-3\.example\.com .*\n/);
    assert.match(page, / {18}…\n/);
  });
});

describe("a refusal", () => {
  it("with one reason is a single sentence", () =>
    assert.equal(
      renderRefusals(refusalsWithMessages("m-1 is down: start it")),
      `refused, nothing was touched: m-1 is down: start it${manualReference()}`,
    ));
  it("with several reasons lists them in order, up to a limit", () => {
    const page = renderRefusals(refusalsWithMessages(...Array.from({ length: 100 }, (_, n) => `reason ${n}`)));
    assert.match(page, /^refused, nothing was touched: 100 reasons, to be mended in this order\n {2}1\. reason 0\n/);
    assert.match(page, /\n {2}12\. reason 11\n {2}… and 88 more reasons\n\nMore in \S+$/);
  });
  it("shows an `acknowledge` line with the new risks and those already accepted", () => {
    const { world, change } = removalPlanOf(3, [2], ["even-members", "local-data:m-9"]);
    const { refusals } = runPreflightChecks(world, change, mastersOf(3));
    assert.equal(refusals.length, 1);
    assert.match(
      renderRefusals(checkedRefusals(refusals), change.settings.acknowledge),
      /this risk, make this the only `acknowledge` line of Pulumi\.<stack>\.yaml \(docs\/risks\.md\):\n\n {2}openshift-masters:acknowledge: \[even-members, local-data:m-9, below-three-masters\]\n\nMore under "etcd" in \S+$/,
    );
  });
  it("for too few masters suggests undoing the change before it offers the risk", () => {
    const { world, change } = removalPlanOf(3, [2]);
    const page = renderRefusals(checkedRefusals(runPreflightChecks(world, change, mastersOf(3)).refusals));
    assert.match(page, /\n\nIf you did not mean to go below three, put the line back\.\nTo accept these risks, /);
  });
  it("ends with the manual's sections for its reasons, each listed once", () => {
    const reasons = (["quorum-lost", "disk-space", "member-unhealthy"] as const).map((code) => new Refusal(code, "so"));
    assert.equal(
      renderRefusals(reasons).split("3. so")[1],
      manualReference("etcd") + manualReference("Backups and room").slice(1),
    );
  });
  it("explains the risk of `host-gone` for a host that may be running, and offers no unrelated remedy", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const before = mastersOf(4);
    const page = (name: string) =>
      renderRefusals(checkedRefusals(runPreflightChecks(unreachable(world, name), change, before).refusals));
    assert.match(
      page("master-3.example.com"),
      /is for a machine that is off for good: .* if a master still runs, its API goes on .*\[host-gone:master-3\.example\.com\]\n\nMore /s,
    );
    assert.doesNotMatch(page("master-1.example.com"), /openshift-masters:acknowledge/);
  });
});

it("the summary at the end of a run", () => {
  const page = renderRunSummary({
    retired: ["master-3.example.com"],
    adopted: [],
    stepCount: 42,
    seconds: 164,
    status: "3 of 3 masters ready, etcd 3 of 3 healthy, 4 of 4 nodes ready",
    troubles: ["node-1.example.com is NotReady: Kubelet stopped posting node status"],
    backupDir: "/srv/backups",
    reports: [],
    postponed: { "node-7": "it cannot be reached" },
    warnings: [],
  });
  fits(page);
  assert.equal(
    page,
    `master-3.example.com is retired: 42 steps in 2 min 44 s
  3 of 3 masters ready, etcd 3 of 3 healthy, 4 of 4 nodes ready
    not well      node-1.example.com is NotReady: Kubelet stopped posting
                    node status
    backups       /srv/backups
    left behind   node-7: it cannot be reached`,
  );
});

it("the summary's follow-up has at most three lines, and points to the report", () => {
  const record = { at: "", reachable: true, stillNamed: [], notMended: [], notSwept: ["node-0"], destroy: [] };
  const credential = { path: "/root/.kube/config", what: "", rotation: "OpenShift's CA" } as const;
  const findings = ["/etc/hosts", "/etc/resolv.conf", "/etc/fstab"].flatMap((what) =>
    ["master-0", "master-1"].map((on) => ({ leaving: m3, on, what, lines: [7], outcome: { left: "delete it" } })),
  );
  const page = renderRunSummary({
    retired: ["master-3.example.com"],
    adopted: [],
    stepCount: 42,
    seconds: 164,
    status: "3 of 3 masters ready, etcd 3 of 3 healthy",
    troubles: [],
    backupDir: `/srv/${"long/".repeat(12)}backups`,
    reports: [{ findings, record: { ...record, credentials: [credential, credential] } }],
    postponed: {},
    warnings: goneMasterWarnings({
      world: unreachable(healthyWorld(4), m3),
      change: changeWithout(4, [3], [`host-gone:${m3}`]),
    }),
  });
  assert.equal(
    page,
    `master-3.example.com is retired: 42 steps in 2 min 44 s
  3 of 3 masters ready, etcd 3 of 3 healthy
    never         start master-3.example.com on the cluster's network:
                    its API and its controllers would work again
                    (docs/how-to/finish-a-retirement.md)
    backups
      /srv/long/long/long/long/long/long/long/long/long/long/long/long/backups
    follow-up     destroy 2 credentials; edit /etc/hosts on 2 hosts and 2
                    more; search the places that were skipped
                  details: \`npm run report\``,
  );
});
