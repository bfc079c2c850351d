/** Tests etcd members that leave without a master being retired, are down, or rejoin. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { smallClusterRisks } from "../../simulator/config.ts";
import { killAt } from "../harness/interruption.ts";
import type { Cluster } from "../../simulator/model/cluster.ts";
import {
  addNode,
  authorityOf,
  installCluster,
  installNode,
  addToInventory,
  removeMemberOf,
  setPower,
  site,
} from "../../simulator/model/install.ts";
import { type Machine, peerUrlOf, textOf } from "../../simulator/model/machine.ts";
import { shortName } from "../../simulator/model/texts.ts";
import { adoptedStack, preparedOnce } from "../harness/prepared-stacks.ts";
import { asFormat2, withoutProperties } from "../harness/released-state.ts";
import { type Run, Stack } from "../harness/stack.ts";
import {
  afterEachKill,
  assertNoUpdate,
  etcdName,
  masterName,
  oneLineOf,
  powerOff,
  quickUp,
  refusalOfUp,
  filesOfSite,
} from "./support.ts";

const [m0, m1, m2, m3] = [masterName(0), masterName(1), masterName(2), masterName(3)];
const [e0, e2, e3] = [etcdName(0), etcdName(2), etcdName(3)];
const fourEtcdHosts = { members: [0, 1, 2, 3].map(site.etcd) };
const twoOnMasters = { members: [site.master(0), site.master(1), site.etcd(2)] };

/** Lists the steps with the host that each runs on, such as `remove-member etcd-0`. Backups and edits are left out. */
const stepsOn = ({ steps }: Run): string[] =>
  steps
    .filter((step) => !["backup", "prune", "edit", "record-end"].includes(step.do))
    .map((step) => shortName(`${step.do} ${step.host}`));

/** Returns the files that contain a word, ignoring those on the host `except`. */
const filesWith = (cluster: Cluster, word: string, except = word): string[] =>
  Object.entries(filesOfSite(cluster, except)).flatMap(([file, text]) => (text.includes(word) ? file : []));

/** Returns the title of the plan and the figures below it, each as one line. */
const headOf = ({ plan }: Run): string[] =>
  plan.split("\n\n", 2).map((block) => oneLineOf(block.replace(/\n +takes about [^]*/, "")).trim());

/** Asserts that after a kill at any step, the next run ends with the same files and skips no snapshot. */
async function assertResumes(start: Stack): Promise<void> {
  const undisturbed = start.copy();
  await quickUp(undisturbed);
  await afterEachKill(start, async (stack, killed, whole) => {
    const both = [...killed.steps, ...(await quickUp(stack)).steps].map((step) => step.do);
    assert.deepEqual(filesOfSite(stack.cluster), filesOfSite(undisturbed.cluster));
    assert.deepEqual(
      whole.steps.filter((step) => !both.includes(step.do)),
      [],
    );
    assert.ok(both.indexOf("snapshot") < both.findIndex((what) => what.endsWith("-member")), both.join());
    await assertNoUpdate(stack);
  });
}

