/** What the stories about the ledger share. */
import assert from "node:assert/strict";
import type { Ledger, Operation, OperationRole } from "../../../providers/engine/ledger/ledger.ts";
import { unhideProperties } from "../../../providers/engine/lifecycle/provider.ts";
import { storedLedger } from "../../../providers/engine/lifecycle/resource-ledger.ts";
import { adoptedStack, preparedOnce } from "../../../simulator/prepared-stacks.ts";
import type { Stack } from "../../../simulator/stack.ts";
import { masterName, quickUp } from "../../simulation/support.ts";

/** The ledger in Preflight's stored inputs. */
export const preflightLedger = ({ state }: Stack): Ledger =>
  storedLedger({ list: "masters" }, unhideProperties(state.resources["Preflight"]?.inputs ?? {}));

export const operationOf = (stack: Stack, name: string, role: OperationRole = "master"): Operation =>
  preflightLedger(stack).hosts[name]?.operations?.[role] ?? assert.fail(`${name} has no operation on its role ${role}`);

/** The next `up` restores master-3, or joins its member again. */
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

/** Gives every machine this file of finished operations; without lines, deletes it. */
export function withFinishedFiles(stack: Stack, lines: readonly string[] = []): Stack {
  for (const machine of stack.cluster.machines) machine.finished = lines;
  return stack;
}
