/** Runs the seeded search on the simulated cluster. `npm run simulate` runs it with other seeds and time limits. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { nodeDrain } from "../../providers/resources/node-drain/resource.ts";
import { describeFinding, playSeed, searchStories } from "../harness/search/search.ts";
import { isFullRun, isThorough, sampleOf } from "../support/samples.ts";

/** The number of stories is limited, so that a faster machine cannot find violations that a slower one misses. */
const limits = isFullRun ? { stories: 600, seconds: 300 } : { stories: isThorough ? 4 : 1 };

it("[slow] finds no violation of an invariant", async (t) => {
  const { stories, runs, found } = await searchStories({ firstSeed: 1, ...limits }, () => true);
  t.diagnostic(`${stories} stories with ${runs} runs`);
  assert.ok(runs > stories, "the stories end at their first run");
  for (const [name, [seed = 0]] of found) assert.fail(await describeFinding(seed, name));
});

it("[slow] finds no advice of `recover` that loses data", async () => {
  const outages = {
    outages: true,
    ...(isFullRun ? { stories: 1500, seconds: 300 } : { stories: isThorough ? 15 : 2 }),
  };
  const { found } = await searchStories({ firstSeed: 1, ...outages }, () => true);
  for (const [name, [seed = 0]] of found) assert.fail(await describeFinding(seed, name, true));
});

// A host that returns in mid-recovery, rival recoveries, a quorum beside a forced member, and long lists of copies.
const outageSeeds = [100559, 104069, 101041, 101813, 100959, 103073, 100005, 103504, 200496];
// Recoveries on hosts that were off for each other, a new member that is lost, and sets that outlast their hosts.
outageSeeds.push(400077, 400129, 401220, 401760, 400284, 403413, 410822, 412860, 413224, 415533);
// A recovery that went on while the host of a later one was off, and a roll-back to discarded data.
outageSeeds.push(505376, 505144, 503393, 600301, 600569, 702618, 704845);
// Sets that only their manifests order, and a user who has chosen the discarded data.
outageSeeds.push(904668, 905610, 1001502, 1000797, 1001324, 1001926, 1122924, 1144270);
// A recovery that began without the hosts of a finished one.
outageSeeds.push(1100565, 1100904, 1110928, 1123225, 1130820, 1131484);
for (const seed of sampleOf(outageSeeds, 20))
  it(`finds no such advice in story ${seed}`, async () => {
    const { lines, violation } = await playSeed(seed, true);
    assert.equal(violation, undefined, lines.join("\n"));
  });

it("[slow] finds a bug that is injected into the product, and reports the shortest story that shows it", async (t) => {
  const { plan } = nodeDrain;
  t.mock.method(nodeDrain, "plan", (...given: Parameters<typeof plan>) =>
    plan(...given).map((step) => (step.do === "cordon" ? { ...step, node: step.host } : step)),
  );
  const { found } = await searchStories({ firstSeed: 1, stories: 60 }, () => true);
  const [[name, [seed = 0]] = assert.fail("nothing was found")] = found;
  const [title, , ...lines] = (await describeFinding(seed, name)).split("\n").map((line) => line.trim());
  assert.equal(title, `seed ${seed} breaks invariant 2: a declared host loses its scheduling`);
  const events = lines.filter((line) => !/^(?:up|as advised|=>)/.test(line));
  assert.equal(events.length, 1, events.join("\n"));
  assert.match(events.join(), /delete a (?:master|node)'s line|its line is deleted/);
});
