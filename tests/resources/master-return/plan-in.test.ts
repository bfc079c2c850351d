/** A planner cannot import the resources, so a return lists their `planIn` itself. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { resourceChain } from "../../../providers/resources/chain.ts";
import { returnPlanners } from "../../../providers/resources/master-return/plan.ts";

test("a return calls the planIn of every resource that has one, and no other", () => {
  const declared = resourceChain.flatMap((kind) => ("planIn" in kind ? [kind.planIn] : []));
  assert.deepEqual(new Set(returnPlanners.map(([, planIn]) => planIn)), new Set(declared));
});
