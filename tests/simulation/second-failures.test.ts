/** Another host fails in the middle of a retirement. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { planFileVariable } from "../../providers/engine/lifecycle/approval.ts";
import { planSchema } from "../../providers/engine/pages/document.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import { approvedPlanEnvVar, noPlanId } from "../../providers/remote/record/origin.ts";
import { smallClusterRisks } from "../../simulator/config.ts";
import { type Stop, failAt, killAt } from "../harness/interruption.ts";
import { followAdvice } from "../harness/invariants/advice.ts";
import { hasRecovered } from "../harness/invariants/second-run.ts";
import { type ClusterShape, setPower, site } from "../../simulator/model/install.ts";
import { cureMachine, makeSick } from "../../simulator/model/sickness.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Run, Stack, UpOptions } from "../harness/stack.ts";
import { sampleOfRuns } from "../support/samples.ts";
import {
  afterEachKill,
  assertNoAction,
  etcdName,
  masterName,
  oneLineOf,
  powerOff,
  quickUp,
  refusalOfUp,
} from "./support.ts";

const [leader, second, third, fourth] = [masterName(0), masterName(1), masterName(2), masterName(3)];
const lastResort = /which shows what has survived/;

const adopt = (shape: ClusterShape = {}): Promise<Stack> =>
  adoptedStack({ flannel: false, ...shape }, { acknowledge: [...smallClusterRisks] });

async function interrupted(stop: Stop, shape?: ClusterShape, host = leader): Promise<Stack> {
  const stack = await adopt(shape);
  await quickUp(stack.deleteLine(host), stop);
  return stack;
}

const retireDead = (stack: Stack, name: string): Stack =>
  powerOff(stack, name)
    .deleteLine(name)
    .acknowledge(...smallClusterRisks, `host-gone:${name}`);

function retireSick(stack: Stack, name: string): Stack {
  stack.cluster.machine(name).etcdFault = "unhealthy";
  stack.cluster.settle();
  return stack.deleteLine(name);
}

async function recover(stack: Stack, options?: UpOptions): Promise<Run> {
  const storedInputs = () => Object.values(stack.state.resources).map(({ inputs }) => inputs);
  const before = storedInputs();
  const run = await stack.up(options);
  assert.ok(hasRecovered(run), run.refusal + run.error);
  assert.deepEqual([run.violations, storedInputs()], [[], before]);
  return run;
}

/** Runs any recoveries and then the change, after which `kept` must still have its member and no master a fault. */
async function finish(stack: Stack, kept: string): Promise<void> {
  const { cluster } = stack;
  const member = cluster.memberOn(cluster.machine(kept))?.id;
  for (let recoveries = 0; ; recoveries += 1) {
    const run = await stack.up({ skipPreview: true });
    assert.deepEqual(run.violations, []);
    if (run.succeeded) break;
    assert.ok(hasRecovered(run) && recoveries < 2, run.refusal + run.error);
  }
  assert.equal(cluster.memberOn(cluster.machine(kept))?.id, member);
  assert.equal(cluster.voters.length, cluster.members.length);
  await assertNoAction(stack);
  assert.deepEqual(
    (await stack.doctor()).hosts.flatMap(({ faults }) => faults),
    [],
  );
}

/** A member that its liveness probe has restarted answers nothing until there is a quorum. */
const silentMembers: UpOptions["probes"] = (simulated) => ({
  master: async (...args) => {
    const facts = await simulated.master(...args);
    return isReachable(facts) && !facts.etcd?.healthy ? { ...facts, etcd: undefined } : facts;
  },
});

