/** Tests the fault injection grid without a lab: scheduling faults, parsing runs, and counting and recording results. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type FaultKind, faultKinds, parseFaults, phasesOf } from "../../providers/remote/fault-injection/faults.ts";
import { duplicatesBetween } from "../grid/effects.ts";
import { type OperationRecord, faultSummary } from "../grid/fault-record.ts";
import { FaultSchedule, everyFault, parseFaultPoint, sampledFaults } from "../grid/fault-schedule.ts";
import {
  type GridOperationName,
  faultStepName,
  gridOperations,
  modelledSteps,
  stepsToKill,
} from "../grid/operations.ts";
import { type WatchedRun, parseTriggeredFaults } from "../grid/triggered-faults.ts";

/** Runs the schedule as if each step met its first fault, except for faults `in` the steps that send no command. */
function injectAll(schedule: FaultSchedule, withoutCommand: readonly string[] = []): string[] {
  const met: string[] = [];
  for (let next = schedule.next(); next.length > 0; next = schedule.next()) {
    const points = parseFaults(next.join())
      .map(({ resource, step, phase, kind }) => ({ step: `${resource}:${step}`, phase, kind }))
      .filter(({ step, phase }) => phase !== "in" || !withoutCommand.includes(step));
    const [first] = points;
    if (first === undefined) schedule.dropImpossibleFaults();
    else {
      schedule.markInjected(first);
      met.push(`${first.step} ${first.phase} ${first.kind}`);
    }
  }
  return met;
}

describe("the full schedule", () => {
  it("injects every kind in each of its phases once, starting with faults that leave the step undone", () => {
    const met = injectAll(new FaultSchedule(everyFault(["A:a"])));
    const wanted = faultKinds.flatMap((kind) => phasesOf(kind).map((phase) => `A:a ${phase} ${kind}`));
    assert.deepEqual(met.toSorted(), wanted.toSorted());
    assert.ok(met.indexOf("A:a in hang") < met.indexOf("A:a before drop-link"));
    assert.ok(met.indexOf("A:a before drop-link") < met.indexOf("A:a in lose-answer"));
  });
  it("gives up the faults within a step that sends no command", () => {
    const schedule = new FaultSchedule(everyFault(["A:a"]));
    assert.equal(injectAll(schedule, ["A:a"]).length, 8);
    assert.deepEqual(schedule.pending(["A:a"]), []);
  });
});

describe("the sample", () => {
  it("kills every step once, without finishing the step before its other fault", () => {
    const others = { "A:b": { kind: "hang" }, "A:c": { kind: "lose-answer" } } as const;
    const met = injectAll(new FaultSchedule(sampledFaults(["A:a", "A:b", "A:c", "A:d"], others)), ["A:d"]);
    assert.deepEqual(met, [
      ...["A:b in hang", "A:b in kill-engine"],
      ...["A:c before kill-engine", "A:c in lose-answer"],
      ...["A:a in kill-engine", "A:d after kill-provider"],
    ]);
  });
  it("[slow] injects every kind of fault at three steps or more, and only at steps that the operation has", async () => {
    const kinds: FaultKind[] = [];
    for (const name of Object.keys(gridOperations) as GridOperationName[]) {
      const [modelled, { faults }] = [await modelledSteps(name), gridOperations[name]];
      for (const step of Object.keys(faults)) assert.ok(modelled.map(faultStepName).includes(step), `${name}: ${step}`);
      kinds.push(...[...sampledFaults(stepsToKill(name, modelled), faults).values()].flat().map(({ kind }) => kind));
    }
    for (const kind of faultKinds) assert.ok(kinds.filter((each) => each === kind).length >= 3, kind);
  });
});

describe("parsing a fault", () => {
  it("parses a fault in the format in which it is printed", () =>
    assert.deepEqual(parseFaultPoint("kill-engine before EtcdMembership 1 (remove-member)"), {
      kind: "kill-engine",
      phase: "before",
      step: "EtcdMembership:remove-member",
    }));
});

/** Builds a run as the engine prints it, with one second between lines. */
function run(code: number, lines: readonly string[], diagnostics = ""): WatchedRun {
  const head = lines.map((line) => `    pulumi:pulumi:Stack x running ${line}\n`);
  const marks = head.map((_, n) => ({ at: n + 1, length: head.slice(0, n + 1).join("").length }));
  const tail = code === -1 ? "" : `Diagnostics:\n  pulumi:pulumi:Stack (x):\n${lines.join("\n")}\n${diagnostics}`;
  return { code, output: head.join("") + tail, took: lines.length + 1, marks };
}