describe("an etcd host whose line is deleted", () => {
  const restarts = [1, 2, 3, 0].map((n) => `restart-master master-${n}`);
  const flannel = ["master-0", "master-1", "master-2", "master-3", "node-0"].map((host) => `restart-flannel ${host}`);

  it("[slow] leaves etcd and every list of members; no Node, pool or master is removed", async () => {
    const stack = (await adoptedStack(fourEtcdHosts)).deleteLine(e3);
    const run = await stack.mustUp();
    assert.deepEqual(stepsOn(run), [
      ...["snapshot etcd-0", "remove-member etcd-0", "stop-etcd-service etcd-3", ...restarts, ...flannel],
      ...["edit-inventory this machine", "prove-cluster master-0", "report etcd-3"],
    ]);
    assert.ok(run.steps.some((step) => step.do === "backup" && step.host === e3 && step.what === "etcd-config"));
    assert.deepEqual(filesWith(stack.cluster, e3), []);
    assert.deepEqual(headOf(run), [
      "Retire etcd-3.example.com (192.168.55.44), an etcd host",
      "masters: 4 (unchanged) · etcd members: 4 (4 healthy) → 3 etcd tolerates 1 failure, as before",
    ]);
    await assertNoUpdate(stack);
  });

  it("[slow] hands over the CA and the leadership first, and is resumed after a kill at any step", async () => {
    const stack = (await adoptedStack(fourEtcdHosts)).deleteLine(e0);
    assert.deepEqual(stepsOn(await quickUp(stack.copy())).slice(1, 4), [
      "hand-over etcd-1",
      "stop-leader etcd-0",
      "remove-member etcd-1",
    ]);
    await assertResumes(stack);
  });

  it("[slow] is found by its member's peer URL in a state of an earlier release, and backups are taken", async () => {
    const stack = await adoptedStack(twoOnMasters);
    stack.state = withoutProperties(asFormat2(stack.state), ["etcdHosts"]);
    assert.match(await refusalOfUp(stack.deleteLine(e2)), /Only 2 etcd members would remain/);
    const run = await stack.acknowledge(...smallClusterRisks).mustUp();
    assert.match(run.plan, /^Retire etcd-2\.example\.com \(192\.168\.55\.43\)/);
    assert.deepEqual(stepsOn(run).slice(0, 3), [
      "snapshot master-0",
      "remove-member master-0",
      "stop-etcd-service etcd-2",
    ]);
  });

  it("[slow] needs host-gone if it is dead, and its CA then comes from its archive", async () => {
    const stack = (await adoptedStack(fourEtcdHosts)).deleteLine(e0);
    powerOff(stack, e0);
    const withoutArchives = stack.copy();
    withoutArchives.cluster.archives = [];
    assert.match(await refusalOfUp(withoutArchives), /acknowledge: \[host-gone:etcd-0\.example\.com, authority-lost\]/);
    const run = await quickUp(stack.acknowledge(`host-gone:${e0}`));
    assert.deepEqual(stepsOn(run).slice(1, 4), ["hand-over etcd-1", "remove-member etcd-1", "restart-master master-1"]);
    assert.deepEqual(filesWith(stack.cluster, e0), []);
  });

  it("[slow] is finished by the next run if it is dead and a run was killed after its member was removed", async () => {
    const stack = powerOff(await adoptedStack(fourEtcdHosts), e0)
      .deleteLine(e0)
      .acknowledge(`host-gone:${e0}`);
    const { cluster } = stack;
    await quickUp(stack, killAt("remove-member", "after"));
    assert.equal(cluster.members.length, 3);
    assert.notDeepEqual(filesWith(cluster, e0), []);
    assert.deepEqual(stepsOn(await quickUp(stack)), [
      ...[...restarts, ...flannel],
      ...["edit-inventory this machine", "prove-cluster master-0", "report etcd-0"],
    ]);
    assert.deepEqual([cluster.members.length, cluster.voters.length], [3, 3]);
    assert.deepEqual(filesWith(cluster, e0), []);
    assert.deepEqual(cluster.machine(etcdName(1)).pki.authority, [authorityOf("etcd", "1F")]);
    assert.deepEqual((await quickUp(stack.acknowledge())).steps, []);
  });

  it("[slow] remains a node, with its credentials, if it is also declared as a node", async () => {
    const cluster = installCluster({ ...fourEtcdHosts, flannel: false });
    installNode(cluster, cluster.machine(e3));
    const stack = new Stack(cluster).configure({ credentials: "destroy" });
    await quickUp(stack);
    const before = cluster.inventory.text;
    const run = await quickUp(stack.deleteLine(e3, "etcd"));
    assert.deepEqual(
      stepsOn(run).filter((line) => line.endsWith("etcd-3")),
      ["stop-etcd-service etcd-3", "report etcd-3"],
    );
    assert.equal(cluster.inventory.text, before.replace(`${e3}\n`, ""));
  });

  it("[slow] loses only etcd's credentials with `credentials: destroy`", async () => {
    const { steps } = await quickUp(
      (await adoptedStack(fourEtcdHosts)).configure({ credentials: "destroy" }).deleteLine(e3),
    );
    const paths =
      steps
        .find((step) => step.do === "destroy-credentials")
        ?.commands?.join(" ")
        .match(/ \/\S+/g) ?? [];
    assert.ok(paths.length > 2);
    assert.deepEqual(
      paths.filter((path) => !path.startsWith(" /etc/etcd/") && !path.includes("/dev/null")),
      [],
    );
  });

  it("[slow] does not leave if its line is only renamed, and later leaves only under its new name", async () => {
    const stack = (await adoptedStack(fourEtcdHosts)).deleteLine(e3);
    const renamed = "other.example.com";
    assert.deepEqual((await quickUp(stack.putLine(renamed, { address: site.etcd(3).address }, "etcd"))).steps, []);
    assert.equal(
      headOf(await stack.deleteLine(renamed).mustUp())[0],
      `Retire ${renamed} (192.168.55.44), an etcd host`,
    );
  });

  it("[slow] is not mistaken for a member that took its place, now or later", async () => {
    const replaceMember = (cluster: Cluster): void => {
      const machine = cluster.machine(e3);
      removeMemberOf(cluster, machine);
      cluster.addMember([peerUrlOf(machine)]);
      cluster.bootstrap(machine, cluster.members.at(-1)?.id ?? "");
      cluster.startService(machine, "etcd");
    };
    const stack = (await adoptedStack(fourEtcdHosts)).deleteLine(e3);
    const early = stack.copy();
    replaceMember(early.cluster);
    assert.match(
      await refusalOfUp(early),
      /would retire the new etcd host instead, so you must first confirm the replacement\. Put .* back in `openshift-masters:etcd\.hosts`/,
    );
    await quickUp(stack);
    replaceMember(stack.cluster);
    addToInventory(stack.cluster, "etcd", e3);
    assert.match(
      await refusalOfUp(stack),
      new RegExp(`The etcd member ${stack.cluster.members.at(-1)?.id} is not in the stack configuration`),
    );
    assert.deepEqual((await quickUp(stack.putLine(e3))).actions, []);
  });

  it("is not stopped if it now serves another cluster", async () => {
    const stack = (await adoptedStack(fourEtcdHosts)).deleteLine(e3);
    const machine = stack.cluster.machine(e3);
    removeMemberOf(stack.cluster, machine);
    machine.etcdData = { member: "ee", cluster: "ff", hash: "1" };
    stack.cluster.settle();
    const run = await quickUp(stack);
    assert.ok(!stepsOn(run).includes("stop-etcd-service etcd-3"));
    assert.match(run.notes.join("\n"), /now runs etcd for a different cluster/);
  });

  it("[slow] lists the Nodes whose flannel is not edited", async () => {
    const stack = (await adoptedStack(fourEtcdHosts)).deleteLine(e3);
    addNode(stack.cluster, site.node(7));
    assert.match(
      (await quickUp(stack)).notes.join("\n"),
      /^flannel on 1 node \(node-7\.example\.com\) will keep etcd-3 as an etcd endpoint\. This run only edits the nodes in `openshift-masters:nodes`\. Add each node/m,
    );
  });
});

