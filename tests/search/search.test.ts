/** The seeded search on the simulated cluster. `npm run simulate` runs it for any seeds and any time. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { classOf } from "../../simulator/invariants/violation.ts";
import { knownViolations } from "../../simulator/search/known-violations.ts";
import { describeFinding, searchStories, storyOfSeed } from "../../simulator/search/search.ts";
import { playStory } from "../../simulator/search/story.ts";
import { sampleOf } from "../samples.ts";

/** A faster machine stops at the same story, so that it cannot find what a slower one does not. */
const limits =
  "OPENSHIFT_MASTERS_TEST_ALL" in process.env ? { stories: 1200, seconds: 600 } : { stories: 60, seconds: 20 };

it("finds no class of violation that is not known", async (t) => {
  const isNew = (name: string): boolean => !(name in knownViolations);
  const { stories, runs, found } = await searchStories({ firstSeed: 1, ...limits }, (violation) =>
    isNew(classOf(violation)),
  );
  t.diagnostic(`${stories} stories with ${runs} runs`);
  assert.ok(runs > stories, "the stories end at their first run");
  for (const [name, [seed = 0]] of found) if (isNew(name)) assert.fail(await describeFinding(seed, name));
});

describe("still finds", () => {
  for (const [name, { seed, fault }] of sampleOf(Object.entries(knownViolations)))
    it(name, async (t) => {
      const { violation } = await playStory(storyOfSeed(seed));
      assert.equal(
        violation && classOf(violation),
        name,
        "if this fault is fixed, remove it from the known violations",
      );
      t.todo(fault);
    });
});

/** The search's own reports of two faults: it has shrunk random stories to these. */
const shortestStories = [
  {
    seed: 1097,
    name: "2: somebody else's host loses its scheduling",
    events: [
      "delete a node's line: node-0",
      "add a node: node-2 at 192.168.55.31, not declared",
      "put a node's line back: node-0",
      "delete a node's line: node-0",
    ],
  },
  {
    seed: 276,
    name: "5: a declared master is left without its controllers",
    events: [
      "delete a master's line: master-2",
      "put a master's line back: master-2",
      "delete a master's line: master-0",
    ],
  },
];

for (const { seed, name, events } of sampleOf(shortestStories))
  it(`reports seed ${seed} with its shortest story`, async () => {
    const [title, , ...lines] = (await describeFinding(seed, name)).split("\n").map((line) => line.trim());
    assert.equal(title, `seed ${seed} breaks invariant ${name}`);
    assert.deepEqual(
      lines.filter((line) => !/^(?:up|=>)/.test(line)),
      events,
    );
  });
