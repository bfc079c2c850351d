/**
 * In which order APIs restart, and what is told of a master whose restart failed. The steps themselves are in
 * tests/planners.test.ts.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { mastersOutOfPools } from "../../../providers/engine/model/pools.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import { planMasterConfig } from "../../../providers/resources/master-config/plan.ts";
import { masterConfig } from "../../../providers/resources/master-config/resource.ts";
import { master, removalPlanOf, unreachable, withBalancer, withCluster } from "../../support/world.ts";

const { world, change } = removalPlanOf(4, [3]);
const [lb0, lb1] = ["lb-0.example.com", "lb-1.example.com"];
const led = (controllers: Record<string, string>): World => withCluster(world, { controllers });

describe("APIs restart", () => {
  const restarts = (state: World) =>
    planMasterConfig(state, change).flatMap((step) => (step.do === "restart-master" ? [step] : []));
  const order = (state: World): string[] => restarts(state).map(({ host }) => host);

  it("first where no controllers lead, last where most do", () => {
    assert.deepEqual(
      order(
        led({
          "kube-scheduler": "master-0",
          "kube-controller-manager": "master-0",
          "openshift-master-controllers": master(1),
        }),
      ),
      [master(2), master(1), master(0)],
    );
    assert.deepEqual(
      restarts(led({ "kube-scheduler": "master-1" })).map(({ notes = [] }) => notes.join()),
      ["", "", "after the others, since its controllers lead: kube-scheduler"],
    );
  });
  it("as they are declared, where nobody knows who leads, or one that leaves does: that is told", () => {
    const declared = [master(0), master(1), master(2)];
    for (const state of [
      { ...world, cluster: { unreachable: "no route" } },
      led({}),
      led({ "kube-scheduler": master(3) }),
    ])
      assert.deepEqual(order(state), declared);
    const on = (state: World) => masterConfig.summarize(planMasterConfig(state, change), state, change).on;
    assert.match(on(led({ "kube-scheduler": master(3) })), /one by one, their leader last, out of/);
    assert.match(on(led({ "kube-scheduler": master(0) })), /^master-1, master-2, master-0, one by one, out of/);
  });
});

describe("after a failure", () => {
  const out = withBalancer(world, lb1, ({ stats }) => ({
    stats: (stats ?? []).map((row) => (row.server === "master1" ? { ...row, status: "MAINT" } : row)),
  }));
  it("a master that is out of pools is told, with what comes next", () => {
    assert.deepEqual(mastersOutOfPools(world, change), []);
    assert.deepEqual(mastersOutOfPools(out, change), [
      "master-1.example.com is out of the pools of lb-1.example.com: `pulumi up` puts it back once its API is ready",
    ]);
  });
  it("a load balancer that does not answer hides none of the others", () =>
    assert.equal(mastersOutOfPools(unreachable(out, lb0), change).length, 1));
});