describe("a remaining member that is down", () => {
  const down = `member-down:${e2}`;

  it("[slow] lets a master retire once that is acknowledged", async () => {
    const stack = (await adoptedStack({ members: fourEtcdHosts.members.slice(0, 3) })).deleteLine(m3);
    powerOff(stack, e2);
    assert.match(
      await refusalOfUp(stack),
      /To continue while the etcd member on etcd-2\S+ is down, acknowledge `member-down:etcd-2\.example\.com`\. To retire etcd-2\S+ instead, delete its entry/,
    );
    const run = await quickUp(stack.acknowledge(down));
    assert.ok(run.actions.includes("delete-node master-3"));
    assert.deepEqual(
      run.steps.filter(({ host }) => host === e2),
      [],
    );
  });

  it("[slow] keeps the CA that it holds, even if a dead master leaves", async () => {
    const stack = (await adoptedStack(fourEtcdHosts)).deleteLine(m3);
    for (const name of [e0, m3]) powerOff(stack, name);
    const run = await quickUp(stack.acknowledge(`member-down:${e0}`, `host-gone:${m3}`));
    assert.ok(run.actions.includes("delete-node master-3"));
    assert.ok(stack.cluster.inventory.text.includes(`[etcd]\n${e0}\n`));
  });

  it("counts against the quorum", async () => {
    const stack = (await adoptedStack(twoOnMasters)).deleteLine(m1).acknowledge(down, ...smallClusterRisks);
    powerOff(stack, e2);
    assert.match(
      await refusalOfUp(stack),
      /would not have quorum .* After the removal, only 1 of 2 members would be healthy, but quorum needs 2/,
    );
  });

  it("[slow] has its etcd.conf fixed when it is back, even many runs later", async () => {
    const stack = await adoptedStack(fourEtcdHosts);
    powerOff(stack, e2);
    await quickUp(stack.deleteLine(e3).acknowledge(down));
    await assertNoUpdate(stack);
    await assertNoUpdate(stack);
    setPower(stack.cluster, stack.cluster.machine(e2), true);
    const run = await quickUp(stack);
    assert.deepEqual(
      run.steps.map((step) => `${step.do} ${step.host}`),
      [`edit ${e2}`],
    );
    assert.ok(
      run.notes.includes(
        `Remove \`${down}\` from \`openshift-masters:acknowledge\`. It is not needed now, and a later run could use it without asking you.`,
      ),
    );
  });

  it("cannot be acknowledged to bypass an unreachable master", async () => {
    const stack = await adoptedStack();
    powerOff(stack, m2);
    assert.match(await refusalOfUp(stack.acknowledge(`member-down:${m2}`)), /Every remaining master must be reachable/);
  });
});

