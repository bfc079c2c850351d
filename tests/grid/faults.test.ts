/**
 * Injects every fault at every step, as part of `npm run test:all`. Each lab has five masters. Two are retired in turn,
 * each while it leads etcd and holds both CAs. New labs are started until all faults have been injected. Each `up` gets
 * the next fault of every step, and stops at the first that it cannot recover from. The next `up` continues, until one
 * succeeds. Clients write to etcd throughout. The results are written to faults.json.
 *
 * There are 15 faults per step. Those that leave the step unfinished are all injected in the first retirement, which
 * takes 150 to 250 runs of 8 to 15 s. A step gets only one of the others per retirement. The whole test takes two hours
 * on two CPUs, or one hour with `OPENSHIFT_MASTERS_GRID=kinds`. `OPENSHIFT_MASTERS_GRID_MINUTES` sets a time limit, and
 * `OPENSHIFT_MASTERS_GRID_GO_ON` resumes from the results in faults.json.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { labHosts } from "../../lab/cluster.ts";
import { resetLab } from "../../lab/lab.ts";
import { describeWrites, startWriter } from "../../lab/writer.ts";
import { faultKinds } from "../../providers/remote/fault-injection/faults.ts";
import { etcdOfApi } from "../lab/control-plane.ts";
import { TestStack, eventually, labEtcdctl, makeLeader, runScriptOn } from "../lab/stack.ts";
import { duplicatesBetween, effectsOn, watchControllers, watchQuorum } from "./effects.ts";
import { type FaultRow, faultSummary, readFaultRecord, writeFaultRecord } from "./fault-record.ts";
import { FaultSchedule, faultedSteps, rareSteps } from "./fault-schedule.ts";
import { type TriggeredFault, type WatchedRun, parseTriggeredFaults } from "./triggered-faults.ts";

const recordFile = join(import.meta.dirname, "faults.json");
/** After this many minutes, no more faults are injected, and the rest are reported as `unmet`. */
const maxMinutes = Number(process.env["OPENSHIFT_MASTERS_GRID_MINUTES"] ?? "100");
const asked = `${process.env["OPENSHIFT_MASTERS_GRID"] === "kinds" ? "every kind in the middle of every step" : "every kind before, in and after every step"}, for ${maxMinutes} minutes at most`;
const isOver = (): boolean =>
  Date.now() - gridStarted > maxMinutes * 60_000 ||
  !schedule.isDue(faultedSteps.filter((step) => !rareSteps.includes(step)));
/** The limit on runs for one retirement. */
const maxRuns = 250;
/** Several labs are needed, because each retirement can inject only one of the faults that finish a step. */
const maxLabs = 7;
const fiveMasters = labHosts(5);

const schedule = new FaultSchedule();
const rows: FaultRow[] = [];
const totals = {
  runs: 0,
  decommissions: 0,
  acknowledged: 0,
  lostWrites: 0,
  quorumLost: 0,
  longestGap: 0,
  endedControllers: 0,
};
const earlierAttempts: string[] = [];
if (process.env["OPENSHIFT_MASTERS_GRID_GO_ON"] !== undefined) {
  const before = readFaultRecord(readFileSync(recordFile, "utf8"));
  assert.deepEqual(before.duplicates, [], "something was done twice in the sittings before: begin anew");
  for (const row of before.faults) schedule.met(row);
  rows.push(...before.faults);
  for (const name of Object.keys(totals) as (keyof typeof totals)[]) totals[name] = before[name];
  earlierAttempts.push(before.asked);
}
const duplicates: string[] = [];
const gridStarted = Date.now();

/** Runs `up`, and records when each part of its output arrived. */
async function watchRun(stack: TestStack, faults: readonly string[]): Promise<WatchedRun> {
  const started = Date.now();
  const marks: { at: number; length: number }[] = [];
  const ran = await stack.withFaults(faults, () =>
    stack.watchedUp((output) => marks.push({ at: (Date.now() - started) / 1000, length: output.length })),
  );
  totals.runs += 1;
  return { ...ran, marks };
}

/** Removes the run id from archive names, which differs in every run. */
const withoutRunIds = (text: string): string => text.replaceAll(/-\d{8}-\d{6}-[0-9a-f]{6}/g, "");

