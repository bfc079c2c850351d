import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type ScheduleStage, scheduleOf } from "../../../providers/engine/model/schedule.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import { planFlannel } from "../../../providers/actions/plan-flannel.ts";
import { fc } from "../../support/fast-check.ts";
import { samples } from "../../support/samples.ts";
import { removalPlanOf } from "../../support/world.ts";

const backup = (host: string): Step => ({ do: "backup", host, what: "master", title: "backup" });
const restart = (host: string): Step => ({ do: "restart-flannel", host, title: "restart" });
const apart = (host: string): Step => ({ ...restart(host), apart: true });
const joining = (host: string): Step => ({ ...restart(host), beside: true });

/** Reduces the stages to the hosts of each chain, such as `[["a"], ["b", "b"]]`. */
const hostsOfStages = (stages: readonly ScheduleStage[]) =>
  stages.map(({ chains }) => chains.map((chain) => chain.map(({ host }) => host)));

describe("scheduleOf", () => {
  const cases: [what: string, steps: Step[], stages: string[][][], atOnce: number[]][] = [
    ["nothing", [], [], []],
    [
      "steps on masters run one at a time",
      [restart("a"), restart("a"), restart("b")],
      [[["a"]], [["a"]], [["b"]]],
      [1, 1, 1],
    ],
    [
      "backups of several hosts at the same time",
      [backup("a"), backup("b"), backup("c")],
      [[["a"], ["b"], ["c"]]],
      [3],
    ],
    ["a second backup of a host waits", [backup("a"), backup("b"), backup("a")], [[["a"], ["b"]], [["a"]]], [2, 1]],
    [
      "a step between two backups separates them",
      [backup("a"), restart("a"), backup("b")],
      [[["a"]], [["a"]], [["b"]]],
      [1, 1, 1],
    ],
    [
      "a parallel step joins the previous stage",
      [backup("a"), backup("b"), joining("c")],
      [[["a"], ["b"], ["c"]]],
      [3],
    ],
    ["a parallel step gets its own chain, even on the same host", [restart("a"), joining("a")], [[["a"], ["a"]]], [2]],
    [
      "a parallel step runs alone if there is no previous stage",
      [joining("a"), restart("b")],
      [[["a"]], [["b"]]],
      [1, 1],
    ],
    [
      "the next step waits for both the stage and the parallel step",
      [backup("a"), joining("b"), backup("c")],
      [[["a"], ["b"]], [["c"]]],
      [2, 1],
    ],
    [
      "independent hosts get one chain each, in whatever order their steps come",
      [restart("m"), apart("a"), apart("b"), apart("a"), apart("c"), restart("m")],
      [[["m"]], [["a", "a"], ["b"], ["c"]], [["m"]]],
      [1, 7, 1],
    ],
  ];
  for (const [what, steps, stages, atOnce] of cases)
    it(what, () => {
      const found = scheduleOf(steps, 7);
      assert.deepEqual(hostsOfStages(found), stages);
      assert.deepEqual(
        found.map((stage) => stage.atOnce),
        atOnce,
      );
    });

  it("updates flannel on the masters one by one, and then on the nodes in one chain each", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const stages = scheduleOf(planFlannel(world, change), 10);
    const last = stages.at(-1) ?? assert.fail();
    assert.deepEqual(
      stages.map(({ apart: beside, chains }) => [beside, chains.length]),
      [...Array.from({ length: 6 }, () => [false, 1]), [true, Object.keys(world.nodes).length]],
    );
    for (const chain of last.chains)
      assert.deepEqual(
        chain.map((step) => step.do),
        ["edit", "restart-flannel"],
      );
  });

  it("schedules every step once, keeps each host's order, and runs nothing in parallel with a serial step", () => {
    const host = fc.constantFrom("a", "b", "c", "d", "e");
    const step = fc.oneof(host.map(backup), host.map(restart), host.map(apart));
    fc.assert(
      fc.property(fc.array(step, { maxLength: 25 }), fc.integer({ min: 1, max: 100 }), (steps, atOnce) => {
        const stages = scheduleOf(steps, atOnce);
        const all = stages.flatMap(({ chains }) => chains.flat());
        assert.deepEqual(new Set(all), new Set(steps));
        assert.equal(all.length, steps.length);
        const of = (name: string, some: readonly Step[]) => some.filter((step) => step.host === name);
        for (const name of ["a", "b", "c", "d", "e"]) assert.deepEqual(of(name, all), of(name, steps));
        // No step is moved past a step that runs alone.
        const place = new Map(stages.flatMap(({ chains }, at) => chains.flat().map((step) => [step, at] as const)));
        for (const [at, step] of steps.entries())
          if (at > 0) assert.ok((place.get(step) ?? -1) >= (place.get(steps[at - 1] ?? step) ?? 0));
        for (const { chains, atOnce: bound, apart: beside } of stages) {
          const hosts = chains.map(([first]) => first?.host);
          assert.equal(new Set(hosts).size, hosts.length, "one chain of each host");
          const kinds = new Set(chains.flat().map((step) => step.apart ?? step.do));
          if (chains.flat().length > 1) assert.ok(kinds.size === 1 && (kinds.has(true) || kinds.has("backup")));
          assert.equal(bound, beside ? atOnce : chains.length);
        }
      }),
      { numRuns: samples(1000) },
    );
  });
});
