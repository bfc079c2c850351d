/** Tests what a user is told while hosts do not answer. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, it, mock } from "node:test";
import { abandonQueries, reportIfSlow, reportWaitsTo } from "../../../providers/remote/machine/slow-queries.ts";
import { deferred } from "../../../providers/remote/ssh/deferred.ts";

let reports: [text: string, isNews: boolean][] = [];
beforeEach(() => {
  reports = [];
  reportWaitsTo((...report) => reports.push(report));
  mock.timers.enable({ apis: ["setTimeout"] });
});
afterEach(() => {
  mock.timers.runAll();
  mock.timers.reset();
  reportWaitsTo(undefined);
});

function passSeconds(seconds: number): void {
  for (let second = 0; second < seconds; second += 1) mock.timers.tick(1000);
}

/** @returns a function that ends the query */
function startQuery(host: string, what: string): () => Promise<string> {
  const answer = deferred<string>();
  const query = reportIfSlow(host, what, () => answer.promise);
  return () => {
    answer.resolve("answer");
    return query;
  };
}

it("says nothing about a quick query", async () => {
  const end = startQuery("master-0", "collecting facts");
  passSeconds(3);
  assert.equal(await end(), "answer");
  passSeconds(60);
  assert.deepEqual(reports, []);
});

it("names the hosts and their queries once, and follows as they answer", async () => {
  const ends = [
    startQuery("master-0", "collecting facts"),
    startQuery("master-2", "collecting facts"),
    startQuery("master-1", "listing the pods"),
  ];
  passSeconds(5);
  assert.deepEqual(reports, [["waiting for master-0, master-2 (collecting facts); master-1 (listing the pods)", true]]);
  for (const end of ends) {
    await end();
    passSeconds(30);
  }
  assert.deepEqual(reports.slice(1), [
    ["waiting for master-2 (collecting facts); master-1 (listing the pods)", false],
    ["waiting for master-1 (listing the pods)", false],
    ["", false],
  ]);
});

it("a poll that is slow each time is news only once", async () => {
  for (let poll = 0; poll < 3; poll += 1) {
    const end = startQuery("master-0", "checking whether the API server is ready");
    passSeconds(5);
    await end();
  }
  assert.deepEqual(
    reports.filter(([, isNews]) => isNews),
    [["waiting for master-0 (checking whether the API server is ready)", true]],
  );
});

it("says nothing about a query that has been abandoned", async () => {
  const end = startQuery("master-0", "listing the pods");
  abandonQueries("listing the pods");
  passSeconds(20);
  await end();
  assert.deepEqual(reports, []);
});

it("keeps the line short for 200 nodes, and forgets a query that fails", async () => {
  const failure = deferred<never>();
  const queries = Array.from({ length: 200 }, (_, n) => reportIfSlow(`node-${n}`, "reading", () => failure.promise));
  passSeconds(5);
  failure.reject(new Error("timed out"));
  await Promise.allSettled(queries);
  passSeconds(1);
  assert.deepEqual(reports, [
    ["waiting for node-0, node-1, node-2 and 197 more (reading)", true],
    ["", false],
  ]);
});
