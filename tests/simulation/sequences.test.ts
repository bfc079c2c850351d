/** Tests operations that interact: in one change, after an interruption, or months apart. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { newMachineRisk, smallClusterRisks } from "../../simulator/config.ts";
import { failAt, killAt } from "../harness/interruption.ts";
import { hasRecovered } from "../harness/invariants/second-run.ts";
import { completeArchivesOf } from "../../simulator/model/archives.ts";
import type { Cluster } from "../../simulator/model/cluster.ts";
import {
  addMaster,
  addNode,
  editHaproxies,
  addToInventory,
  reinstall,
  removeMemberOf,
  serialPaths,
  setPower,
  site,
  takeOutOfService,
  terminate,
} from "../../simulator/model/install.ts";
import { isStarted, textOf } from "../../simulator/model/machine.ts";
import { backendText, haproxyPath } from "../../simulator/model/texts.ts";
import { adoptedStack, preparedOnce } from "../harness/prepared-stacks.ts";
import type { Run, Stack } from "../harness/stack.ts";
import { assertNoAction, masterName, nodeName, oneLineOf, quickUp, refusalOfUp } from "./support.ts";

const [m0, m1, m2, m3, m4] = [masterName(0), masterName(1), masterName(2), masterName(3), masterName(4)];
const [node0, node1] = [nodeName(0), nodeName(1)];
const small = { acknowledge: [...smallClusterRisks] };

/** Retires the master, and brings it back a month later. */
async function retireAndRestore(stack: Stack, name: string): Promise<Stack> {
  await quickUp(stack.deleteLine(name));
  await quickUp(stack.waitDays(30).putLine(name));
  return stack;
}

/** Removes the master's etcd member, and lets it rejoin. */
async function removeAndRejoin(stack: Stack, name: string): Promise<Stack> {
  await quickUp(stack.putLine(name, { etcd: false }));
  await quickUp(stack.putLine(name));
  return stack;
}

/** Replaces the master's machine with an empty one, and acknowledges the new machine id. */
function loseAndAcknowledge(stack: Stack, name: string): Stack {
  return stack.acknowledge(
    ...stack.config.acknowledge,
    newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(name))),
  );
}

/** Replaces a machine as described in docs/add-or-bring-back.md#replace-a-lost-master, and takes a new backup a week later. */
async function replaceMachine(stack: Stack, name: string, acknowledgement: "removed" | "left in"): Promise<void> {
  await quickUp(loseAndAcknowledge(stack, name));
  if (acknowledgement === "removed") stack.config.acknowledge.pop();
  stack.waitDays(7).nightlyBackup();
  if (acknowledgement === "left in") await quickUp(stack);
}

const assertSuccess = ({ refusal, error }: Run): void => assert.equal(refusal + error, "");
const flannelOn = ({ cluster }: Stack, name: string): string => textOf(cluster.machine(name), masterPaths.flanneld);

describe("a retirement stops at the drain, and its line is put back while another master's is deleted", () => {
  it("[slow] the other master cannot be retired in the same run", async () => {
    const stack = await adoptedStack();
    await quickUp(stack.deleteLine(m3), failAt("drain"));
    assert.match(await refusalOfUp(stack.putLine(m3).deleteLine(m2)), /restore-not-alone/);
  });

  it("[slow] of two leaving masters, the one whose drain is blocked can be kept", async () => {
    const stack = await adoptedStack({ masters: 5 }, small);
    await quickUp(stack.deleteLine(m3).deleteLine(m4), failAt("drain"));
    assert.ok(hasRecovered(await stack.putLine(m3).up()));
    assert.ok(isStarted(stack.cluster.machine(m3), "controller.yaml"));
    assert.equal(stack.cluster.node(m3).unschedulable, false);
  });

  it("[slow] each of three masters is tried in turn, and one still runs the controllers", async () => {
    const stack = await adoptedStack({ masters: 3 }, small);
    for (const name of [m2, m1, m0])
      await stack
        .putLine(m0)
        .putLine(m1)
        .putLine(m2)
        .deleteLine(name)
        .up({ stop: failAt("drain") });
    assert.ok(stack.cluster.machines.some((machine) => isStarted(machine, "controller.yaml")));
  });
});

