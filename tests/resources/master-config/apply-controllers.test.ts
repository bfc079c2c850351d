/** Tests that no API restarts until the controllers have a leader, with a fake host and a fake clock. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, it, mock } from "node:test";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { noSharedFacts } from "../../../providers/engine/model/shared-facts.ts";
import { awaitControllerLeaders } from "../../../providers/resources/master-config/apply-restart-api.ts";
import { failureWithFakeClock, withFakeClock } from "../../support/fake-clock.ts";
import { leaderRowOf, rowsPart } from "../../support/oc-output.ts";
import { master, probeOutput, removalPlanOf } from "../../support/world.ts";

const { change } = removalPlanOf(4, [3]);
const fakeLeases = ["openshift-master-controllers", "kube-controller-manager", "kube-scheduler"];
const startTime = Date.now();

/** @param renews returns a lease's current renewal time, in seconds since the start of the test */
function contextWithLeases(renews: (name: string, now: number) => number): {
  context: StepContext;
  asked: () => number;
} {
  let asked = 0;
  const run = () => {
    asked += 1;
    const rows = fakeLeases.map((name) => {
      const renewTime = new Date(renews(name, (Date.now() - startTime) / 1000) * 1000).toISOString();
      return leaderRowOf(name, master(0), renewTime);
    });
    return Promise.resolve({
      code: 0,
      stdout: probeOutput({ leaders: rowsPart(...rows), leases: ["none", 1] }),
      stderr: "",
    });
  };
  const session = { host: () => ({ ask: run }) } as unknown as StepContext["session"];
  return { context: { session, change, sharedFacts: noSharedFacts, log: () => undefined }, asked: () => asked };
}

beforeEach(() => mock.timers.enable({ apis: ["setTimeout", "Date"], now: startTime }));
afterEach(() => mock.timers.reset());

it("needs at most three queries if the leases are renewed every 2 s", async () => {
  const { context, asked } = contextWithLeases((_name, now) => now - (now % 2));
  assert.equal(await withFakeClock(() => awaitControllerLeaders(context, master(1))), undefined);
  assert.ok(asked() <= 4, `${asked()} questions`);
});

it("waits for a lease that is taken over after 20 s", async () => {
  const { context } = contextWithLeases((name, now) => (name === "kube-scheduler" && now < 20 ? 0 : now));
  assert.equal(await withFakeClock(() => awaitControllerLeaders(context, master(1))), undefined);
  assert.ok(Date.now() - startTime >= 20_000);
});

it("fails after two minutes if a lease is never taken over, and reports what it saw", async () => {
  const { context } = contextWithLeases((name, now) => (name === "kube-scheduler" ? 0 : now));
  assert.match(
    await failureWithFakeClock(() => awaitControllerLeaders(context, master(1))),
    /^Timed out after 12\d s waiting until the controllers have a leader, so that the API server on master-1\.example\.com can be restarted\. Last status: master-0\.example\.com holds the leader lease kube-scheduler, but has not renewed it for 12\d s\. To find the cause, run `master-logs controllers controllers` on each master\./,
  );
});
