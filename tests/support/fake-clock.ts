/** Runs code that waits under a fake clock. The test must enable `mock.timers` for setTimeout and Date. */
import assert from "node:assert/strict";
import { mock } from "node:test";

/** Advances the fake clock until the work has finished. Returns its error, or undefined if it succeeded. */
export async function withFakeClock(work: () => Promise<unknown>): Promise<Error | undefined> {
  let finished = false;
  const done = work().then(
    () => undefined,
    (error: unknown) => (error instanceof Error ? error : assert.fail(String(error))),
  );
  void done.then(() => (finished = true));
  while (!finished) {
    for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve));
    mock.timers.tick(500);
  }
  return done;
}
export const failureWithFakeClock = async (work: () => Promise<unknown>): Promise<string> =>
  ((await withFakeClock(work)) ?? assert.fail("it did not fail")).message;
