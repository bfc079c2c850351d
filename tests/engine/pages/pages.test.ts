/** Tests the full text of each page, for a terminal of 80 columns, of which Pulumi uses four for indentation. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planDocument } from "../../../providers/engine/pages/document.ts";
import { renderRefusals } from "../../../providers/engine/pages/error-page.ts";
import {
  type PlannedResource,
  checkSeconds,
  goneMasterWarnings,
  outlineOf,
} from "../../../providers/engine/pages/outline.ts";
import { renderPlan } from "../../../providers/engine/pages/plan-page.ts";
import { renderRunSummary } from "../../../providers/engine/pages/summary-page.ts";
import { Refusal } from "../../../providers/formats/text/refusal.ts";
import { resourceChain } from "../../../providers/resources/chain.ts";
import { runPreflightChecks } from "../../../providers/resources/preflight/run-checks.ts";
import { checkedRefusals, manualReference, refusalsWithMessages, refusedHeading } from "../../support/preflight.ts";
import { changeWithout, healthyWorld, master, mastersOf, removalPlanOf, unreachable } from "../../support/world.ts";
import { planOf } from "./plan.ts";

const m3 = master(3);
const footer = "add --diff to see the file edits and commands";
const hostsFileStep = `Check /etc/hosts on 6 hosts, which still refers to ${m3}.`;
const unwrapped = { columns: Infinity };
const fits = (page: string): void => {
  const lines = page.split("\n");
  assert.ok(lines.length <= 40, `${lines.length} lines`);
  for (const line of lines) assert.ok(line.length <= 76, `${line.length} columns: ${line}`);
};

describe("the plan", () => {
  it("of a retirement", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const page = renderPlan(planOf(world, change, mastersOf(4), { left: [hostsFileStep] }), footer);
    fits(page);
    assert.equal(
      page,
      `Retire master-3.example.com (192.168.55.21)

    masters: 4 → 3 · etcd members: 4 (4 healthy) → 3
    etcd tolerates 1 failure, as before
    takes about 3 min · to undo, put the entry back

  1 back up       4 masters, saved on each host and in ./backups        5 s
  2 back up etcd  snapshot on master-2, /etc/etcd of every member       5 s
  3 controllers   stop the controllers on master-3; they fail over      5 s
  4 load balancer lb-0, lb-1: remove master-3 from pools, reload       10 s
  5 drain         master-3: evict 1 pod (default/router-1-abcde)       10 s
  6 stop API      stop the API server on master-3                       5 s
  7 etcd          remove member ed4f0efd277d7599 (master-3)            25 s
  8 restart API   master-1, master-2, master-0, one at a time, each    45 s
                  taken out of lb-0, lb-1 first
  9 flannel       4 hosts: update etcd endpoints, restart flanneld     40 s
                  (docker keeps running)
 10 endpoints     wait until the kubernetes service lists 3 masters     5 s
 11 node          master-3: stop the node service, delete the Node     10 s
 12 inventory     edit /srv/stack/hosts                                 5 s
 13 verify        check cluster health; list what still refers to       5 s
                  master-3, and its credentials

    manual steps  Check /etc/hosts on 6 hosts, which still refers to
                    master-3.example.com.

    ${footer}`,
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
      return parts.find(({ brief }) => brief.what === "load balancer")?.seconds;
    };
    assert.deepEqual([secondsWithThird(false), secondsWithThird(true)], [10, 15]);
  });
  it("of an adoption", () => {
    const page = renderPlan(planOf(healthyWorld(4), changeWithout(4, []), undefined), footer);
    fits(page);
    assert.equal(
      page,
      `Adopt 4 masters: only backups are taken

    4 of 4 masters ready, 4 of 4 etcd members healthy, 5 of 5 nodes ready
    takes about 9 s

  1 back up       4 masters, saved on each host and in ./backups        5 s
  2 back up etcd  snapshot on master-3, /etc/etcd of every member       5 s

    ${footer}`,
    );
  });
  for (const [count, dead, leaves, line] of [
    [5, 4, 4, "etcd members: 5 (4 healthy) → 4 · etcd tolerates 1 failure, as before"],
    [4, 3, 3, "etcd members: 4 (3 healthy) → 3 · etcd will tolerate 1 failure (now: 0)"],
    [5, undefined, 4, "etcd members: 5 (5 healthy) → 4 · etcd will tolerate 1 failure (now: 2)"],
  ] as const)
    it(`of ${count} masters${dead === undefined ? "" : ", one of them dead"} computes the fault tolerance from the healthy members`, () => {
      const { world, change } = removalPlanOf(count, [leaves], ["even-members", `host-gone:${master(leaves)}`]);
      const seen = dead === undefined ? world : unreachable(world, master(dead));
      assert.equal(
        outlineOf(planOf(seen, change, mastersOf(count))).standing,
        `masters: ${count} → ${count - 1} · ${line}`,
      );
    });
  describe("for a master that is acknowledged as gone", () => {
    const rowsFor = (count: number, leaving: number[]): string[] => {
      const { world, change } = removalPlanOf(count, leaving, [`host-gone:${m3}`]);
      return outlineOf(planOf(unreachable(world, m3), change, mastersOf(count)))
        .parts.filter(({ brief }) => ["drain", "node"].includes(brief.what))
        .map(({ brief }) => `${brief.what}: ${brief.on}`);
    };
    it("claims no eviction and no stopped node service", () =>
      assert.deepEqual(rowsFor(4, [3]), [
        "drain: master-3: cordon only, no drain (unreachable, and you acknowledged host-gone); deleting a Node evicts its pods",
        "node: master-3: delete the Node",
      ]));
    it("counts only the pods of a reachable master that is retired with it", () =>
      assert.equal(
        rowsFor(5, [3, 4])[0],
        "drain: master-4: evict 1 pod (default/router-1-abcde); master-3: cordon only, no drain (unreachable, and you acknowledged host-gone); deleting a Node evicts its pods",
      ));
  });
  it("as JSON has a note of several lines on one line", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const notes = ["It appears in:\n- the Node list\nRun this:\n  oc get nodes"];
    const document = planDocument(planOf(world, change, mastersOf(4), { notes, left: notes }), new Date());
    const oneLine = ["It appears in: - the Node list Run this: oc get nodes"];
    assert.deepEqual([document.toKnow, document.leftToYou], [oneLine, oneLine]);
    assert.doesNotMatch(JSON.stringify(document), /\\x0a/);
  });
  it("counts the time of parallel resources only once", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const part = (type: string, seconds: number, beside?: string, host = m3): PlannedResource => ({
      type,
      beside,
      steps: [{ do: "restart-flannel", host, title: String(seconds) }],
    });
    const secondsFor = (...parts: PlannedResource[]): number =>
      outlineOf(planOf(world, change, mastersOf(4), { parts, secondsOf: ({ title }) => Number(title) })).seconds -
      checkSeconds * new Set(parts.map(({ type }) => type)).size;
    const pools = Object.keys(change.settings.loadBalancers).map((name, n) =>
      part("LoadBalancerPool", 4 + n, "Controllers", name),
    );
    assert.equal(secondsFor(part("MasterBackup", 7), part("EtcdSnapshot", 2, "MasterBackup"), part("NodeDrain", 1)), 8);
    assert.equal(secondsFor(...pools), 4 + 5);
    assert.equal(secondsFor(part("Controllers", 6), ...pools), 4 + 5);
    assert.equal(secondsFor(part("Controllers", 15), ...pools), 15);
  });
  const nothingToDo = "Nothing to do: 4 of 4 masters ready, 4 of 4 etcd members healthy, 5 of 5\n  nodes ready.";
  it("with nothing to do is one sentence", () =>
    assert.equal(renderPlan(planOf(healthyWorld(4), changeWithout(4, []), mastersOf(4))), nothingToDo));
  it("with nothing to do still shows the manual follow-up", () =>
    assert.equal(
      renderPlan(planOf(healthyWorld(4), changeWithout(4, []), mastersOf(4), { left: ["restart them"] })),
      `${nothingToDo}\n    manual steps  restart them`,
    ));
  for (const leaving of [[3], []])
    it(`prints every manual step and note whole, with ${leaving.length} masters leaving`, () => {
      const { world, change } = removalPlanOf(4, leaving);
      const left = Array.from({ length: 9 }, (_, n) => `${"A sentence about a host. ".repeat(10)}Run \`step ${n}\`.`);
      for (const items of [{ left }, { notes: left }]) {
        const page = renderPlan(planOf(world, change, mastersOf(4), items));
        assert.ok(page.replace(/\s+/g, " ").includes(left.join(" ")), page);
      }
    });
});

describe("a refusal", () => {
  it("with one reason is a single error", () =>
    assert.equal(
      renderRefusals(refusalsWithMessages("m-1 is down."), unwrapped),
      `${refusedHeading}\n\nError: m-1 is down.${manualReference()}`,
    ));
  it("with several reasons lists them in order, up to a limit", () => {
    const reasons = Array.from({ length: 100 }, (_, n) => `Reason ${n}.`);
    const errors = reasons.slice(0, 12).map((reason, n) => `Error ${n + 1} of 100: ${reason}${manualReference()}`);
    assert.equal(
      renderRefusals(refusalsWithMessages(...reasons), unwrapped),
      [`${refusedHeading}\nFix these 100 errors in this order.`, ...errors, "Not shown: 88 more errors."].join("\n\n"),
    );
  });
  it("shows an `acknowledge` line with the new risks and those already accepted", () => {
    const { world, change } = removalPlanOf(3, [2], ["even-members", "local-data:m-9"]);
    const { refusals } = runPreflightChecks(world, change, mastersOf(3), resourceChain);
    assert.equal(refusals.length, 1);
    assert.match(
      renderRefusals(checkedRefusals(refusals), { ...unwrapped, acceptedRisks: change.settings.acknowledge }),
      /errors\.md#etcd\n\nTo accept this risk, .* in Pulumi\.<stack>\.yaml, replacing any existing `acknowledge` line:\n\n {2}openshift-masters:acknowledge: \[even-members, local-data:m-9, below-three-masters\]\n\nSee .*docs\/reference\/configuration\.md#risks$/,
    );
  });
  it("for too few masters suggests undoing the change before it offers the risk", () => {
    const { world, change } = removalPlanOf(3, [2]);
    const page = renderRefusals(
      checkedRefusals(runPreflightChecks(world, change, mastersOf(3), resourceChain).refusals),
      unwrapped,
    );
    assert.match(
      page,
      /by mistake, put it back\.\n {2}To continue anyway, acknowledge `below-three-masters`\..*\nTo accept these risks, /s,
    );
  });
  it("ends each error with its code and its section of the manual", () => {
    const reasons = (["quorum-lost", "disk-space"] as const).map(
      (code) => new Refusal(code, { summary: "It failed." }),
    );
    assert.deepEqual(
      renderRefusals(reasons, unwrapped)
        .split(/\n\nError \d of 2: It failed\./)
        .slice(1),
      [manualReference("quorum-lost", "etcd"), manualReference("disk-space", "backups")],
    );
  });
  it("explains the risk of `host-gone` for a host that may be running, and offers no unrelated remedy", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const before = mastersOf(4);
    const page = (name: string) =>
      renderRefusals(
        checkedRefusals(runPreflightChecks(unreachable(world, name), change, before, resourceChain).refusals),
        unwrapped,
      );
    assert.match(
      page("master-3.example.com"),
      /only for a machine that is permanently powered off\. .* a master that still runs, its API server keeps serving .*\[host-gone:master-3\.example\.com\]\n\nSee /s,
    );
    assert.doesNotMatch(page("master-1.example.com"), /openshift-masters:acknowledge/);
  });
});

it("the summary at the end of a run", () => {
  const page = renderRunSummary({
    retired: ["master-3.example.com"],
    adopted: [],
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
    `master-3.example.com is retired: took 2 min 44 s
  3 of 3 masters ready, etcd 3 of 3 healthy, 4 of 4 nodes ready
    problems      node-1.example.com is NotReady: Kubelet stopped posting
                    node status
    backups       /srv/backups
    postponed     node-7: it cannot be reached`,
  );
});

it("the summary's follow-up has at most four lines of tasks, and points to the report", () => {
  const record = { at: "", reachable: true, stillNamed: [], notMended: [], notSwept: ["node-0"], destroy: [] };
  const credential = { path: "/root/.kube/config", what: "", rotation: "OpenShift's CA" } as const;
  const findings = ["/etc/hosts", "/etc/resolv.conf", "/etc/fstab"].flatMap((what) =>
    ["master-0", "master-1"].map((on) => ({ leaving: m3, on, what, lines: [7], outcome: { left: "delete it" } })),
  );
  const page = renderRunSummary({
    retired: ["master-3.example.com"],
    adopted: [],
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
    `master-3.example.com is retired: took 2 min 44 s
  3 of 3 masters ready, etcd 3 of 3 healthy
    warning       Do not start master-3.example.com on the cluster's
                    network. Its API server and controllers would run
                    again. See
                    docs/finish-a-retirement.md#start-a-retired-host
    backups
      /srv/long/long/long/long/long/long/long/long/long/long/long/long/backups
    follow-up     destroy 2 credentials on the retired host; edit
                    /etc/hosts on 2 hosts and 2 more; look for references
                    to the retired host (the automatic search was
                    incomplete)
                  for details, run \`npm run report\``,
  );
});
