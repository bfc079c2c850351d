/** Tests NodeRemoval's plan. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planDrain } from "../../../providers/resources/node-drain/plan.ts";
import { planNodeRemoval } from "../../../providers/resources/node-removal/plan.ts";
import { master, removalPlanOf, withCluster, withMaster } from "../../support/world.ts";
import { briefSteps } from "../plan-helpers.ts";

describe("retiring one of four masters", () => {
  const { world, change } = removalPlanOf(4, [3]);

  it("stops the node service before it deletes the Node", () => {
    const steps = planNodeRemoval(world, change);
    assert.deepEqual(briefSteps(steps), [`stop-node-service ${master(3)}`, `delete-node ${master(0)}`]);
    assert.deepEqual(
      steps.map((step) => step.commands),
      [["systemctl disable --now origin-node.service"], ["oc delete node master-3.example.com"]],
    );
  });

  it("plans nothing once the Node is deleted and its service is stopped and disabled", () => {
    const gone = withCluster(world, ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== master(3)) }));
    assert.deepEqual(briefSteps(planNodeRemoval(gone, change)), [`stop-node-service ${master(3)}`]);
    assert.deepEqual(planDrain(gone, change), []);
    const off = withMaster(gone, master(3), ({ nodeService }) => ({
      nodeService: nodeService && { ...nodeService, active: false, enabled: false },
    }));
    assert.deepEqual(planNodeRemoval(off, change), []);
  });
  it("still disables a service that is stopped but enabled, or running but disabled", () => {
    for (const [active, enabled] of [
      [false, true],
      [true, false],
    ] as const) {
      const half = withMaster(world, master(3), ({ nodeService }) => ({
        nodeService: nodeService && { ...nodeService, active, enabled },
      }));
      assert.equal(planNodeRemoval(half, change)[0]?.do, "stop-node-service");
    }
  });
});
