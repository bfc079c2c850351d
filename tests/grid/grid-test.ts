/**
 * Declares a story of the grid. By default, it runs once with a sample of the faults. With `--full-grid`, it is
 * repeated on new labs until every step has met every fault, because most steps can be finished only once per lab.
 */
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { stackFiles } from "../../lab/stack.ts";
import { assertNothingToDo } from "../lab/members.ts";
import { type TestStack, runScriptOn } from "../lab/stack.ts";
import { isFullGrid } from "../support/samples.ts";
import { FaultedOperation, type FaultedRunOptions } from "./faulted-operation.ts";
import { type GridOperationName, modelledSteps } from "./operations.ts";

/** Seven of a step's fifteen faults leave it unfinished. Each of the others may need its own lab. */
const maxRounds = 10;

/** Carries out the requested operation with faults, and returns the output of the run that finished it. */
export type RunWithFaults = (name: GridOperationName, stack: TestStack, options: FaultedRunOptions) => Promise<string>;

/** Asserts that no half-written file and no lock is left, and that a further `up` has nothing to do. */
async function assertNothingUnfinished(stack: TestStack, masters: readonly string[]): Promise<void> {
  await assertNothingToDo(stack);
  const script = `find /etc /backup -name '*.part' -o -name '*.work'
find /etc /root /tmp /var/tmp -xdev -name '*openshift-masters*' -o -xdev -path '/etc/*hand*over*'
flock -n /run/lock/openshift-masters.lock echo free`;
  for (const host of masters) assert.equal((await runScriptOn(host, script)).output, "free\n", host);
  assert.deepEqual(globSync("**/*.part", { cwd: stackFiles.archive }), []);
}

export function gridTest(title: string, story: (run: RunWithFaults, context: TestContext) => Promise<void>): void {
  test(title, async (context) => {
    const operations = new Map<GridOperationName, FaultedOperation>();
    const run: RunWithFaults = async (name, stack, options) => {
      const operation = operations.get(name) ?? new FaultedOperation(name, await modelledSteps(name));
      operations.set(name, operation);
      const output = await operation.run(stack, options);
      await context.test(`the ${name} has left nothing unfinished`, () =>
        assertNothingUnfinished(stack, options.staying),
      );
      return output;
    };
    const isDue = () => isFullGrid && [...operations.values()].some(({ pendingFaults }) => pendingFaults.length > 0);
    for (let round = 0; round === 0 || (round < maxRounds && isDue()); round += 1) await story(run, context);
    for (const [name, operation] of operations)
      await context.test(`the ${name} met its faults, took the simulator's steps, and did nothing twice`, () =>
        operation.assertAndRecord(),
      );
  });
}
