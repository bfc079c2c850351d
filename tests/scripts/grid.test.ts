/** Tests the fault injection grid without a lab: scheduling faults, parsing runs, and counting and recording results. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { faultKinds, parseFaults, phasesOf } from "../../providers/remote/fault-injection/faults.ts";
import { duplicatesBetween } from "../grid/effects.ts";
import { type FaultRecord, faultSummary, readFaultRecord, writeFaultRecord } from "../grid/fault-record.ts";
import { FaultSchedule, faultedSteps, parseFaultPoint, stepFaults } from "../grid/fault-schedule.ts";
import { type WatchedRun, parseTriggeredFaults } from "../grid/triggered-faults.ts";

describe("the fault schedule", () => {
  it("injects every kind in each of its phases once per step, starting with faults that leave the step undone", () => {
    const wanted = faultKinds.flatMap((kind) => phasesOf(kind).map((phase) => `${phase} ${kind}`));
    assert.deepEqual(stepFaults.map(({ phase, kind }) => `${phase} ${kind}`).toSorted(), wanted.toSorted());
    const schedule = new FaultSchedule();
    for (let n = 0; n < stepFaults.length; n += 1) {
      const next = schedule.next();
      assert.equal(parseFaults(next.join()).length, faultedSteps.length);
      for (const fault of parseFaults(next.join())) schedule.met({ ...fault, step: `${fault.resource}:${fault.step}` });
    }
    assert.deepEqual([schedule.next(), schedule.unmet()], [[], []]);
    const order = stepFaults.map(({ phase, kind }) => `${phase} ${kind}`);
    assert.ok(order.indexOf("in hang") < order.indexOf("before drop-link"));
    assert.ok(order.indexOf("before drop-link") < order.indexOf("in lose-answer"));
  });
  it("injects every kind at a step before it repeats any", () => {
    const schedule = new FaultSchedule();
    const met = faultKinds.map(() => {
      const [first = assert.fail()] = parseFaults(schedule.next().join());
      schedule.met({ ...first, step: `${first.resource}:${first.step}` });
      return first.kind;
    });
    assert.deepEqual(met.toSorted(), [...faultKinds].toSorted());
  });
  it("reports the faults that were not injected", () => {
    const schedule = new FaultSchedule();
    for (const stepFault of stepFaults.slice(1)) schedule.met({ ...stepFault, step: "NodeDrain:drain" });
    const [first] = stepFaults;
    assert.deepEqual(
      schedule.unmet().find(([step]) => step === "NodeDrain:drain"),
      ["NodeDrain:drain", `${first?.phase ?? ""} ${first?.kind ?? ""}`],
    );
  });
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
  const before = { ids: ["a", "b", "c"], starts: { "m api": 1, "m controllers": 2, "m etcd": 1 } };
  it("are not reported if one member was removed and the API started once", () =>
    assert.deepEqual(
      duplicatesBetween(before, { ids: ["a", "b"], starts: { "m api": 2, "m controllers": 2, "m etcd": 1 } }, {}),
      [],
    ));
  it("include a second removed member, a second API start, and any start of etcd or the controllers", () =>
    assert.deepEqual(
      duplicatesBetween(before, { ids: ["a"], starts: { "m api": 4, "m controllers": 3, "m etcd": 2 } }, {}),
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
    assert.deepEqual(duplicatesBetween(before, current, { m: 1, n: 7 }), [
      "m api was started once more than needed",
      "m controllers was started once more than needed",
    ]);
  });
});

const record: FaultRecord = {
  at: "2026-11-30",
  asked: "every kind in the middle of every step, for 15 minutes at most",
  runs: 32,
  decommissions: 1,
  acknowledged: 14_200,
  lostWrites: 0,
  quorumLost: 0,
  longestGap: 1.5,
  endedControllers: 3,
  duplicates: [],
  unmet: { "NodeDrain:drain": "in fail, in hang" },
  faults: [
    { kind: "hang", phase: "in", step: "A:b", seen: "a | b", converged: "the next up did the step", recovery: 16 },
    { kind: "lose-answer", phase: "in", step: "A:c", seen: "", converged: "in the same run", recovery: 7.5 },
    { kind: "fail", phase: "before", step: "B:d", seen: "x", converged: "not", recovery: null },
  ],
};

describe("the fault record", () => {
  it("is read back as it was written", () => assert.deepEqual(readFaultRecord(writeFaultRecord(record)), record));
  it("is refused when a part of it is missing", () => {
    const partial = { ...record, acknowledged: undefined };
    assert.throws(() => readFaultRecord(JSON.stringify(partial)), /acknowledged/);
  });
  it("is summarized, and manual recoveries are excluded from the times", () =>
    assert.deepEqual(faultSummary(record), [
      "3 faults in 32 runs of 1 retirements",
      "2 resumed by a plain `pulumi up`",
      "median 16 s, longest 16 s",
      "0 of 14,200 acknowledged writes lost",
    ]));
});