describe("a node's line remains after its machine is gone, and another Node gets the address", () => {
  const successor = { name: nodeName(9), address: site.node(1).address };
  const adopted = (): Promise<Stack> => adoptedStack({ nodes: 3, flannel: false }, { retireNodes: true });

  async function assertSuccessorUntouched(stack: Stack): Promise<void> {
    await stack.up();
    assert.deepEqual((await stack.deleteLine(node1).up()).violations, []);
    assert.equal(stack.cluster.node(successor.name).unschedulable, false);
  }

  it("[slow] the cloud has deleted the node", async () => {
    const stack = await adopted();
    terminate(stack.cluster, stack.cluster.machine(node1));
    addNode(stack.cluster, successor);
    await assertSuccessorUntouched(stack);
  });

  it("[slow] the node was retired, and a merge brings its line back", async () => {
    const stack = await adopted();
    await quickUp(stack.deleteLine(node1));
    addNode(stack.waitDays(30).cluster, successor);
    await assertSuccessorUntouched(stack.putLine(node1, { address: successor.address }, "nodes"));
  });
});

describe("three masters are replaced, one a week", () => {
  for (const acknowledgement of ["removed", "left in"] as const)
    it(`[slow] the third is planned like the others, with each acknowledgement ${acknowledgement}`, async () => {
      const stack = await adoptedStack({ masters: 3 });
      for (const name of [m2, m1]) await replaceMachine(stack, name, acknowledgement);
      const run = await loseAndAcknowledge(stack, m0).up();
      assertSuccess(run);
      assert.ok(run.actions.includes("remove-lost-member master-0"));
    });
});

describe("months after a return or a rejoin, a manual change is not undone", () => {
  const stopEtcd = (cluster: Cluster): void => cluster.setManifest(cluster.machine(m3), "etcd.yaml", "disabled");
  const changes: Record<string, readonly [before: typeof retireAndRestore, change: (stack: Stack) => unknown]> = {
    "the master is taken out of service": [
      retireAndRestore,
      ({ cluster }) => takeOutOfService(cluster, cluster.machine(m3)),
    ],
    "the master is disabled in haproxy": [
      retireAndRestore,
      ({ cluster }) => cluster.balancers[1]?.haproxy?.maintenance.push(site.master(3).address),
    ],
    "its Node is registered again, and cordoned": [
      retireAndRestore,
      ({ cluster }) => {
        cluster.deleteNode(m3);
        cluster.startService(cluster.machine(m3), "origin-node");
        cluster.node(m3).unschedulable = true;
      },
    ],
    "the member is removed": [
      removeAndRejoin,
      ({ cluster }) => {
        stopEtcd(cluster);
        removeMemberOf(cluster, cluster.machine(m3));
      },
    ],
    "the member is stopped, with member-down": [
      removeAndRejoin,
      (stack) => stopEtcd(stack.acknowledge(`member-down:${m3}`).cluster),
    ],
  };
  for (const [what, [before, change]] of Object.entries(changes)) {
    const assertLeftAlone = async (hasIdleRun: boolean): Promise<void> => {
      const stack = await preparedOnce(before.name, async () => before(await adoptedStack(), m3));
      if (hasIdleRun) await quickUp(stack);
      change(stack.waitDays(90));
      assert.deepEqual((await stack.up({ skipPreview: true })).actions, []);
    };
    it(`[slow] ${what}, after an idle up`, () => assertLeftAlone(true));
    it(`[slow] ${what}, with no up since`, () => assertLeftAlone(false));
  }
});

