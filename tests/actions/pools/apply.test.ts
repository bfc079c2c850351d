/**
 * Tests the order of the commands sent to a load balancer, and which commands are not sent. The host is a fake that
 * only records them, because these races between the plan and the step last only seconds. The lab tests use real
 * haproxy.
 */
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { afterEach, describe, it, mock } from "node:test";
import { takeOutOfPools } from "../../../providers/actions/pools/apply-out-of-service.ts";
import { queryBalancer } from "../../../providers/actions/pools/collect.ts";
import { planBalancer } from "../../../providers/actions/pools/plan.ts";
import { sshDriver } from "../../../providers/actions/apply-over-ssh.ts";
import { applyStep } from "../../../providers/engine/lifecycle/apply-steps.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { identityOf } from "../../../providers/engine/model/identity.ts";
import { noSharedFacts } from "../../../providers/engine/model/shared-facts.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import { RemoteError, unknownOutcomeErrors } from "../../../providers/remote/host/errors.ts";
import { retirementChain } from "../../../providers/resources/chain.ts";
import { balancerParts, master, probeOutput, removalPlanOf, withBalancer } from "../../support/world.ts";

const lb1 = "lb-1.example.com";
const { world, change } = removalPlanOf(4, [3]);
const probeTask = "reading the haproxy configuration and status";
const drainTask = "draining the haproxy connections to 192.168.55.21:8443";

/** Responds to every probe with the statistics in `stats`, and to every other command with success. */
class RecordingBalancer {
  readonly done: string[] = [];
  stats = balancerParts(lb1, 4)["stats"];
  readonly name = lb1;
  readonly address = "192.168.55.6";
  ask(script: string, options: { what: string }) {
    return this.run(script, options);
  }
  run(_script: string, { what }: { what: string }) {
    this.done.push(what);
    const stdout =
      what === probeTask ? probeOutput({ ...balancerParts(lb1, 4), ...(this.stats && { stats: this.stats }) }) : "";
    return Promise.resolve({ code: 0, stdout, stderr: "", took: 1 });
  }
  /** Whether a drain completes. */
  drains = false;
  meanwhile: () => void = () => undefined;
  stream(_script: string, { what }: { what: string }) {
    this.done.push(what);
    if (this.lost > 0)
      throw new RemoteError({ host: `lb-${this.lost--}`, what, outcome: "unknown", seen: "the connection was lost" });
    if (!this.drains) throw new Error("nothing was to be drained");
    this.meanwhile();
    return Promise.resolve({
      stdout: Readable.from([Buffer.from("sessions 0 0\n")]),
      done: Promise.resolve({ code: 0, stderr: "" }),
    });
  }
  /** The number of connections to lose before a drain responds. */
  lost = 0;
  dead = false;
  requirePermission(): Promise<void> {
    return this.dead ? Promise.reject(new Error("pulumi is gone")) : Promise.resolve();
  }
  get context(): StepContext {
    const session = {
      run: "run",
      chain: retirementChain,
      driver: sshDriver,
      host: () => this,
      requirePermission: () => this.requirePermission(),
      interruption: { throwIfCancelled: () => undefined },
      step: (work: () => unknown) => work(),
      forget: () => undefined,
      facts: { balancer: () => queryBalancer(this.context, lb1) },
    };
    return {
      session: session as unknown as StepContext["session"],
      change,
      sharedFacts: noSharedFacts,
      log: () => undefined,
    };
  }
}

/** Marks every master as DOWN, except those in `up`. */
const mastersDown = (state: World, ...up: readonly string[]): World =>
  withBalancer(state, lb1, ({ stats }) => ({
    stats: (stats ?? []).map((row) => (up.includes(row.server) ? row : { ...row, status: "DOWN" })),
  }));
const csv = (text: unknown, ...up: readonly string[]): [string, number] => [
  (text as [string, number])[0]
    .split("\n")
    .map((line) =>
      up.some((server) => line.includes(`,${server},`)) || !line.includes(",master")
        ? line
        : line.replace(",UP,", ",DOWN,"),
    )
    .join("\n"),
  0,
];

const planned = (state: World): Step<"balance"> => {
  const [step] = planBalancer(lb1)(state, change);
  return step?.do === "balance" ? step : assert.fail("nothing is planned");
};