describe("a quorum that is lost while the leaving leader is stopped", () => {
  const withoutQuorum = async (shape?: ClusterShape) =>
    powerOff(await interrupted(killAt("remove-member"), shape), third);

  for (const [what, shape, stopped, dead] of [
    ["four masters", {}, leader, third],
    ["three masters", { masters: 3 }, leader, third],
    ["etcd as a service", { members: [0, 1, 2].map(site.etcd) }, etcdName(0), etcdName(2)],
  ] as const)
    for (const isPutBack of [false, true])
      it(`[slow] is restored with ${what} and the entry ${isPutBack ? "put back" : "deleted"}`, async () => {
        const stack = powerOff(await interrupted(killAt("remove-member"), shape, stopped), dead);
        if (isPutBack) stack.putLine(stopped);
        for (const probes of [undefined, silentMembers])
          assert.doesNotMatch(JSON.stringify(await stack.doctor(probes)), lastResort);
        const { plan, steps } = await recover(stack);
        assert.ok(plan.startsWith(`Start the etcd member of ${stopped} again`), plan);
        assert.deepEqual(
          steps.map((step) => [step.do, step.host]),
          [["start-member", stopped]],
        );
        if (isPutBack) retireDead(stack, dead);
        else setPower(stack.cluster, stack.cluster.machine(dead), true);
        await finish(stack, isPutBack ? stopped : dead);
      });

  it("[slow] is restored during `etcd: false`", async () => {
    const stack = (await adopt()).putLine(leader, { etcd: false });
    await quickUp(stack, killAt("remove-member"));
    await recover(powerOff(stack, third));
    await finish(retireDead(stack.copy(), third), second);
    await finish(retireDead(stack, third).putLine(leader), leader);
  });

  it("[slow] is restored after an interruption of that run", async () => {
    const start = retireDead(await withoutQuorum(), third);
    for (const how of ["kill", "fail", "lose-answer"] as const)
      for (const phase of ["before", "after"] as const) {
        const stack = start.copy();
        await quickUp(stack, { how, at: "start-member", phase });
        await finish(stack, second);
      }
  });

  it("[slow] is explained by the run that fails", async () => {
    const stack = (await adopt()).deleteLine(leader);
    const { error } = await stack.up({ incident: { at: "remove-member", happen: () => powerOff(stack, third) } });
    assert.match(oneLineOf(error), /etcd is disabled on master-0.* plans to start it again/);
    assert.doesNotMatch(error, lastResort);
    await recover(stack);
    await finish(retireDead(stack, third).putLine(leader), leader);
  });

  it("[slow] is restored without a member list only if the member cannot have been removed", async () => {
    await recover(await withoutQuorum(), { probes: silentMembers });
    const { refusal } = await (await withoutQuorum({ masters: 3 })).up({ probes: silentMembers });
    assert.match(oneLineOf(refusal), /run this on master-0.example.com: mv -n \S+disabled\/etcd.yaml/);
    assert.doesNotMatch(refusal, lastResort);
  });

  it("[slow] refuses each recovery in the preview until the host can start its pods", async () => {
    const stack = retireDead(await withoutQuorum(), third).putLine(leader);
    for (const advice of [/etcd has no quorum until/, /Or leave master-0/]) {
      makeSick(stack.cluster, stack.cluster.machine(leader), "containerd-hung");
      const { reasons, refusal } = await stack.preflight();
      assert.equal(reasons[0]?.code, "runtime-down");
      assert.match(refusal, advice);
      cureMachine(stack.cluster, stack.cluster.machine(leader));
      await recover(stack);
    }
  });

  it("[slow] never starts a removed member", async () => {
    const stack = powerOff(await interrupted(killAt("remove-member", "after"), { masters: 3 }), third);
    assert.match(await refusalOfUp(stack), lastResort);
    assert.deepEqual((await stack.up({ probes: silentMembers })).steps, []);
  });

  it("[slow] never starts a member that somebody else stopped", async () => {
    const stack = await adopt();
    stack.cluster.setManifest(stack.cluster.machine(fourth), "etcd.yaml", "disabled");
    await quickUp(stack.deleteLine(fourth), killAt("drain"));
    await quickUp(stack, killAt("remove-member"));
    assert.match(await refusalOfUp(powerOff(stack, third)), /etcd is disabled on master-3/);
  });

  it("starts nothing on another machine, or if one member is not enough", async () => {
    const stack = await withoutQuorum();
    await refusalOfUp(powerOff(stack.copy(), second));
    Object.assign(stack.cluster.machine(leader), { id: "ab".repeat(16) });
    await refusalOfUp(stack.putLine(leader));
  });
});

