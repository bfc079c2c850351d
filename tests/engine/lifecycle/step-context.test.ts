/** When a step queries the cluster, a missing response must not look like an empty list. */
import assert from "node:assert/strict";
import { it } from "node:test";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import {
  disableService,
  queryEndpoints,
  queryNodes,
  queryPods,
} from "../../../providers/engine/lifecycle/step-context.ts";
import { changeWithout, clusterParts, master, probeOutput } from "../../support/world.ts";

const parts = clusterParts(4, [master(3)]);
const queries = {
  nodes: (context: StepContext) => queryNodes(context, master(0)),
  endpoints: async (context: StepContext) => (await queryEndpoints(context, master(0))).addresses,
  [`pods:${master(3)}`]: (context: StepContext) => queryPods(context, master(0), master(3)),
};

function answering(stdout: string, stderr = ""): StepContext {
  const session = {
    host: () => ({ ask: () => Promise.resolve({ code: 0, stdout, stderr }), run: () => Promise.resolve() }),
  };
  return { session, change: changeWithout(4, [3]) } as unknown as StepContext;
}

for (const [part, query] of Object.entries(queries))
  it(`the query for ${part} needs only that part, and fails without it`, async () => {
    assert.notEqual((await query(answering(probeOutput({ [part]: parts[part] ?? "" })))).length, 0);
    await assert.rejects(
      query(answering(probeOutput({}))),
      /Could not query the cluster through master-0.*\n- .*: no response/,
    );
    await assert.rejects(query(answering(probeOutput({ [part]: ["Forbidden", 1] }))), /Forbidden/);
  });

it("a service counts as stopped only if systemd says so", async () => {
  await disableService(answering("inactive\ndisabled\n"), master(3), "origin-node");
  const withoutBus = answering("", "Failed to get D-Bus connection");
  await assert.rejects(disableService(withoutBus, master(3), "origin-node"), /Failed to get D-Bus connection/);
});
