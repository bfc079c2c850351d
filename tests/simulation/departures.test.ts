/** Tests which master is retired when the machines, names and addresses of retired masters are reused in later runs. */
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { smallClusterRisks } from "../../simulator/config.ts";
import { describeStep } from "../harness/describe.ts";
import { type Stop, killAt } from "../harness/interruption.ts";
import { addMaster, addNode, authorityOf, installHaproxy, setPower, site } from "../../simulator/model/install.ts";
import type { Machine } from "../../simulator/model/machine.ts";
import { haproxyCfg } from "../../simulator/model/texts.ts";
import { adoptedStack, preparedOnce } from "../harness/prepared-stacks.ts";
import { asFirstRelease } from "../harness/released-state.ts";
import type { Run, Stack } from "../harness/stack.ts";
import { sampleOfRuns } from "../support/samples.ts";
import {
  assertNoAction,
  masterName,
  nodeName,
  oneLineOf,
  quickUp,
  refusalOfUp,
  startedOn,
  filesOfSite,
} from "./support.ts";

const fourth = site.master(3);
const m3 = fourth.name;

let stack: Stack;

beforeEach(async () => {
  stack = await adoptedStack();
});

/** Deletes the line of master-3 and runs its retirement. */
async function retireFourth(): Promise<Machine> {
  await quickUp(stack.deleteLine(m3));
  const { cluster } = stack;
  const machine = cluster.machine(m3);
  assert.deepEqual([startedOn(machine), cluster.findNode(m3), cluster.memberOn(machine)], [[], undefined, undefined]);
  const silent = cluster.machines.filter(({ ssh }) => !ssh).map(({ name }) => name);
  assert.doesNotMatch(Object.values(filesOfSite(cluster, m3, ...silent)).join(), /master-3|55\.21/);
  return machine;
}

describe("an interrupted retirement is finished by the next run", async () => {
  const { steps } = await quickUp((await adoptedStack()).deleteLine(m3));
  const ways: Record<string, Pick<Stop, "how" | "phase">> = {
    killed: { how: "kill", phase: "after" },
    "killed half-way": { how: "kill", phase: "within" },
    failed: { how: "fail", phase: "after" },
  };
  const lastOfEachKind = [...steps.keys()].filter((at) => steps[at]?.do !== steps[at + 1]?.do);
  const points = [
    ...new Map(lastOfEachKind.map((at) => [describeStep(steps[at] ?? assert.fail()).replace(/ \S+/, ""), at])),
  ];
  for (const [kind, at] of sampleOfRuns(points)) {
    for (const [what, way] of Object.entries(ways))
      it(`[slow] ${what} at ${kind}`, async () => {
        await quickUp(stack.deleteLine(m3), { ...way, at });
        await retireFourth();
        await assertNoAction(stack);
      });
    it(`[slow] begun by the first release, and killed at ${kind}`, async () => {
      await quickUp(stack.deleteLine(m3), killAt(at, "after"));
      stack.state = asFirstRelease(stack.state);
      await retireFourth();
      await assertNoAction(stack);
    });
  }
});

describe("a node that was unreachable is updated when it is reachable again", () => {
  beforeEach(async () => {
    stack.cluster.machine(nodeName(0)).ssh = false;
    await retireFourth();
    await assertNoAction(stack);
    await assertNoAction(stack);
    stack.cluster.machine(nodeName(0)).ssh = true;
  });

  it("[slow] regardless of how many runs there were in between", async () => {
    assert.deepEqual((await quickUp(stack)).actions, ["edit node-0 flanneld", "restart-flannel node-0"]);
    await assertNoAction(stack);
  });

  it("[slow] but only gets a note if its file may refer to the master's successor", async () => {
    addNode(stack.cluster, fourth);
    assert.match(
      (await assertNoAction(stack)).notes.join("\n"),
      /^master-3\S+ .* An ordinary Node, master-3\S+, now has the same address\. .* Files on the remaining hosts still list master-3\S+ as an etcd member\. Remove master-3/m,
    );
  });
});