describe("following a refusal's advice resolves it", () => {
  it("[slow] a restored master is later reinstalled by openshift-ansible", async () => {
    const stack = await retireAndRestore(await adoptedStack(), m3);
    addMaster(stack.waitDays(90).cluster, site.master(3));
    assertSuccess(await stack.acknowledge(`machine-changed:${m3}`, `member-changed:${m3}`).up());
  });

  it("[slow] a master whose member rejoined later loses its machine", async () => {
    const stack = await removeAndRejoin(await adoptedStack({ masters: 3 }, small), m2);
    assertSuccess(await loseAndAcknowledge(stack.waitDays(90).nightlyBackup().acknowledge(), m2).up());
  });

  it("[slow] a master has `etcd: false` and a new machine, and then an old state is restored", async () => {
    const stack = await adoptedStack();
    const { state } = stack;
    await quickUp(stack.putLine(m2, { etcd: false }));
    await quickUp(loseAndAcknowledge(stack.nightlyBackup(), m2));
    await assertNoAction(stack.restoreState(state));
  });

  it("[slow] the state is lost together with a master's machine", async () => {
    const run = await loseAndAcknowledge(await adoptedStack(), m0)
      .restoreState()
      .up();
    assertSuccess(run);
  });
});

describe("the master that took over the CAs loses its machine before the next backup", () => {
  async function afterHandOver(): Promise<Stack> {
    const stack = await adoptedStack();
    await quickUp(stack.deleteLine(m0));
    return stack.waitDays(0.3);
  }
  const hasEtcdCa = ({ cluster }: Stack): boolean =>
    cluster.voters.some(({ pki }) => pki.authority.some(({ path }) => path === serialPaths.etcd));

  it("[slow] it is replaced, and etcd's CA is kept", async () => {
    const stack = await afterHandOver();
    await quickUp(loseAndAcknowledge(stack, m1));
    assert.ok(hasEtcdCa(stack));
  });

  it("[slow] it is retired as dead, and etcd's CA is kept", async () => {
    const stack = await afterHandOver();
    setPower(stack.cluster, stack.cluster.machine(m1), false);
    await quickUp(stack.deleteLine(m1).acknowledge(...smallClusterRisks, `host-gone:${m1}`));
    assert.ok(hasEtcdCa(stack));
  });
});

describe("a replacement's acknowledgement that is left in the file has no effect", () => {
  it("[slow] a master with an outdated CA is still refused", async () => {
    const stack = await adoptedStack({ masters: 3 }, small);
    for (const name of [m0, m1]) await replaceMachine(stack, name, "left in");
    await quickUp(stack.deleteLine(m2));
    const renewed = ["ab".repeat(32)];
    for (const machine of stack.waitDays(60).cluster.servingMasters) {
      const { trust, authority } = machine.pki;
      const places = authority.map((place) =>
        place.path === serialPaths.openshift ? { ...place, certificate: renewed } : place,
      );
      machine.pki = { ...machine.pki, trust: { ...trust, openshift: renewed }, authority: places };
    }
    assert.deepEqual((await stack.putLine(m2).up()).actions, []);
  });

  it("[slow] a node that was skipped is still updated later", async () => {
    const stack = await adoptedStack();
    await replaceMachine(stack, m1, "left in");
    const node = stack.cluster.machine(node0);
    node.ssh = false;
    await quickUp(stack.deleteLine(m3));
    node.ssh = true;
    await stack.up();
    await stack.acknowledge().up();
    assert.ok(!flannelOn(stack, node0).includes(m3));
  });

  it("[slow] another master's return still finishes, so that a node can be retired", async () => {
    const stack = await adoptedStack({ nodes: 2 }, { retireNodes: true });
    await replaceMachine(stack, m0, "left in");
    await quickUp(await retireAndRestore(stack, m3));
    assertSuccess(await stack.deleteLine(node1).up());
  });
});

describe("a master that comes back with `etcd: false` gets no member", () => {
  const assertNoJoin = async (stack: Stack): Promise<void> =>
    assert.ok(!(await stack.putLine(m3, { etcd: false }).up()).actions.includes("join-member master-3"));

  it("[slow] its member does not start, and the administrator follows the error's advice", async () => {
    const stack = await adoptedStack();
    await quickUp(stack.deleteLine(m3));
    stack.cluster.machine(m3).etcdFault = "crashes";
    await stack.putLine(m3).up();
    await assertNoJoin(stack);
  });

  it("it gets a new machine in the same change", async () =>
    assertNoJoin(loseAndAcknowledge(await adoptedStack(), m3)));
});

