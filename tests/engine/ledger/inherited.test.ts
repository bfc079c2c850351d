/** A return or rejoin that is migrated from a state without a ledger starts no service unless it is known to be open. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { killAt } from "../../harness/interruption.ts";
import { removeMemberOf, takeOutOfService } from "../../../simulator/model/install.ts";
import { asFormat2 } from "../../harness/released-state.ts";
import type { Stack } from "../../harness/stack.ts";
import { assertNoAction, masterName, quickUp, refusalOfUp, startedOn } from "../../simulation/support.ts";
import { afterArrival, beforeArrival, withFinishedFiles } from "./scenario-helpers.ts";

const m3 = masterName(3);
const resume = `resume:${m3}`;

/** Makes the stack look as an earlier release left it, with no ledger and no record of finished operations. */
function asEarlierRelease(stack: Stack): Stack {
  stack.state = asFormat2(stack.state);
  return withFinishedFiles(stack);
}

const takeOut = {
  return: ({ cluster }: Stack) => takeOutOfService(cluster, cluster.machine(m3)),
  rejoin: ({ cluster }: Stack) => {
    cluster.setManifest(cluster.machine(m3), "etcd.yaml", "disabled");
    removeMemberOf(cluster, cluster.machine(m3));
  },
};

async function assertFinishes(stack: Stack): Promise<void> {
  assert.ok((await quickUp(stack)).actions.includes("join-member master-3"));
  const { cluster } = stack;
  assert.deepEqual(startedOn(cluster.machine(m3)), startedOn(cluster.machine(masterName(0))));
  await assertNoAction(stack);
}

for (const kind of ["return", "rejoin"] as const)
  describe(`an inherited ${kind}`, () => {
    async function killed(): Promise<Stack> {
      const stack = await beforeArrival(kind);
      await quickUp(stack, killAt("join-member"));
      return asEarlierRelease(stack);
    }

    it("[slow] starts nothing on a host that was taken out of service after the operation, and offers `resume`", async () => {
      const stack = asEarlierRelease(await afterArrival(kind));
      takeOut[kind](stack.waitDays(90));
      assert.match(await refusalOfUp(stack), /did not record the result.*`resume:master-3\.example\.com`/);
      assert.ok((await stack.preflight()).reasons[0]?.risks.includes(resume));
      await refusalOfUp(stack.acknowledge(`resume:${masterName(2)}`));
    });

    it("[slow] can be cancelled instead", async () => {
      const stack = asEarlierRelease(await afterArrival(kind));
      takeOut[kind](stack);
      const { actions } = await quickUp(kind === "return" ? stack.deleteLine(m3) : stack.putLine(m3, { etcd: false }));
      assert.ok(!actions.includes("join-member master-3"));
      await assertNoAction(stack);
    });

    it("[slow] continues without an acknowledgement if the transcript shows the interruption", async () =>
      assertFinishes(await killed()));

    it("[slow] continues with `resume` if the transcript is lost, and `resume` has no effect afterwards", async () => {
      const stack = await killed();
      stack.cluster.journal = {};
      assert.match(await refusalOfUp(stack), /`resume:master-3/);
      await assertFinishes(stack.acknowledge(resume));
      takeOut[kind](stack.waitDays(90));
      assert.doesNotMatch(await refusalOfUp(stack), /did not record/);
    });

    it("[slow] is finished after one run with the host in service, even if `resume` stays acknowledged", async () => {
      const stack = asEarlierRelease(await afterArrival(kind));
      await assertNoAction(stack.acknowledge(resume));
      takeOut[kind](stack.waitDays(90));
      await refusalOfUp(stack);
    });
  });
