/** Replaces a dead master with an empty machine, and then another master's etcd member, with a fault in every step. */
import assert from "node:assert/strict";
import { resetLab } from "../../lab/lab.ts";
import { loseMachine } from "../../lab/new-machine.ts";
import { assertMembers } from "../lab/members.ts";
import { addSpecialFiles, masterFilesOn, readyMachineFor } from "../lab/replacements.ts";
import { assertBack, editedFilesOn } from "../lab/returns.ts";
import { TestStack, assertSucceeded, changeNetworkOf, memberIdsOn, runScriptOn } from "../lab/stack.ts";
import { isFullGrid } from "../support/samples.ts";
import { isKill } from "./fault-schedule.ts";
import { gridTest } from "./grid-test.ts";
import { rejoinWithFaults } from "./rejoin.ts";

const threeMasters = ["master-0", "master-1", "master-2"];
const staying = ["master-0", "master-1"];
const others = [...staying, "lb-0", "lb-1", "node-0"];

async function assertFirewallStopsRun(stack: TestStack): Promise<void> {
  const firewall = (verb: string): void =>
    changeNetworkOf("master-2", "ip", "rule", verb, "ipproto", "tcp", "sport", "2380", "blackhole");
  const members = await memberIdsOn("master-0");
  firewall("add");
  const { output } = await stack.up().finally(() => firewall("del"));
  assert.match(
    output,
    /cannot reach master-2\S+ on port 2380\.\s+A firewall probably blocks the connection to 192\.168\.55\.13/,
  );
  assert.deepEqual(await memberIdsOn("master-0"), members);
}

gridTest("a dead master is replaced, and a damaged member rejoins with empty data", async (runWithFaults, context) => {
  await resetLab({ masters: 3 });
  for (const host of threeMasters) await addSpecialFiles(host);
  const stack = await TestStack.create("replacement", 3);
  assertSucceeded(await stack.up());
  const [files, own] = [await editedFilesOn(others), await masterFilesOn("master-2")];
  await loseMachine("master-2");

  await runWithFaults("replacement", stack.acknowledge(await readyMachineFor("master-2")), {
    staying,
    afterFault: async ({ step, kind }) => {
      if (!isFullGrid && step === "MasterReturn:edit" && isKill(kind))
        await context.test("a firewall stops the run before etcd is touched", () => assertFirewallStopsRun(stack));
    },
  });
  await context.test("the new machine has the old one's files, and the other hosts' files are unchanged", async () => {
    assert.deepEqual(await editedFilesOn(others), files);
    assert.equal(await masterFilesOn("master-2"), own);
    assert.equal((await runScriptOn("master-2", "cat /var/lib/origin/.docker/config.json")).output, "{}\n");
    await assertMembers(threeMasters, threeMasters);
    await assertBack("master-2", stack);
  });

  await rejoinWithFaults(stack.acknowledge(), runWithFaults, context);
});
