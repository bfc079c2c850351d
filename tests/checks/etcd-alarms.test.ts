/** Tests on which host `doctor` says to run the commands that clear an etcd alarm. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { diagnoseCluster } from "../../providers/checks/diagnosis/diagnose.ts";
import { linesOfParagraphs } from "../../providers/formats/text/explained-error.ts";
import { master, masterAddress, memberIdOf, removalPlanOf, withEtcd } from "../support/world.ts";

function fixOf(alarm: string, alarmed: readonly number[], unhealthy: readonly number[] = []): string {
  const { world: healthy, change } = removalPlanOf(5, []);
  const world = unhealthy.reduce(
    (current, n) => withEtcd(current, { healthy: false }, master(n)),
    withEtcd(healthy, { alarms: alarmed.map((n) => ({ memberId: memberIdOf(n), alarm })) }),
  );
  const cause = diagnoseCluster({ world, change }).find(({ code }) => code === "etcd-alarm");
  assert.ok(cause);
  return linesOfParagraphs(cause.explanation.fix).join("\n");
}

function assertRunsOn(fix: string, n: number): void {
  assert.deepEqual(new Set(fix.match(/(?<=As root on )[^,]+/g)), new Set([master(n)]));
  assert.deepEqual(new Set(fix.match(/https:\/\/[\d.]+/g)), new Set([`https://${masterAddress(n)}`]));
  assert.match(fix, /alarm disarm/);
}

describe("the advice for an etcd alarm", () => {
  const cases: [what: string, alarmed: number[], unhealthy: number[], expected: number][] = [
    ["the first master", [0], [], 1],
    ["another master", [1], [], 0],
    ["two masters", [0, 1], [], 2],
    ["the first master while the second is unhealthy", [0], [1], 2],
  ];
  for (const [what, alarmed, unhealthy, expected] of cases)
    it(`clears CORRUPT of ${what} on a healthy member that did not raise it`, () =>
      assertRunsOn(fixOf("CORRUPT", alarmed, unhealthy), expected));

  it("names no host if every healthy member raised CORRUPT", () => {
    const fix = fixOf("CORRUPT", [0, 1, 2], [3, 4]);
    assert.doesNotMatch(fix, /As root on/);
    assert.match(fix, /No other member is healthy/);
  });

  it("defragments and clears NOSPACE on the member that raised it", () => assertRunsOn(fixOf("NOSPACE", [1]), 1));
});
