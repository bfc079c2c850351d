/** Tests that undoing a retirement returns a host to how it was, not to how a fresh master is. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { mapValues } from "../../providers/formats/collections.ts";
import { killAt } from "../harness/interruption.ts";
import { masterDeviations } from "../../simulator/model/deviations.ts";
import { setPower, takeOutOfService } from "../../simulator/model/install.ts";
import { textOf } from "../../simulator/model/machine.ts";
import { adoptedStack, preparedOnce } from "../harness/prepared-stacks.ts";
import { asFormat2 } from "../harness/released-state.ts";
import type { Stack } from "../harness/stack.ts";
import { sampleOf } from "../support/samples.ts";
import {
  afterEachKill,
  assertNoAction,
  filesOfSite,
  masterName,
  nodeName,
  oneLineOf,
  powerOff,
  quickUp,
  startedOn,
} from "./support.ts";

const [m0, m1, m2, m3] = [masterName(0), masterName(1), masterName(2), masterName(3)];

/** A member that joins gets a new etcd.conf, so that file is left out. */
const stateOf = ({ cluster }: Stack) => ({
  files: filesOfSite(cluster, `${m0}:${masterPaths.etcdConf}`),
  cordons: Object.fromEntries(cluster.nodes.map(({ name, unschedulable }) => [name, unschedulable])),
  machines: cluster.machines.map((machine) => ({
    manifests: { ...machine.manifests },
    started: startedOn(machine),
    services: mapValues(machine.services, ({ enabled, since }) => [enabled, since !== undefined]),
    hasMember: cluster.memberOn(machine) !== undefined,
  })),
});

async function aged(deviations = Object.values(masterDeviations)): Promise<Stack> {
  const stack = (await adoptedStack()).acknowledge("even-members");
  for (const deviate of deviations) deviate(stack.cluster, stack.cluster.machine(m0));
  return stack;
}

const agedAndRetired = (): Promise<Stack> =>
  preparedOnce("a retired master with all deviations", async () => {
    const stack = await aged();
    await quickUp(stack.deleteLine(m0));
    return stack;
  });

async function assertRestoredTo(original: Stack, stack: Stack): Promise<void> {
  await quickUp(stack.putLine(m0));
  assert.deepEqual(stateOf(stack), stateOf(original));
  await assertNoAction(stack);
}