describe("a retired master is not retired again, whichever host has its name or address now", () => {
  const infra = { ...fourth, name: site.infra(3).name };
  function asBalancer({ id }: Machine): Machine {
    const machine = stack.cluster.addMachine(m3, fourth.address, id);
    installHaproxy(stack.cluster, machine, haproxyCfg(stack.cluster.servingMasters, false));
    return machine;
  }
  const declare = ({ name }: Machine): Stack => stack.putLine(name);
  const reuses: Record<string, (old: Machine) => unknown> = {
    "its machine is a node, declared": ({ id }) => declare(addNode(stack.cluster, fourth, id)),
    "its machine is a node, not declared": ({ id }) => addNode(stack.cluster, fourth, id),
    "reinstalled, it is a node of another name": () => addNode(stack.cluster, infra),
    "its machine is a load balancer, declared": (old) => declare(asBalancer(old)),
    "its machine is a load balancer, not declared": asBalancer,
    "a new master has its address": ({ id }) =>
      declare(addMaster(stack.cluster, { ...fourth, name: masterName(9) }, { id, everywhere: true })),
    "a new master has its name": () =>
      declare(addMaster(stack.cluster, { name: m3, address: "192.168.55.70" }, { everywhere: true })),
    "another machine has replaced it, and refuses all logins": () => (addNode(stack.cluster, infra).ssh = false),
  };
  for (const [what, reuse] of Object.entries(reuses))
    for (const isLater of [false, true])
      it(`[slow] ${what}, ${isLater ? "after another up" : "at once"}`, async () => {
        stack = await preparedOnce(`retired, and idle since: ${isLater}`, async () => {
          await retireFourth();
          if (isLater) await assertNoAction(stack);
          return stack;
        });
        reuse(stack.cluster.machine(m3));
        await assertNoAction(stack);
        await assertNoAction(stack);
      });

  it("[slow] an undeclared master in its place is refused with the line to add, whatever is acknowledged", async () => {
    addMaster(stack.cluster, fourth, { id: (await retireFourth()).id, everywhere: true });
    for (const risks of [[], [`machine-changed:${m3}`, `member-changed:${m3}`, `host-gone:${m3}`]])
      assert.match(
        await refusalOfUp(stack.acknowledge(...risks)),
        /Nothing was changed\. Error: master-3\S+ was retired, but it is a master of the cluster again\. master-3\S+ \(192\.168\.55\.21\) is not in the stack configuration, but it appears in: - etcd's member list .* Add this entry to `openshift-masters:masters`: master-3\.example\.com: \{ address: 192\.168\.55\.21 \} Error code: retired-master-active See \S+ ?$/,
      );
    await assertNoAction(stack.acknowledge().putLine(m3));
    await retireFourth();
  });

  it("[slow] a host that becomes a master again right after a new state finished its retirement is refused", async () => {
    await quickUp(stack.deleteLine(m3), killAt("remove-member", "after"));
    stack.restoreState();
    // The machine is the same, and the old member was removed before this state could store its id.
    addMaster(stack.cluster, fourth, { id: (await retireFourth()).id, everywhere: true });
    assert.match(await refusalOfUp(stack), /was retired, but it is a master of the cluster again/);
  });
});

