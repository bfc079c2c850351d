/** Tests the verification of the cluster at the end of a run, with fake hosts and a fake clock. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { recordHeartbeats } from "../../../providers/actions/collect-cluster.ts";
import { withInitialState } from "../../../providers/cluster/api/facts.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { type SharedFacts, noSharedFacts } from "../../../providers/engine/model/shared-facts.ts";
import { verifyCluster } from "../../../providers/resources/retirement-report/apply.ts";
import { planVerification } from "../../../providers/resources/retirement-report/plan.ts";
import { withFakeClock } from "../../support/fake-clock.ts";
import { leaderRowOf, leasesPart, podRowOf, rowOf, rowsPart } from "../../support/oc-output.ts";
import {
  type FakePart,
  changeWithout,
  healthyWorld,
  master,
  probeOutput,
  removalPlanOf,
  startedAt,
} from "../../support/world.ts";

const { world, change } = removalPlanOf(4, [3]);
const testStartTime = Date.parse("2026-06-01T12:00:00Z");
const clusterNodes = [master(0), master(1), master(2), "node-0.example.com"];
const stopped = "Kubelet stopped posting node status.";
const secondsSinceStart = (): number => (Date.now() - testStartTime) / 1000;
const time = (at: number): string => new Date(testStartTime + at * 1000).toISOString().replace(/\.\d+Z/, "Z");
/** Returns the time of the last heartbeat. A 3.11 kubelet sends one every 10 s. */
const lastHeartbeat = (): string => time(Math.floor(secondsSinceStart() / 10) * 10);
const leaseObject = (name: string, at = secondsSinceStart()): string => leaderRowOf(name, master(0), time(at));
const nodeRow = (name: string, status: string, lastHeartbeatTime: string, message = ""): string =>
  rowOf({ name, status, lastHeartbeatTime, message });

/** A healthy fake cluster. Each test changes one aspect of it. */
class FakeCluster {
  node: (name: string) => string = (name) => nodeRow(name, "True", lastHeartbeat(), "kubelet is posting ready status");
  names: readonly string[] = clusterNodes;
  pending = "";
  scheduler: () => string = () => leaseObject("kube-scheduler");
  parts: () => Record<string, FakePart> = () => ({});
  before = withInitialState({ pods: {} }, world.cluster);
  /** The last API was started 20 s ago. */
  since = testStartTime / 1000 - 20;
  asked: string[] = [];
  readonly said: string[] = [];

  sharedFacts = noSharedFacts;

  get context(): StepContext {
    const host = (name: string) => ({
      ask: () => {
        this.asked.push(name);
        const stdout = probeOutput({
          nodes: rowsPart(...this.names.map((name) => this.node(name))),
          beats: ['error: the server doesn\'t have a resource type "leases"\n', 1],
          pending: rowsPart(this.pending),
          leaders: rowsPart(
            leaseObject("openshift-master-controllers"),
            leaseObject("kube-controller-manager"),
            this.scheduler(),
          ),
          leases: ["error\n", 1],
          ...this.parts(),
        });
        return Promise.resolve({ code: 0, stdout, stderr: "" });
      },
    });
    const shareFacts = (more: Partial<SharedFacts>): void => void (this.sharedFacts = { ...this.sharedFacts, ...more });
    const session = { host, shareFacts, sharedFacts: this.sharedFacts } as unknown as StepContext["session"];
    return {
      session,
      change,
      sharedFacts: { ...this.sharedFacts, initialCluster: this.before },
      log: (text) => this.said.push(text),
    };
  }

  async proved(): Promise<readonly string[]> {
    const { context } = this;
    const [step] = planVerification(world, change);
    assert.ok(step?.do === "prove-cluster");
    let troubles: readonly string[] = ["it did not end"];
    assert.equal(
      await withFakeClock(async () => ({ troubles } = await verifyCluster(context, { ...step, since: this.since }))),
      undefined,
    );
    return troubles;
  }
}
let cluster: FakeCluster;
beforeEach(() => {
  mock.timers.enable({ apis: ["setTimeout", "Date"], now: testStartTime });
  cluster = new FakeCluster();
});
afterEach(() => mock.timers.reset());

describe("the plan", () => {
  it("has one step with the time of the latest API start if a host leaves", () => {
    const steps = planVerification(world, change);
    assert.equal(steps.length, 1);
    assert.ok(steps[0]?.do === "prove-cluster" && steps[0].since === startedAt);
    assert.match(steps[0].title, /^wait up to 120 s until every Node is Ready.*\(read-only\)$/);
  });
  it("is empty if no host leaves", () => assert.deepEqual(planVerification(healthyWorld(4), changeWithout(4, [])), []));
});

describe("the verification succeeds", () => {
  it("when every Node has sent a new heartbeat and every lease was renewed", async () => {
    assert.deepEqual(await cluster.proved(), []);
    assert.ok(secondsSinceStart() >= 10 && secondsSinceStart() < 20, `after ${secondsSinceStart()} s`);
  });
  it("immediately if the last heartbeats are much later than the latest API start", async () => {
    cluster.node = (name) => nodeRow(name, "True", time(0));
    cluster.since = testStartTime / 1000 - 100;
    assert.deepEqual(await cluster.proved(), []);
    assert.ok(secondsSinceStart() < 10);
  });
  it("using the Nodes' leases if their conditions are only written every five minutes", async () => {
    cluster.node = (name) => nodeRow(name, "True", "2020-01-01T00:00:00Z");
    cluster.parts = () => ({
      beats: leasesPart(Object.fromEntries(clusterNodes.map((name) => [name, { renewTime: lastHeartbeat() }]))),
    });
    assert.deepEqual(await cluster.proved(), []);
  });
  it("after a wait if a Node becomes Ready again", async () => {
    cluster.node = (name) =>
      name === master(1) && secondsSinceStart() < 60
        ? nodeRow(name, "Unknown", time(0), stopped)
        : nodeRow(name, "True", lastHeartbeat());
    assert.deepEqual(await cluster.proved(), []);
    assert.ok(secondsSinceStart() >= 60);
  });
});

