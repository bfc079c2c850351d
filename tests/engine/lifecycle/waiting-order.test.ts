/** Tests the dependencies between resources, and that the order of parallel resources does not affect the result. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { refuseSkippedResources } from "../../../providers/engine/lifecycle/approval.ts";
import { declaredResources, resourceDependencies } from "../../../providers/engine/lifecycle/declared-resources.ts";
import { RunPages } from "../../../providers/engine/lifecycle/run-pages.ts";
import type { Session } from "../../../providers/engine/lifecycle/session.ts";
import { resourceLabel } from "../../../providers/engine/model/inputs.ts";
import { balancerBatches } from "../../../providers/engine/model/schedule.ts";
import { planId } from "../../../providers/engine/pages/plan-hash.ts";
import { checkSettings } from "../../../providers/formats/check-settings.ts";
import type { Settings } from "../../../providers/formats/settings.ts";
import { resourceChain, retirementChain } from "../../../providers/resources/chain.ts";
import { fc } from "../../support/fast-check.ts";
import { mastersOf, removalPlanOf, settingsWith } from "../../support/world.ts";

type BalancerSort = "reloads" | "restarts" | "command";

/** The load balancers are named lb-0, lb-1 and so on. */
function settingsWithBalancers(sorts: readonly BalancerSort[]): Settings {
  const entries = sorts.map((sort, n): [string, object] => [
    `lb-${n}`,
    sort === "command"
      ? { kind: "command", set: "./set.sh", verify: "./verify.sh" }
      : { address: `192.168.55.${100 + n}`, restart: sort === "restarts" },
  ]);
  return checkSettings({ ...settingsWith(mastersOf(4)), loadBalancers: Object.fromEntries(entries) });
}
const poolLabel = (n: number): string => `LoadBalancerPool lb-${n}`;
const allAwaited = (order: ReadonlyMap<string, readonly string[]>, label: string): string[] =>
  (order.get(label) ?? []).flatMap((other) => [other, ...allAwaited(order, other)]);

describe("the batches of load balancers", () => {
  const cases: [what: string, sorts: BalancerSort[], turns: string][] = [
    ["none", [], ""],
    ["the first load balancer is updated alone", ["reloads", "reloads"], "0 1"],
    ["later haproxies are updated together", ["reloads", "reloads", "reloads", "reloads"], "0 123"],
    ["a haproxy that restarts is updated alone", ["reloads", "reloads", "restarts", "reloads", "reloads"], "0 1 2 34"],
    ["each command load balancer is updated alone", ["reloads", "command", "command", "reloads"], "0 1 2 3"],
  ];
  for (const [what, sorts, turns] of cases)
    it(what, () => {
      const settings = settingsWithBalancers(sorts);
      const found = balancerBatches(Object.keys(settings.loadBalancers), settings);
      assert.equal(found.map((turn) => turn.join("").replaceAll("lb-", "")).join(" "), turns);
    });
});

