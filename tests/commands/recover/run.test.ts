/** What `recover` checks before its plan, what it saves before a roll-back, and which plan it then carries out. */
import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { recoveryPlanPage, recoveryRows } from "../../../commands/recover/pages.ts";
import {
  applyRecovery,
  backUpRecovered,
  lockRecovery,
  prepareRecovery,
  recoverySettings,
} from "../../../commands/recover/run.ts";
import { ProgressDisplay } from "../../../commands/up/display.ts";
import type { MasterFacts } from "../../../providers/cluster/master/facts.ts";
import { RefusedCheck } from "../../../providers/engine/lifecycle/check.ts";
import type { Probes } from "../../../providers/engine/lifecycle/probes.ts";
import { progressFileVariable, sendProgress } from "../../../providers/engine/lifecycle/progress-events.ts";
import { Session, type Driver } from "../../../providers/engine/lifecycle/session.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import { checkSettings } from "../../../providers/formats/check-settings.ts";
import { isReachable } from "../../../providers/formats/facts.ts";
import { retirementChain } from "../../../providers/resources/chain.ts";
import { simulatedDriver } from "../../../simulator/driver/driver.ts";
import { Interrupter } from "../../harness/interruption.ts";
import { adoptedStack } from "../../harness/prepared-stacks.ts";
import { fromSet } from "../../simulation/recoveries.ts";
import { finishedRecovery, recoveryRequestFrom, snapshotBackup } from "../../support/recovery-survey.ts";
import { changeWithout, master } from "../../support/world.ts";

const [m0, m1, m2] = [master(0), master(1), master(2)];

interface Setup {
  /** Changes what is found on each of three healthy masters. */
  readonly facts?: (facts: MasterFacts) => Partial<MasterFacts>;
  readonly probes?: Partial<Probes>;
  readonly driver?: Partial<Driver>;
  readonly backup?: object;
}

async function createSession(t: TestContext, setup: Setup = {}) {
  const stack = await adoptedStack({ masters: 3 });
  const base = simulatedDriver(stack.cluster, new Interrupter(undefined, () => undefined));
  const probes: Probes = {
    ...base.probes,
    master: async (...args) => {
      const facts = await base.probes.master(...args);
      return isReachable(facts) ? { ...facts, ...setup.facts?.(facts) } : facts;
    },
    ...setup.probes,
  };
  const settings = checkSettings({ ...stack.config });
  const changed = recoverySettings({ ...settings, backup: { ...settings.backup, ...setup.backup } });
  const session = new Session(retirementChain, changed, { ...base, probes, ...setup.driver }, { only: "recover" });
  t.after(() => session.close());
  const request = fromSet(stack, { rollBack: true });
  return { session, request, prepare: () => prepareRecovery(session, request) };
}

const backupOf = (step: Step): string => (step.do === "backup" ? `${step.what} of ${step.host}` : step.do);
const onEach = (what: string): string[] => [m0, m1, m2].map((host) => `${what} of ${host}`);
const fullBackup = [...onEach("master"), ...onEach("etcd-config"), "snapshot"];
const isSilent = { etcd: undefined };

it("a recovery sees every member, waits for no gone host, and runs no drill", () => {
  const { settings } = changeWithout(3, [], [`member-down:${m1}`, "even-members"]);
  const before = { ...settings, backup: { ...settings.backup, drill: true } };
  assert.deepEqual(recoverySettings(before, [m2]), {
    ...before,
    backup: { ...before.backup, drill: false },
    acknowledge: ["even-members", `host-gone:${m2}`],
  });
});

it("an unusable key for the backups is refused before the plan", async (t) => {
  const { prepare } = await createSession(t, { backup: { encrypt: `${import.meta.filename}.missing` } });
  await assert.rejects(prepare(), { code: "backup-encrypt" });
});

describe("before a roll-back", () => {
  const files = onEach("etcd-data");
  const cases: readonly (readonly [string, NonNullable<Setup["facts"]>, string[]])[] = [
    ["a working cluster is backed up", () => ({}), fullBackup],
    ["the files of members that do not answer are copied", () => isSilent, files],
    [
      "the files of separate clusters are copied",
      ({ etcd }) => ({
        etcd: etcd?.status && { ...etcd, status: { ...etcd.status, clusterId: etcd.status.memberId } },
      }),
      files,
    ],
    ["nothing is saved of a cluster without a quorum", () => ({ ...isSilent, listeners: [] }), []],
  ];
  for (const [title, facts, expected] of cases)
    it(title, async (t) => {
      const { steps } = await (await createSession(t, { facts })).prepare();
      const first = steps.slice(
        0,
        steps.findIndex((step) => step.do === "copy-programs"),
      );
      assert.deepEqual(
        first.map((step) => [step.line, backupOf(step)]),
        expected.map((text) => ["back up", text]),
      );
    });

  it("a plan's ID is recorded, and approves no roll-back after that one has finished", async (t) => {
    const first = await (await createSession(t)).prepare();
    const second = await (await createSession(t, { facts: () => ({ recovery: finishedRecovery }) })).prepare();
    assert.notEqual(first.id, second.id);
    const recorded = first.steps.flatMap((step) => (step.do === "record-recovery" ? step.record.plan : []));
    assert.deepEqual(new Set(recorded), new Set([first.id]));
  });

  it("no master is asked for its keys if the snapshot needs none", async (t) => {
    const { prepare } = await createSession(t, { probes: { profile: () => Promise.resolve({ unknown: "timeout" }) } });
    await assert.doesNotReject(prepare());
  });
});