describe("heartbeats that were recorded after the last restart", () => {
  it("avoid a further wait if each Node has sent a newer one", async () => {
    await recordHeartbeats(cluster.context);
    mock.timers.tick(10_000);
    assert.deepEqual(await cluster.proved(), []);
    assert.ok(secondsSinceStart() < 20, `after ${secondsSinceStart()} s`);
  });
  it("are not sufficient on their own", async () => {
    cluster.node = (name) => nodeRow(name, "True", name === master(2) ? time(0) : lastHeartbeat());
    await recordHeartbeats(cluster.context);
    assert.match((await cluster.proved()).join("\n"), /^master-2\.example\.com is marked Ready, but sent no heartbeat/);
  });
  it("are missing if the cluster did not answer, so the verification waits as usual", async () => {
    cluster.parts = () => ({ nodes: ["Unable to connect to the server\n", 1] });
    await recordHeartbeats(cluster.context);
    cluster.parts = () => ({});
    mock.timers.tick(10_000);
    assert.deepEqual(await cluster.proved(), []);
    assert.ok(secondsSinceStart() >= 20, `after ${secondsSinceStart()} s`);
  });
});

describe("a Node", () => {
  const down = (...names: readonly string[]) => {
    cluster.node = (name) =>
      names.includes(name) ? nodeRow(name, "Unknown", time(-90), stopped) : nodeRow(name, "True", lastHeartbeat());
  };
  it("that is NotReady is reported after two minutes", async () => {
    down(master(1));
    assert.deepEqual(await cluster.proved(), ["master-1.example.com is NotReady: Kubelet stopped posting node status"]);
    assert.ok(secondsSinceStart() >= 120 && secondsSinceStart() < 130, `after ${secondsSinceStart()} s`);
  });
  it("that was already NotReady before this run is not waited for", async () => {
    down(master(1));
    cluster.before = { pods: {}, nodes: { ...cluster.before.nodes, [master(1)]: false } };
    assert.deepEqual(await cluster.proved(), [
      "master-1.example.com was NotReady before this run, and still is: Kubelet stopped posting node status",
    ]);
    assert.ok(secondsSinceStart() < 30);
  });
  it("and 299 others with the same problem are reported in one sentence", async () => {
    const many = Array.from({ length: 300 }, (_, n) => `node-${n}`);
    cluster.names = [...clusterNodes, ...many];
    down(...many);
    assert.deepEqual(await cluster.proved(), [
      "node-0, node-1, node-2 and 297 more are NotReady: Kubelet stopped posting node status",
    ]);
  });
  it("that is Ready but sends no heartbeats is reported", async () => {
    cluster.node = (name) => nodeRow(name, "True", name === master(2) ? "2020-01-01T00:00:00Z" : lastHeartbeat());
    assert.deepEqual(await cluster.proved(), [
      "master-2.example.com is marked Ready, but sent no heartbeat since the last API server restart. Check that the node service is running there.",
    ]);
  });
  it("that is gone is reported, unless it belongs to the leaving host", async () => {
    cluster.names = clusterNodes.slice(1);
    assert.deepEqual(await cluster.proved(), [
      "master-0.example.com was Ready before this run, but is no longer in the cluster's list of Nodes.",
    ]);
  });
});

it("a lease that is not renewed is reported", async () => {
  cluster.scheduler = () => leaseObject("kube-scheduler", 0);
  const [trouble = "", ...more] = await cluster.proved();
  assert.match(
    trouble,
    /^master-0\.example\.com holds the leader lease kube-scheduler, but has not renewed it for 12\d s$/,
  );
  assert.deepEqual(more, []);
});

describe("pods that are Pending", () => {
  const reason = "0/4 nodes are available: 1 Insufficient cpu, 3 node(s) didn't match node selector.";
  it("are reported with the scheduler's reason only if they replace an evicted pod", async () => {
    cluster.pending =
      podRowOf("default/router-1-new", "ReplicationController router-1", { status: "False", message: reason }) +
      podRowOf("demo/old", "ReplicaSet other", { status: "False", message: reason });
    assert.deepEqual(await cluster.proved(), [
      `default/router-1-new (replacing an evicted pod) is Pending: ${reason.slice(0, -1)}`,
    ]);
    assert.ok(secondsSinceStart() >= 30 && secondsSinceStart() < 60, "the scheduler may think again");
  });
  it("are reported with their containers' waiting reason once they have a Node", async () => {
    cluster.pending = podRowOf("default/router-1-new", "ReplicationController router-1", {
      status: "True",
      waiting: "ErrImagePull",
    });
    assert.deepEqual(await cluster.proved(), [
      "default/router-1-new (replacing an evicted pod) is Pending: ErrImagePull",
    ]);
    assert.ok(secondsSinceStart() >= 120);
  });
});

it("an unreachable cluster does not fail the run, and every master is tried", async () => {
  cluster.parts = () => ({ nodes: ["Unable to connect to the server\n", 1], leaders: ["", 1] });
  const troubles = await cluster.proved();
  assert.deepEqual(troubles, [
    "Could not query the cluster: nodes: Unable to connect to the server",
    "could not query which host holds the controller leases",
  ]);
  assert.deepEqual(new Set(cluster.asked), new Set([master(0), master(1), master(2)]));
});
