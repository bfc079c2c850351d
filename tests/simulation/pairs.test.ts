/**
 * Tests ordered pairs of operations: the first is interrupted in one of its resources, then the second is requested.
 * The run must either do both, or refuse with advice that leads to a working order. `npm run test:all` runs all pairs.
 */
import assert from "node:assert/strict";
import { it } from "node:test";
import { smallClusterRisks } from "../../simulator/config.ts";
import { type Stop, failAt, killAt } from "../harness/interruption.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { isFullGrid, isFullRun, sampleOf } from "../support/samples.ts";
import { assertAdviceResolves, requestedOperations } from "./requests.ts";
import { quickUp } from "./support.ts";

/** Returns two interruptions for each resource with steps: a kill before its first step, and a failure after its last. */
async function stopsOf(stack: Stack): Promise<Stop[]> {
  const uninterrupted = stack.copy();
  await quickUp(uninterrupted);
  const resources =
    Object.values(uninterrupted.cluster.journal)
      .at(-1)
      ?.steps.map(({ resource }) => resource) ?? [];
  return [...new Set(resources)].flatMap((type) => [
    killAt(resources.indexOf(type)),
    failAt(resources.lastIndexOf(type), "after"),
  ]);
}

/** In a full run, the offset changes from pair to pair, so each operation still meets each of its interruptions. */
function sampledStops(stops: readonly Stop[], pairIndex: number): readonly Stop[] {
  if (isFullGrid) return stops;
  return isFullRun ? stops.filter((_stop, at) => (at + pairIndex) % 5 === 0) : stops.slice(-5, -4);
}

const pairs = Object.entries(requestedOperations).flatMap((first) =>
  Object.entries(requestedOperations).map((second) => ({ first, second })),
);

const triedPairs = [...pairs.entries()].filter(([at]) => isFullRun || isFullGrid || at % 10 === 7);

for (const [at, { first, second }] of sampleOf(triedPairs))
  void it(`${first[0]} is interrupted, and ${second[0]} follows`, async () => {
    const start = await adoptedStack(
      { masters: 5, nodes: 3 },
      { retireNodes: true, acknowledge: [...smallClusterRisks] },
    );
    for (const [n, [, { before }]] of [first, second].entries()) if (before?.(start, n)) await quickUp(start);
    first[1].request(start, 0);
    const stops = sampledStops(await stopsOf(start), at);
    assert.notDeepEqual(stops, []);
    for (const stop of stops) {
      const stack = start.copy();
      const { stoppedAt } = await quickUp(stack, stop);
      const accepted = structuredClone(stack.config);
      second[1].request(stack, 1);
      await assertAdviceResolves(stack, accepted).catch((cause: unknown) => {
        throw new Error(`after a ${stop.how} ${stop.phase ?? ""} ${stoppedAt?.do ?? ""}: ${(cause as Error).message}`, {
          cause,
        });
      });
    }
  });
