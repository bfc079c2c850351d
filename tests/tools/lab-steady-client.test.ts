import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settled } from "node:timers/promises";
import { sendAtFixedRate, maxInFlight } from "../../lab/steady-client.ts";

test("a client with a hung server limits its requests, blocks no other client, and waits for responses when stopped", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval", "Date"] });
  const unanswered: (() => void)[] = [];
  let answered = 0;
  const stopSlow = sendAtFixedRate(100, () => new Promise((resolve) => unanswered.push(resolve)));
  const stopQuick = sendAtFixedRate(100, () => Promise.resolve(void (answered += 1)));
  for (let turn = 0; turn < 50; turn += 1) {
    t.mock.timers.tick(100);
    await settled();
  }
  assert.deepEqual([unanswered.length, answered], [maxInFlight, 50]);

  unanswered.shift()?.();
  await settled();
  t.mock.timers.tick(100);
  assert.equal(unanswered.length, maxInFlight, "one answer makes room for one request");

  const stopped = Promise.all([stopSlow(), stopQuick()]).then(() => "stopped");
  assert.equal(await Promise.race([stopped, settled("waiting")]), "waiting");
  for (const answer of unanswered) answer();
  assert.equal(await stopped, "stopped");
  t.mock.timers.tick(1000);
  assert.equal(answered, 51);
});
