/** Tests that a pool served by only one remaining master is detected before anything changes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkLoneServers } from "../../providers/checks/load-balancers.ts";
import type { Change, World } from "../../providers/engine/model/world.ts";
import { planMasterConfig } from "../../providers/actions/plan-master-config.ts";
import { withRefusalMessages } from "../support/preflight.ts";
import { changeWithout, master, masterAddress, mastersOf, removalPlanOf, withHaproxyConfig } from "../support/world.ts";

const lb1 = "lb-1.example.com";
const line = (n: number, more = ""): string => `    server m${n} ${masterAddress(n)}:8443 check${more}\n`;
/** Returns a world in which lb-1 has an additional pool. */
const withPool = (name: string, ...lines: readonly string[]): World =>
  withHaproxyConfig(
    removalPlanOf(4, [3]).world,
    lb1,
    (text) => `${text}\nlisten ${name}\n    bind *:18443\n${lines.join("")}`,
  );
const refusals = (world: World, change: Change): readonly string[] =>
  withRefusalMessages(checkLoneServers(world, change, mastersOf(4), [], [])).refusals ?? [];

describe("a pool that only one remaining master would serve", () => {
  const { change } = removalPlanOf(4, [3]);
  const sentence = (n: number) =>
    `${master(n)} would be the only master in listen site-a on ${lb1}. This change restarts the API server of ${master(n)}. During the restart, that haproxy backend could not serve any requests. ` +
    "Add a server line for another master to the backend. To accept the outage instead, acknowledge `lone-server:site-a`.";

  it("is refused if its other master leaves", () =>
    assert.deepEqual(refusals(withPool("site-a", line(0), line(3)), change), [sentence(0)]));
  it("is refused if it already has only that master", () =>
    assert.deepEqual(refusals(withPool("site-a", line(1)), change), [sentence(1)]));
  it("is refused if its other servers are disabled", () =>
    assert.deepEqual(refusals(withPool("site-a", line(1), line(2, " disabled")), change), [sentence(1)]));
  it("is accepted if it has a backup server", () =>
    assert.deepEqual(refusals(withPool("site-a", line(0), line(1, " backup"), line(3)), change), []));
  it("is accepted if no host leaves, because nothing restarts", () =>
    assert.deepEqual(refusals(withPool("site-a", line(1)), changeWithout(4, [])), []));

  it("gets a note once acknowledged, and the restarting master is taken out of all other pools only", () => {
    const world = withPool("site-a", line(0), line(3));
    const accepting = changeWithout(4, [3], ["lone-server:site-a"]);
    assert.deepEqual(refusals(world, accepting), []);
    assert.deepEqual(checkLoneServers(world, accepting, mastersOf(4), [], []).notes, [
      "As you acknowledged, listen site-a on lb-1.example.com cannot serve requests while the API server of master-0.example.com, its only server, restarts.",
    ]);
    const restart = planMasterConfig(world, accepting).find(
      (step) => step.do === "restart-master" && step.host === master(0),
    );
    const commands = restart?.commands?.join("\n") ?? "";
    assert.match(commands, /lb-1\.example\.com: .*atomic-openshift-api\/master0/);
    assert.doesNotMatch(commands, /site-a/);
  });
});