describe("reversing a retirement while another master is broken", () => {
  for (const [masters, kept, broken, retire] of [
    [4, leader, second, retireDead],
    [3, leader, third, retireDead],
    [3, third, leader, retireSick],
  ] as const)
    it(`[slow] keeps ${kept} of ${masters} from every step before its member's removal (${retire.name})`, async () => {
      const start = (await adopt({ masters })).deleteLine(kept);
      const { steps } = await quickUp(start.copy());
      const last = steps.findIndex((step) => step.do === "remove-member");
      for (const at of [...sampleOfRuns([...steps.keys()].slice(0, last)), last]) {
        const stack = start.copy();
        await quickUp(stack, at % 2 === 0 ? killAt(at) : failAt(at));
        await finish(retire(stack.putLine(kept), broken), kept).catch((cause: unknown) => {
          throw new Error(`after a stop before step ${at}, ${steps[at]?.do ?? ""}`, { cause });
        });
      }
    });

  const halfRetired = async (shape?: ClusterShape, at: Stop["at"] = "remove-member") =>
    (await interrupted(killAt(at), shape, fourth)).putLine(fourth);

  it("[slow] continues after a kill in either run", async () => {
    const start = retireDead(await halfRetired(), second);
    const reversed = start.copy();
    for (const at of sampleOfRuns([...(await recover(reversed)).steps.keys()])) {
      const stack = start.copy();
      await quickUp(stack, killAt(at, "within"));
      await finish(stack, fourth);
    }
    await afterEachKill(reversed, (stack) => finish(stack, fourth));
  });

  it("[slow] comes first while the broken master is declared, and the advice to retire that master then works", async () => {
    const stack = retireSick(await halfRetired(), second).putLine(second);
    assert.match((await recover(stack)).error, /Repair master-1.example.com, or retire/);
    assert.match(await refusalOfUp(stack), /You can retire master-1/);
    await finish(stack.deleteLine(second), fourth);
  });

  it("[slow] continues a reversal that had begun", async () => {
    await afterEachKill(await halfRetired(), (stack) => finish(retireDead(stack, second), fourth));
  });

  it("[slow] starts a stopped leader although etcd still has its quorum", async () => {
    const stack = await interrupted(killAt("remove-member"), { masters: 5 });
    await recover(retireDead(stack, third).putLine(leader));
    await finish(stack, leader);
  });

  it("[slow] advises postponing the restore, and not the sick master's retirement, once the member is removed", async () => {
    const stack = await adopt();
    await quickUp(stack.deleteLine(fourth));
    const either = await stack.copy().putLine(fourth).deleteLine(second).preflight();
    assert.deepEqual(
      either.reasons[0]?.remedies,
      [second, fourth].map((host) => ({ do: "undo-edit", hosts: [host] })),
    );
    const { reasons } = await retireSick(stack.putLine(fourth), second).preflight();
    assert.deepEqual(reasons[0]?.remedies, [{ do: "undo-edit", hosts: [fourth] }]);
    await quickUp(stack.deleteLine(fourth));
    await finish(stack.putLine(fourth), leader);
  });

  it("[slow] keeps a master that has no member", async () => {
    const stack = await halfRetired({ members: [0, 1, 2].map(site.etcd) }, "delete-node");
    await finish(retireDead(stack, second), fourth);
  });

  it("[slow] makes a later retirement a new one, which can be reversed too", async () => {
    const stack = powerOff(await halfRetired(), second);
    await recover(stack);
    setPower(stack.cluster, stack.cluster.machine(second), true);
    await finish(stack.copy(), fourth);
    const { steps } = await quickUp(stack.deleteLine(fourth), killAt("remove-member"));
    assert.ok(steps.some((step) => step.do === "backup" && step.host === fourth));
    await finish(stack.putLine(fourth), fourth);
  });
});

