/**
 * Tests a drain with fake hosts and a fake clock. The cluster is a list of pods, and `oc` behaves like kubectl 1.24.
 * The lab tests use a real cluster, and tests/cluster/api/drain-script.test.ts runs the script itself.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { planBalancer } from "../../../providers/actions/pools/plan.ts";
import { parseClusterFacts } from "../../../providers/cluster/api/facts.ts";
import { parseBalancerFacts } from "../../../providers/cluster/haproxy/facts.ts";
import { parseMasterFacts } from "../../../providers/cluster/master/facts.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { noSharedFacts } from "../../../providers/engine/model/shared-facts.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import type { CommandOptions } from "../../../providers/remote/host/host.ts";
import { serverLinesToStore } from "../../../providers/resources/load-balancer-pool/remembered-lines.ts";
import { cordonNode } from "../../../providers/resources/node-drain/apply-scheduling.ts";
import { deleteFinishedPods, drainNode } from "../../../providers/resources/node-drain/apply.ts";
import { planDrain } from "../../../providers/resources/node-drain/plan.ts";
import { deleteNode } from "../../../providers/resources/node-removal/apply.ts";
import { planNodeRemoval } from "../../../providers/resources/node-removal/plan.ts";
import { failureWithFakeClock, withFakeClock } from "../../support/fake-clock.ts";
import { jsonRowsPart, podRowOf, readyNodeRow, rowOf, rowsPart } from "../../support/oc-output.ts";
import {
  balancerParts,
  clusterParts,
  haproxyText,
  healthyWorld,
  master,
  masterParts,
  mastersOf,
  probeOutput,
  removalPlanOf,
  unreachable,
  withMaster,
} from "../../support/world.ts";

const [lb0, lb1] = ["lb-0.example.com", "lb-1.example.com"];
const node = master(3);
const { change } = removalPlanOf(4, [3]);
const pods = { web1: podRowOf("demo/web-1", "ReplicaSet"), sdn: podRowOf("openshift-sdn/sdn-x7k2p", "DaemonSet") };
const ocAdmTask = (verb: string): string => `${master(0)}: running \`oc adm ${verb} ${node}\``;
const timedOut = `evicting pod demo/web-1
error when evicting pods/"web-1" -n "demo" (will retry after 5s): Cannot evict pod as it would violate the pod's disruption budget.
There are pending pods in node "${node}" when an error occurred: error when evicting pods/"web-1" -n "demo": global timeout reached: 300s
pod/web-1
`;

/** A fake cluster with load balancers, which records every command that it receives. */
class FakeDrainCluster {
  left = pods.web1 + pods.sdn;
  cordoned = false;
  allowed = 0;
  /** The names of the PDBs in the namespace `demo`. */
  budgets = ["web"];
  readonly files = new Map([lb0, lb1].map((lb) => [lb, haproxyText(3, lb === lb1)]));
  readonly told: string[] = [];
  readonly said: string[] = [];
  apiReady = true;
  /** Whether the leaving master's controllers are running, and whether they start once their manifest is back. */
  controllers = { run: false, start: true };
  /** The behaviour of `oc adm drain`. `ended` resolves when its standard input is closed. */
  drains: (ended: Promise<void>) => Promise<{ code: number; stdout: string }> = () => this.blocked();
  /** Simulates that Pulumi has exited or the lock is lost. */
  dead = false;
  /** Returns the pods that remain after finished pods are deleted. */
  deletes: (script: string) => string = () => this.left;
  /** The result of reloading a load balancer. */
  reload: (lb: string) => { code: number; stdout: string } = () => ({ code: 0, stdout: "" });

  /** Simulates a blocked drain: time passes, and no pod is evicted. */
  async blocked(seconds = 303): Promise<{ code: number; stdout: string }> {
    await new Promise((resolve) => setTimeout(resolve, seconds * 1000));
    return { code: 1, stdout: timedOut };
  }

