/** Hosts that were cloned from one VM template, and share their machine id. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { masterPaths } from "../../providers/cluster/paths.ts";
import {
  describeMachineChange,
  isSameMachine,
  machineOf,
  whyNotSameMachine,
} from "../../providers/formats/machines.ts";
import { newMachineRisk } from "../../simulator/config.ts";
import { killAt } from "../harness/interruption.ts";
import { installCluster, reinstall, site } from "../../simulator/model/install.ts";
import { textOf } from "../../simulator/model/machine.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { asFormat3 } from "../harness/released-state.ts";
import { Stack } from "../harness/stack.ts";
import { assertNoAction, assertNoUpdate, quickUp, refusalOfUp } from "./support.ts";

const { name, address } = site.master(3);
const clones = (): Promise<Stack> => adoptedStack({ clones: true });

async function clonesWithUuid(uuid: string | undefined): Promise<Stack> {
  const cluster = installCluster({ clones: true });
  for (const host of [...cluster.machines, ...cluster.nodes]) host.uuid = uuid;
  const stack = new Stack(cluster);
  await quickUp(stack);
  return stack;
}

const platforms = {
  "their own system UUIDs": clones,
  "no system UUID": () => clonesWithUuid(undefined),
  "one system UUID": () => clonesWithUuid("03000200-0400-0500-0006-000700080009"),
};

for (const [what, adopt] of Object.entries(platforms))
  test(`[slow] clones with ${what} are told apart, retired and restored`, async () => {
    const stack = (await adopt()).configure({ credentials: "destroy" });
    const withoutBalancer = stack.copy().deleteLine(name).deleteLine(site.balancer(1).name);
    assert.match(await refusalOfUp(withoutBalancer), /balancer-forgotten:lb-1/);

    const replaced = stack.copy().deleteLine(name);
    const other = replaced.cluster.addMachine("wiki.example.com", address);
    if (adopt !== clones) other.uuid = stack.cluster.machine(name).uuid;
    replaced.cluster.settle();
    assert.match(await refusalOfUp(replaced), /A different machine now responds there: its (system UUID|host name)/);

    await quickUp(stack.deleteLine(name));
    assert.equal(textOf(stack.cluster.machine(name), masterPaths.masterConfig), "");
    await quickUp(stack.putLine(name, { address }));
    await assertNoUpdate(stack);
  });

test("[slow] a fresh clone gets a master's keys only if its system UUID is acknowledged", async () => {
  const stack = await clones();
  const first = reinstall(stack.cluster, { name, address });
  stack.acknowledge(`machine-changed:${name}:${first.id.slice(0, 12)}`);
  assert.ok((await refusalOfUp(stack)).includes(newMachineRisk(first)));
  await quickUp(stack.acknowledge(newMachineRisk(first)), killAt(0));
  const second = reinstall(stack.cluster, { name, address });
  assert.match(await refusalOfUp(stack), /whose identity you must confirm/);
  await quickUp(stack.acknowledge(newMachineRisk(second)));
  assert.ok(stack.cluster.serves(second));
});

test("[slow] a machine id alone still confirms a machine that is not a clone", async () => {
  const stack = await clones();
  const machine = reinstall(stack.cluster, { name, address });
  machine.id = "b".repeat(32);
  await quickUp(stack.acknowledge(`machine-changed:${name}:bbbbbbbbbbbb`));
  assert.ok(stack.cluster.serves(machine));
});

test("a retired master with a new mainboard is restored from its disk once that is acknowledged", async () => {
  const stack = await clones();
  await quickUp(stack.configure({ credentials: "destroy" }).deleteLine(name));
  const machine = stack.cluster.machine(name);
  machine.uuid = "4c4c4544-0042-3510-8054-b4c04f4e3332";
  assert.ok((await refusalOfUp(stack.putLine(name, { address }))).includes(newMachineRisk(machine)));
  await quickUp(stack.acknowledge(newMachineRisk(machine)));
  await assertNoAction(stack.acknowledge());
});

test("[slow] a state of format 3 learns the system UUIDs without an update", async () => {
  const stack = await clones();
  stack.state = asFormat3(stack.state);
  assert.doesNotMatch(JSON.stringify(stack.state), /systemUuid/);
  const withoutBalancer = stack.copy().deleteLine(name).deleteLine(site.balancer(1).name);
  assert.match(await refusalOfUp(withoutBalancer), /balancer-forgotten:lb-1/);
  await assertNoUpdate(stack);
  stack.cluster.machine(name).uuid = "4c4c4544-0042-3510-8054-b4c04f4e3332";
  assert.match(await refusalOfUp(stack), /Its system UUID is 4c4c4544/);
});

test("a system UUID is the same in either byte order, and is required once it is known", () => {
  const known = machineOf("ab", "421E2B1A-0C5D-11AA-8054-B4C04F4E3332\n");
  assert.ok(isSameMachine(machineOf("ab", "1a2b1e42-5d0c-aa11-8054-b4c04f4e3332"), known));
  assert.equal(describeMachineChange(machineOf("ab", "Permission denied"), known), undefined);
  assert.match(whyNotSameMachine(machineOf("ab"), known) ?? "", /product_uuid cannot be read/);
});
