/** etcd 3.2 cannot transfer leadership, so a leader is stopped before its member is removed. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, it, mock } from "node:test";
import { failureWithFakeClock } from "../../support/fake-clock.ts";
import { removalPlanOf } from "../../support/world.ts";
import { FakeEtcd } from "./fake-etcd.ts";

beforeEach(() => mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.now() }));
afterEach(() => mock.timers.reset());

it("does not stop a leader whose removal would then be refused, although the quorum would hold", async () => {
  const etcd = new FakeEtcd("3.2.32", 4, removalPlanOf(4, [3]).change, 3);
  const steps = etcd.plan();
  assert.equal(steps[0]?.do, "stop-leader");
  (etcd.hosts[0] ?? assert.fail()).alarm = "NOSPACE";
  assert.match(await failureWithFakeClock(() => etcd.up(steps)), /was not stopped[^]*active alarm: NOSPACE/);
  assert.deepEqual(etcd.told, []);
});
