/** Tests a state from before master-3 was retired. The state lists four masters, but only three are declared. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planStaticPods } from "../../../providers/actions/static-pods/plan.ts";
import { clusterPlanners } from "../../../providers/engine/model/resource-plans.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import { resourceChain } from "../../../providers/resources/chain.ts";
import { planControllers } from "../../../providers/resources/controllers/plan.ts";
import { preflightTexts as judge } from "../../support/preflight.ts";
import {
  changeWithout,
  healthyWorld,
  inventoryOfFile,
  inventoryText,
  master,
  mastersOf,
  unreachable,
} from "../../support/world.ts";

const m3 = master(3);
const four = mastersOf(4);
const change = changeWithout(4, [3]);
const host = healthyWorld(4).hosts[m3] ?? assert.fail();
/** Nothing refers to master-3 any more. The host is reachable, and its services are stopped. */
const retiredWorld: World = {
  ...healthyWorld(3),
  hosts: {
    ...healthyWorld(3).hosts,
    [m3]: {
      ...host,
      pods: [],
      disabledPods: ["apiserver.yaml", "controller.yaml", "etcd.yaml"],
      listeners: [],
      nodeService: undefined,
      etcd: undefined,
      etcdOutput: "nothing listens on port 2379",
    },
  },
};
const stillListedWorld: World = { ...retiredWorld, inventory: inventoryOfFile("/srv/stack/hosts", inventoryText(4)) };

describe("a master that was retired after the state was written", () => {
  it("causes no refusal and no step if it is reachable", () => {
    assert.deepEqual(judge(retiredWorld, change, four).refusals, []);
    assert.deepEqual(
      [...clusterPlanners(change, resourceChain), planControllers, planStaticPods].flatMap((plan) =>
        plan(retiredWorld, change),
      ),
      [],
    );
  });
  it("only gets a note if it is unreachable and nothing refers to it", () => {
    const { refusals, transient, notes } = judge(unreachable(retiredWorld, m3), change, four);
    assert.deepEqual([refusals, transient], [[], []]);
    assert.ok(
      notes.includes(
        `${m3} has already left the cluster. This run updates the Pulumi state, which still lists the host. No action is needed. The run could not inspect the host itself. Cause: ${m3}: Timed out while waiting for handshake`,
      ),
      notes.join("\n"),
    );
  });
  it("is refused until host-gone is acknowledged if it is unreachable and still referred to", () => {
    const { refusals } = judge(unreachable(stillListedWorld, m3), change, four);
    assert.match(
      refusals.join(),
      /^master-3\.example\.com is being retired, but it is unreachable\. .*`host-gone:master-3\.example\.com`/,
    );
    assert.equal(refusals.length, 1);
    const acknowledged = changeWithout(4, [3], [`host-gone:${m3}`]);
    assert.deepEqual(judge(unreachable(stillListedWorld, m3), acknowledged, four).refusals, []);
  });
  it("is refused with advice if an equally old configuration still declares it", () => {
    const { refusals } = judge(retiredWorld, changeWithout(4, []), four);
    assert.ok(
      refusals.includes(
        `${m3} is in the stack configuration, but is not an etcd member. ` +
          "It looks like a retired master, because its API server manifest is in /etc/origin/node/pods/disabled. A restore needs the Pulumi state that retired it. If it was removed on purpose, delete its entry from `openshift-masters:masters`. " +
          "Otherwise, add it to etcd with openshift-ansible's playbooks/openshift-etcd/scaleup.yml. Use a copy of the inventory without the [lb] group, to protect haproxy.cfg. See docs/add-or-bring-back.md#use-the-playbooks.",
      ),
      refusals.join("\n"),
    );
  });
});