  get world(): World {
    const seen = healthyWorld(4);
    return {
      ...seen,
      hosts: Object.fromEntries(Object.keys(mastersOf(4)).map((name, n) => [name, parseMasterFacts(this.#master(n))])),
      balancers: Object.fromEntries(
        [lb0, lb1].map((lb) => [lb, parseBalancerFacts(this.#balancer(lb), "/etc/haproxy/haproxy.cfg")]),
      ),
      cluster: parseClusterFacts(this.#cluster()),
      knownLines: this.knownLines,
    };
  }
  knownLines = Object.fromEntries([lb0, lb1].map((lb) => [lb, serverLinesToStore(healthyWorld(4), change, lb, {})]));

  #master(n: number): string {
    return probeOutput({
      ...masterParts(n, 4),
      ...(n === 3 && !this.apiReady ? { ready: "healthz/ready\n\n000\n" } : {}),
    });
  }
  #balancer(lb: string): string {
    const text = this.files.get(lb) ?? "";
    const withoutApi = text.includes(":8443") ? {} : { listening: "State  Recv-Q Send-Q\n" };
    return probeOutput({ ...balancerParts(lb, text.includes("master3 ") ? 4 : 3), "config:1": text, ...withoutApi });
  }
  #cluster(): string {
    const nodes = Object.keys(mastersOf(4)).map((name) => readyNodeRow(name, name === node && this.cordoned));
    return probeOutput({ ...clusterParts(4, []), nodes: rowsPart(...nodes), [`pods:${node}`]: rowsPart(this.left) });
  }
  #budgetsNow(): string {
    const items = this.budgets.map((name) => ({
      apiVersion: "policy/v1",
      metadata: { namespace: "demo", name },
      spec: { minAvailable: 2, selector: { matchLabels: { app: "web" } } },
      status: { disruptionsAllowed: this.allowed, currentHealthy: 2, desiredHealthy: 2, expectedPods: 2 },
    }));
    const labels = this.left.includes("web-1") ? rowOf({ namespace: "demo", name: "web-1", label: "app web" }) : "";
    return probeOutput({ budgets: jsonRowsPart(items), [`pods:${node}`]: rowsPart(labels) });
  }

  async run(
    name: string,
    script: string,
    options: CommandOptions,
  ): Promise<{ code: number; stdout: string; bytes?: Buffer }> {
    const { what } = options;
    if (what === "querying the cluster") return { code: 0, stdout: this.#cluster() };
    if (what === "listing PodDisruptionBudgets") return { code: 0, stdout: this.#budgetsNow() };
    if (what.startsWith("reading the haproxy configuration")) return { code: 0, stdout: this.#balancer(name) };
    if (what.startsWith("resolving the path")) return { code: 0, stdout: "/etc/haproxy/haproxy.cfg" };
    if (what.startsWith("reading")) return { code: 0, stdout: "", bytes: this.#read(name) };
    if (what === "checking port 8444") return { code: 0, stdout: this.controllers.run ? "LISTEN\n" : "" };
    this.told.push(`${name}: ${what}`);
    if (what === "moving controller.yaml back to /etc/origin/node/pods") this.controllers.run = this.controllers.start;
    if (what.includes("oc adm drain")) {
      assert.ok(typeof options.stdin === "function", "its input must stay open");
      const alive = options.stdin();
      const ended = new Promise<void>((resolve) => alive.resume().once("end", resolve));
      return this.drains(ended);
    }
    if (what.includes("oc adm cordon")) this.cordoned = true;
    if (what.includes("oc adm uncordon")) this.cordoned = false;
    if (what.includes("oc delete pod")) this.left = this.deletes(script);
    if (what.startsWith("reloading")) return this.reload(name);
    if (what.startsWith("replacing")) return this.#replace(name, script, options);
    return { code: 0, stdout: "" };
  }
  #read(name: string): Buffer {
    const text = this.files.get(name) ?? "";
    const hash = createHash("sha256").update(text).digest("hex");
    return Buffer.from(`/etc/haproxy/haproxy.cfg\0${hash}\0${text}`);
  }
  #replace(name: string, script: string, { stdin }: CommandOptions): { code: number; stdout: string } {
    const now = createHash("sha256")
      .update(this.files.get(name) ?? "")
      .digest("hex");
    assert.ok(script.includes(now), `${name}: what is replaced is not what is there`);
    this.files.set(name, String(stdin));
    return { code: 0, stdout: "" };
  }

  context(of: Change = change): StepContext {
    const session = {
      run: "run",
      forget: () => undefined,
      requirePermission: () => (this.dead ? Promise.reject(new Error("pulumi is gone")) : Promise.resolve()),
      collectFacts: (asked: Change) => Promise.resolve({ world: this.world, change: asked }),
      host: (name: string, address: string) => {
        const run = async (script: string, options: CommandOptions) => ({
          stderr: "",
          took: 1,
          ...(await this.run(name, script, options)),
        });
        return { name, address, ask: run, run };
      },
    };
    return {
      session: session as unknown as StepContext["session"],
      change: of,
      sharedFacts: noSharedFacts,
      log: (text) => this.said.push(text),
    };
  }
}

type AppliedDrain = Step<"drain">;
const withBlockedDrain = (blocked: "leave" | "put-back"): Change => ({
  ...change,
  settings: { ...change.settings, drain: { atOnce: 1, timeout: 300, blocked } },
});
/** Applies all planned steps in order, as NodeDrain does. */
async function applyDrainPlan(fake: FakeDrainCluster, of: Change): Promise<void> {
  for (const step of planDrain(fake.world, of)) {
    if (step.do === "cordon") await cordonNode(fake.context(of), step);
    if (step.do === "delete-finished") await deleteFinishedPods(fake.context(of), step);
    if (step.do === "drain") await drainNode(fake.context(of), step);
  }
}
const planned = (fake: FakeDrainCluster, of: Change): AppliedDrain => {
  const step = planDrain(fake.world, of).find((step) => step.do === "drain");
  return step ?? assert.fail("no drain is planned");
};

let fakeCluster: FakeDrainCluster;
beforeEach(() => {
  mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.now() });
  fakeCluster = new FakeDrainCluster();
});
afterEach(() => mock.timers.reset());

describe("a successful drain", () => {
  it("verifies that no evictable pod is left, and keeps DaemonSet pods", async () => {
    fakeCluster.drains = () => {
      fakeCluster.left = pods.sdn;
      return Promise.resolve({ code: 0, stdout: "pod/web-1 evicted\n" });
    };
    assert.equal(await withFakeClock(() => applyDrainPlan(fakeCluster, change)), undefined);
    assert.deepEqual(fakeCluster.told, [ocAdmTask("cordon"), ocAdmTask("drain")]);
    assert.deepEqual(planDrain(fakeCluster.world, change), []);
  });
  it("waits for pods that are still terminating after oc has exited", async () => {
    fakeCluster.drains = () => {
      setTimeout(() => (fakeCluster.left = pods.sdn), 20_000);
      return Promise.resolve({ code: 0, stdout: "" });
    };
    assert.equal(await withFakeClock(() => applyDrainPlan(fakeCluster, change)), undefined);
    assert.match(
      fakeCluster.said.join("\n"),
      /waiting until all pods are evicted from master-3\.example\.com \(1\d s of at most 60 s\); status: not yet evicted: demo\/web-1/,
    );
  });
  it("reports the remaining pods and the reasons every 15 s, and continues when the PDB allows it", async () => {
    fakeCluster.drains = async () => {
      await new Promise((resolve) => setTimeout(resolve, 40_000));
      fakeCluster.left = pods.sdn;
      return { code: 0, stdout: "" };
    };
    assert.equal(await withFakeClock(() => applyDrainPlan(fakeCluster, change)), undefined);
    assert.equal(fakeCluster.said.length, 2);
    assert.match(
      fakeCluster.said[0] ?? "",
      /^draining master-3\.example\.com \(1[5-7] s of at most 300 s\); pods still on the node: demo\/web-1, whose PDB demo\/web \(minAvailable 2\) allows 0 disruptions, and requires 2 healthy pods \(healthy now: 2 of 2\)$/,
    );
  });
});

describe("finished pods", () => {
  const ended =
    podRowOf("demo/job-1", "Job job", { emptyDir: "", phase: "Succeeded", uid: "u1" }) +
    podRowOf("shop/old", "ReplicaSet old", { emptyDir: "", phase: "Failed", uid: "u2" });
  beforeEach(() => {
    fakeCluster.drains = () => {
      fakeCluster.left = fakeCluster.left.replace(pods.web1, "");
      return Promise.resolve({ code: 0, stdout: "" });
    };
  });

  it("are deleted before the drain, one namespace at a time, and the deletion is verified", async () => {
    fakeCluster.left += ended;
    fakeCluster.deletes = (script) =>
      fakeCluster.left
        .split("\n")
        .filter((row) => !/&uid=u\d/.test(row) || !script.includes(row.replace(/.*&name=([^&]*).*&uid=/, "$1/")))
        .join("\n");
    assert.equal(await withFakeClock(() => applyDrainPlan(fakeCluster, change)), undefined);
    const deletion = `${master(0)}: running \`oc delete pod\` (for the Completed or Failed pods of ${node})`;
    assert.deepEqual(fakeCluster.told.slice(1), [deletion, deletion, ocAdmTask("drain")]);
    assert.doesNotMatch(fakeCluster.left, /u\d/);
  });
  it("are reported if they cannot be deleted, and the drain is still tried", async () => {
    fakeCluster.left += ended;
    assert.equal(await withFakeClock(() => applyDrainPlan(fakeCluster, change)), undefined);
    assert.match(
      fakeCluster.said.join("\n"),
      /^draining master-3\.example\.com anyway, .*\. Timed out after 6\d s waiting until the finished pods of master-3\.example\.com are deleted\. Last status: not yet deleted: demo\/job-1, shop\/old\.$/m,
    );
    assert.equal(fakeCluster.told.at(-1), ocAdmTask("drain"));
  });
  it("nothing is drained if Pulumi has exited", async () => {
    fakeCluster.left += ended;
    fakeCluster.deletes = () => {
      fakeCluster.dead = true;
      return fakeCluster.left;
    };
    assert.equal(await failureWithFakeClock(() => applyDrainPlan(fakeCluster, change)), "pulumi is gone");
  });
  it("are left to the drain if they were replaced meanwhile", async () => {
    fakeCluster.left += ended;
    fakeCluster.deletes = () => pods.sdn + podRowOf("demo/job-1", "Job job", { phase: "Succeeded", uid: "u9" });
    assert.equal(await withFakeClock(() => applyDrainPlan(fakeCluster, change)), undefined);
  });
});

describe("a blocked drain without a rollback", () => {
  it("reports the pod, the PDB, the master's state and how to continue or roll back, and changes nothing more", async () => {
    const message = await failureWithFakeClock(() => applyDrainPlan(fakeCluster, change));
    assert.match(
      message,
      /^The drain of master-3\.example\.com is still blocked after 30\d s\. Pods still on the node: demo\/web-1, whose PDB demo\/web \(minAvailable 2\) allows 0 disruptions, and requires 2 healthy pods \(healthy now: 2 of 2\)\. `oc adm drain` failed with exit code 1\. etcd was not changed, and no later step was run\./,
    );
    assert.match(
      message,
      /`openshift-masters:drain\.blocked` is `leave`\. master-3\.example\.com stays unschedulable and out of the pools of lb-0\.example\.com, lb-1\.example\.com\. Its controllers stay stopped\./,
    );
    assert.match(
      message,
      /fix the problem that stopped the drain, and run `pulumi up` again\. To keep master-3\.example\.com, do these steps in order:\n- Run `oc adm uncordon master-3\.example\.com`\.\n- Add any missing server lines of master-3\.example\.com to the haproxy configuration on lb-0\.example\.com, lb-1\.example\.com, .*\n- Add the entry of master-3\.example\.com back to `openshift-masters:masters`/,
    );
    assert.match(message, /^ {2}\| error when evicting pods\/"web-1" -n "demo" \(will retry after 5s\): Cannot evict/m);
    assert.deepEqual(fakeCluster.told.slice(1), [ocAdmTask("drain")]);
  });
  it("lists only the remaining pods after a partial drain", async () => {
    fakeCluster.left = pods.web1 + podRowOf("demo/web-2", "ReplicaSet");
    fakeCluster.drains = () => {
      fakeCluster.left = pods.web1;
      return fakeCluster.blocked();
    };
    const message = await failureWithFakeClock(() => applyDrainPlan(fakeCluster, change));
    assert.match(message, /Pods still on the node: demo\/web-1, whose PDB /);
    assert.doesNotMatch(message.split("\n")[0] ?? "", /web-2/);
  });
  it("does not call an immediate failure blocked, and escapes and truncates the output of oc", async () => {
    fakeCluster.budgets = ["web", "all"];
    fakeCluster.drains = () =>
      Promise.resolve({ code: 1, stdout: `${"x\n".repeat(5000)}error: \x1b[2J${"y".repeat(5000)}\n` });
    const message = await failureWithFakeClock(() => applyDrainPlan(fakeCluster, change));
    assert.match(
      message,
      /^The drain of master-3\.example\.com failed after \d s\. Pods still on the node: demo\/web-1, which can never be evicted, because more than one PDB selects it \(demo\/web and demo\/all\)/,
    );
    assert.match(message, /\\x1b\[2J/);
    assert.ok(message.length < 4000, `${message.length}`);
  });
  it("does not succeed if a pod comes back or never terminates", async () => {
    fakeCluster.drains = () => Promise.resolve({ code: 0, stdout: "" });
    const message = await failureWithFakeClock(() => applyDrainPlan(fakeCluster, change));
    assert.match(message, /^The drain of .* failed after 6\d s\. Pods still on the node: demo\/web-1/);
    assert.match(message, /Timed out after 6\d s waiting until all pods are evicted from master-3\.example\.com/);
  });
  it("queries and reports the current state after a lost connection", async () => {
    fakeCluster.drains = () =>
      Promise.reject(
        new RemoteError({
          host: master(0),
          what: `running \`oc adm drain ${node}\``,
          outcome: "unknown",
          seen: "the connection was lost (ECONNRESET)",
        }),
      );
    const message = await failureWithFakeClock(() => applyDrainPlan(fakeCluster, change));
    assert.match(message, /Pods still on the node: demo\/web-1/);
    assert.match(
      message,
      /the connection was lost \(ECONNRESET\)\. The command may have run completely, partly or not at all/,
    );
  });
  it("succeeds if the command's result was lost but no pod is left", async () => {
    fakeCluster.drains = () => {
      fakeCluster.left = pods.sdn;
      return Promise.reject(
        new RemoteError({
          host: master(0),
          what: `running \`oc adm drain ${node}\``,
          outcome: "unknown",
          seen: "the connection was lost",
        }),
      );
    };
    assert.equal(await withFakeClock(() => applyDrainPlan(fakeCluster, withBlockedDrain("put-back"))), undefined);
    assert.deepEqual(fakeCluster.told, [ocAdmTask("cordon"), ocAdmTask("drain")]);
    assert.match(
      fakeCluster.said.join("\n"),
      /got no result from the drain; checking which pods are still on master-3\S+ Cause: .*the connection was lost/,
    );
  });
  it("stops the drain by closing its input if Pulumi has exited, and does nothing else", async () => {
    let endedAfter = 0;
    const began = Date.now();
    fakeCluster.drains = async (ended) => {
      setTimeout(() => (fakeCluster.dead = true), 5000);
      await ended;
      endedAfter = Date.now() - began;
      return { code: 143, stdout: "" };
    };
    const step = planned(fakeCluster, withBlockedDrain("put-back"));
    assert.equal(
      await failureWithFakeClock(() => drainNode(fakeCluster.context(withBlockedDrain("put-back")), step)),
      "pulumi is gone",
    );
    assert.ok(endedAfter > 4000 && endedAfter < 10_000, `${endedAfter}`);
    assert.deepEqual(fakeCluster.told, [ocAdmTask("drain")]);
  });
});

describe("a blocked drain with a rollback", () => {
  const of = withBlockedDrain("put-back");

  it("leaves a load balancer that serves only routers alone, and asks for no manual step there", async () => {
    const routers = "listen apps\n    bind *:443\n    server node0 192.168.55.31:443 check\n";
    fakeCluster.files.set(lb1, routers);
    const message = await failureWithFakeClock(() => applyDrainPlan(fakeCluster, of));
    assert.match(message, new RegExp(`${node} is back in the pools of ${lb0}`));
    assert.doesNotMatch(message, /lb-1/);
    assert.equal(fakeCluster.files.get(lb1), routers);
  });

  it("uncordons the Node, restores and verifies the same server lines, and the next run removes them again", async () => {
    const message = await failureWithFakeClock(() => applyDrainPlan(fakeCluster, of));
    assert.deepEqual(
      [...fakeCluster.files],
      [lb0, lb1].map((lb) => [lb, haproxyText(4, lb === lb1)]),
    );
    assert.equal(fakeCluster.cordoned, false);
    assert.match(
      message,
      /^The drain of .* is still blocked after 30\d s\. Pods still on the node: demo\/web-1, .*etcd was not changed/,
    );
    assert.match(message, /^- master-3\.example\.com is schedulable again\.$/m);
    for (const lb of [lb0, lb1])
      assert.match(message, new RegExp(`^- ${node} is back in the pools of ${lb} \\(verified as UP\\)\\.$`, "m"));
    assert.deepEqual(
      fakeCluster.told.filter((message) => /reloading|uncordon/.test(message)),
      [ocAdmTask("uncordon"), ...[lb0, lb1].map((lb) => `${lb}: reloading and verifying haproxy`)],
    );
    const next = [
      ...[lb0, lb1].flatMap((lb) => planBalancer(lb, fakeCluster.knownLines[lb])(fakeCluster.world, of)),
      ...planDrain(fakeCluster.world, of),
    ];
    assert.deepEqual(
      next.map((step) => step.do),
      ["balance", "balance", "cordon", "drain"],
    );
  });
  it("makes only the changes that the plan listed", async () => {
    const named = (planned(fakeCluster, of).commands ?? []).join("\n");
    await failureWithFakeClock(() => applyDrainPlan(fakeCluster, of));
    for (const lb of [lb0, lb1])
      assert.match(
        named,
        new RegExp(
          `${lb}: restore the server lines of ${node}: master3 \\(backend atomic-openshift-api\\)\\n# +${lb}: .*systemctl reload haproxy`,
        ),
      );
    assert.match(named, /oc adm uncordon/);
    assert.match(named, /master-3\.example\.com: start the controllers \(move controller\.yaml back from disabled\/\)/);
  });
  it("starts the controllers again, and reports that", async () => {
    const message = await failureWithFakeClock(() => applyDrainPlan(fakeCluster, of));
    assert.equal(fakeCluster.told.at(-1), `${node}: moving controller.yaml back to /etc/origin/node/pods`);
    assert.match(message, /^- The controllers on master-3\.example\.com are running again\.$/m);
    assert.match(message, /To keep master-3\.example\.com, add its entry back/);
    assert.doesNotMatch(message, /manual|do these steps/);
  });
  it("leaves the controllers and a pool as they were before the retirement", async () => {
    const deviations = { controllersOff: true, gaps: [{ list: "pools", host: lb0, name: node }] } as const;
    const hosts = { ...of.hosts, [node]: { ...of.hosts[node], deviations } };
    const message = await failureWithFakeClock(() => applyDrainPlan(fakeCluster, { ...of, hosts }));
    assert.equal(fakeCluster.controllers.run, false);
    assert.deepEqual(
      [lb0, lb1].map((lb) => fakeCluster.files.get(lb)?.includes("master3 ")),
      [false, true],
    );
    assert.match(message, /stay disabled, as before its retirement/);
  });
  it("does not report controllers as running if they fail to start", async () => {
    fakeCluster.controllers.start = false;
    const message = await failureWithFakeClock(() => applyDrainPlan(fakeCluster, of));
    assert.match(
      message,
      /^- The controllers on master-3\.example\.com could NOT be started again\. .*port 8444 on \S+ is open\. Last status: no process is listening/m,
    );
    assert.match(
      message,
      /To keep master-3\.example\.com, do these steps in order:\n- Log in to master-3\S+ .* If the controllers do not start, check the node service/,
    );
  });
  it("does not uncordon a Node that was unschedulable before this run, and reports that", async () => {
    fakeCluster.cordoned = true;
    const message = await failureWithFakeClock(() => applyDrainPlan(fakeCluster, of));
    assert.equal(fakeCluster.cordoned, true);
    assert.match(message, /^- master-3\.example\.com stays cordoned, as it was before this run/m);
  });
  it("restores the other load balancer if one fails, and reports the result for each", async () => {
    fakeCluster.reload = (lb) =>
      lb === lb0 ? { code: 89, stdout: "atomic-openshift-api/master3 is DOWN" } : { code: 0, stdout: "" };
    const message = await failureWithFakeClock(() => applyDrainPlan(fakeCluster, of));
    assert.match(message, /^- master-3\.example\.com may still be OUT of the pools of lb-0\.example\.com\. /m);
    assert.match(message, /atomic-openshift-api\/master3 is DOWN/);
    assert.equal(fakeCluster.files.get(lb0), haproxyText(3, false));
    assert.match(
      message,
      /To keep master-3\.example\.com, do these steps in order:\n- Add any missing server lines of master-3\S+ to the haproxy configuration on lb-0.*\n- Add the entry of master-3\S+ back/,
    );
    assert.match(
      message,
      /^- master-3\.example\.com is back in the pools of lb-1\.example\.com \(verified as UP\)\.$/m,
    );
  });
  it("changes no file if no server lines were stored, and reports that", async () => {
    fakeCluster.knownLines = { ...fakeCluster.knownLines, [lb0]: {} };
    const message = await failureWithFakeClock(() => applyDrainPlan(fakeCluster, of));
    assert.equal(fakeCluster.files.get(lb0), haproxyText(3, false));
    assert.match(
      message,
      /^- master-3\.example\.com is still OUT of the pools of lb-0\.example\.com\. Its server lines could not be restored\. Cause: This program does not know which server lines master-3\.example\.com had/m,
    );
    assert.match(
      message,
      /^- Add any missing server lines of master-3\.example\.com to the haproxy configuration on lb-0\.example\.com, and reload/m,
    );
  });
  it("does not restore a master whose API does not answer", async () => {
    fakeCluster.apiReady = false;
    const message = await failureWithFakeClock(() => applyDrainPlan(fakeCluster, of));
    assert.deepEqual(
      [...fakeCluster.files],
      [lb0, lb1].map((lb) => [lb, haproxyText(3, lb === lb1)]),
    );
    assert.match(
      message,
      /is still OUT of the pools .*\. Cause: The API server on master-3\.example\.com is not ready: a request to \/healthz\/ready got no HTTP response/,
    );
  });
  it("changes nothing more and reports no success if Pulumi exits during the rollback", async () => {
    fakeCluster.reload = () => {
      fakeCluster.dead = true;
      return { code: 0, stdout: "" };
    };
    const message = await failureWithFakeClock(() => applyDrainPlan(fakeCluster, of));
    assert.equal(fakeCluster.files.get(lb1), haproxyText(3, true));
    assert.match(message, /may still be OUT of the pools of lb-1\.example\.com\. Cause: pulumi is gone/);
    assert.match(message, /^- Add any missing server lines of master-3\S+ to the haproxy configuration on lb-1/m);
    assert.equal(fakeCluster.controllers.run, false);
    assert.match(message, /could NOT be started again\. Cause: pulumi is gone\.$/m);
    assert.match(
      message,
      /^- Log in to master-3\S+ If controller\.yaml is still in \S+\/disabled, move it to \S+\/pods\./m,
    );
  });
});

describe("a Node is deleted only after its etcd member is removed", () => {
  const step =
    planNodeRemoval(healthyWorld(4, [node]), change).find((step) => step.do === "delete-node") ?? assert.fail();
  const context = (state: World): StepContext => {
    const { session, ...rest } = fakeCluster.context();
    return {
      ...rest,
      session: Object.assign(session, { collectFacts: () => Promise.resolve({ world: state, change }) }),
    };
  };
  it("refuses while etcd still lists the member", async () => {
    assert.match(
      await failureWithFakeClock(() => deleteNode(context(fakeCluster.world), step)),
      /^master-3\.example\.com is still an etcd member, so its Node was not deleted\. etcd on master-0\.example\.com lists it as member ed4f0efd277d7599\. Run/,
    );
    assert.deepEqual(fakeCluster.told, []);
  });
  it("refuses if no host can list the members", async () => {
    const silent = [0, 1, 2].reduce(
      (state, n) => withMaster(state, master(n), { etcd: undefined, etcdOutput: "no answer" }),
      fakeCluster.world,
    );
    assert.match(
      await failureWithFakeClock(() => deleteNode(context(silent), step)),
      /The Node master-3\.example\.com was not deleted, because the etcd member list could not be read/,
    );
    assert.deepEqual(fakeCluster.told, []);
  });

  describe("after the deletion, the Node", () => {
    const withoutMember = healthyWorld(3);
    it("is queried immediately if its node service was verified as stopped", { timeout: 10_000 }, async () => {
      assert.equal(step.unstopped, undefined);
      // The fake clock does not advance here, so any wait makes the test time out.
      await assert.rejects(deleteNode(context(withoutMember), step), /registered again after it was deleted/);
    });
    it("gets time to register again if its host is acknowledged as gone", async () => {
      const gone = removalPlanOf(4, [3], [`host-gone:${node}`]);
      const [unstopped] = planNodeRemoval(unreachable(gone.world, node), gone.change);
      assert.ok(unstopped?.do === "delete-node" && unstopped.unstopped);
      const began = Date.now();
      assert.match(
        await failureWithFakeClock(() => deleteNode(context(withoutMember), unstopped)),
        /registered again after it was deleted/,
      );
      assert.ok(Date.now() - began >= 2000);
    });
  });
});
