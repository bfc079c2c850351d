/** Tests that a printed `acknowledge` line has the risks that the change needs, and no others. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findStaleRisks } from "../../providers/checks/stale-risks.ts";
import { invocation, setInvocation } from "../../providers/formats/text/invocation.ts";
import { newMachineRisk, smallClusterRisks } from "../../simulator/config.ts";
import { reinstall, site } from "../../simulator/model/install.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { removalPlanOf } from "../support/world.ts";
import { recommended } from "./recoveries.ts";
import { declareNewMaster, masterName, oneLineOf, powerOff, quickUp } from "./support.ts";

const [m0, m1, m2, m3] = [masterName(0), masterName(1), masterName(2), masterName(3)];

const risksIn = (page = ""): string[] =>
  /^ {2}openshift-masters:acknowledge: \[(.*)\]$/m.exec(page)?.[1]?.split(", ") ?? assert.fail(page);
const offeredRisks = async (stack: Stack): Promise<string[]> => risksIn((await stack.preflight()).refusal);

it("a risk is stale unless this change can need it", () => {
  const always = ["balancer-forgotten:lb", "lone-server:pool"];
  const ofAnyRemoval = ["no-host-left:default.router", "etcd-list:a.b"];
  const never = ["one-master", "second-member", "authority-lost", `member-down:${m1}`, `resume:${m1}`];
  const all = [...always, ...ofAnyRemoval, ...never, ...smallClusterRisks, `local-data:${m1}`, `local-data:${m2}`];
  for (const [count, leaving, needed] of [
    [4, [], always],
    [4, [1], [...always, ...ofAnyRemoval, `local-data:${m1}`]],
    [5, [1], [...always, ...ofAnyRemoval, "even-members", `local-data:${m1}`]],
    [3, [2], [...always, ...ofAnyRemoval, ...smallClusterRisks, `local-data:${m2}`]],
  ] as const) {
    const stale = findStaleRisks(removalPlanOf(count, leaving, all));
    assert.deepEqual(
      all.filter((risk) => !stale.includes(risk)),
      needed,
    );
  }
});

describe("the line in a refusal", () => {
  it("drops the machine that an earlier run has recorded", async () => {
    const stack = declareNewMaster(await adoptedStack(), 4).deleteLine(m0);
    await quickUp(stack);
    const machine = reinstall(stack.cluster, site.master(5));
    stack.putLine(machine.name, {}, "masters");
    assert.deepEqual(await offeredRisks(stack), [newMachineRisk(machine)]);
  });

  it("replaces the id of a machine that was installed again", async () => {
    const stack = declareNewMaster(await adoptedStack(), 4);
    const machine = reinstall(stack.cluster, site.master(4));
    assert.deepEqual(await offeredRisks(stack), [newMachineRisk(machine)]);
  });

  it("keeps what the change still needs, so that the next run succeeds", async () => {
    const stack = powerOff(await adoptedStack(), m3).deleteLine(m3);
    stack.deleteLine(m2).acknowledge(`host-gone:${m3}`, "host-gone:retired.example.com", "even-members", "one-master");
    const risks = await offeredRisks(stack);
    assert.deepEqual(risks, [`host-gone:${m3}`, "even-members", "below-three-masters"]);
    await quickUp(stack.acknowledge(...risks));
  });
});

it("doctor's line drops the risks of a finished retirement", async () => {
  const stack = powerOff(await adoptedStack(), m3).deleteLine(m3);
  await quickUp(stack.acknowledge(`host-gone:${m3}`, "authority-lost"));
  assert.deepEqual(risksIn((await stack.doctor()).masters[0]?.accept), smallClusterRisks);
});

describe("the summary of a recovery", () => {
  const recover = async (stack: Stack, gone: string[]): Promise<string> => {
    for (const name of gone) powerOff(stack, name);
    return (await stack.recover({ source: { member: m1 }, gone, leaveOut: [], rollBack: false })).summary;
  };
  const stale = ["host-gone:retired.example.com", `machine-changed:${m1}:0123456789ab`, `member-down:${m0}`];

  for (const [masters, sizeRisks] of [
    [4, smallClusterRisks],
    [3, ["below-three-masters"]],
  ] as const)
    it(`has the edits with which \`up\` retires two of ${masters} masters`, async () => {
      const stack = (await adoptedStack({ masters })).acknowledge(...stale, "lone-server:pool");
      const summary = await recover(stack, [m0, m2]);
      assert.deepEqual(risksIn(summary), ["lone-server:pool", `host-gone:${m0}`, `host-gone:${m2}`, ...sizeRisks]);
      for (const name of /Delete the entries of (.*?), and set/.exec(oneLineOf(summary))?.[1]?.split(", ") ?? [])
        stack.deleteLine(`${name}.example.com`);
      await quickUp(stack.acknowledge(...risksIn(summary)));
      assert.equal((await stack.doctor()).hosts.length, masters - 2);
    });

  it("keeps the confirmation of a rebuilt master, as does the refusal before it", async () => {
    const stack = await adoptedStack({ masters: 3 });
    const needed = [m0, m1].map((name) => newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(name))));
    powerOff(stack, m2).acknowledge(needed[0] ?? "", "host-gone:retired.example.com");
    const request = await recommended(stack);
    assert.deepEqual((await stack.recover(request)).refusals[0]?.staleRisks, ["host-gone:retired.example.com"]);
    const { summary } = await stack.acknowledge(...needed).recover(request);
    assert.deepEqual(risksIn(summary), [...needed, `host-gone:${m2}`, ...smallClusterRisks]);
    await quickUp(stack.deleteLine(m2).acknowledge(...risksIn(summary)));
  });

  it("has the commands for the pods, with the SDN's only if the cluster has one", async () => {
    const summary = await recover(await adoptedStack({ sdn: true }), [m0, m2]);
    assert.deepEqual(summary.match(/(?<=^ {2})oc .*/gm), [
      "oc delete pod -n openshift-sdn -l app=sdn",
      "oc rollout latest dc/router -n default",
      "oc edit daemonset apiserver -n kube-service-catalog",
      "oc delete pod --all -n kube-service-catalog",
    ]);
    assert.doesNotMatch(await recover(await adoptedStack(), [m0, m2]), /openshift-sdn/);
  });

  it("fits in 24 lines, even if its commands name a folder", async (t) => {
    const before = invocation;
    t.after(() => setInvocation(before));
    setInvocation({ ...before, isOwnCli: true, isSimulated: true, cwd: "/tmp/openshift-masters-practice-123456" });
    const summary = await recover(await adoptedStack(), [m0, m2]);
    assert.ok(summary.trimEnd().split("\n").length <= 24, summary);
  });
});
