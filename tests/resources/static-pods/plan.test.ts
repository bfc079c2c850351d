/** Tests the plan of StaticPods. Its order relative to Controllers is tested in chain.test.ts. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planStaticPods } from "../../../providers/actions/static-pods/plan.ts";
import { master, removalPlanOf, withMaster } from "../../support/world.ts";

describe("when an earlier run did some or all of the work", () => {
  const { world, change } = removalPlanOf(4, [3]);

  it("moves the API's manifest even if nothing listens on its port", () =>
    assert.deepEqual(
      planStaticPods(withMaster(world, master(3), { pods: ["apiserver.yaml"], listeners: [] }), change)[0]?.commands,
      [
        "etcdctl del /kubernetes.io/masterleases/192.168.55.21; oc patch endpoints kubernetes -n default …   # removes 192.168.55.21, so that pods stop using this API server",
        "mkdir -p /etc/origin/node/pods/disabled",
        "mv /etc/origin/node/pods/apiserver.yaml /etc/origin/node/pods/disabled/apiserver.yaml",
      ],
    ));
});
