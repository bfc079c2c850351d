/** A recovery that release 0.15.0 began, wherever it was killed, is finished by this one. */
import assert from "node:assert/strict";
import { it } from "node:test";
import type { RecoveryRequest } from "../../providers/formats/recovery-record.ts";
import { killAt } from "../harness/interruption.ts";
import type { Machine } from "../../simulator/model/machine.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { sampleOf } from "../support/samples.ts";
import { fromSet, recommended, recovered } from "./recoveries.ts";
import { masterName, powerOff } from "./support.ts";

const gone = [masterName(0), masterName(3)];

/** That release recorded no history, and its point of no return came as soon as the new data was built. */
function asReleased(machine: Machine, { cluster }: Stack): void {
  machine.keptData = (machine.keptData ?? []).map((kept) => ({
    ...kept,
    folder: kept.folder.replace(/-after-.*/, ""),
  }));
  if (machine.recovery === undefined) return;
  const { format, id, sequence, plan, request, phase, members, pods, rebuilt, memberIds } = machine.recovery;
  const isRestored = phase !== "begun";
  const cutOff = isRestored ? request.gone.map((name) => cluster.machine(name)) : [];
  const lost = Object.fromEntries(cutOff.map(({ name, address }) => [name, { address, since: cluster.now }]));
  machine.recovery = {
    format,
    id,
    sequence,
    plan,
    request,
    phase,
    isRestored,
    members,
    pods,
    rebuilt,
    lost,
    memberIds,
  };
}

/** An earlier roll-back has left a set that names a recovery of which no host knows any longer. */
async function afterOutage(): Promise<Stack> {
  const stack = await adoptedStack({ masters: 4, flannel: false });
  await recovered(stack, fromSet(stack, { rollBack: true }));
  stack.waitDays(1).cluster.acceptWrites();
  stack.nightlyBackup().waitDays(1).cluster.acceptWrites();
  return gone.reduce(powerOff, stack);
}

const sources: Record<string, (stack: Stack) => RecoveryRequest["source"]> = {
  "a member": () => ({ member: masterName(1) }),
  "a set": (stack) => fromSet(stack).source,
};

for (const [name, sourceOf] of Object.entries(sources))
  it(`[slow] a recovery from ${name} ends with the same data`, async () => {
    const start = await afterOutage();
    const request = fromSet(start, { source: sourceOf(start), gone });
    const whole = start.copy();
    const { steps } = await recovered(whole, request);
    const actions = steps.map((step) => step.do);
    const [first, last] = [actions.indexOf("record-recovery"), actions.lastIndexOf("record-recovery")];
    for (const at of sampleOf([...steps.keys()].slice(first + 1, last + 1), 4)) {
      const stack = start.copy();
      await stack.recover(request, { stop: killAt(at) });
      for (const machine of stack.cluster.machines) asReleased(machine, stack);
      assert.deepEqual(await recommended(stack), request, `killed before step ${at}, ${steps[at]?.do ?? ""}`);
      await recovered(stack, request);
      assert.deepEqual(stack.cluster.log?.writes, whole.cluster.log?.writes);
    }
  });
