/** The file of finished operations can close an operation, but has no other effect. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { masterPaths } from "../../../providers/cluster/paths.ts";
import { listOperations } from "../../../providers/engine/ledger/ledger.ts";
import { killAt } from "../../harness/interruption.ts";
import { takeOutOfService } from "../../../simulator/model/install.ts";
import { textOf } from "../../../simulator/model/machine.ts";
import { adoptedStack } from "../../harness/prepared-stacks.ts";
import type { Stack } from "../../harness/stack.ts";
import {
  assertNoAction,
  assertNoUpdate,
  masterName,
  nodeName,
  quickUp,
  refusalOfUp,
} from "../../simulation/support.ts";
import { afterArrival, beforeArrival, operationOf, preflightLedger, withFinishedFiles } from "./scenario-helpers.ts";

const [m0, m1, m2, m3] = [masterName(0), masterName(1), masterName(2), masterName(3)];

const mastersWithLine = ({ cluster }: Stack, line: string): string[] =>
  cluster.machines.filter(({ finished }) => finished?.includes(line)).map(({ name }) => name);

async function assertNotRestored(stack: Stack): Promise<void> {
  takeOutOfService(stack.waitDays(90).cluster, stack.cluster.machine(m3));
  await refusalOfUp(stack);
}

describe("the record of a finished operation", () => {
  it("[slow] is not written by the first `up`, or by an `up` with nothing to do", async () => {
    const stack = await adoptedStack();
    await quickUp(stack);
    assert.ok(stack.cluster.machines.every(({ finished }) => finished === undefined));
  });

  it("[slow] is written on the remaining masters, and on a restored master", async () => {
    const [retired, restored] = [await beforeArrival("return"), await afterArrival("return")];
    assert.deepEqual(mastersWithLine(retired, operationOf(retired, m3).id), [m0, m1, m2]);
    assert.deepEqual(mastersWithLine(restored, operationOf(restored, m3).id), [m0, m1, m2, m3]);
  });

  it("[slow] counts even if only one master has it", async () => {
    const stack = await afterArrival("return");
    withFinishedFiles(stack).cluster.machine(m1).finished = [operationOf(stack, m3).id];
    await assertNotRestored(stack);
  });

  for (const phase of ["before", "after"] as const)
    it(`[slow] is written by a later run if the run is killed ${phase} that step`, async () => {
      const stack = await beforeArrival("return");
      await quickUp(stack, killAt("record-end", phase));
      await assertNoAction(stack);
      await assertNoUpdate(stack);
      await assertNotRestored(stack);
    });
});

describe("a missing or outdated file causes no refusal", () => {
  it("after a retirement", async () => {
    const stack = withFinishedFiles(await beforeArrival("return"));
    await assertNoAction(stack.deleteLine(m3));
  });

  for (const kind of ["return", "rejoin"] as const) {
    it(`[slow] after a ${kind}, the next run closes the operation`, async () => {
      const older = (await beforeArrival(kind)).cluster.machine(m0).finished;
      const stack = withFinishedFiles(await afterArrival(kind), older);
      await assertNoAction(stack);
      await assertNoUpdate(stack);
      await assertNotRestored(stack);
    });

    it(`[slow] after a ${kind}, another master can be retired at once`, async () => {
      const stack = withFinishedFiles(await afterArrival(kind));
      assert.ok((await quickUp(stack.deleteLine(m2))).actions.includes("remove-member master-2"));
    });
  }
});

describe("a forged file", () => {
  it("opens no operation and changes no identity", async () => {
    const stack = await adoptedStack();
    const before = preflightLedger(stack);
    await assertNoUpdate(withFinishedFiles(stack, ["20260101-120000-abcdef-12345678", "x+follow-up", m3, "__proto__"]));
    assert.deepEqual(preflightLedger(stack), before);
  });

  it("does not reopen a finished return with a follow-up line", async () => {
    const stack = await afterArrival("return");
    await assertNotRestored(withFinishedFiles(stack, [`${operationOf(stack, m3).id}+follow-up`]));
  });

  it("[slow] can close an interrupted retirement, which then causes a refusal instead of being hidden", async () => {
    const stack = await adoptedStack();
    await quickUp(stack.deleteLine(m3), killAt("remove-member"));
    assert.match(await refusalOfUp(withFinishedFiles(stack, [operationOf(stack, m3).id])), /master-3/);
  });

  it("[slow] is not read on a master that is being retired", async () => {
    const stack = await adoptedStack();
    await quickUp(stack.deleteLine(m3), killAt("remove-member"));
    stack.cluster.machine(m3).finished = [operationOf(stack, m3).id];
    assert.ok((await quickUp(stack)).actions.includes("remove-member master-3"));
  });
});

describe("an operation that skipped an unreachable node", () => {
  const starts = {
    retirement: async () => (await adoptedStack()).deleteLine(m3),
    return: () => beforeArrival("return"),
    rejoin: () => beforeArrival("rejoin"),
  };
  for (const [kind, start] of Object.entries(starts))
    it(`[slow] a ${kind} edits the node once it is reachable, and is then finished`, async () => {
      const stack = await start();
      const node = stack.cluster.machine(nodeName(0));
      node.ssh = false;
      await quickUp(stack);
      const { id } = operationOf(stack, m3, kind === "rejoin" ? "etcd" : "master");
      assert.deepEqual(mastersWithLine(stack, id), []);
      assert.ok(mastersWithLine(stack, `${id}+follow-up`).includes(m0));

      node.ssh = true;
      assert.deepEqual((await quickUp(stack)).actions, ["edit node-0 flanneld", "restart-flannel node-0"]);
      assert.equal(textOf(node, masterPaths.flanneld).includes(m3), kind !== "retirement");
      await assertNoUpdate(stack);

      const states = listOperations(preflightLedger(stack)).map(({ operation }) => operation.state);
      assert.match(states.join(" "), /^(?:done|ended)$/);
    });

  it("[slow] starts nothing on a master that was taken out of service meanwhile", async () => {
    const stack = await beforeArrival("return");
    stack.cluster.machine(nodeName(0)).ssh = false;
    await quickUp(stack);
    await assertNotRestored(stack);
  });
});
