/** Retires five of twelve nodes at once, with a fault in every step, while clients use an application. */
import assert from "node:assert/strict";
import {
  assertNodesRetired,
  nodeServiceStateOn,
  resetLabWithNodes,
  routerServersOn,
  underRouteLoad,
  wantedRouterReplicas,
} from "../lab/nodes.ts";
import { assertSucceeded } from "../lab/stack.ts";
import { gridTest } from "./grid-test.ts";
import { gridNodes } from "./operations.ts";

const staying = ["master-0", "master-1", "master-2"];

gridTest("five nodes are retired", async (runWithFaults, context) => {
  const { stack, simulator } = await resetLabWithNodes("node-retirement");
  try {
    assertSucceeded(await stack.up());
    stack.set("retireNodes", "true").set("drain", "{ atOnce: 3 }");
    for (const name of gridNodes) stack.drop(name);
    await underRouteLoad(() => runWithFaults("node retirement", stack, { staying }));
    await context.test("they are out of the cluster, the pools and the inventory", async () => {
      await assertNodesRetired(gridNodes, 7);
      assert.equal(await wantedRouterReplicas(), 1);
      for (const name of ["infra-1", "node-1"]) assert.equal(await nodeServiceStateOn(name), "inactive disabled");
      for (const balancer of ["lb-0", "lb-1"])
        assert.deepEqual(await routerServersOn(balancer), ["router-http,infra-0,UP", "router-https,infra-0,UP"]);
    });
  } finally {
    await simulator.stop();
  }
});