describe("a master with `etcd: false`", () => {
  const withoutMember = async (name: string): Promise<Stack> => (await adoptedStack()).putLine(name, { etcd: false });

  /** The member of master-3 has been removed, and `etcd: false` has been deleted again. */
  const aboutToJoin = (): Promise<Stack> =>
    preparedOnce("about to join", async () => {
      const stack = await withoutMember(m3);
      await quickUp(stack);
      return stack.putLine(m3);
    });

  it("[slow] loses only its member, and keeps its API, Node, NO_PROXY entries and OpenShift's CA", async () => {
    const stack = await withoutMember(m0);
    const { cluster } = stack;
    const run = await stack.mustUp();
    assert.deepEqual(
      stepsOn(run).filter((line) => !line.startsWith("restart-")),
      [
        ...["snapshot master-1", "hand-over master-1", "stop-leader master-0", "remove-member master-1"],
        ...["edit-inventory this machine", "prove-cluster master-0", "report master-0"],
      ],
    );
    assert.ok(run.steps.every((step) => step.do !== "hand-over" || step.authority === "etcd"));
    assert.ok(run.actions.every((action) => !action.endsWith("master.env")));
    assert.deepEqual(filesWith(cluster, `${m0}:2379`, ""), []);
    assert.equal(cluster.inventory.text, installCluster().inventory.text.replace(`[etcd]\n${m0}\n`, "[etcd]\n"));
    assert.equal(headOf(run)[0], "Remove master-0.example.com (192.168.55.8) from etcd, but keep it as a master");
    await assertNoUpdate(stack);
    await assertResumes(await withoutMember(m0));
  });

  it("[slow] has the inventory edit committed, even after a kill before the commit", async () => {
    const stack = (await withoutMember(m3)).configure({ inventory: { path: "/srv/stack/hosts", commit: true } });
    stack.cluster.inventory.committed = stack.cluster.inventory.text;
    const killed = stack.copy();
    await quickUp(killed, killAt("commit-inventory"));
    const message = `openshift-masters: ${m3} removed from etcd\n\n- /srv/stack/hosts: remove ${m3} from [etcd]\n`;
    for (const { steps } of [await quickUp(stack), await quickUp(killed)])
      assert.deepEqual(
        steps.flatMap((step) => (step.do === "commit-inventory" ? [step.commit.message] : [])),
        [message],
      );
  });

  it("may hold different data than the other members, provided that they agree and are the majority", async () => {
    const stack = await withoutMember(m3);
    const withHashes = (...hashes: string[]): Stack => {
      for (const [n, hash] of hashes.entries())
        Object.assign(stack.cluster.machine(masterName(n)).etcdData ?? {}, { hash });
      return stack;
    };
    assert.match(await refusalOfUp(withHashes("1", "1", "2", "1")), /hold different data/);
    withHashes("1", "1", "2", "2")
      .putLine(m2, { etcd: false })
      .acknowledge(...smallClusterRisks);
    assert.match(await refusalOfUp(stack), /hold different data/);
    assert.ok((await quickUp(withHashes("1", "1", "1", "2").putLine(m2))).actions.includes("remove-member master-3"));
  });

  it("[slow] rejoins when the setting is deleted, and all files are as before except for its own initial cluster state", async () => {
    const stack = await aboutToJoin();
    const run = await stack.mustUp();
    assert.deepEqual(stepsOn(run).slice(0, 3), [
      "snapshot master-0",
      "set-aside-data master-3",
      "join-member master-3",
    ]);
    const [expected, own] = [filesOfSite(installCluster()), `${m3}:${masterPaths.etcdConf}`];
    assert.deepEqual(filesOfSite(stack.cluster), {
      ...expected,
      [own]: expected[own]?.replace("STATE=new", "STATE=existing"),
    });
    assert.deepEqual(headOf(run), [
      "Rejoin master-3.example.com (192.168.55.21) to etcd",
      "masters: 4 (unchanged) · etcd members: 3 (3 healthy) → 4 etcd tolerates 1 failure, as before",
    ]);
    await assertNoUpdate(stack);
    await assertResumes(await aboutToJoin());
  });

  it("[slow] can leave and rejoin repeatedly, and be retired afterwards without a refusal about its new member", async () => {
    const stack = await aboutToJoin();
    for (const [line, action] of [
      [{}, "join"],
      [{ etcd: false }, "remove"],
      [{}, "join"],
    ] as const)
      assert.ok((await quickUp(stack.putLine(m3, line))).actions.includes(`${action}-member master-3`));
    assert.ok((await quickUp(stack.deleteLine(m3))).actions.includes("remove-member master-3"));
  });

  it("keeps its member and its data if the setting is deleted before the member is removed", async () => {
    const stack = await withoutMember(m0);
    const data = stack.cluster.machine(m0).etcdData;
    await quickUp(stack, killAt("remove-member"));
    const run = await quickUp(stack.putLine(m0));
    assert.equal(run.actions[0], "join-member master-0");
    assert.deepEqual(stack.cluster.machine(m0).etcdData, data);
    assert.doesNotMatch(run.steps.flatMap(({ commands = [] }) => commands).join(), /member add|member\.removed/);
  });

  it("[slow] is not added again, only waited for, if a run was killed right after its member was added", async () => {
    const stack = await aboutToJoin();
    const machine = stack.cluster.machine(m3);
    machine.etcdFault = "crashes";
    await quickUp(stack, { ...killAt("join-member", "within"), effects: 2 });
    const added = stack.cluster.members.at(-1);
    assert.equal(added?.started, false);
    machine.etcdFault = undefined;
    const [first] = (await quickUp(stack)).steps;
    assert.equal(first?.title, `start etcd member ${added.id} and wait until it is in sync with the other members`);
    await assertNoUpdate(stack);
  });

  it("[slow] rejoins only in a run of its own, and only while all other members are healthy", async () => {
    const stack = (await withoutMember(m3)).acknowledge(...smallClusterRisks);
    await quickUp(stack);
    await quickUp(stack.putLine(m2, { etcd: false }));
    assert.match(
      await refusalOfUp(stack.putLine(m2).putLine(m3)),
      /cannot combine the etcd rejoin of master-2\S+ with the etcd rejoin of master-3/,
    );
    stack.putLine(m2, { etcd: false }).putLine(m1, { etcd: false });
    assert.match(await refusalOfUp(stack), /cannot combine .* with the removal of the etcd member of master-1/);
    const whileDown = (await aboutToJoin()).acknowledge(`member-down:${m1}`);
    whileDown.cluster.machine(m1).etcdFault = "unhealthy";
    assert.match(
      await refusalOfUp(whileDown),
      /All current members must be healthy and free of alarms before a member is added/,
    );
  });

  it("[slow] becomes the second member only if that is acknowledged", async () => {
    const stack = await adoptedStack(
      { members: [0, 1].map(site.master) },
      { acknowledge: [...smallClusterRisks, "one-master"] },
    );
    await quickUp(stack.putLine(m1, { etcd: false }));
    assert.match(await refusalOfUp(stack.putLine(m1)), /acknowledge `second-member`/);
    const { actions } = await quickUp(stack.acknowledge("second-member"));
    assert.deepEqual(
      actions.filter((line) => line.startsWith("join")),
      ["join-member master-1"],
    );
  });

  const unfit: Readonly<Record<string, (machine: Machine, cluster: Cluster) => unknown>> = {
    "etcd.yaml is neither in /etc/origin/node/pods nor in": ({ manifests }) => delete manifests["etcd.yaml"],
    "it uses a different etcd CA": (machine) =>
      (machine.pki = { ...machine.pki, trust: { ...machine.pki.trust, etcd: ["0"] } }),
    [`peer.crt on ${m3} expired on`]: (machine) =>
      (machine.pki = { ...machine.pki, certificates: [{ path: "/etc/etcd/peer.crt", ends: 1 }] }),
    "peer URL in this file points to another host": (machine, cluster) =>
      cluster.edit(machine, masterPaths.etcdConf, (text) => text.replaceAll(machine.address, "192.0.2.1")),
    '"a;b" cannot be written to ETCD_INITIAL_CLUSTER': (_machine, cluster) =>
      (cluster.members = cluster.members.map((member) => ({ ...member, name: "a;b" }))),
  };
  for (const [words, spoil] of Object.entries(unfit))
    it(`does not join if: ${words}`, async () => {
      const stack = await aboutToJoin();
      spoil(stack.cluster.machine(m3), stack.cluster);
      const refusal = await refusalOfUp(stack);
      assert.ok(refusal.includes(words), refusal);
    });

  it("[slow] changes nothing for a master that never had a member, whether the setting is added or deleted", async () => {
    const stack = await adoptedStack(twoOnMasters);
    for (const line of [{ etcd: false }, {}]) assert.deepEqual((await quickUp(stack.putLine(m3, line))).steps, []);
  });

  it("is refused if all masters have the setting", async () => {
    const stack = (await adoptedStack()).acknowledge(...smallClusterRisks);
    for (const name of [m0, m1, m2, m3]) stack.putLine(name, { etcd: false });
    assert.match(await refusalOfUp(stack), /would leave no working etcd member/);
  });
});

