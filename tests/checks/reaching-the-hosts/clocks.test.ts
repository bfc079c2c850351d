import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkClocks, maxClockSkewSeconds } from "../../../providers/checks/reaching-the-hosts/clocks.ts";
import { type ClockDifference, clockDifference } from "../../../providers/cluster/host/facts.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import { isReachable } from "../../../providers/formats/facts.ts";
import { fc } from "../../support/fast-check.ts";
import { withRefusalMessages, preflightTexts as judge } from "../../support/preflight.ts";
import { changeWithout, master, mastersOf, removalPlanOf, withMaster } from "../../support/world.ts";

describe("the measured clock difference", () => {
  it("includes the true difference, however long the query took and whenever the host read its clock", () =>
    fc.assert(
      fc.property(
        fc.integer({ min: -100_000, max: 100_000 }),
        fc.nat(60_000),
        fc.nat(60_000),
        (milliseconds, before, after) => {
          const readAt = 1_800_000_000_500;
          const time = Math.floor((readAt + milliseconds) / 1000);
          const { least, most } = clockDifference(time, readAt - before, readAt + after) ?? assert.fail();
          assert.ok(least <= milliseconds / 1000 && milliseconds / 1000 <= most, `${least} ${most}`);
        },
      ),
    ));
  it("is unknown if the host reported no time", () => assert.equal(clockDifference(0, 1, 2), undefined));
  it("is unknown if this machine's clock was set back during the query", () =>
    assert.equal(clockDifference(1_800_000_000, 2000, 1000), undefined));
});

const { world, change } = removalPlanOf(4, [3]);
const noRemoval = changeWithout(4, []);
function withClocks(state: World, hosts: Readonly<Record<number, number | ClockDifference>>): World {
  return Object.entries(hosts).reduce((world, [n, offset]) => {
    const clockOffset = typeof offset === "number" ? { least: offset - 0.5, most: offset + 0.5 } : offset;
    return withMaster(world, master(Number(n)), ({ identity }) => ({ identity: { ...identity, clockOffset } }));
  }, state);
}
const refused = (hosts: Parameters<typeof withClocks>[1]) =>
  withRefusalMessages(checkClocks(withClocks(world, hosts), change, undefined, [], [])).refusals ?? [];

describe("the masters' clocks", () => {
  it("a removal is refused once if a clock is ten minutes ahead of this machine's", () => {
    const found = judge(withClocks(world, { 0: 0, 1: 600, 2: 1, 3: 0 }), change, mastersOf(4));
    assert.deepEqual(found.refusals, [
      "The clock on master-1.example.com is 10 minutes ahead of the local machine's clock. Certificates, leases and the order of backups all depend on correct clocks. Synchronize the clocks with chronyd or ntpd.",
    ]);
  });
  it("a removal is refused if the leaving master's clock is ten minutes behind", () =>
    assert.match(
      refused({ 0: 0, 3: -600 }).join(),
      /^The clock on master-3\.example\.com is 10 minutes behind the local machine's/,
    ));
  it("every master is reported if all differ, because this machine's clock may be the wrong one", () =>
    assert.equal(refused({ 0: 600, 1: 600, 2: 600, 3: 600 }).length, 4));
  it("a removal is refused if two masters differ from each other, although each is close to this machine", () =>
    assert.match(
      refused({ 0: -40, 1: 40, 2: 0 }).join(),
      /^The clock on master-1\.example\.com is 80 seconds ahead of the clock on master-0\.example\.com\./,
    ));
  it("a wrong clock is only a note if no host leaves", () => {
    const found = checkClocks(withClocks(world, { 1: 600 }), noRemoval, undefined, [], []);
    assert.deepEqual(found, {
      notes: [
        "The clock on master-1.example.com is 10 minutes ahead of the local machine's clock. Synchronize the clocks with chronyd or ntpd.",
      ],
    });
  });
  for (const offset of [0, 1, maxClockSkewSeconds - 1, 1 - maxClockSkewSeconds])
    it(`a difference of ${offset} s is accepted`, () => assert.deepEqual(refused({ 0: offset }), []));
  it("a difference that a slow response may explain is accepted", () => {
    assert.deepEqual(refused({ 0: { least: 10, most: 600 }, 1: { least: -600, most: 5 } }), []);
    assert.equal(refused({ 0: { least: 61, most: 600 } }).length, 1);
  });
  it("clocks that were not measured are accepted", () => {
    assert.deepEqual(refused({}), []);
    const facts = world.hosts[master(0)];
    assert.ok(isReachable(facts) && facts.identity.clockOffset === undefined);
  });
});
