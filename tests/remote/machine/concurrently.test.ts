import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import fc from "fast-check";
import { runConcurrently, withWorkBeside } from "../../../providers/remote/machine/concurrently.ts";

/** Work that takes some turns of the event loop; what is there tells how many run at once. */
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

describe("pooled", () => {
  it("all of it, in any mix of lengths: results in order, the bound reached and never exceeded", async () => {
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

  it("the next begins as soon as one has ended, whatever takes long", async () => {
    const yard = new Yard();
    await runConcurrently([40, 1, 1, 1, 1, 1], 2, (turns) => yard.work(turns === 40 ? 0 : yard.begun.length, turns));
    assert.equal(yard.ended.at(-1), 0);
  });

  it("after a failure none begins, those that run are waited for, and the failure is told", async () => {
    const yard = new Yard();
    const failing = runConcurrently([9, 1, 9, 1, 1], 3, (turns) => yard.work(yard.begun.length, turns, turns === 1));
    await assert.rejects(failing, { message: "1 failed" });
    assert.deepEqual([yard.running, yard.begun, yard.ended], [0, [0, 1, 2], [1, 0, 2]]);
  });

  it("several failures are one error with every message", async () => {
    const yard = new Yard();
    const failing = runConcurrently([0, 1, 2], 3, (at) => yard.work(at, 2, at !== 1));
    await assert.rejects(failing, {
      name: "AggregateError",
      message: "0 failed\n2 failed",
      errors: [new Error("0 failed"), new Error("2 failed")],
    });
  });

  it("what throws at once counts as a failure too", async () => {
    const thrower = (): Promise<void> => {
      throw new Error("at once");
    };
    await assert.rejects(runConcurrently([1], 1, thrower), { message: "at once" });
  });

  it("nothing to do", async () => assert.deepEqual(await runConcurrently([], 3, () => Promise.resolve(1)), []));
});

describe("work beside other work", () => {
  /** Both take so many turns; the work is 0, and what it begins is 1. */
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
    it(`the failure of ${failing} is told when the other has ended`, async () => {
      const yard = new Yard();
      await assert.rejects(both(yard, turns, [failing]), { message: `${failing} failed` });
      assert.deepEqual(yard.ended, [failing, 1 - failing]);
    });

  it("both failures are one error", () =>
    assert.rejects(both(new Yard(), [1, 9], [0, 1]), { name: "AggregateError", message: "0 failed\n1 failed" }));
});