describe("parsing the faults of a run", () => {
  it("handles a run that survived a lost response, and stopped at a failure", () => {
    const met = parseTriggeredFaults(
      run(
        1,
        [
          "[NodeDrain] 1/2 master-1: make master-0 unschedulable …",
          "fault: lose-answer in NodeDrain 1 (cordon)",
          "[NodeDrain] got no result from a command, so checking whether the step took effect (master-1: make master-0 unschedulable). Cause: Cordoning master-0 on master-1 failed: x.",
          "[NodeDrain] verified that the step took effect, although its command returned no result",
          "[StaticPods] 1/2 master-0: controllers off …",
          "fault: fail in StaticPods 1 (disable-manifest)",
        ],
        "  pulumi-nodejs:dynamic/openshift:StaticPods (x):\n    error: 1 error occurred:\n    \t* The run stopped.\n\n    Error: Moving controller.yaml on master-0 failed: exit code 1.\n",
      ),
    );
    assert.deepEqual(met, [
      {
        kind: "lose-answer",
        phase: "in",
        step: "NodeDrain:cordon",
        label: "master-1: make master-0 unschedulable",
        at: 2,
        seen: "got no result from a command, so checking whether the step took effect (master-1: make master-0 unschedulable). Cause: Cordoning master-0 on master-1 failed: x.",
        inRun: 2,
      },
      {
        kind: "fail",
        phase: "in",
        step: "StaticPods:disable-manifest",
        label: "master-0: controllers off",
        at: 6,
        seen: "Moving controller.yaml on master-0 failed: exit code 1.",
        inRun: undefined,
      },
    ]);
  });
  it("blames a dropped connection if the run survived it but then stopped because the lock was lost", () => {
    const lines = [
      "[MasterConfig] 1/2 m: t …",
      "fault: drop-link in MasterConfig 1 (edit)",
      "[MasterConfig] verified that the step took effect, although its command returned no result",
    ];
    const reason =
      "  x:\n    error: 1 error occurred:\n    \t* The run stopped.\n\n    Error: This run lost its lock on the masters.\n";
    assert.deepEqual(
      parseTriggeredFaults(run(1, lines, reason)).map(({ seen, inRun }) => [seen, inRun]),
      [["This run lost its lock on the masters.", undefined]],
    );
  });
  it("handles a killed pulumi, a killed provider, and a run that did not stop", () => {
    const lines = ["[NodeDrain] 1/2 m: t …", "fault: kill-engine before NodeDrain 1 (cordon)"];
    const [killed] = parseTriggeredFaults(run(-1, lines));
    assert.deepEqual([killed?.seen, killed?.inRun], ["pulumi was killed", undefined]);
    const eof = "  x:\n    error: error reading from server: EOF\n";
    assert.equal(parseTriggeredFaults(run(1, lines, eof))[0]?.seen, "error reading from server: EOF");
    const [over] = parseTriggeredFaults(run(0, [...lines, "[NodeDrain] 1/2 done in 0.3 s"]));
    assert.deepEqual([over?.seen, over?.inRun], ["nothing: the step went on", 1]);
    assert.deepEqual(parseTriggeredFaults(run(0, ["[NodeDrain] 1/2 m: t …"])), []);
  });
});

describe("duplicate effects", () => {
  const retirement = gridOperations.retirement.expected;
  const before = { ids: ["a", "b", "c"], starts: { "m api": 1, "m controllers": 2, "m etcd": 1 } };
  it("are not reported if one member was removed and the API started once", () =>
    assert.deepEqual(
      duplicatesBetween(
        [before, { ids: ["a", "b"], starts: { "m api": 2, "m controllers": 2, "m etcd": 1 } }],
        retirement,
        {},
      ),
      [],
    ));
  it("include a second removed member, a second API start, and any start of etcd or the controllers", () =>
    assert.deepEqual(
      duplicatesBetween(
        [before, { ids: ["a"], starts: { "m api": 4, "m controllers": 3, "m etcd": 2 } }],
        retirement,
        {},
      ),
      [
        "member c is gone as well",
        "m api was started once more than needed",
        "m api was started once more than needed",
        "m controllers was started once more than needed",
        "m etcd was started once more than needed",
      ],
    ));
  it("exclude controller restarts after a lost lease, but only on that host", () => {
    const current = { ids: ["a", "b"], starts: { "m api": 3, "m controllers": 4, "m etcd": 1 } };
    assert.deepEqual(duplicatesBetween([before, current], retirement, { m: 1, n: 7 }), [
      "m api was started once more than needed",
      "m controllers was started once more than needed",
    ]);
  });
});

it("the summary adds up the operations", () => {
  const row = { kind: "hang", phase: "in", step: "A:b", seen: "", converged: "" } as const;
  const operation = (longestGap: number, ...times: readonly number[]): OperationRecord => ({
    ...{ at: "2026-11-30", runs: 4, repeatedRuns: 0, requests: 700, acknowledged: 600, endedControllers: 0 },
    longestGap,
    faults: times.map((recovery) => ({ ...row, recovery })),
  });
  assert.deepEqual(faultSummary({ retirement: operation(1.5, 16, 40), rejoin: operation(2.5, 7.5) }), [
    "3 faults into 8 runs",
    "median 16 s, longest 40 s",
    "none of 1,400 requests",
    "none of 1,200 acknowledged writes",
    "at most 2.5 s",
  ]);
});
