import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { runConcurrently, withBackgroundTasks } from "../../../providers/remote/machine/concurrently.ts";
import { fc } from "../../support/fast-check.ts";

/** Runs fake tasks that take a few event loop turns, and tracks how many run at once. */
class TaskTracker {
  running = 0;
  most = 0;
  readonly begun: number[] = [];
  readonly ended: number[] = [];
  async work(at: number, turns: number, fails = false): Promise<string> {
    this.begun.push(at);
    this.most = Math.max(this.most, (this.running += 1));
    for (let n = 0; n < turns; n += 1) await turn();
    this.running -= 1;
    this.ended.push(at);
    if (fails) throw new Error(`${at} failed`);
    return `did ${at}`;
  }
}

describe("runConcurrently", () => {
  it("runs all tasks, returns results in order, and reaches but never exceeds the limit", async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(fc.integer({ min: 1, max: 5 }), { maxLength: 30 }),
        fc.integer({ min: 1, max: 12 }),
        async (turns, atOnce) => {
          const tracker = new TaskTracker();
          const did = await runConcurrently([...turns.entries()], atOnce, ([at, n]) => tracker.work(at, n));
          assert.deepEqual(
            did,
            turns.map((_, at) => `did ${at}`),
          );
          assert.deepEqual(
            tracker.begun,
            turns.map((_, at) => at),
          );
          assert.equal(tracker.most, Math.min(atOnce, turns.length));
        },
      ),
      { numRuns: 200 },
    );
  });

  it("starts the next task as soon as any task finishes", async () => {
    const tracker = new TaskTracker();
    await runConcurrently([40, 1, 1, 1, 1, 1], 2, (turns) =>
      tracker.work(turns === 40 ? 0 : tracker.begun.length, turns),
    );
    assert.equal(tracker.ended.at(-1), 0);
  });

  it("after a failure, starts no new task, waits for the running ones, and throws the error", async () => {
    const tracker = new TaskTracker();
    const failing = runConcurrently([9, 1, 9, 1, 1], 3, (turns) =>
      tracker.work(tracker.begun.length, turns, turns === 1),
    );
    await assert.rejects(failing, { message: "1 failed" });
    assert.deepEqual([tracker.running, tracker.begun, tracker.ended], [0, [0, 1, 2], [1, 0, 2]]);
  });

  it("combines several failures into one error with every message", async () => {
    const tracker = new TaskTracker();
    const failing = runConcurrently([0, 1, 2], 3, (at) => tracker.work(at, 2, at !== 1));
    await assert.rejects(failing, {
      name: "AggregateError",
      message: "0 failed\n2 failed",
      errors: [new Error("0 failed"), new Error("2 failed")],
    });
  });

  it("treats a synchronous exception as a failure too", async () => {
    const thrower = (): Promise<void> => {
      throw new Error("at once");
    };
    await assert.rejects(runConcurrently([1], 1, thrower), { message: "at once" });
  });

  it("accepts an empty list", async () => assert.deepEqual(await runConcurrently([], 3, () => Promise.resolve(1)), []));
});

describe("a background task", () => {
  /** Runs the main task (0) and its background task (1), each for the given number of turns. */
  const both = (
    tracker: TaskTracker,
    turns: readonly [number, number],
    failing: readonly number[] = [],
  ): Promise<void> =>
    withBackgroundTasks(async (begin) => {
      begin(async () => {
        await tracker.work(1, turns[1], failing.includes(1));
      });
      await tracker.work(0, turns[0], failing.includes(0));
    });

  it("runs at the same time, and is waited for", async () => {
    const tracker = new TaskTracker();
    await both(tracker, [1, 9]);
    assert.deepEqual([tracker.most, tracker.ended], [2, [0, 1]]);
  });

  for (const [failing, turns] of [
    [0, [1, 9]],
    [1, [9, 1]],
  ] as const)
    it(`the failure of task ${failing} is thrown after the other task has finished`, async () => {
      const tracker = new TaskTracker();
      await assert.rejects(both(tracker, turns, [failing]), { message: `${failing} failed` });
      assert.deepEqual(tracker.ended, [failing, 1 - failing]);
    });

  it("two failures are combined into one error", () =>
    assert.rejects(both(new TaskTracker(), [1, 9], [0, 1]), { name: "AggregateError", message: "0 failed\n1 failed" }));
});

it("reports a cause once, however many tasks it stops", async () => {
  const failWith = (...messages: string[]) =>
    runConcurrently(messages, messages.length, (message) => Promise.reject(new RangeError(message)));
  await assert.rejects(failWith("locked", "full", "locked"), { name: "AggregateError", message: "locked\nfull" });
  await assert.rejects(
    runConcurrently([1, 2], 2, () => failWith("locked", "locked")),
    { name: "RangeError", message: "locked" },
  );
});