/** Returns whether the next run repeated the step ("again"), did other steps of its resource ("more"), or neither. */
function doneNext(met: TriggeredFault, next: WatchedRun): "again" | "more" | "not" {
  if (met.label !== "" && withoutRunIds(next.output).includes(`${withoutRunIds(met.label)} …`)) return "again";
  return new RegExp(`\\[${met.step.split(":")[0]}[^\\]]*\\] \\d+/\\d+ `).test(next.output) ? "more" : "not";
}

/** Builds the result row for a fault. If the fault stopped its run, the next run shows how it recovered. */
function toFaultRow(met: TriggeredFault, next: WatchedRun | undefined): FaultRow {
  const { step, phase, kind, seen, inRun } = met;
  if (inRun !== undefined) return { step, phase, kind, seen, converged: "in the same run", recovery: inRun };
  if (next === undefined) return { step, phase, kind, seen, converged: "not", recovery: null };
  const converged = {
    again: "the next up did the step",
    more: "the next up found it done, or did what was left of it",
    not: "the next up found it done",
  }[doneNext(met, next)];
  return { step, phase, kind, seen, converged, recovery: parseTriggeredFaults(next)[0]?.at ?? next.took };
}

/** Runs one retirement with faults until it finishes. Throws if two runs in a row fail without a fault. */
async function retireWithFaults(stack: TestStack): Promise<void> {
  let open: TriggeredFault[] = [];
  let failures = 0;
  for (let n = 0; ; n += 1) {
    assert.ok(n < maxRuns, `${maxRuns} runs, and not at the end`);
    const run = await watchRun(stack, isOver() ? [] : schedule.next());
    if (run.code === -1) await stack.cancel();
    const met = parseTriggeredFaults(run);
    // One failure without a fault is allowed, because a command from the previous run may still have to finish.
    if (run.code !== 0 && met.length === 0) {
      failures += 1;
      console.log(`a run without a fault failed:\n${run.output.slice(-3000)}`);
      if (failures < 2) continue;
      rows.push(...open.map((fault) => toFaultRow(fault, undefined)));
      assert.fail(
        `two runs without a fault failed in a row, after ${open.map(({ label }) => label).join(", ") || "nothing"}:\n${run.output.slice(-6000)}`,
      );
    }
    failures = 0;
    rows.push(...open.map((fault) => toFaultRow(fault, run)));
    for (const fault of met) schedule.met(fault);
    open = met.filter(({ inRun }) => inRun === undefined);
    for (const fault of met) if (fault.inRun !== undefined) rows.push(toFaultRow(fault, undefined));
    const last = met.at(-1);
    console.log(
      `${met.map((fault) => `${fault.kind} ${fault.phase} ${fault.step}`).join(", ") || "no fault"}: ${run.code}, ${run.took.toFixed(0)} s${last === undefined ? "" : `; ${last.seen}`}`,
    );
    if (run.code === 0) return;
  }
}

/** Retires one master, and counts the effects on the cluster. */
async function retireMaster(stack: TestStack, leaving: string, staying: readonly string[]): Promise<void> {
  await makeLeader(leaving);
  // A follower that had forwarded a read to a leader that then stopped answers no reads for ten seconds.
  await allHealthy([...staying, leaving]);
  const before = await effectsOn(staying);
  const at = (host: string): string => fiveMasters[host] ?? "";
  const writer = startWriter([...staying, leaving].map(at), 2, 100);
  const quorum = watchQuorum(staying.map(at));
  const controllers = await watchControllers(staying);
  stack.drop(leaving);
  try {
    await retireWithFaults(stack);
  } finally {
    const [written, voted, ended] = await Promise.all([
      writer.stop(at(staying[0] ?? "")),
      quorum.stop(),
      controllers.stop(),
    ]);
    console.log(describeWrites(written));
    totals.decommissions += 1;
    totals.acknowledged += written.acknowledged;
    totals.lostWrites += written.lost.length;
    totals.quorumLost += voted.lost;
    totals.longestGap = Math.max(totals.longestGap, voted.longest);
    totals.endedControllers += Object.values(ended).reduce((sum, count) => sum + count, 0);
    duplicates.push(...duplicatesBetween(before, await effectsOn(staying), ended));
  }
  await assertEndState(stack, leaving, staying);
}

