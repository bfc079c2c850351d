/** Tests which APIs restart when an etcd member is added again. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { smallClusterRisks } from "../../simulator/config.ts";
import { failAt, killAt } from "../harness/interruption.ts";
import { site } from "../../simulator/model/install.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Run, Stack } from "../harness/stack.ts";
import { masterName, quickUp } from "./support.ts";

const name = (n: number): string => site.master(n).name;
const restartsIn = ({ actions }: Run): string[] =>
  actions.flatMap((action) => /^restart-master (.*)/.exec(action)?.[1] ?? []).toSorted();

const leaveBy = {
  rejoin: (stack: Stack, n: number): Stack => stack.putLine(name(n), { etcd: false }),
  return: (stack: Stack, n: number): Stack => stack.deleteLine(name(n)),
};

for (const [operation, leave] of Object.entries(leaveBy))
  describe(`a ${operation}`, () => {
    /** The running APIs know only two members, and two more members have been added since they started. */
    async function beforeFifthMember(): Promise<Stack> {
      const stack = await adoptedStack({ masters: 5 }, { acknowledge: [...smallClusterRisks] });
      for (const n of [2, 3, 4]) leave(stack, n);
      await stack.mustUp();
      for (const n of [2, 3]) assert.deepEqual(restartsIn(await stack.putLine(name(n)).mustUp()), []);
      assert.deepEqual((await stack.mustUp()).steps, []);
      return stack.putLine(name(4));
    }
    const fewestKnown = ({ cluster }: Stack): number =>
      Math.min(...cluster.servingMasters.map(({ apiEndpoints }) => apiEndpoints.length));

    it("[slow] restarts only the APIs that could lose all the members they know while etcd keeps its quorum", async () => {
      const stack = await beforeFifthMember();
      const tooFew = stack.cluster.servingMasters.filter(({ apiEndpoints }) => apiEndpoints.length <= 2);
      const run = await stack.mustUp();
      assert.deepEqual(
        restartsIn(run),
        tooFew.map((machine) => machine.name.split(".")[0]),
      );
      assert.ok(tooFew.length >= 2 && fewestKnown(stack) > 2);
      assert.deepEqual((await stack.mustUp()).steps, []);
    });

    it("[slow] restarts them after a kill, and when `restart` changes from `later` to `now`", async () => {
      const stack = await beforeFifthMember();
      const later = stack.copy().configure({ restart: "later" });
      await stack.mustUp({ stop: killAt("restart-master") });
      await stack.mustUp();
      assert.deepEqual(restartsIn(await later.mustUp()), []);
      await later.configure({ restart: "now" }).mustUp();
      assert.deepEqual([fewestKnown(stack) > 2, fewestKnown(later) > 2], [true, true]);
    });
  });

it("[slow] a restart that a killed run has requested is finished before the master is put back into the pools", async () => {
  const stack = await adoptedStack();
  await stack.deleteLine(name(3)).configure({ restart: "later" }).mustUp();
  const requested = stack.cluster.now;
  const { actions } = await stack.mustUp({
    probes: (probes) => ({
      master: async (host, folder) => ({
        ...(await probes.master(host, folder)),
        ...(host.name === name(0) && { restartRequested: requested }),
      }),
    }),
  });
  assert.deepEqual(actions, ["restart-master master-0"]);
});

it("a master that a failed restart left out of the pools restarts first, so that the other can follow", async () => {
  const stack = await adoptedStack({ masters: 3 }, { acknowledge: [...smallClusterRisks] });
  const { stoppedAt } = await quickUp(stack.deleteLine(masterName(2)), failAt("restart-master", "within"));
  stack.cluster.leaseHolder = stoppedAt?.host ?? assert.fail();
  const { steps } = await quickUp(stack);
  assert.equal(steps.find((step) => step.do === "restart-master")?.host, stoppedAt?.host);
});
