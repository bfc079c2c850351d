/** Tests what the approval of a plan allows after its run was interrupted, and what it never allows. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { it } from "node:test";
import { readPlanFile, withPlanFile } from "../../commands/approved.ts";
import { planFileVariable } from "../../providers/engine/lifecycle/approval.ts";
import { approvedPlanEnvVar } from "../../providers/remote/record/origin.ts";
import { smallClusterRisks } from "../../simulator/config.ts";
import { type Stop, failAt, killAt } from "../harness/interruption.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Run, Stack } from "../harness/stack.ts";
import { isFullGrid, isFullRun, sampleOf } from "../support/samples.ts";
import { requestedOperations } from "./requests.ts";
import { masterName, oneLineOf, powerOff, quickUp } from "./support.ts";

const [m0, m1, m2, m3] = [masterName(0), masterName(1), masterName(2), masterName(3)];

/** Each step has three kinds of interruption, so this is no multiple of three. */
const every = isFullGrid ? 1 : isFullRun ? 5 : 47;

/** Runs `up --approved`, and also returns the id of the plan that its preview made. */
const runApproved = (stack: Stack, approved: string, stop?: Stop): Promise<Run & { id: string }> =>
  withPlanFile(async (path) => {
    Object.assign(process.env, { [planFileVariable]: path, [approvedPlanEnvVar]: approved });
    try {
      const run = await stack.up({ stop });
      return { ...run, refusal: oneLineOf(run.refusal), id: existsSync(path) ? readPlanFile(path).plan : "" };
    } finally {
      for (const name of [planFileVariable, approvedPlanEnvVar]) Reflect.deleteProperty(process.env, name);
    }
  });

const planIdOf = async (stack: Stack): Promise<string> => (await runApproved(stack, "another")).id;

/** Retires a master under an approval, up to the stop. */
async function begun(stop: Stop, leaving = m3): Promise<[Stack, string]> {
  const stack = (await adoptedStack({}, { acknowledge: [...smallClusterRisks] })).deleteLine(leaving);
  const id = await planIdOf(stack);
  assert.ok((await runApproved(stack, id, stop)).stoppedAt);
  return [stack, id];
}

async function assertRefused(stack: Stack, id: string, reason: RegExp): Promise<void> {
  const { refusal, steps } = await runApproved(stack, id);
  assert.match(refusal, /The current plan is not the plan that was approved/);
  assert.match(refusal, reason);
  assert.deepEqual(steps, []);
}

for (const [at, [name, { before, request }]] of sampleOf([...Object.entries(requestedOperations).entries()]))
  void it(`${name} is finished under its approval, wherever it was interrupted`, async () => {
    const start = await adoptedStack({ nodes: 3 }, { retireNodes: true, acknowledge: [...smallClusterRisks] });
    if (before?.(start, 0)) await quickUp(start);
    request(start, 0);
    const [id, { steps }] = [await planIdOf(start), await quickUp(start.copy())];
    const stops = [...steps.keys()].flatMap((n) => [killAt(n), killAt(n, "within"), failAt(n, "after")]);
    const failures: string[] = [];
    for (const stop of stops.filter((_stop, n) => (n + at) % every === 8 % every)) {
      const stack = start.copy();
      const { stoppedAt, error: cause, succeeded: hasEnded } = await runApproved(stack, id, stop);
      // A failure on one of many hosts only postpones that host.
      if (hasEnded) continue;
      // The leaders change, and the backups grow old.
      stack.cluster.leader = stack.cluster.machine(m2).etcdData?.member ?? "";
      const { succeeded, refusal, error, violations } = await runApproved(stack.waitDays(0.1), id);
      if (!succeeded || violations.length > 0)
        failures.push(`${stop.how} ${stop.phase ?? ""} ${stoppedAt?.do ?? cause}: ${refusal}${error}`);
    }
    assert.deepEqual(failures, []);
  });

it("[slow] an approval covers the start of the etcd member that its run had stopped", async () => {
  const [stack, id] = await begun(killAt("remove-member"), m0);
  const { actions, refusal } = await runApproved(powerOff(stack, m2), id);
  assert.deepEqual([refusal, actions.map((action) => action.split(" ")[0])], ["", ["start-member"]]);
});

it("[slow] an approval does not cover other hosts, risks, steps or files", async () => {
  const [stack, id] = await begun(failAt("drain"));
  await assertRefused(stack.copy().acknowledge(...smallClusterRisks, "authority-lost"), id, /- the acknowledged risks/);
  await assertRefused(stack.copy().deleteLine("node-0.example.com"), id, /- the declared hosts/);
  await assertRefused(stack.copy().configure({ credentials: "destroy" }), id, /- master-3\S+ destroy /);
  const edited = stack.copy();
  edited.cluster.inventory.text += "# a comment\n";
  await assertRefused(edited, id, /- this machine: the new content of \S+\/hosts /);
  await assertRefused(stack.copy(), "7f3a-91c2-0b5d", /approved plan has the id 7f3a-91c2-0b5d/);
  // The way out is to approve what remains, and that approval survives an interruption too.
  const rest = await planIdOf(edited);
  assert.ok((await runApproved(edited, rest, killAt("remove-member"))).stoppedAt);
  await assertRefused(edited.copy(), id, /approved plan has the id/);
  assert.ok((await runApproved(edited, rest)).succeeded);
});

it("[slow] an approval does not cover an operation that began without it", async () => {
  const stack = (await adoptedStack()).deleteLine(m3);
  const id = await planIdOf(stack);
  await quickUp(stack, failAt("drain"));
  await assertRefused(stack, id, /approved plan has the id/);
});

it("[slow] an approval never covers a later operation, not even the same one again", async () => {
  const [stack, id] = await begun(killAt("backup"));
  await assertRefused(stack.copy().putLine(m3).deleteLine(m1), id, /approved plan has the id/);
  await quickUp(stack.putLine(m3));
  await quickUp(stack);
  await assertRefused(stack.deleteLine(m3), id, /approved plan has the id/);
});

it("[slow] an approval is used up once its run has ended", async () => {
  const [stack, id] = await begun(failAt("drain"));
  const { text } = stack.cluster.inventory;
  assert.ok((await runApproved(stack, id)).succeeded);
  stack.cluster.inventory.text = text;
  await assertRefused(stack, id, /approved plan has the id/);
});
