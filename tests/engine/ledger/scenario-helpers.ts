/** Helpers that the ledger's scenario tests share. */
import assert from "node:assert/strict";
import type { Ledger, Operation, OperationRole } from "../../../providers/engine/ledger/ledger.ts";
import { unhideProperties } from "../../../providers/engine/lifecycle/provider.ts";
import { storedLedger } from "../../../providers/engine/lifecycle/resource-ledger.ts";
import { adoptedStack, preparedOnce } from "../../harness/prepared-stacks.ts";
import type { Stack } from "../../harness/stack.ts";
import { masterName, quickUp } from "../../simulation/support.ts";

/** The ledger in Preflight's stored inputs. */
export const preflightLedger = ({ state }: Stack): Ledger =>
  storedLedger({ list: "masters" }, unhideProperties(state.resources["Preflight"]?.inputs ?? {}));

export const operationOf = (stack: Stack, name: string, role: OperationRole = "master"): Operation =>
  preflightLedger(stack).hosts[name]?.operations?.[role] ?? assert.fail(`${name} has no operation on its role ${role}`);

/** Builds a stack whose next `up` restores master-3, or makes its member rejoin etcd. */
export const beforeArrival = (kind: "return" | "rejoin"): Promise<Stack> =>
  preparedOnce(`before the ${kind} of master-3`, async () => {
    const [stack, name] = [await adoptedStack(), masterName(3)];
    await quickUp(kind === "return" ? stack.deleteLine(name) : stack.putLine(name, { etcd: false }));
    return stack.putLine(name);
  });

export const afterArrival = (kind: "return" | "rejoin"): Promise<Stack> =>
  preparedOnce(`after the ${kind} of master-3`, async () => {
    const stack = await beforeArrival(kind);
    await quickUp(stack);
    return stack;
  });

/** Writes this file of finished operations on every machine, or deletes the file if no lines are given. */
export function withFinishedFiles(stack: Stack, lines: readonly string[] = []): Stack {
  for (const machine of stack.cluster.machines) machine.finished = lines;
  return stack;
}