/** Runs work that waits, using mock timers. */
async function runWithMockTimers(work: () => Promise<unknown>): Promise<unknown> {
  mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.now() });
  let ended = false;
  const done = work().then(
    () => (ended = true),
    (error: unknown) => {
      ended = true;
      return error;
    },
  );
  while (!ended) {
    await new Promise((resolve) => setImmediate(resolve));
    mock.timers.tick(500);
  }
  return done;
}
afterEach(() => mock.timers.reset());

describe("a pool is never left without a server", () => {
  it("does not drain or remove the last server that is UP, even if the others were UP at planning time", async () => {
    const host = new RecordingBalancer();
    host.stats = csv(host.stats, "master3");
    const step = planned(world);
    const error = await runWithMockTimers(() => applyStep(host.context, step));
    assert.match(String(error), /a safety check failed\.\n- On lb-1\S+ no server other than master3 is UP in backend/);
    assert.deepEqual([...new Set(host.done)], [probeTask]);
  });
  it("does not wait for servers that were DOWN at planning time and are UP now", { timeout: 10_000 }, async () => {
    const host = new RecordingBalancer();
    host.drains = true;
    // The fake clock does not advance here, so any wait makes the test time out.
    mock.timers.enable({ apis: ["setTimeout"] });
    await applyStep(host.context, planned(mastersDown(world, "master3")));
    assert.deepEqual(host.done.slice(0, 2), [probeTask, drainTask]);
  });
  it("does not wait for another server in a pool that may be emptied", async () => {
    const host = new RecordingBalancer();
    host.stats = csv(host.stats, "master3");
    const step = planned(world);
    await runWithMockTimers(() =>
      applyStep(host.context, { ...step, emptied: step.gone.map(({ section }) => section) }),
    );
    assert.equal(host.done[0], drainTask);
  });
  it("does not wait for another server if the leaving one is DOWN anyway", async () => {
    const host = new RecordingBalancer();
    host.stats = csv(host.stats);
    const step = planned(mastersDown(world));
    const error = await runWithMockTimers(() => applyStep(host.context, step));
    assert.match(String(error), /nothing was to be drained/);
    // The servers that the failed drain may have affected are put back.
    assert.deepEqual(host.done, [probeTask, drainTask, "re-enabling the drained haproxy servers"]);
  });
  it("does not take a master out for a restart while it is the last one that is UP", async () => {
    const host = new RecordingBalancer();
    host.stats = csv(host.stats, "master0");
    const error = await runWithMockTimers(() => takeOutOfPools(host.context, [lb1], identityOf(master(0), change)));
    assert.match(String(error), /no server other than master0 is UP in backend/);
    assert.deepEqual([...new Set(host.done)], [probeTask]);
  });
});

describe("taking a master out for a restart", () => {
  it("reports every load balancer whose response was lost, so that its state can be read back", async () => {
    const host = new RecordingBalancer();
    host.lost = 2;
    const error = await runWithMockTimers(() =>
      takeOutOfPools(host.context, [lb1, lb1], identityOf(master(0), change)),
    );
    assert.deepEqual(
      unknownOutcomeErrors(error).map((error) => error.host),
      ["lb-2", "lb-1"],
    );
    assert.match(String(error), / on lb-2 failed: .*\n.* on lb-1 failed: /);
  });
});

describe("if pulumi dies while a server is being drained", () => {
  it("nothing is written afterwards", async () => {
    const host = new RecordingBalancer();
    host.drains = true;
    host.meanwhile = () => (host.dead = true);
    await assert.rejects(applyStep(host.context, planned(world)), /pulumi is gone/);
    assert.deepEqual(host.done, [probeTask, drainTask]);
  });
  it("the file is edited as usual if pulumi is still running", async () => {
    const host = new RecordingBalancer();
    host.drains = true;
    await applyStep(host.context, planned(world));
    assert.deepEqual(
      [host.done[1], host.done.at(-1), host.done.filter((what) => what.startsWith("replacing")).length],
      [drainTask, "reloading and verifying haproxy", 1],
    );
  });
});

it("changes nothing while the stats socket that the plan relied on does not respond", async () => {
  const balancer = new RecordingBalancer();
  balancer.stats = ["Connection refused", 1];
  const error = await runWithMockTimers(() => applyStep(balancer.context, planned(world)));
  assert.match(String(error), /no server other than master3 is UP/);
  assert.deepEqual(new Set(balancer.done), new Set([probeTask]));
});
