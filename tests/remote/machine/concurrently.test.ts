import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import fc from "fast-check";
import { runConcurrently, withWorkBeside } from "../../../providers/remote/machine/concurrently.ts";

/** Runs fake tasks that take a few event loop turns, and tracks how many run at once. */
class Yard {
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
          const yard = new Yard();
          const did = await runConcurrently([...turns.entries()], atOnce, ([at, n]) => yard.work(at, n));
          assert.deepEqual(
            did,
            turns.map((_, at) => `did ${at}`),
          );
          assert.deepEqual(
            yard.begun,
            turns.map((_, at) => at),
          );
          assert.equal(yard.most, Math.min(atOnce, turns.length));
        },
      ),
      { numRuns: 200 },
    );
  });

  it("starts the next task as soon as any task finishes", async () => {
    const yard = new Yard();
    await runConcurrently([40, 1, 1, 1, 1, 1], 2, (turns) => yard.work(turns === 40 ? 0 : yard.begun.length, turns));
    assert.equal(yard.ended.at(-1), 0);
  });

  it("after a failure, starts no new task, waits for the running ones, and throws the error", async () => {
    const yard = new Yard();
    const failing = runConcurrently([9, 1, 9, 1, 1], 3, (turns) => yard.work(yard.begun.length, turns, turns === 1));
    await assert.rejects(failing, { message: "1 failed" });
    assert.deepEqual([yard.running, yard.begun, yard.ended], [0, [0, 1, 2], [1, 0, 2]]);
  });

  it("combines several failures into one error with every message", async () => {
    const yard = new Yard();
    const failing = runConcurrently([0, 1, 2], 3, (at) => yard.work(at, 2, at !== 1));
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
  const both = (yard: Yard, turns: readonly [number, number], failing: readonly number[] = []): Promise<void> =>
    withWorkBeside(async (begin) => {
      begin(async () => {
        await yard.work(1, turns[1], failing.includes(1));
      });
      await yard.work(0, turns[0], failing.includes(0));
    });

  it("runs at the same time, and is waited for", async () => {
    const yard = new Yard();
    await both(yard, [1, 9]);
    assert.deepEqual([yard.most, yard.ended], [2, [0, 1]]);
  });

  for (const [failing, turns] of [
    [0, [1, 9]],
    [1, [9, 1]],
  ] as const)
    it(`the failure of task ${failing} is thrown after the other task has finished`, async () => {
      const yard = new Yard();
      await assert.rejects(both(yard, turns, [failing]), { message: `${failing} failed` });
      assert.deepEqual(yard.ended, [failing, 1 - failing]);
    });

  it("two failures are combined into one error", () =>
    assert.rejects(both(new Yard(), [1, 9], [0, 1]), { name: "AggregateError", message: "0 failed\n1 failed" }));
});
