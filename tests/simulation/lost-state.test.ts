/** Kills each operation, then loses the state or restores an older one. `npm run test:all` kills at every step. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { newMachineRisk, smallClusterRisks } from "../../simulator/config.ts";
import { describeStep } from "../harness/describe.ts";
import { killAt } from "../harness/interruption.ts";
import { followAdvice } from "../harness/invariants/advice.ts";
import { announcesSecondRun, checkNothingLeft } from "../harness/invariants/second-run.ts";
import { addServerLines, reinstall, site } from "../../simulator/model/install.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { isFullGrid, isFullRun } from "../support/samples.ts";
import { assertAdviceResolves, requestedOperations } from "./requests.ts";
import { masterName, quickUp, refusalOfUp } from "./support.ts";

/** A refusal may require a manual step, such as adding a server line, which the simulator cannot perform. */
async function needsManualWork(stack: Stack, accepted: Stack["config"]): Promise<boolean> {
  const { reasons } = await stack.preflight();
  return reasons.length > 0 && "undecided" in (await followAdvice(stack, accepted, reasons));
}

const isTakenForRetired = async (stack: Stack): Promise<boolean> =>
  (await stack.preflight()).reasons[0]?.message.includes("It looks like a retired master") === true;

for (const [name, { before, request }] of Object.entries(requestedOperations))
  void it(`[slow] ${name} is killed, and its state is lost or replaced`, async () => {
    const start = await adoptedStack(
      { masters: 5, nodes: 2 },
      { retireNodes: true, acknowledge: [...smallClusterRisks] },
    );
    const states = new Set([undefined, start.state]);
    if (before?.(start, 1)) await quickUp(start);
    states.add(start.state);
    const accepted = structuredClone(start.config);
    request(start, 1);
    const { steps } = await quickUp(start.copy());
    const lastOfEachKind = steps.filter((step, at) => steps.findLastIndex((other) => other.do === step.do) === at);
    const usual = lastOfEachKind.filter((step) =>
      ["restart-master", "join-member", "put-back", "restore-node", "delete-node"].includes(step.do),
    );
    assert.notDeepEqual(usual, []);
    const sample = isFullRun ? lastOfEachKind : usual;
    for (const step of isFullGrid ? steps : sample) {
      const killed = start.copy();
      await quickUp(killed, killAt(steps.indexOf(step), "within"));
      for (const state of states) {
        const stack = killed.copy().restoreState(state);
        // Without a state, a new master that has a Node is restored. The refusals then ask to add its server lines.
        const hasNode = /addition|move/.test(name) && stack.cluster.findNode(masterName(8)) !== undefined;
        if (hasNode && state === undefined) addServerLines(stack.cluster, site.master(8));
        // Only the state shows that a machine is half set up, so the manual says to install it again.
        if (name === "a replacement" && (await stack.preflight()).refusal !== "") request(stack, 1);
        else if (await needsManualWork(stack, accepted)) continue;
        // A restore needs the state that retired the master. Without it, the way out is to delete the line again.
        if (name === "a return" && state === undefined && (await isTakenForRetired(stack)))
          stack.deleteLine(masterName(3));
        await assertAdviceResolves(stack, accepted).catch((cause: unknown) => {
          throw new Error(`after a kill in ${describeStep(step)}: ${(cause as Error).message}`, { cause });
        });
      }
    }
  });

it("[slow] the plan announces the second run that finishes an etcd host's retirement", async () => {
  const members = [site.master(0), site.master(1), site.etcd(2)];
  const stack = await adoptedStack({ members }, { acknowledge: [...smallClusterRisks] });
  await quickUp(stack.deleteLine(site.etcd(2).name), killAt("restart-master"));
  assert.ok(announcesSecondRun(await stack.restoreState().mustUp()));
});

it("[slow] a half-built machine that is retired with an old state is restored after a new installation", async () => {
  const stack = await adoptedStack({ masters: 5 }, { acknowledge: [...smallClusterRisks] });
  const [name, oldState] = [masterName(3), stack.state];
  const installAgain = (): Stack =>
    stack.acknowledge(...smallClusterRisks, newMachineRisk(reinstall(stack.cluster, site.master(3))));
  await quickUp(installAgain(), killAt("start-node-service"));
  stack.restoreState(oldState).deleteLine(name);
  await quickUp(stack.acknowledge(...stack.config.acknowledge, `host-gone:${name}`));
  assert.match(await refusalOfUp(stack.putLine(name)), /meant to replace \S+, install its operating system again/);
  await quickUp(installAgain());
  assert.ok(stack.cluster.memberOn(stack.cluster.machine(name)));
  assert.deepEqual(await checkNothingLeft(stack), []);
});
