/** Tests the step that restores a returning master's Node, on a fake cluster. */
import assert from "node:assert/strict";
import { it, mock } from "node:test";
import type { Session, StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { noSharedFacts } from "../../../providers/engine/model/shared-facts.ts";
import type { CommandOptions } from "../../../providers/remote/host/host.ts";
import { restoreNode } from "../../../providers/resources/master-return/apply.ts";
import { withFakeClock } from "../../support/fake-clock.ts";
import { jsonRowsPart } from "../../support/oc-output.ts";
import { changeWithout, clusterParts, master, probeOutput } from "../../support/world.ts";

const egressParts = (items: readonly object[]) => ({
  subnets: jsonRowsPart(items.filter((item) => "kind" in item && item.kind === "HostSubnet")),
  projects: jsonRowsPart(items.filter((item) => "kind" in item && item.kind === "NetNamespace")),
});

it("waits for the HostSubnet, and puts back only the egress IPs that are still free, before the last patch", async (t) => {
  mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.now() });
  t.after(() => mock.timers.reset());
  const other = { kind: "HostSubnet", metadata: { name: "node-1" }, egressIPs: ["10.0.0.201"], hostIP: "10.0.0.31" };
  const answers = [[other], [other, { kind: "HostSubnet", metadata: { name: master(3) }, hostIP: "10.0.0.21" }]];
  const [sent, said]: [string[], string[]] = [[], []];
  const ask = (_script: string, { what }: CommandOptions) => {
    const parts = what.includes("egress") ? egressParts(answers.shift() ?? []) : clusterParts(4, []);
    return Promise.resolve({ code: 0, stdout: probeOutput(parts) });
  };
  const run = (script: string) => Promise.resolve(sent.push(script.replace(/.* oc /, "")));
  const change = changeWithout(4, []);
  const session = { host: () => ({ ask, run }), requirePermission: () => Promise.resolve() } as unknown as Session;
  const context: StepContext = { session, change, sharedFacts: noSharedFacts, log: (text) => said.push(text) };
  const failure = await withFakeClock(() =>
    restoreNode(context, {
      do: "restore-node",
      host: master(0),
      node: master(3),
      title: "",
      first: [],
      last: ["patch", "node"],
      egress: { egressIPs: ["10.0.0.200", "10.0.0.201"], egressCIDRs: [] },
    }),
  );
  assert.equal(failure, undefined);
  assert.deepEqual(sent, [
    `patch hostsubnet ${master(3)} --type merge -p '{"egressIPs":["10.0.0.200"]}'`,
    "patch node",
  ]);
  assert.ok(
    said.includes(
      "this master does not get its former egress IP 10.0.0.201 back, because the node node-1 now uses that IP. No action is needed",
    ),
    String(said),
  );
});
