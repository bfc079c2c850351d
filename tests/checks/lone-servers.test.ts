/** A pool that one staying master would serve alone: judged before anything changes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkLoneServers } from "../../providers/checks/load-balancers.ts";
import type { Change, World } from "../../providers/engine/model/world.ts";
import { planMasterConfig } from "../../providers/resources/master-config/plan.ts";
import { inTexts } from "../support/preflight.ts";
import { changeWithout, master, masterAddress, mastersOf, removalPlanOf, withMasterConfig } from "../support/world.ts";

const lb1 = "lb-1.example.com";
const line = (n: number, more = ""): string => `    server m${n} ${masterAddress(n)}:8443 check${more}\n`;
/** The load balancer with one more pool. */
const withPool = (name: string, ...lines: readonly string[]): World =>
  withMasterConfig(
    removalPlanOf(4, [3]).world,
    lb1,
    (text) => `${text}\nlisten ${name}\n    bind *:18443\n${lines.join("")}`,
  );
const refusals = (world: World, change: Change): readonly string[] =>
  inTexts(checkLoneServers(world, change, mastersOf(4))).refusals ?? [];

describe("a pool that a staying master would serve alone", () => {
  const { change } = removalPlanOf(4, [3]);
  const sentence = (n: number) =>
    `lb-1.example.com: master-${n}.example.com would be the only master that serves listen site-a, which answers nobody while its API restarts: add the line of another master there, or acknowledge \`lone-server:site-a\``;

  it("since the other leaves", () =>
    assert.deepEqual(refusals(withPool("site-a", line(0), line(3)), change), [sentence(0)]));
  it("as it does now", () => assert.deepEqual(refusals(withPool("site-a", line(1)), change), [sentence(1)]));
  it("since the others are out of service", () =>
    assert.deepEqual(refusals(withPool("site-a", line(1), line(2, " disabled")), change), [sentence(1)]));
  it("not where a backup serves", () =>
    assert.deepEqual(refusals(withPool("site-a", line(0), line(1, " backup"), line(3)), change), []));
  it("not where nobody leaves, and nothing restarts", () =>
    assert.deepEqual(refusals(withPool("site-a", line(1)), changeWithout(4, [])), []));

  it("acknowledged: told, and the master restarts within that pool and out of all others", () => {
    const world = withPool("site-a", line(0), line(3));
    const accepting = changeWithout(4, [3], ["lone-server:site-a"]);
    assert.deepEqual(refusals(world, accepting), []);
    assert.deepEqual(checkLoneServers(world, accepting, mastersOf(4)).notes, [
      "lb-1.example.com: listen site-a answers nobody while the API of master-0.example.com restarts",
    ]);
    const restart = planMasterConfig(world, accepting).find(
      (step) => step.do === "restart-master" && step.host === master(0),
    );
    const commands = restart?.commands?.join("\n") ?? "";
    assert.match(commands, /lb-1\.example\.com: .*atomic-openshift-api\/master0/);
    assert.doesNotMatch(commands, /site-a/);
  });
});
