/**
 * Every ordered pair of operations: the first is interrupted in each of its resources, and then the second is asked
 * for. The run either does both, or its refusal leads to an order that works. `npm run test:all` plays them all.
 */
import assert from "node:assert/strict";
import { it } from "node:test";
import { newMachineRisk, smallClusterRisks } from "../../simulator/config.ts";
import { type Stop, failAt, killAt } from "../../simulator/interruption.ts";
import { findWayOut } from "../../simulator/invariants/advice.ts";
import { announcesSecondRun, checkNothingLeft } from "../../simulator/invariants/second-run.ts";
import { describeViolation } from "../../simulator/invariants/violation.ts";
import { addMaster, reinstall, site } from "../../simulator/model/install.ts";
import { adoptedStack } from "../../simulator/prepared-stacks.ts";
import type { Stack } from "../../simulator/stack.ts";
import { masterName, nodeName, quickUp } from "./support.ts";

/** The two operations of a pair are about different hosts: `n` is 0 for the first, and 1 for the second. */
interface PairedOperation {
  /** A change that is finished before either operation begins. */
  readonly before?: (stack: Stack, n: number) => unknown;
  readonly request: (stack: Stack, n: number) => unknown;
}

const chosenMaster = (n: number): string => masterName([0, 3][n] ?? 0);
const retire = (stack: Stack, n: number): Stack => stack.deleteLine(chosenMaster(n));
const withoutMember = (stack: Stack, n: number): Stack => stack.putLine(chosenMaster(n), { etcd: false });
const declare = (stack: Stack, n: number): Stack => stack.putLine(chosenMaster(n));

const operations: Readonly<Record<string, PairedOperation>> = {
  "a retirement": { request: retire },
  "a node's retirement": { request: (stack, n) => stack.deleteLine(nodeName(n)) },
  "a member's removal": { request: withoutMember },
  "a rejoin": { before: withoutMember, request: declare },
  "a return": { before: retire, request: declare },
  "a replacement": {
    request: (stack, n) =>
      stack.acknowledge(
        ...stack.config.acknowledge,
        newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(chosenMaster(n)))),
      ),
  },
  "an adoption": { request: (stack, n) => stack.putLine(addMaster(stack.cluster, site.master(5 + n)).name) },
};

/** In each resource that has steps: a kill before its first step, and a failure after its last. */
async function stopsOf(stack: Stack): Promise<Stop[]> {
  const whole = stack.copy();
  await quickUp(whole);
  const resources =
    Object.values(whole.cluster.journal)
      .at(-1)
      ?.steps.map(({ resource }) => resource) ?? [];
  return [...new Set(resources)].flatMap((type) => [
    killAt(resources.indexOf(type)),
    failAt(resources.lastIndexOf(type), "after"),
  ]);
}

/** Runs `up`, follows the advice of a refusal, and then asks again for whatever that advice has postponed. */
async function assertLeadsOut(stack: Stack, accepted: Stack["config"]): Promise<void> {
  const wanted = structuredClone(stack.config);
  for (let round = 0; round < 4; round += 1) {
    const { reasons } = await stack.preflight();
    if (reasons.length > 0) {
      const way = await findWayOut(stack, accepted, reasons);
      assert.ok("moves" in way, `no way out of: ${reasons[0]?.message ?? ""}`);
      for (const move of way.moves) move.apply(stack);
    }
    const run = await stack.mustUp();
    const isPutOff = announcesSecondRun(run);
    if (!isPutOff) assert.deepEqual((await checkNothingLeft(stack)).map(describeViolation), []);
    if (reasons.length === 0 && !isPutOff) return;
    accepted = stack.config;
    stack.configure({ ...wanted, acknowledge: stack.config.acknowledge });
  }
  assert.fail("four runs have not done both operations");
}

const playsAll = "OPENSHIFT_MASTERS_TEST_ALL" in process.env;
const pairs = Object.entries(operations).flatMap((first) =>
  Object.entries(operations).map((second) => ({ first, second })),
);

for (const [at, { first, second }] of pairs.entries())
  if (playsAll || at % 6 === 4)
    void it(`${first[0]} is interrupted, and ${second[0]} follows`, async () => {
      const start = await adoptedStack(
        { masters: 5, nodes: 3 },
        { retireNodes: true, acknowledge: [...smallClusterRisks] },
      );
      for (const [n, [, { before }]] of [first, second].entries()) if (before?.(start, n)) await quickUp(start);
      first[1].request(start, 0);
      const stops = await stopsOf(start);
      for (const stop of playsAll ? stops : stops.slice(-5, -4)) {
        const stack = start.copy();
        const { stoppedAt } = await quickUp(stack, stop);
        const accepted = structuredClone(stack.config);
        second[1].request(stack, 1);
        await assertLeadsOut(stack, accepted).catch((cause: unknown) => {
          throw new Error(
            `after a ${stop.how} ${stop.phase ?? ""} ${stoppedAt?.do ?? ""}: ${(cause as Error).message}`,
            { cause },
          );
        });
      }
    });
