/** Tests how a run's timings are written, and how the benchmark adds them up. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, it, mock } from "node:test";
import { type Timing, timingsEnvVar, withTiming } from "../../../providers/remote/machine/timings.ts";
import { secondsSpentIn } from "../../../tools/seconds-spent.ts";

let [folder, file] = ["", ""];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "timings-"));
  file = join(folder, "timings.jsonl");
  process.env[timingsEnvVar] = file;
  mock.timers.enable({ apis: ["Date"], now: 1000 });
});
afterEach(() => {
  mock.timers.reset();
  rmSync(folder, { recursive: true });
});

function takingSeconds(seconds: number): Promise<string> {
  mock.timers.tick(seconds * 1000);
  return Promise.resolve("done");
}
const linesOfTimings = (timings: readonly Timing[]): string =>
  timings.map((timing) => `${JSON.stringify(timing)}\n`).join("");

it("writes one line per task, including failed tasks, to a private file", async () => {
  assert.equal(await withTiming("look", "hosts", () => takingSeconds(2)), "done");
  const failing = (): Promise<never> => takingSeconds(1).then(() => Promise.reject(new Error("blocked")));
  await assert.rejects(withTiming("step", "drain", failing), { message: "blocked" });
  assert.equal(
    readFileSync(file, "utf8"),
    linesOfTimings([
      { of: "look", what: "hosts", from: 1000, until: 3000 },
      { of: "step", what: "drain", from: 3000, until: 4000 },
    ]),
  );
  assert.equal(statSync(file).mode & 0o777, 0o600);
});

it("still runs the task if profiling is disabled or the file cannot be written", async () => {
  Reflect.deleteProperty(process.env, timingsEnvVar);
  assert.equal(await withTiming("step", "drain", () => takingSeconds(1)), "done");
  process.env[timingsEnvVar] = join(folder, "missing/timings.jsonl");
  assert.equal(await withTiming("step", "drain", () => takingSeconds(1)), "done");
  assert.deepEqual(readdirSync(folder), []);
});

it("counts each second once: for steps, or else for collecting facts, or else for the engine", () => {
  const timings: [of: Timing["of"], what: string, from: number, until: number][] = [
    ["step", "backup", 12, 14],
    ["step", "backup", 10, 20],
    ["step", "snapshot", 15, 25],
    ["command", "packing", 11, 13],
    ["look", "hosts", 7, 11],
    ["look", "hosts", 30, 32],
  ];
  writeFileSync(
    file,
    linesOfTimings(timings.map(([of, what, from, until]) => ({ of, what, from: from * 1000, until: until * 1000 }))),
  );
  assert.deepEqual(secondsSpentIn(file, 50), {
    steps: 15,
    looks: 5,
    engine: 30,
    byStep: new Map([
      ["backup", 10],
      ["snapshot", 10],
    ]),
  });
});