describe("a dead node's address belongs to a router of another cluster", () => {
  it("[slow] deleting the node's line leaves that router in haproxy and in the inventory", async () => {
    const stack = await adoptedStack({ nodes: 3, flannel: false }, { retireNodes: true });
    const { cluster } = stack;
    terminate(cluster, cluster.machine(node1));
    const routers = ["192.168.55.90", site.node(1).address].map((address, n) =>
      cluster.addMachine(`staging-${n}.example.com`, address),
    );
    for (const router of routers) {
      router.otherPorts = [443];
      addToInventory(cluster, "staging", `${router.name} ansible_host=${router.address}`);
    }
    editHaproxies(cluster, (text) => text + backendText("staging-https", routers, 443));
    assert.deepEqual((await stack.waitDays(30).deleteLine(node1).up()).violations, []);
    assert.ok(cluster.balancers.every((balancer) => textOf(balancer, haproxyPath).includes("staging-1")));
  });
});

describe("a master loses its machine during another master's retirement", () => {
  it("the refusal advises retiring the lost master", async () => {
    const stack = await adoptedStack();
    await quickUp(stack.deleteLine(m3), failAt("restart-master"));
    assert.match(
      await refusalOfUp(loseAndAcknowledge(stack, m2)),
      /host-gone:master-2|retire master-2|[Dd]elete (?:the entry of )?master-2/,
    );
  });
});

describe("a return is abandoned, with `credentials: destroy` and `backup.keep: 1`", () => {
  it("[slow] the only archive with the master's credentials is kept", async () => {
    const stack = await adoptedStack();
    stack.configure({ credentials: "destroy", backup: { ...stack.config.backup, keep: 1 } });
    await quickUp(stack.deleteLine(m3));
    await quickUp(stack.putLine(m3), failAt("restore-credentials"));
    await stack.deleteLine(m3).up();
    assert.notDeepEqual(completeArchivesOf(stack.cluster, m3), []);
  });
});

describe("one `up` is enough, and it does what its plan shows", () => {
  const adopted = (): Promise<Stack> => adoptedStack({ nodes: 2 }, { retireNodes: true, ...small });

  async function abandonedReplacement(): Promise<{ stack: Stack; run: Run }> {
    const stack = await adopted();
    await quickUp(loseAndAcknowledge(stack, m3), failAt("restore-node"));
    return { stack, run: await stack.deleteLine(m3).up() };
  }

  it("[slow] after an abandoned replacement, the retirement's plan has no step of the return", async () => {
    assert.doesNotMatch(
      oneLineOf((await abandonedReplacement()).run.plan),
      /\d continue .*(?:wait until the Node|master-3)/,
    );
  });

  it("[slow] after an abandoned replacement, the master can be brought back in one run", async () => {
    assertSuccess(await (await abandonedReplacement()).stack.putLine(m3).up());
  });
});

describe("the first new master that a stack adopts is added to flannel on every node", () => {
  async function scaledUp(): Promise<Stack> {
    const stack = await adoptedStack({ masters: 3 });
    return stack.putLine(addMaster(stack.cluster, site.master(3)).name);
  }

  it("[slow] even if a node was unreachable", async () => {
    const stack = await scaledUp();
    const node = stack.cluster.machine(node0);
    node.ssh = false;
    await quickUp(stack);
    node.ssh = true;
    await stack.up();
    assert.ok(flannelOn(stack, node0).includes(m3));
  });

  it("[slow] even if the run was killed before it reached the nodes", async () => {
    const stack = await scaledUp();
    await quickUp(
      stack,
      killAt(({ host }) => host === node0),
    );
    await stack.up();
    assert.ok(flannelOn(stack, node0).includes(m3));
  });
});

describe("the backups are lost after a retirement", () => {
  it("[slow] one `up` takes new ones, and the next has nothing to do", async () => {
    const stack = await adoptedStack();
    await quickUp(stack.deleteLine(m3));
    stack.cluster.archives = [];
    await quickUp(stack);
    assert.deepEqual((await stack.up()).updated, []);
  });
});
