/**
 * Whatever happened before, no step strikes a host that is declared, and none is done on a host that the state does not
 * know to be the one that leaves.
 */
import assert from "node:assert/strict";
import { it } from "node:test";
import fc from "fast-check";
import { samples } from "../../../samples.ts";
import { playYears, years } from "./years.ts";

const isLong = process.env["OPENSHIFT_MASTERS_TEST_ALL"] !== undefined;
/** The same years each time; `npm run test:all` plays others, for ten minutes. */
const options = isLong
  ? { numRuns: 1_000_000, interruptAfterTimeLimit: 600_000, markInterruptAsFailure: false }
  : { numRuns: samples(60), seed: 20261223 };

it("nobody is struck who was not to leave", async () => {
  await fc.assert(
    fc.asyncProperty(years, async (year) => {
      assert.deepEqual(await playYears(year), []);
    }),
    options,
  );
});
