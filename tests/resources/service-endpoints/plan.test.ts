/** Tests the plan of ServiceEndpoints. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planEndpoints } from "../../../providers/resources/service-endpoints/plan.ts";
import { removalPlanOf } from "../../support/world.ts";
import { onlyStep } from "../plan-helpers.ts";

describe("retiring one of four masters", () => {
  const { world, change } = removalPlanOf(4, [3]);

  it("waits until the kubernetes service lists exactly the remaining masters", () => {
    const step = onlyStep(planEndpoints(world, change));
    assert.ok(step.do === "await-endpoints");
    assert.deepEqual(step.addresses, ["192.168.55.12", "192.168.55.13", "192.168.55.8"]);
    assert.match(step.title, /no longer list 192\.168\.55\.21$/);
  });
});