describe("a dead load balancer", () => {
  const [dead, other] = ["lb-0.example.com", "lb-1.example.com"];
  const forget = (stack: Stack): Stack => stack.deleteLine(dead).acknowledge(`balancer-forgotten:${dead}`);

  /** The machine is deleted, so the advice to repair it has no effect. */
  async function loseAndFollowAdvice(stack: Stack): Promise<Stack> {
    const { machines } = stack.cluster;
    machines.splice(machines.indexOf(stack.cluster.machine(dead)), 1);
    const outcome = await followAdvice(stack, stack.config, (await stack.preflight()).reasons);
    assert.ok("moves" in outcome);
    for (const move of outcome.moves) move.apply(stack);
    assert.deepEqual(Object.keys(stack.config.loadBalancers), [other]);
    return stack;
  }

  it("[slow] is given up as advised, at any step of a retirement", async () => {
    await afterEachKill((await adopt()).deleteLine(fourth), async (stack) =>
      finish(await loseAndFollowAdvice(stack), leader),
    );
  });

  it("[slow] is given up as advised, in a reversal while a master is dead too", async () => {
    const stack = retireDead(await interrupted(killAt("drain")), third).putLine(leader);
    await recover(await loseAndFollowAdvice(stack));
    await finish(stack.acknowledge(...stack.config.acknowledge, `balancer-forgotten:${dead}`), leader);
  });

  it("[slow] stops the run in which it dies, and its outdated pool is reported when it returns", async () => {
    const stack = (await adopt()).deleteLine(fourth);
    const { error } = await stack.up({ incident: { at: "balance", happen: () => powerOff(stack, dead) } });
    assert.match(error, /lb-0/);
    await finish(forget(stack), leader);
    setPower(stack.cluster, stack.cluster.machine(dead), true);
    const { notes } = await quickUp(stack.putLine(dead).acknowledge());
    assert.match(notes.join(), /master-3.* was retired, but appears again in the haproxy backend on lb-0/);
  });

  it("[slow] must be replaced if it was the only one", async () => {
    const stack = await adopt();
    await quickUp(stack.deleteLine(other).acknowledge(`balancer-forgotten:${other}`));
    await quickUp(stack.deleteLine(fourth), killAt("restart-master", "within"));
    const { reasons, refusal } = await powerOff(stack, dead).preflight();
    assert.match(refusal, /No other load balancer works.* Set up a new one/);
    assert.deepEqual(
      reasons[0]?.remedies.map((remedy) => remedy.do),
      ["repair", "manual"],
    );
    await finish(forget(stack).putLine(other), leader);
    assert.doesNotMatch(stack.cluster.machine(other).haproxy?.loaded ?? "", /master3/);
  });
});

it("[slow] the approval of a recovery does not cover the retirement, and neither does a preview without a plan", async (t) => {
  const stack = await interrupted(killAt("remove-member"));
  const folder = mkdtempSync(join(tmpdir(), "recovery-"));
  const planFile = (process.env[planFileVariable] = join(folder, "plan.json"));
  t.after(() => {
    for (const name of [planFileVariable, approvedPlanEnvVar]) Reflect.deleteProperty(process.env, name);
    rmSync(folder, { recursive: true });
  });
  await recover(powerOff(stack.copy(), third));
  process.env[approvedPlanEnvVar] = planSchema.parse(JSON.parse(readFileSync(planFile, "utf8"))).plan;
  await recover(powerOff(stack.copy(), third));
  assert.match(await refusalOfUp(stack), /A host has failed or come back since the plan was approved/);
  process.env[approvedPlanEnvVar] = noPlanId;
  assert.match(await refusalOfUp(stack), /The current plan is not the plan that was approved/);
  rmSync(planFile);
  assert.match(await refusalOfUp(stack), /The preview made no plan for the cluster/);
});