describe("deleting a line does not always retire a master", () => {
  it("a renamed master is refused, and the refusal shows the old name", async () => {
    assert.match(
      await refusalOfUp(stack.deleteLine(m3).putLine("master-3", { address: fourth.address })),
      /Error: master-3\.example\.com was renamed to master-3 .* Delete the entry of master-3\. Put .* back .*: master-3\.example\.com: \{ address: 192\.168\.55\.21 \} Error code: /,
    );
  });

  for (const list of ["nodes", "loadBalancers", "etcd"] as const)
    it(`a working master whose line moves to ${list} is refused`, async () => {
      assert.match(
        await refusalOfUp(stack.deleteLine(m3).putLine(m3, {}, list)),
        /: master-3\.example\.com is still a master, .* now configured in `openshift-masters:[\w.]+`\. .* Put the entry of master-3\S+ back in `openshift-masters:masters`, and remove master-3\S+ from /,
      );
    });

  it("[slow] a machine that replaced it since the last `up` is refused, whatever is acknowledged, until an `up` has stored it", async () => {
    addMaster(stack.cluster, fourth, { everywhere: true });
    const changed = [`machine-changed:${m3}`, `member-changed:${m3}`];
    for (const risks of [[], changed])
      assert.match(
        await refusalOfUp(stack.deleteLine(m3).acknowledge(...risks)),
        /: master-3\S+ has been replaced since the last run\. A different master now runs at 192\.168\.55\.21: its machine id is/,
      );
    await assertNoAction(stack.putLine(m3));
    await retireFourth();
  });

  it("[slow] if it is dead and another machine has its address, that machine is not touched and the rest is done", async () => {
    setPower(stack.cluster, stack.cluster.machine(m3), false);
    stack.cluster.addMachine("new-3.example.com", fourth.address);
    assert.match(
      await refusalOfUp(stack.deleteLine(m3).acknowledge(`machine-changed:${m3}`)),
      /: master-3\S+ is being retired, but it is unreachable\. master-3\S+ no longer responds at 192\.168\.55\.21\. A different machine now responds there: .*acknowledge `host-gone:/,
    );
    const { steps, actions } = await quickUp(stack.acknowledge(`host-gone:${m3}`));
    assert.deepEqual(
      steps.filter((step) => step.host === m3 && step.do !== "report"),
      [],
    );
    assert.ok(actions.includes("remove-member master-3") && actions.includes("delete-node master-3"));
    await assertNoAction(stack.acknowledge());
  });

  it("[slow] if a state from before its retirement is restored, nothing is done and no working master is retired", async () => {
    const { state } = stack;
    await retireFourth();
    stack.restoreState(state);
    assert.match(
      await refusalOfUp(
        stack
          .copy()
          .deleteLine(masterName(2))
          .acknowledge(...smallClusterRisks),
      ),
      /: The Pulumi state is older than the cluster\. The Pulumi state still lists master-3\S+, .* Put this entry back in \S+ master-2\S+: \{ address: 192\.168\.55\.13 \}/,
    );
    await assertNoAction(stack);
  });
});

describe("a cluster's second retirement", () => {
  const [first, second] = [masterName(0), masterName(4)];
  const mentions = ({ steps }: Run, name: string): string[] =>
    steps.map(({ host, title }) => `${host}: ${title}`).filter((line) => line.includes(name));

  beforeEach(async () => {
    stack = await adoptedStack({ masters: 5 }, { acknowledge: ["even-members"] });
  });

  for (const isLater of [false, true])
    it(`[slow] does not mention the master that left before, ${isLater ? "after another up" : "at once"}`, async () => {
      assert.ok(mentions(await quickUp(stack.deleteLine(first)), first).length > 20);
      if (isLater) await assertNoAction(stack);
      const run = await quickUp(stack.deleteLine(second));
      assert.deepEqual(mentions(run, first), []);
      assert.ok(mentions(run, second).length > 20);
      assert.equal(run.steps.filter((step) => step.do === "backup" && step.what === "master").length, 4);
    });

  it("[slow] finishes what the first retirement left undone, and repeats nothing else", async () => {
    const node = stack.cluster.machine(nodeName(0));
    node.ssh = false;
    await quickUp(stack.deleteLine(first));
    node.ssh = true;
    const run = await stack.deleteLine(second).mustUp();
    assert.deepEqual(mentions(run, first), [
      `${node.name}: /etc/sysconfig/flanneld: remove ${first}, ${second} from flannel's etcd endpoints`,
    ]);
    assert.ok(
      oneLineOf(run.plan).includes(
        `${first} was removed earlier but is still listed in files on node-0. This run also removes those references.`,
      ),
      run.plan,
    );
  });
});

describe("the CAs end on the new first master", () => {
  const [m0, m1, m2, m4] = [masterName(0), masterName(1), masterName(2), masterName(4)];
  const handOvers = ({ steps }: Run): string[] =>
    steps.flatMap((step) =>
      step.do === "hand-over"
        ? `${step.authority}: ${"host" in step.from ? step.from.host : "archive"} → ${step.host}`
        : [],
    );

  /** Every remaining master gets the serial number file of OpenShift's CA. Only the first gets etcd's CA. */
  const handOversFrom = (holder: string): string[] => [
    ...[m2, m3, m4].map((name) => `openshift: ${holder} → ${name}`),
    `etcd: ${holder} → ${m2}`,
  ];

  async function assertHandedOver(serial: string): Promise<void> {
    const { cluster } = stack;
    assert.deepEqual(cluster.machine(m2).pki.authority, [
      authorityOf("openshift", serial),
      authorityOf("etcd", serial),
    ]);
    for (const group of ["masters", "etcd"]) assert.ok(cluster.inventory.text.includes(`[${group}]\n${m2}\n`));
    assert.deepEqual(
      cluster.members.map((member) => member.name),
      [m2, m3, m4],
    );
    assert.doesNotMatch(Object.values(filesOfSite(cluster, m0, m1)).join(), /master-[01]/);
    await assertNoAction(stack);
  }

  beforeEach(async () => {
    stack = await adoptedStack({ masters: 5 }, { acknowledge: ["even-members"] });
  });

  it("[slow] if the first master and the next in line leave in one run", async () => {
    const run = await stack.deleteLine(m0).deleteLine(m1).mustUp();
    assert.deepEqual(handOvers(run), handOversFrom(m0));
    await assertHandedOver("1F");
  });

  it("[slow] with their current serial numbers, if the master that received them is retired next", async () => {
    await quickUp(stack.deleteLine(m0));
    const holder = stack.cluster.machine(m1);
    holder.pki = { ...holder.pki, authority: [authorityOf("openshift", "20"), authorityOf("etcd", "20")] };
    const run = await stack.deleteLine(m1).mustUp();
    assert.deepEqual(handOvers(run), handOversFrom(m1));
    await assertHandedOver("20");
  });
});
