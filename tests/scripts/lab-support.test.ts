import assert from "node:assert/strict";
import { test } from "node:test";
import { type LabMachine, whyLabCannotRun } from "../../scripts/demo/lab-support.ts";

test("the demo uses the lab for root on Debian, and otherwise reports why it cannot", () => {
  const debian: LabMachine = { platform: "linux", uid: 0, hasApt: true, canMount: true };
  const machines = [{}, { platform: "darwin" }, { hasApt: false }, { uid: 1000, canMount: false }, { canMount: false }];
  assert.deepEqual(
    machines.map((machine) => whyLabCannotRun({ ...debian, ...machine })),
    [undefined, "needs Linux", "needs Debian packages", "needs root", "cannot start containers inside this container"],
  );
});
