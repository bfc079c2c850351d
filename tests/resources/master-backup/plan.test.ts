/** Tests MasterBackup's plan. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planBackups } from "../../../providers/backup/plan.ts";
import { master, removalPlanOf } from "../../support/world.ts";
import { briefSteps } from "../plan-helpers.ts";

describe("retiring one of four masters", () => {
  const { world, change } = removalPlanOf(4, [3]);

  it("backs up every master, starting with the leaving master", () => {
    const steps = planBackups(world, change);
    assert.deepEqual(
      briefSteps(steps),
      [3, 0, 1, 2].map((n) => `backup ${master(n)}`),
    );
    assert.ok(steps.every((step) => step.what === "master"));
  });
});
