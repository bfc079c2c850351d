/** Tests which steps NodeDrain plans for a leaving master. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planDrain } from "../../../providers/resources/node-drain/plan.ts";
import { master, removalPlanOf, unreachable, withCluster, worldAfter } from "../../support/world.ts";
import { briefSteps } from "../plan-helpers.ts";

describe("retiring one of four masters", () => {
  const { world, change } = removalPlanOf(4, [3]);

  it("cordons and drains the Node by running oc on a remaining master", () => {
    const steps = planDrain(world, change);
    assert.deepEqual(briefSteps(steps), [`cordon ${master(0)}`, `drain ${master(0)}`]);
    assert.deepEqual(steps[0]?.commands, ["oc adm cordon master-3.example.com"]);
    assert.equal(steps[1]?.commands?.[0], "oc adm drain master-3.example.com --ignore-daemonsets --timeout=300s");
    assert.equal(steps[1].title, `drain ${master(3)}: evict 1 pod (default/router-1-abcde)`);
  });
  it("turns acknowledged risks into drain flags, only for the host that they refer to", () => {
    const flags = (acknowledge: string[]) =>
      planDrain(world, removalPlanOf(4, [3], acknowledge).change).flatMap((step) =>
        step.do === "drain" ? [step.flags] : [],
      );
    assert.deepEqual(flags([`evict-bare-pods:${master(3)}`]), [["--ignore-daemonsets", "--force"]]);
    assert.deepEqual(flags([`local-data:${master(3)}`]), [["--ignore-daemonsets", "--delete-local-data"]]);
    assert.deepEqual(flags([`local-data:${master(2)}`, `evict-bare-pods:${master(1)}`]), [["--ignore-daemonsets"]]);
  });

  it("drains a cordoned Node that has pods, and an empty Node only if it is not cordoned yet", () => {
    const cordoned = withCluster(world, ({ nodes }) => ({
      nodes: nodes.map((node) => ({ ...node, unschedulable: node.name === master(3) })),
    }));
    assert.deepEqual(briefSteps(planDrain(cordoned, change)), [`drain ${master(0)}`]);
    const empty = withCluster(world, ({ pods }) => ({ pods: { [master(3)]: (pods[master(3)] ?? []).slice(0, 3) } }));
    const steps = planDrain(empty, change);
    assert.deepEqual(briefSteps(steps), [`cordon ${master(0)}`, `drain ${master(0)}`]);
    assert.equal(steps[1]?.title, `drain ${master(3)}: currently no pods to evict`);
    const [cordon] = steps;
    assert.deepEqual(planDrain(worldAfter(empty, cordon ?? assert.fail()), change), []);
  });
  it("lists at most five pods in the drain's title", () => {
    const many = withCluster(world, ({ pods }) => {
      const pod = (pods[master(3)] ?? []).at(-1) ?? assert.fail();
      return { pods: { [master(3)]: [1, 2, 3, 4, 5, 6].map((n) => ({ ...pod, name: `p${n}` })) } };
    });
    assert.equal(
      planDrain(many, change)[1]?.title,
      `drain ${master(3)}: evict 6 pods (default/p1, default/p2, default/p3, default/p4, default/p5, …)`,
    );
  });
});

describe("when the leaving host is gone and that is acknowledged", () => {
  const { world: whole, change } = removalPlanOf(4, [3], [`host-gone:${master(3)}`]);
  const world = unreachable(whole, master(3));

  it("cordons the Node but does not drain it, because its kubelet would not respond", () =>
    assert.deepEqual(briefSteps(planDrain(world, change)), [`cordon ${master(0)}`]));
});
