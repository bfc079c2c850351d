/** Tests the drains of several nodes on a fake cluster with a fake clock. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { sshDriver } from "../../../providers/actions/apply-over-ssh.ts";
import { applyPlannedSteps, newStepProgress } from "../../../providers/engine/lifecycle/apply-steps.ts";
import { Session } from "../../../providers/engine/lifecycle/session.ts";
import { withNodesLeaving } from "../../../providers/engine/model/change-edits.ts";
import { everyRole, forRoles } from "../../../providers/engine/model/nodes.ts";
import { noSharedFacts } from "../../../providers/engine/model/shared-facts.ts";
import type { Change } from "../../../providers/engine/model/world.ts";
import { filterKeys } from "../../../providers/formats/collections.ts";
import { asNodes } from "../../../providers/formats/roles.ts";
import type { Settings } from "../../../providers/formats/settings.ts";
import type { CommandOptions } from "../../../providers/remote/host/host.ts";
import { retirementChain } from "../../../providers/resources/chain.ts";
import { planDrain } from "../../../providers/resources/node-drain/plan.ts";
import { failureWithFakeClock, withFakeClock } from "../../support/fake-clock.ts";
import { workerAddresses, worldWithWorkers } from "../../support/nodes-world.ts";
import { podRowOf, readyNodeRow, rowsPart } from "../../support/oc-output.ts";
import { changeWithout, clusterParts, master, probeOutput } from "../../support/world.ts";

/** A fake cluster. A drain takes 5 s, or runs until its timeout if the node is in `blocked`. */
class FakeNodes {
  readonly told: string[] = [];
  readonly drained = new Set<string>();
  readonly cordoned = new Set<string>();
  blocked: readonly string[] = [];
  /** The rows that `probeWorkloads` reads, without the prefix `row&namespace=`. */
  rows: () => string[] = () =>
    ["node-3", "node-4"].map((node) => `demo&owner=ReplicationController+web&node=${node}&is=Ready+True+`);

  async answer(script: string, { what }: CommandOptions): Promise<{ code: number; stdout: string }> {
    const ok = (stdout = ""): { code: number; stdout: string } => ({ code: 0, stdout });
    if (what === "listing the pods of some namespaces")
      return ok(
        probeOutput({
          podCount: "",
          [/^list pods (.*)$/m.exec(script)?.[1] ?? ""]: [
            `${this.rows()
              .map((row, n) => `row&name=pod-${n}&namespace=${row}\n`)
              .join("")}end\n`,
            0,
          ],
        }),
      );
    if (what === "querying the cluster" || what === "listing PodDisruptionBudgets") return ok(this.#cluster());
    this.told.push(what.startsWith("scaling") ? script.replace(/.* oc /, "") : what);
    const [node = ""] = /(?:node|infra)-\d/.exec(what) ?? [];
    if (what.includes("oc adm cordon")) this.cordoned.add(node);
    if (what.includes("oc adm uncordon")) this.cordoned.delete(node);
    if (!what.includes("oc adm drain")) return ok();
    const isBlocked = this.blocked.includes(node);
    await new Promise((resolve) => setTimeout(resolve, isBlocked ? 301_000 : 5000));
    if (isBlocked) return { code: 1, stdout: "global timeout reached" };
    this.drained.add(node);
    this.told.push(`drained ${node}`);
    return ok();
  }

  #cluster(): string {
    const names = Object.keys(workerAddresses);
    const pods = (name: string): string => (this.drained.has(name) ? "" : podRowOf(`demo/web-${name}`, "ReplicaSet"));
    return probeOutput({
      ...clusterParts(4, []),
      nodes: rowsPart(...names.map((name) => readyNodeRow(name, this.cordoned.has(name)))),
      ...Object.fromEntries(names.map((name) => [`pods:${name}`, rowsPart(pods(name))])),
    });
  }

