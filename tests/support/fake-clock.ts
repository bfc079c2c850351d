/** Runs code that waits under a fake clock. The test must enable `mock.timers` for setTimeout and Date. */
import assert from "node:assert/strict";
import { mock } from "node:test";

/** Advances the fake clock until the work has finished. Returns its error, or undefined if it succeeded. */
export async function withPlayedClock(work: () => Promise<unknown>): Promise<Error | undefined> {
  let ended = false;
  const done = work().then(
    () => undefined,
    (error: unknown) => (error instanceof Error ? error : assert.fail(String(error))),
  );
  void done.then(() => (ended = true));
  while (!ended) {
    for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve));
    mock.timers.tick(500);
  }
  return done;
}
export const failureInNoTime = async (work: () => Promise<unknown>): Promise<string> =>
  ((await withPlayedClock(work)) ?? assert.fail("it did not fail")).message;