describe("the dependencies between resources", () => {
  it("the snapshot runs in parallel with the backup, and the controllers with the load balancers", () =>
    assert.deepEqual(
      [...resourceDependencies(retirementChain, settingsWithBalancers(["reloads", "reloads", "reloads"]))].slice(0, 11),
      [
        ["Preflight", []],
        ["MasterBackup", ["Preflight"]],
        ["EtcdSnapshot", ["Preflight"]],
        ["MasterAddition", ["MasterBackup", "EtcdSnapshot"]],
        ["CertificateAuthority", ["MasterAddition"]],
        ["Controllers", ["CertificateAuthority"]],
        [poolLabel(0), ["CertificateAuthority"]],
        [poolLabel(1), [poolLabel(0)]],
        [poolLabel(2), [poolLabel(0)]],
        ["NodeDrain", ["Controllers", poolLabel(1), poolLabel(2)]],
        ["StaticPods", ["NodeDrain"]],
      ],
    ));

  it("without load balancers, the drain waits for the controllers", () =>
    assert.deepEqual(resourceDependencies(retirementChain, settingsWithBalancers([])).get("NodeDrain"), [
      "Controllers",
    ]));

  it("nothing is changed before both backups, and from the drain on each resource waits for all earlier ones", () => {
    const sort = fc.constantFrom<BalancerSort>("reloads", "restarts", "command");
    fc.assert(
      fc.property(fc.array(sort, { maxLength: 6 }), (sorts) => {
        const order = resourceDependencies(retirementChain, settingsWithBalancers(sorts));
        const labels = [...order.keys()];
        const drain = labels.indexOf("NodeDrain");
        assert.ok(labels.indexOf("EtcdMembership") > drain);
        assert.deepEqual(labels.slice(drain - sorts.length, drain), [...sorts.keys()].map(poolLabel));
        for (const [at, label] of labels.entries()) {
          const awaited = new Set(allAwaited(order, label));
          if (at > 2) assert.ok(awaited.has("MasterBackup") && awaited.has("EtcdSnapshot"), label);
          if (at >= drain) assert.deepEqual(awaited, new Set(labels.slice(0, at)), label);
        }
      }),
      { seed: 311, numRuns: 100 },
    );
  });
});

describe("the check for skipped resources", () => {
  const settings = settingsWithBalancers(["reloads", "reloads", "reloads", "command"]);
  const backedUp = ["Preflight", "MasterBackup", "EtcdSnapshot", "MasterAddition", "CertificateAuthority"];
  const check = (label: string, checked: readonly string[]): void =>
    refuseSkippedResources(
      {
        chain: retirementChain,
        settings,
        pages: { log: { hasEngine: true } },
        sharedFacts: { checked },
      } as unknown as Session,
      label,
    );

  it("does not require a resource that only runs in parallel", () => {
    check("EtcdSnapshot", ["Preflight"]);
    check(poolLabel(0), backedUp);
    check(poolLabel(2), [...backedUp, poolLabel(0)]);
  });
  it("does not require a `kind: command` load balancer, which this provider never checks", () =>
    check("NodeDrain", [...backedUp, "Controllers", ...[0, 1, 2].map(poolLabel)]));
  it("requires all direct and indirect dependencies", () => {
    assert.throws(
      () => check("CertificateAuthority", ["Preflight", "MasterBackup"]),
      /Skipped: EtcdSnapshot, MasterAddition\. Without/,
    );
    assert.throws(
      () => check("NodeDrain", ["Preflight", "EtcdSnapshot", "CertificateAuthority", poolLabel(0), poolLabel(2)]),
      /Skipped: MasterBackup, MasterAddition, Controllers, LoadBalancerPool lb-1\. Without/,
    );
  });
});

it("the plan, its details and its hash do not depend on the order in which the resources were checked", async () => {
  const { world, change } = removalPlanOf(4, [3]);
  const resources = declaredResources(retirementChain, change.settings).map(({ kind, inputs }) => ({
    kind,
    label: resourceLabel(kind, inputs),
    steps: kind.plan(world, change, inputs, resourceChain),
  }));
  async function pageAfter(checked: typeof resources): Promise<string> {
    let shown = "";
    const page = (text: string): Promise<void> => Promise.resolve(void (shown = text));
    const log = { hasEngine: true, command: { showsDiff: true }, print: page };
    const pages = new RunPages("/nonexistent");
    Object.assign(pages, { isPreview: true, log });
    for (const { kind, label, steps } of checked) {
      pages.addPlan(kind, label, steps, true);
      for (const { title } of steps) pages.addDetail(label, title);
    }
    const labels = [...resourceDependencies(retirementChain, change.settings).keys()];
    const plan = await pages.wholePlan(world, change, mastersOf(4), labels);
    await pages.showPlan(plan, planId(plan), labels);
    return shown;
  }
  const inOrder = await pageAfter(resources);
  assert.match(inOrder, /^\[MasterBackup\] [^]*^\[EtcdSnapshot\] [^]*^ +plan \w{4}-\w{4}-\w{4}$/m);
  assert.equal(await pageAfter(resources.toReversed()), inOrder);
});