/** Asserts that the final state equals that of an undisturbed run. */
async function assertEndState(stack: TestStack, leaving: string, staying: readonly string[]): Promise<void> {
  assert.match((await stack.up()).output, /19 unchanged/);
  assert.equal((await runScriptOn(staying[0] ?? "", "oc get nodes -o name | wc -l")).output, `${staying.length}\n`);
  for (const balancer of ["lb-0", "lb-1"])
    assert.doesNotMatch(
      (await runScriptOn(balancer, "cat /etc/haproxy/haproxy.cfg")).output,
      new RegExp(`${leaving.replace("-", "")}|disabled`),
    );
  for (const host of staying) {
    assert.equal((await etcdOfApi(host)).length, staying.length);
    const unfinished = await runScriptOn(host, "find /etc /backup -name '*.part' -o -name '*.work'");
    assert.doesNotMatch(unfinished.output, /\.part|\.work/);
    assert.equal((await runScriptOn(host, "flock -n /run/lock/openshift-masters.lock echo free")).output, "free\n");
  }
  await allHealthy(staying);
}

const allHealthy = (hosts: readonly string[]): Promise<void> =>
  eventually("every member of etcd is healthy", 60, async () => {
    const seen = await Promise.all(hosts.map((host) => labEtcdctl(host, "endpoint health 2>&1")));
    return seen.find(({ output }) => !output.includes("is healthy"))?.output;
  });

after(() => {
  if (rows.length === 0) return;
  const record = {
    at: new Date().toISOString().slice(0, 10),
    asked: [...earlierAttempts, asked].join("; then "),
    ...totals,
    duplicates,
    unmet: Object.fromEntries(schedule.unmet()),
    faults: rows,
  };
  writeFileSync(recordFile, writeFaultRecord(record));
  console.log(`for docs/concepts/figures.md: ${faultSummary(record).join("; ")}`);
});

/** A lab that failed is left untouched, for debugging. */
let hasFailed = false;

/** Starts a lab with five masters, and retires two of them with faults. */
async function runLabWithFaults(name: string): Promise<void> {
  await resetLab({ masters: 5 });
  const stack = await TestStack.create(name, 5);
  // A test restore in each of these runs would take hours, and no fault is injected into it.
  stack.edit((text) => text.replace(/^( +)keep: 7$/m, "$1keep: 7\n$1rehearsal: false"));
  const adopted = await stack.up();
  assert.equal(adopted.code, 0, adopted.output.slice(-4000));
  stack.acknowledge("even-members");
  await retireMaster(stack, "master-0", ["master-1", "master-2", "master-3", "master-4"]);
  // master-1 now holds the CAs.
  if (!isOver()) await retireMaster(stack, "master-1", ["master-2", "master-3", "master-4"]);
}

for (let lab = 1; lab <= maxLabs; lab += 1)
  test(`lab ${lab}: with every fault at every step, each retirement reaches the same state as an undisturbed one`, async (t) => {
    if (hasFailed || isOver()) {
      t.skip(hasFailed ? "a lab before it failed" : "everything was met, or the minutes are over");
      return;
    }
    hasFailed = true;
    await runLabWithFaults(`grid-${lab}`);
    hasFailed = false;
  });

test("a plain up recovered from every fault, nothing was done twice, and no quorum or acknowledged write was lost", () => {
  assert.deepEqual(
    rows.filter(({ recovery }) => recovery === null),
    [],
  );
  assert.deepEqual(duplicates, []);
  assert.deepEqual([totals.quorumLost, totals.lostWrites], [0, 0]);
  assert.ok(totals.acknowledged > 1000);
});

test("every kind of fault was injected at every step", () => {
  const missing = faultedSteps
    .filter((step) => !rareSteps.includes(step))
    .flatMap((step) =>
      faultKinds
        .filter((kind) => !rows.some((row) => row.step === step && row.kind === kind))
        .map((kind) => `${step} ${kind}`),
    );
  assert.deepEqual(missing, []);
});
