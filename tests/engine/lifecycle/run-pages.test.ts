/** Tests that the summary of a simulated run distinguishes a replaced master from a restored one. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { newMachineRisk } from "../../../simulator/config.ts";
import { reinstall } from "../../../simulator/model/install.ts";
import { adoptedStack } from "../../harness/prepared-stacks.ts";
import { masterName } from "../../simulation/support.ts";
import { beforeArrival } from "../ledger/scenario-helpers.ts";

it('the summary says "is replaced" if a new machine takes the place of a lost master', async () => {
  const stack = await adoptedStack();
  stack.acknowledge(newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(masterName(3)))));
  assert.match((await stack.mustUp()).summary, /^master-3\.example\.com is replaced: took /m);
});

it('the summary says "is restored" if a retired master returns', async () => {
  const stack = await beforeArrival("return");
  assert.match((await stack.mustUp()).summary, /^master-3\.example\.com is restored: took /m);
});
