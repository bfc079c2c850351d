/** Tests a resource that collects facts while a step of another resource finishes. */
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { it } from "node:test";
import { changeWithout, master } from "../../support/world.ts";
import { fakeFactCache } from "./fake-facts.ts";

it("facts that were requested before a step finished are not reused by later requests", async () => {
  const change = changeWithout(4, [3]);
  const balancers = new EventEmitter();
  const balancersAnswer = once(balancers, "answer");
  let standing = "before the step";
  // Each probe fails, and its error message serves as the host's facts.
  const { looks } = fakeFactCache(change.settings, async ({ name }) => {
    const seen = standing;
    if (name in change.settings.loadBalancers) await balancersAnswer;
    throw new Error(seen);
  });
  const leaverIn = async (collectFacts: ReturnType<typeof looks.at>): Promise<string> =>
    JSON.stringify((await collectFacts).world.hosts[master(3)]);

  const beside = looks.at(change);
  standing = "after the step";
  looks.forget("host", master(3));
  balancers.emit("answer");
  assert.match(await leaverIn(beside), /before the step/);
  assert.match(await leaverIn(looks.at(change)), /after the step/);
});