it("the plan has a note if the set's files are unsigned only since they were verified", async (t) => {
  for (const isUnsigned of [false, true]) {
    const verifySnapshotSet = () => Promise.resolve({ ...snapshotBackup, keys: [], isUnsigned });
    const { prepare } = await createSession(t, { probes: { verifySnapshotSet } });
    assert.equal(/has\s+no\s+signature/.test(recoveryPlanPage(await prepare())), isUnsigned);
  }
});

it("every API server must have the keys of the snapshot", async (t) => {
  const keys = [{ name: "old" }];
  const verifySnapshotSet = () => Promise.resolve({ ...snapshotBackup, keys });
  const { session, prepare } = await createSession(t, { probes: { verifySnapshotSet } });
  const profile = t.mock.method(session.driver.probes, "profile");
  const error: unknown = await prepare().catch((refused: unknown) => refused);
  assert.ok(error instanceof RefusedCheck);
  assert.deepEqual(
    error.errors.map(({ code }) => code),
    Array(3).fill("encryption-key-lost"),
  );
  assert.deepEqual(
    profile.mock.calls.map(({ arguments: [, , query] }) => query.certificates),
    [[], [], []],
  );
});

it("a recovery from a member's data needs no backup before it", async (t) => {
  const { session } = await createSession(t, { facts: () => isSilent });
  const { steps } = await prepareRecovery(session, recoveryRequestFrom({ member: m0 }));
  assert.equal(steps[0]?.do, "copy-programs");
});

it("a continued recovery keeps the ID of the plan that was approved", async (t) => {
  const request = recoveryRequestFrom({ member: m0 });
  const recovery = { ...finishedRecovery, request, phase: "begun", isRestored: false, plan: "approved" } as const;
  const { session } = await createSession(t, { facts: () => ({ recovery }) });
  assert.equal((await prepareRecovery(session, request)).input.record.plan, "approved");
});

it("the plan is checked again only with the lock", async (t) => {
  const { session, prepare } = await createSession(t, { driver: { lock: () => Promise.reject(new Error("held")) } });
  await assert.rejects(lockRecovery(session, await prepare()), /held/);
});

it("the rest of a plan is accepted only for the same unfinished recovery", async (t) => {
  const isAccepted = async (id: string | undefined, shownId?: string): Promise<boolean> => {
    const { request } = await createSession(t);
    const recovery = id && { ...finishedRecovery, id, request, phase: "begun" as const, isRestored: false };
    const { session, prepare } = await createSession(t, { facts: () => (recovery ? { recovery } : {}) });
    const plan = await prepare();
    const input = { ...plan.input, record: { ...plan.input.record, id: shownId ?? plan.input.record.id } };
    return lockRecovery(session, { ...plan, id: "other", input }).then(
      () => true,
      () => false,
    );
  };
  const { id } = finishedRecovery;
  assert.deepEqual(
    [await isAccepted(id), await isAccepted(id, "other"), await isAccepted(undefined)],
    [true, false, false],
  );
});

it("the steps send their rows to the display, and the audit record gets their end", async (t) => {
  const failure = new Error("no connection");
  const applied: string[] = [];
  const apply: Driver["apply"] = (_context, step) => {
    applied.push(backupOf(step));
    return step.do === "verify-write" ? Promise.reject(failure) : Promise.resolve();
  };
  const { session, prepare } = await createSession(t, { driver: { apply } });
  const [plan, ended, lines] = [await prepare(), t.mock.method(session.record, "ended"), [] as string[]];
  const display = new ProgressDisplay({ write: (text: string) => lines.push(text) });
  Object.assign(process.env, display.environment);
  t.after(() => Reflect.deleteProperty(process.env, progressFileVariable));
  sendProgress({ is: "plan", id: plan.id, rows: recoveryRows(plan).slice(-3) });
  await backUpRecovered(session, plan);
  assert.deepEqual(applied, fullBackup);
  const steps = plan.steps.filter((step) => step.do === "verify-write");
  await assert.rejects(applyRecovery(session, { ...plan, steps }), failure);
  display.finish(false);
  assert.deepEqual(lines.join("").match(/^ +\d .{7} \w+ ?\w*/gm), [
    "  3 running back up",
    "  3 done    back up",
    "  1 running start API",
    "  1 failed  start API",
    "  2 not run restart ",
  ]);
  assert.deepEqual(
    ended.mock.calls.map((call) => call.arguments),
    [["recover"], ["recover", failure]],
  );
});