describe("a member that was removed manually", () => {
  /** Returns a stack with a member that was never declared, and was removed before the first `up`. */
  async function neverDeclared(prepare: (cluster: Cluster) => void = () => undefined): Promise<Stack> {
    const cluster = installCluster(fourEtcdHosts);
    removeMemberOf(cluster, cluster.machine(e3));
    prepare(cluster);
    const stack = new Stack(cluster).deleteLine(e3);
    await quickUp(stack);
    return stack;
  }

  it("[slow] is refused while it is declared, and deleting its line removes the rest", async () => {
    const stack = await adoptedStack(fourEtcdHosts);
    removeMemberOf(stack.cluster, stack.cluster.machine(e3));
    assert.match(
      await refusalOfUp(stack),
      /etcd-3.* If it was removed on purpose, delete its entry from `openshift-masters:etcd.hosts`/,
    );
    assert.ok((await quickUp(stack.deleteLine(e3))).actions.includes("stop-etcd-service etcd-3"));
    assert.deepEqual(filesWith(stack.cluster, e3), []);
  });

  it("[slow] is reported as drift if it is not declared, and is cleaned up without connecting to its host", async () => {
    const stack = await neverDeclared();
    assert.notDeepEqual(filesWith(stack.cluster, e3), []);
    const { plan, steps } = await stack.mustUp();
    assert.match(
      oneLineOf(plan),
      /etcd-3\.example\.com is no longer an etcd member\. .* still list it as a member: in the inventory under \[etcd\] and in etcdClientInfo/,
    );
    assert.deepEqual(
      steps.filter(({ host }) => host === e3),
      [],
    );
    assert.deepEqual(filesWith(stack.cluster, e3), []);
    await assertNoUpdate(stack);
  });

  it("[slow] is left alone if its URL may belong to a current member under another name", async () => {
    const stack = await neverDeclared((cluster) => {
      cluster.edit(cluster.machine(m1), masterPaths.masterConfig, (text) =>
        text.replace(`  - https://${e2}:2379\n`, ""),
      );
    });
    await assertNoUpdate(stack);
    assert.ok(textOf(stack.cluster.machine(m1), masterPaths.masterConfig).includes(e3));
  });

  it("[slow] is left alone while it is being added", async () => {
    await assertNoUpdate(await neverDeclared((cluster) => addToInventory(cluster, "new_etcd", e3)));
  });
});
