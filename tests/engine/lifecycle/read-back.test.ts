/** Tests what the hosts must show before a step whose response was lost counts as done. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type FreshPlan, reasonNotDone } from "../../../providers/engine/lifecycle/apply-read-back.ts";
import { removalPlanners } from "../../../providers/engine/model/resource-plans.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change, Planner, World } from "../../../providers/engine/model/world.ts";
import { planCaHandOvers } from "../../../providers/resources/certificate-authority/plan.ts";
import { resourceChain, retirementChain } from "../../../providers/resources/chain.ts";
import { planDrain } from "../../../providers/resources/node-drain/plan.ts";
import {
  master,
  removalPlanOf,
  unreachable,
  withBalancer,
  withCluster,
  withEtcd,
  withMaster,
  worldAfter,
} from "../../support/world.ts";

const undoneReason = (step: Step, fresh: FreshPlan) => reasonNotDone(step, fresh, retirementChain);

const [m0, m1, m2, m3] = [master(0), master(1), master(2), master(3)];
/** Gives the controllers' lease to master-1, as after the leaving master has released it. */
const withLeaseMoved = (world: World): World => withCluster(world, { controllers: { "kube-scheduler": m1 } });
const replan = (plan: Planner, world: World, change: Change): FreshPlan => ({
  world,
  change,
  due: plan(world, change),
});

/** Finds the chain's first step of this kind, with its planner and the facts just before it. */
function firstStep(does: Step["do"], number = 0): { step: Step; plan: Planner; world: World; change: Change } {
  const removed = removalPlanOf(4, [3]);
  let world = removed.world;
  const { change } = removed;
  const found: { step: Step; plan: Planner; world: World; change: Change }[] = [];
  for (const plan of planners(change))
    for (let step = plan(world, change)[0]; step !== undefined; step = plan(world, change)[0]) {
      if (step.do === does) found.push({ step, plan, world, change });
      world = worldAfter(world, step);
    }
  return found[number] ?? assert.fail(`no step ${does}`);
}
const planners = (change: Change): Planner[] => [
  planCaHandOvers,
  planDrain,
  ...removalPlanners(change, resourceChain).map(({ plan }) => plan),
];

describe("every step of a removal", () => {
  it("counts as undone until the hosts show its effect", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const kinds = new Set<string>();
    let current = withLeaseMoved(world);
    for (const plan of planners(change))
      for (let step = plan(current, change)[0]; step !== undefined; step = plan(current, change)[0]) {
        kinds.add(step.do);
        assert.equal(undoneReason(step, replan(plan, current, change)), "the step has not taken effect", step.title);
        current = worldAfter(current, step);
        assert.equal(undoneReason(step, replan(plan, current, change)), undefined, step.title);
      }
    for (const does of [
      "balance",
      "drain",
      "disable-manifest",
      "remove-member",
      "edit",
      "restart-master",
      "delete-node",
    ])
      assert.ok(kinds.has(does), `${does} among ${[...kinds].join()}`);
  });
  it("is not affected by a due step of the same kind on another host", () => {
    const { step, plan, world, change } = firstStep("restart-master");
    const other: Step = { ...step, host: m0 };
    const due = plan(world, change).filter((step) => step.do !== "restart-master" || step.host === m1);
    assert.equal(undoneReason(other, { world, change, due }), undefined);
  });
});

describe("if the controllers' leader has changed since the plan was made", () => {
  it("the remaining restarts are reordered, and the restart whose response was lost counts as done", () => {
    const { step, plan, world, change } = firstStep("restart-master");
    const restarts = (state: World): string[] =>
      plan(state, change).flatMap((step) => (step.do === "restart-master" ? [step.host] : []));
    assert.deepEqual([step.host, ...restarts(world)], [m1, m1, m2, m0]);
    const moved = withCluster(worldAfter(world, step), { controllers: { "kube-scheduler": m2 } });
    assert.deepEqual(restarts(moved), [m0, m2]);
    assert.equal(undoneReason(step, replan(plan, moved, change)), undefined);
    const last = plan(world, change).find((step) => step.do === "restart-master" && step.host === m2);
    assert.equal(undoneReason(last ?? assert.fail(), replan(plan, moved, change)), "the step has not taken effect");
  });
});

