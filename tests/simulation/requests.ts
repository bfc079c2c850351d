/** Simulates an administrator who requests each operation and follows the advice in refusals. */
import assert from "node:assert/strict";
import { newMachineRisk } from "../../simulator/config.ts";
import { followAdvice } from "../harness/invariants/advice.ts";
import { announcesSecondRun, checkNothingLeft } from "../harness/invariants/second-run.ts";
import { describeViolation } from "../harness/invariants/violation.ts";
import { addMaster, reinstall, site } from "../../simulator/model/install.ts";
import type { Stack } from "../harness/stack.ts";
import { declareNewMaster, masterName, nodeName } from "./support.ts";

/** The two operations of a pair use different hosts: `n` is 0 for the first, and 1 for the second. */
interface OperationRequest {
  /** A change that is finished before either operation begins. */
  readonly before?: (stack: Stack, n: number) => unknown;
  readonly request: (stack: Stack, n: number) => unknown;
}

const chosenMaster = (n: number): string => masterName([0, 3][n] ?? 0);
const retire = (stack: Stack, n: number): Stack => stack.deleteLine(chosenMaster(n));
const withoutMember = (stack: Stack, n: number): Stack => stack.putLine(chosenMaster(n), { etcd: false });
const declare = (stack: Stack, n: number): Stack => stack.putLine(chosenMaster(n));

export const requestedOperations: Readonly<Record<string, OperationRequest>> = {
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
  "an addition": { request: (stack, n) => declareNewMaster(stack, 7 + n) },
  "a move": { request: (stack, n) => retire(declareNewMaster(stack, 7 + n), n) },
};

/** Runs `up`, follows the advice of any refusal, and then requests again whatever that advice postponed. */
export async function assertAdviceResolves(stack: Stack, accepted: Stack["config"]): Promise<void> {
  const wanted = structuredClone(stack.config);
  for (let round = 0; round < 4; round += 1) {
    const { reasons } = await stack.preflight();
    if (reasons.length > 0) {
      const way = await followAdvice(stack, accepted, reasons);
      assert.ok("moves" in way, `no way out of: ${reasons[0]?.message ?? ""}`);
      for (const move of way.moves) move.apply(stack);
    }
    const run = await stack.mustUp();
    const isPostponed = announcesSecondRun(run);
    if (!isPostponed) assert.deepEqual((await checkNothingLeft(stack)).map(describeViolation), []);
    const missing = Object.keys(wanted.masters).filter((name) => !(name in stack.config.masters));
    if (reasons.length === 0 && !isPostponed && missing.length === 0) return;
    accepted = stack.config;
    stack.configure({ ...wanted, acknowledge: stack.config.acknowledge });
    // The advice is to add postponed masters again one per run.
    for (const name of missing.slice(1)) stack.deleteLine(name, "masters");
  }
  assert.fail("four runs have not done both operations");
}
