/** Tests the plan of Controllers. Its order relative to StaticPods is tested in chain.test.ts. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planControllers } from "../../../providers/resources/controllers/plan.ts";
import { master, removalPlanOf, startedAt, withMaster } from "../../support/world.ts";
import { onlyStep } from "../plan-helpers.ts";

describe("when an earlier run did some or all of the work", () => {
  const { world, change } = removalPlanOf(4, [3]);

  it("waits for the port to close if the manifest is moved but the process still listens", () => {
    const step = onlyStep(
      planControllers(
        withMaster(world, master(3), {
          pods: ["apiserver.yaml", "etcd.yaml"],
          listeners: [{ port: 8444, since: startedAt }],
        }),
        change,
      ),
    );
    assert.ok(step.do === "disable-manifest");
    assert.equal(step.title, "wait until port 8444 of the controllers is closed");
    assert.deepEqual(step.commands, []);
  });
});