  /** Plans the drains for the cluster of `worldWithWorkers`, and applies them. */
  retire(names: readonly string[], drain: Partial<Settings["drain"]> = {}): Promise<void> {
    const base = changeWithout(4, []);
    const change: Change = withNodesLeaving(
      { ...base, settings: { ...base.settings, drain: { ...base.settings.drain, ...drain } } },
      asNodes(filterKeys(workerAddresses, (name) => names.includes(name))),
    );
    const nothing = (): undefined => undefined;
    const run = async (script: string, options: CommandOptions) => ({
      stderr: "",
      ...(await this.answer(script, options)),
    });
    const session = {
      chain: retirementChain,
      requirePermission: () => Promise.resolve(),
      interruption: { throwIfCancelled: nothing },
      step: (work: () => Promise<unknown>) => work(),
      record: { require: nothing, step: (_place: unknown, _step: unknown, work: () => Promise<unknown>) => work() },
      host: (name: string) => ({ name, ask: run, run }),
      driver: sshDriver,
    } as unknown as Session;
    const steps = planDrain(worldWithWorkers(), forRoles(everyRole, change));
    return applyPlannedSteps(
      { session, change, sharedFacts: noSharedFacts, log: nothing },
      { resource: "NodeDrain", steps, refused: nothing, begin: nothing, note: nothing },
      newStepProgress(),
    );
  }
}

let played: FakeNodes;
beforeEach(() => {
  mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.now() });
  played = new FakeNodes();
});
afterEach(() => mock.timers.reset());

const drainCommands = (): string[] => played.told.filter((what) => what.includes("drain"));
const drainTask = (node: string): string => `running \`oc adm drain ${node}\``;

describe("the drains of several nodes", () => {
  it("run in parallel within a wave, and the next wave waits", async () => {
    assert.equal(await withFakeClock(() => played.retire(["node-1", "node-2", "node-3"], { atOnce: 3 })), undefined);
    assert.deepEqual(drainCommands().slice(0, 2), [drainTask("node-1"), drainTask("node-3")]);
    assert.deepEqual(drainCommands().slice(4), [drainTask("node-2"), "drained node-2"]);
  });

  it("continue after a blocked drain, and then report which nodes are drained", async () => {
    played.blocked = ["node-1"];
    const message = await failureWithFakeClock(() => played.retire(["infra-1", "node-1", "node-3"]));
    assert.deepEqual([...played.drained], ["infra-1", "node-3"]);
    assert.match(
      message,
      /^Could not drain node-1\. Drained 2 of 3 nodes: infra-1, node-3\.\sThe drain of node-1 is still blocked after 30\d s/,
    );
    assert.ok(played.cordoned.has("node-1") && !played.told.some((what) => what.startsWith("scale")));
  });

  it("uncordon a blocked node with put-back, after all other drains have finished", async () => {
    played.blocked = ["node-1"];
    assert.match(
      await failureWithFakeClock(() => played.retire(["node-1", "node-3"], { blocked: "put-back" })),
      /node-1 is schedulable again/,
    );
    assert.deepEqual(played.told.slice(-2), ["drained node-3", "running `oc adm uncordon node-1`"]);
  });

  it("do not evict an application's last pod until its previously evicted pod is ready", async () => {
    played.rows = () => ["demo&owner=ReplicationController+web&is=Ready+True+", "demo&owner=ReplicationController+web"];
    const message = await failureWithFakeClock(() => played.retire(["node-1", "node-2"]));
    assert.match(message, /^Could not drain node-2\. .*demo\/web has 1 of 2 pods ready/s);
    assert.deepEqual(drainCommands(), [drainTask("node-1"), "drained node-1"]);
  });
});

describe("a router pod that has no host left", () => {
  const router = "default&owner=ReplicationController+router-1&config=router&label=router+router";

  it("is removed by scaling down once the scheduler cannot place it", async () => {
    let asked = 0;
    played.rows = () => {
      const second = (asked += 1) < 3 ? router : `${router}&is=PodScheduled+False+Unschedulable`;
      return [`${router}&node=infra-0`, ...(played.told.at(-1)?.startsWith("scale") ? [] : [second])];
    };
    assert.equal(await withFakeClock(() => played.retire(["infra-1"])), undefined);
    assert.equal(played.told.at(-1), "scale deploymentconfig/router -n default '--current-replicas=2' '--replicas=1'");
    assert.equal(asked, 4);
  });

  it("is kept if the scheduler finds a host for it", async () => {
    played.rows = () => [`${router}&node=infra-0`, `${router}&node=${master(0)}`];
    assert.equal(await withFakeClock(() => played.retire(["infra-1"])), undefined);
    assert.equal(played.told.at(-1), "drained infra-1");
  });
});