describe("conditions that the plan does not cover are checked too", () => {
  const done = (does: Step["do"], alter: (world: World) => World, number = 0): string | undefined => {
    const { step, plan, world, change } = firstStep(does, number);
    return undoneReason(step, replan(plan, alter(worldAfter(withLeaseMoved(world), step)), change));
  };
  const same = (world: World): World => world;

  it("a restarted API must be ready", () => {
    const readiness = { ready: false, asked: "/healthz/ready", seen: "HTTP 500" };
    assert.equal(done("restart-master", same), undefined);
    assert.equal(
      done("restart-master", (world) => withMaster(world, m1, { readiness })),
      "the API server is not ready (/healthz/ready: HTTP 500)",
    );
  });
  it("flanneld must be active", () => {
    assert.equal(
      done("restart-flannel", (world) =>
        withMaster(world, m0, ({ flanneld }) => ({ flanneld: flanneld && { ...flanneld, active: false } })),
      ),
      "flanneld is not active",
    );
  });
  it("a master's etcd and API must be healthy after flanneld's restart", () => {
    const readiness = { ready: false, asked: "/healthz/ready", seen: "HTTP no answer" };
    assert.equal(done("restart-flannel", same), undefined);
    assert.equal(
      done("restart-flannel", (world) => withMaster(world, m0, { readiness })),
      "the API server is not ready: HTTP no answer",
    );
    assert.equal(
      done("restart-flannel", (world) => withMaster(world, m0, { etcd: undefined, etcdOutput: "nothing listens" })),
      "etcd is not healthy: nothing listens",
    );
  });
  it("another master, identified by name, must hold the controllers' lease", () => {
    for (const [controllers, reason] of [
      [{ "openshift-master-controllers": m0, "kube-scheduler": m3 }, `${m3} is still the leader for kube-scheduler`],
      [{}, "could not query which host holds the controller leases"],
    ] as const)
      assert.equal(
        done("disable-manifest", (world) => withCluster(world, { controllers })),
        reason,
      );
    // The API has no lease.
    assert.equal(
      done("disable-manifest", (world) => withCluster(world, { controllers: {} }), 1),
      undefined,
    );
  });
  it("the load balancer's other servers must be UP", () => {
    const host = firstStep("balance").step.host;
    assert.equal(
      done("balance", (world) =>
        withBalancer(world, host, ({ stats }) => ({
          stats: stats?.map((row) => (row.server === "master1" ? { ...row, status: "DOWN" } : row)),
        })),
      ),
      "haproxy does not report these servers as UP: master1",
    );
    assert.match(
      done("balance", (world) => withBalancer(world, host, { stats: undefined })) ?? "",
      /^haproxy does not report these servers as UP: /,
    );
  });
  it("after a member's removal, every remaining member must be healthy and must no longer list it", () => {
    assert.equal(
      done("remove-member", (world) => withEtcd(world, { healthy: false, detail: "it does not commit" }, m1)),
      `${m1}: it does not commit`,
    );
    const { step, plan, world, change } = firstStep("remove-member");
    assert.equal(undoneReason(step, replan(plan, worldAfter(world, step), change)), undefined);
    assert.match(undoneReason(step, { world, change, due: [] }) ?? "", /etcd still lists member ed4f0efd277d7599/);
  });
  it("a step on an unreachable host does not count as done", () => {
    const { step, world, change } = firstStep("restart-master");
    const due: Step[] = [];
    assert.equal(
      undoneReason(step, { world: unreachable(worldAfter(world, step), step.host), change, due }),
      `${step.host} is unreachable`,
    );
  });
});
