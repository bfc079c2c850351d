/** Tests names, addresses, machines and acknowledgements that are reused after their operation has finished. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { masterPaths } from "../../../providers/cluster/paths.ts";
import { smallClusterRisks } from "../../../simulator/config.ts";
import { addMaster, installHaproxy, setPower, site, takeOutOfService } from "../../../simulator/model/install.ts";
import { textOf } from "../../../simulator/model/machine.ts";
import { haproxyCfg } from "../../../simulator/model/texts.ts";
import { adoptedStack } from "../../harness/prepared-stacks.ts";
import { assertNoAction, masterName, nodeName, oneLineOf, quickUp, refusalOfUp } from "../../simulation/support.ts";
import { beforeArrival } from "./scenario-helpers.ts";

const [m2, m3] = [masterName(2), masterName(3)];

it("[slow] a retired master's line does not adopt another master at its address", async () => {
  const stack = await beforeArrival("return");
  const { name, address } = addMaster(stack.cluster, { ...site.master(5), address: site.master(3).address });
  assert.match(await refusalOfUp(stack), /now belongs to a different master\. .* is now Node master-5/);
  await quickUp(stack.deleteLine(m3).putLine(name, { address }));
  await assertNoAction(stack);
});

it("[slow] a leftover `host-gone` does not start the retirement of a running master", async () => {
  const stack = (await adoptedStack()).acknowledge(`host-gone:${m3}`).deleteLine(m3);
  stack.cluster.machine(m3).ssh = false;
  assert.match(
    await refusalOfUp(stack),
    /is still running\. .* Repair SSH access to master-3\S+, and try again\. If you cannot .* the machine must be powered off/,
  );
  setPower(stack.cluster, stack.cluster.machine(m3), false);
  assert.ok((await quickUp(stack)).actions.some((action) => action.startsWith("remove-member")));
});

for (const kind of ["another machine", "a clone"])
  void it(`[slow] a retirement leaves the name of ${kind} at its address in the inventory`, async () => {
    const stack = await adoptedStack({ masters: 5 });
    const { cluster } = stack;
    setPower(cluster, cluster.machine(m2), false);
    const { address, id } = cluster.machine(m2);
    const balancer = cluster.addMachine("lb-2.example.com", address, kind === "a clone" ? id : undefined);
    installHaproxy(cluster, balancer, haproxyCfg(cluster.servingMasters, false));
    await quickUp(
      stack.deleteLine(m2).acknowledge(...smallClusterRisks, `host-gone:${m2}`, `balancer-forgotten:${balancer.name}`),
    );
    assert.ok(cluster.inventoryGroup("lb").includes(balancer.name));
    assert.ok(!cluster.inventoryGroup("masters").includes(m2));
  });

it("[slow] an old state starts no retirement for a master whose address a declared load balancer has", async () => {
  const stack = await adoptedStack();
  const { cluster, state } = stack;
  await quickUp(stack.deleteLine(m3));
  const balancer = cluster.addMachine("lb-2.example.com", cluster.machine(m3).address);
  installHaproxy(cluster, balancer, haproxyCfg(cluster.servingMasters, false));
  stack.putLine(balancer.name, { address: balancer.address }, "loadBalancers").restoreState(state);
  const steps = (await stack.mustUp()).steps.map((step) => step.do);
  assert.deepEqual([...new Set(steps)].sort(), ["backup", "prune", "snapshot"]);
});

it("a new machine with another host name does not get a master's files", async () => {
  const stack = await beforeArrival("return");
  const { address, id } = stack.cluster.machine(m3);
  const other = stack.cluster.addMachine("spare.example.com", address, id);
  assert.match(
    await refusalOfUp(stack),
    /Its host name is spare\.example\.com, .*`hostnamectl set-hostname master-3\./,
  );
  assert.equal(textOf(other, masterPaths.masterConfig), "");
});

it("[slow] an old state does not remove a former node that is a load balancer now from the inventory", async () => {
  const stack = await adoptedStack({ nodes: 3 }, { retireNodes: true });
  const { cluster, state } = stack;
  const { name, address, id } = cluster.machine(nodeName(1));
  await quickUp(stack.deleteLine(name));
  installHaproxy(cluster, cluster.addMachine(name, address, id), haproxyCfg(cluster.servingMasters, false));
  const { plan } = await stack.restoreState(state).mustUp();
  assert.match(
    oneLineOf(plan),
    /node-1\S+ was deleted from `openshift-masters:nodes`, but will not be retired, .* lists the host in \[lb\] instead of \[nodes\]/,
  );
  assert.ok(cluster.inventoryGroup("lb").includes(name));
});

it("[slow] a master that was removed manually and is declared as a node leaves the lists of members in one run", async () => {
  const stack = await adoptedStack();
  const machine = stack.cluster.machine(m2);
  takeOutOfService(stack.cluster, machine);
  const { actions } = await stack.deleteLine(m2).putLine(m2, { address: machine.address }, "nodes").mustUp();
  assert.ok(actions.includes("edit master-0 master-config.yaml"), actions.join("\n"));
  await assertNoAction(stack);
});

it("[slow] a return reports that a load balancer without a server line does not get the master back", async () => {
  const stack = await beforeArrival("return");
  const { plan } = await stack.deleteLine(site.balancer(1).name).mustUp();
  assert.match(
    oneLineOf(plan),
    /lb-1\S+ is still in use, add master-3\S+ to its pools manually\. This run does not update lb-1\S+, because it is no longer in the stack/,
  );
});
