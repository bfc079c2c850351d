/** Tests that a returning master gets no requests until OpenShift SDN works on it. */
import assert from "node:assert/strict";
import { it } from "node:test";
import type { Step } from "../../providers/engine/model/step.ts";
import { newMachineRisk } from "../../simulator/config.ts";
import { killAt } from "../harness/interruption.ts";
import { reinstall } from "../../simulator/model/install.ts";
import { textOf } from "../../simulator/model/machine.ts";
import { haproxyPath } from "../../simulator/model/texts.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { assertNoUpdate, masterName, quickUp, startedOn } from "./support.ts";

const m3 = masterName(3);

async function returning(sdn: boolean): Promise<Stack> {
  const stack = await adoptedStack({ masters: 4, sdn });
  await quickUp(stack.deleteLine(m3));
  return stack.putLine(m3);
}

const commandsOf = (steps: readonly Step[]): string[] =>
  steps.flatMap((step) => (step.do === "start-node-service" ? (step.commands ?? []) : []));

const stepsWithSdn = (steps: readonly Step[]): string[] => steps.flatMap((step) => ("sdn" in step ? step.do : []));

const isListed = ({ cluster }: Stack): boolean =>
  cluster.balancers.some((balancer) => textOf(balancer, haproxyPath).includes(cluster.machine(m3).address));

async function assertWaitsForNetwork(stack: Stack): Promise<void> {
  stack.cluster.machine(m3).sdnFault = true;
  assert.match((await stack.up({ skipPreview: true })).error, /the pod network of master-3\S+ does not work/);
}

it("[slow] the CNI file is removed before the node service starts; the API and the Node wait for the network", async () => {
  const { steps } = await (await returning(true)).mustUp();
  assert.match(
    commandsOf(steps).join("\n"),
    /^rm -f \/etc\/cni\/net\.d\/80-openshift-network\.conf .*\nsystemctl enable/,
  );
  assert.deepEqual(stepsWithSdn(steps), ["start-node-service", "enable-manifest", "restore-node"]);
});

it("[slow] a cluster with flannel neither removes the file nor waits", async () => {
  const { steps } = await quickUp(await returning(false));
  assert.deepEqual(stepsWithSdn(steps), []);
  assert.deepEqual(commandsOf(steps), ["systemctl enable origin-node.service", "systemctl start origin-node.service"]);
});

it("[slow] a running node service keeps its CNI file", async () => {
  const stack = await returning(true);
  const machine = stack.cluster.machine(m3);
  stack.cluster.startService(machine, "origin-node");
  machine.services["origin-node"] = { enabled: false, since: stack.cluster.now };
  const { steps } = await quickUp(stack);
  assert.deepEqual(commandsOf(steps), ["systemctl enable origin-node.service", "systemctl start origin-node.service"]);
});

it("[slow] without a network, a retired master's API stays off and the pools do not list it", async () => {
  const stack = await returning(true);
  await assertWaitsForNetwork(stack);
  assert.deepEqual([startedOn(stack.cluster.machine(m3)), isListed(stack)], [["etcd.yaml"], false]);
  stack.cluster.machine(m3).sdnFault = false;
  await quickUp(stack);
  assert.ok(isListed(stack));
  await assertNoUpdate(stack);
});

it("[slow] a run that was killed after the API started waits again", async () => {
  const stack = await returning(true);
  await quickUp(stack, killAt("restore-node"));
  await assertWaitsForNetwork(stack);
  assert.deepEqual([stack.cluster.node(m3).returned ?? "", isListed(stack)], ["", false]);
});

it("a new machine restarts NetworkManager only before its node service has started", async () => {
  const stack = await adoptedStack({ masters: 4, sdn: true });
  stack.acknowledge(newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(m3))));
  const restart = /restart NetworkManager/;
  assert.match(commandsOf((await quickUp(stack, killAt("start-node-service", "after"))).steps).join(), restart);
  const machine = stack.cluster.machine(m3);
  machine.services["origin-node"] = { enabled: false, since: stack.cluster.now };
  const again = commandsOf((await quickUp(stack)).steps).join();
  assert.match(again, /systemctl enable origin-node/);
  assert.doesNotMatch(again, restart);
});
