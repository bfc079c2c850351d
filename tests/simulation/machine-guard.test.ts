/** Tests when a MachineGuard lets Pulumi delete a machine. `tests/examples/` tests how the engine calls the guard. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { releaseVariable } from "../../providers/resources/machine-guard/refusals.ts";
import { findReasonToKeep } from "../../providers/resources/machine-guard/resource.ts";
import { failAt, killAt } from "../harness/interruption.ts";
import { addNode, site } from "../../simulator/model/install.ts";
import { nfsVolume } from "../../simulator/model/workloads.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack, UpOptions } from "../harness/stack.ts";
import { sampleOfRuns } from "../support/samples.ts";
import { etcdName, masterName, nodeName, oneLineOf, powerOff, quickUp } from "./support.ts";

const [m3, n0] = [masterName(3), nodeName(0)];
const allowed = "the machine may be deleted";

/** Runs an `up`, and returns what the host's guard answers at its end. */
async function verdictAfterUp(stack: Stack, host: string, options: UpOptions = {}): Promise<string> {
  let verdict = "the guard was not called";
  await stack.up({
    skipPreview: true,
    ...options,
    atDeletion: async (session) => {
      verdict = oneLineOf((await findReasonToKeep(session, host))?.message ?? allowed);
    },
  });
  return verdict;
}

const retirements: Readonly<Record<string, () => Promise<readonly [Stack, string]>>> = {
  master: async () => [await adoptedStack(), m3],
  node: async () => [await adoptedStack({ nodes: 3 }, { retireNodes: true }), n0],
  "etcd host": async () => [await adoptedStack({ masters: 3, members: [0, 1, 2, 3].map(site.etcd) }), etcdName(3)],
};

for (const [role, prepare] of Object.entries(retirements))
  it(`[slow] the machine of a ${role} is kept until the last step of its retirement is done`, async () => {
    const [start, host] = await prepare();
    assert.match(await verdictAfterUp(start.copy(), host), /is still part of the cluster/);
    const { steps } = await quickUp(start.deleteLine(host).copy());
    for (const at of [...sampleOfRuns([...steps.keys()]), steps.length - 1]) {
      const stack = start.copy();
      // If a step on another host fails and is only postponed, the retired host itself is done.
      const stop = at % 2 === 0 || steps[at]?.apart ? killAt(at) : failAt(at);
      assert.match(await verdictAfterUp(stack, host, { stop }), /retirement is not finished/, steps[at]?.do);
      assert.equal(await verdictAfterUp(stack, host), allowed, steps[at]?.do);
    }
  });

it("[slow] a machine may be deleted long after its host was retired, but not after the host was restored", async () => {
  const stack = (await adoptedStack()).deleteLine(m3);
  await quickUp(stack);
  assert.equal(await verdictAfterUp(stack.waitDays(30), m3), allowed);
  await quickUp(stack.putLine(m3));
  assert.match(await verdictAfterUp(stack.deleteLine(m3), m3, { stop: failAt("report") }), /not finished/);
});

it("a dead master's machine is kept while the retirement is refused", async () => {
  const stack = powerOff(await adoptedStack(), m3).deleteLine(m3);
  assert.match(await verdictAfterUp(stack, m3), /not finished/);
  assert.equal(await verdictAfterUp(stack.acknowledge(`host-gone:${m3}`), m3), allowed);
});

it("[slow] API restarts that are left for later do not keep the machine", async () => {
  const stack = await adoptedStack({}, { restart: "later" });
  assert.equal(await verdictAfterUp(stack.deleteLine(m3), m3), allowed);
});

it("[slow] a run that skips Preflight confirms nothing", async () => {
  const stack = (await adoptedStack()).deleteLine(m3);
  await quickUp(stack);
  assert.match(await verdictAfterUp(stack, m3, { targets: [] }), /skips the control plane/);
  assert.equal(await verdictAfterUp(stack, m3), allowed);
});

it("a node that the stack has only forgotten keeps its machine until it is retired", async () => {
  const stack = (await adoptedStack({ nodes: 3 })).deleteLine(n0);
  assert.match(await verdictAfterUp(stack, n0), /has not retired it.*`retireNodes: true`/);
  await quickUp(stack.putLine(n0).configure({ retireNodes: true }));
  assert.equal(await verdictAfterUp(stack.deleteLine(n0), n0), allowed);
});

it("a retired host that serves a volume keeps its machine, even if that risk was accepted", async () => {
  const stack = (await adoptedStack()).deleteLine(m3).acknowledge(`lost-replicas:${m3}`);
  stack.cluster.volumes.push(nfsVolume("registry", m3));
  assert.match(await verdictAfterUp(stack, m3), /serves the NFS volume registry/);
  stack.cluster.volumes.pop();
  assert.equal(await verdictAfterUp(stack, m3), allowed);
});

it("[slow] a retired host keeps its machine while a setting refers to it", async () => {
  const stack = (await adoptedStack()).deleteLine(m3);
  await quickUp(stack);
  assert.match(
    await verdictAfterUp(stack.configure({ ssh: { bastion: { host: m3, user: "ops" } } }), m3),
    /`ssh\.bastion\.host` still/,
  );
  const bastion = { host: site.master(3).address, user: "ops" };
  assert.match(await verdictAfterUp(stack.configure({ ssh: { bastion } }), m3), /`ssh\.bastion\.host` still/);
  assert.equal(await verdictAfterUp(stack.configure({ ssh: {} }), m3), allowed);
  const ownBastion = { address: site.master(1).address, bastion };
  assert.match(await verdictAfterUp(stack.putLine(masterName(1), ownBastion), m3), /`bastion\.host` of master-1/);
});

it("a cluster that cannot be queried confirms nothing", async () => {
  const stack = (await adoptedStack()).deleteLine(m3);
  await quickUp(stack);
  const probes: UpOptions["probes"] = () => ({ storage: () => Promise.resolve({ unknown: "timed out" }) });
  assert.match(await verdictAfterUp(stack, m3, { probes }), /Could not check whether .* persistent volume/);
  for (const n of [0, 1]) powerOff(stack, masterName(n));
  assert.match(await verdictAfterUp(stack, m3), /cannot be confirmed/);
});

it("a machine is kept if its host's address is in the cluster again", async () => {
  const stack = (await adoptedStack()).deleteLine(m3);
  await quickUp(stack);
  addNode(stack.cluster, { ...site.node(7), address: site.master(3).address });
  assert.match(await verdictAfterUp(stack, m3), /was retired, but .*node-7/);
});

it("the variable releases the hosts that it lists, or all", async (t) => {
  t.after(() => Reflect.deleteProperty(process.env, releaseVariable));
  const stack = await adoptedStack();
  for (const [list, isAllowed] of Object.entries({ all: true, [`a, ${m3}`]: true, "master-3": false, "": false })) {
    process.env[releaseVariable] = list;
    assert.equal((await verdictAfterUp(stack, m3)) === allowed, isAllowed, list);
  }
});
