/** Tests FlannelNetwork's plan. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ServiceFacts } from "../../../providers/cluster/host/facts.ts";
import { planFlannel } from "../../../providers/actions/plan-flannel.ts";
import { flanneldText, master, removalPlanOf, unreachable, withMaster, withNode } from "../../support/world.ts";
import { briefSteps, worldAfterSteps } from "../plan-helpers.ts";

const node0 = "node-0.example.com";

describe("retiring one of four masters", () => {
  const { world, change } = removalPlanOf(4, [3]);

  it("edits the endpoints and restarts flanneld on every remaining master and every node", () => {
    const steps = planFlannel(world, change);
    assert.deepEqual(
      briefSteps(steps),
      [master(0), master(1), master(2), node0].flatMap((host) => [`edit ${host}`, `restart-flannel ${host}`]),
    );
    for (const step of steps) if (step.do === "edit") assert.equal(step.edit.after, flanneldText(3));
  });

  const stale = (service: ServiceFacts | undefined) => ({ flanneld: service && { ...service, stale: true } });
  it("restarts a flanneld that started before its file was edited", () => {
    const all = worldAfterSteps(world, planFlannel(world, change));
    const half = withNode(
      withMaster(all, master(1), ({ flanneld }) => stale(flanneld)),
      node0,
      ({ flanneld }) => stale(flanneld),
    );
    assert.deepEqual(briefSteps(planFlannel(half, change)), [
      `restart-flannel ${master(1)}`,
      `restart-flannel ${node0}`,
    ]);
  });
  it("edits the file of a stopped flanneld, and does not start it", () => {
    const off = withNode(world, node0, ({ flanneld }) => ({ flanneld: flanneld && { ...flanneld, active: false } }));
    assert.deepEqual(briefSteps(planFlannel(off, change)).slice(-2), [`restart-flannel ${master(2)}`, `edit ${node0}`]);
  });
  it("plans nothing for a node without flannel, or for an unreachable node", () => {
    const none = withNode(world, node0, { flanneldFile: undefined, flanneld: undefined });
    for (const state of [none, unreachable(world, node0)]) assert.equal(planFlannel(state, change).length, 6);
  });
});