describe("an undo keeps", () => {
  for (const [what, deviate] of sampleOf(Object.entries(masterDeviations)))
    it(what, async () => {
      const stack = await aged([deviate]);
      assert.notDeepEqual(stateOf(stack), stateOf(await aged([])));
      await quickUp(stack.deleteLine(m0));
      await assertRestoredTo(await aged([deviate]), stack);
    });

  it("[slow] all deviations, and its plan says so", async () => {
    const run = await (await agedAndRetired()).putLine(m0).mustUp();
    const plan = oneLineOf([run.plan, ...run.notes].join(" "));
    for (const text of [
      "restore labels, keep cordoned",
      `controllers stay disabled on ${m0}`,
      "origin-node will not start at boot",
      `${masterPaths.flanneld} will not list ${m0} on ${m3}, ${nodeName(0)}, as before`,
      `haproxy will not list ${m0} on lb-1`,
      "[etcd] group will not list",
    ])
      assert.ok(plan.includes(text), `${text} is not in: ${plan}`);
  });

  it("[slow] all deviations after a killed retirement, whether that is reversed or finished first", async () => {
    await afterEachKill((await aged()).deleteLine(m0), async (stack) => {
      await assertRestoredTo(await aged(), stack.copy());
      await quickUp(stack);
      await assertRestoredTo(await aged(), stack);
    });
  });

  it("[slow] all deviations after a killed restore, whether that is finished or cancelled first", async () => {
    await afterEachKill((await agedAndRetired()).putLine(m0), async (stack) => {
      await assertRestoredTo(await aged(), stack.copy());
      await quickUp(stack.deleteLine(m0));
      await assertRestoredTo(await aged(), stack);
    });
  });

  it("[slow] all deviations in a reversal beside a failed master", async () => {
    const stack = await aged();
    await quickUp(stack.deleteLine(m0), killAt("disable-manifest", "after"));
    assert.match((await powerOff(stack, m2).putLine(m0).up()).error, /is reversed/);
    setPower(stack.cluster, stack.cluster.machine(m2), true);
    await assertRestoredTo(await aged(), stack);
  });

  it("[slow] the gaps if another retirement finishes the restore", async () => {
    const stack = await agedAndRetired();
    await quickUp(stack.putLine(m0), killAt("restore-node", "after"));
    await quickUp(stack.deleteLine(m2));
    const listsMaster = (host: string) => textOf(stack.cluster.machine(host), masterPaths.masterConfig).includes(m0);
    assert.deepEqual([m1, m3].map(listsMaster), [true, false]);
    assert.ok(!stack.cluster.inventoryGroup("etcd").includes(m0));
    assert.doesNotMatch(stack.cluster.balancers[1]?.haproxy?.loaded ?? "", /master0/);
  });

  it("[slow] a gap in /etc/hosts, although an older copy has the entry", async () => {
    const stack = await adoptedStack({ hostsFiles: true }, { etcHosts: "clean", acknowledge: ["even-members"] });
    await quickUp(stack.deleteLine(m0));
    const cleaned = textOf(stack.cluster.machine(m1), "/etc/hosts");
    await quickUp(stack.putLine(m0));
    stack.cluster.write(stack.cluster.machine(m1), "/etc/hosts", cleaned);
    const original = stack.copy();
    await quickUp(stack.deleteLine(m0));
    await assertRestoredTo(original, stack);
  });

  it("[slow] a node's cordon, by not advising to remove it", async () => {
    const stack = await adoptedStack({ nodes: 2 }, { retireNodes: true });
    stack.cluster.node(nodeName(0)).unschedulable = true;
    await quickUp(stack.deleteLine(nodeName(0)), killAt("drain-node", "after"));
    const plan = oneLineOf((await stack.putLine(nodeName(0)).mustUp()).plan);
    assert.match(plan, /is cancelled/);
    assert.doesNotMatch(plan, /uncordon/);
  });
});

it("[slow] a restore reports what it keeps of a retirement that an imported state does not know", async () => {
  const stack = await aged([]);
  const { state } = stack;
  await quickUp(stack.deleteLine(m0), killAt("cordon", "after"));
  await quickUp(stack.restoreState(state));
  assert.match((await stack.putLine(m0).mustUp()).plan, /haproxy will not list/);
  await assertNoAction(stack);
});

describe("an undo does not keep", () => {
  it("disabled controllers, if no other master runs them", async () => {
    const stack = await agedAndRetired();
    const { cluster } = stack;
    for (const name of [m1, m2, m3]) cluster.setManifest(cluster.machine(name), "controller.yaml", "disabled");
    await quickUp(stack.putLine(m0));
    assert.ok(startedOn(cluster.machine(m0)).includes("controller.yaml"));
  });

  it("[slow] the stopped services of a master that was out of service", async () => {
    const stack = await aged([]);
    takeOutOfService(stack.cluster, stack.cluster.machine(m0));
    await quickUp(stack.deleteLine(m0));
    await quickUp(stack.putLine(m0));
    assert.deepEqual(stateOf(stack).machines, stateOf(await aged([])).machines);
  });

  it("[slow] a deviation that was removed after an earlier restore", async () => {
    const stack = await agedAndRetired();
    await quickUp(stack.putLine(m0));
    stack.cluster.node(m0).unschedulable = false;
    const original = stack.copy();
    await quickUp(stack.deleteLine(m0));
    await assertRestoredTo(original, stack);
  });

  it("[slow] anything if an earlier release began the retirement", async () => {
    const stack = await aged([masterDeviations["a cordon"]]);
    await quickUp(stack.deleteLine(m0), killAt("disable-manifest", "after"));
    stack.state = asFormat2(stack.state);
    await quickUp(stack);
    await assertRestoredTo(await aged([]), stack);
  });
});
