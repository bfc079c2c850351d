/** Tests replacing a master, either with an empty machine at the same address or with a scaled-up master. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { refusalOfUnshownEdit, plannedFileHashes } from "../../providers/engine/lifecycle/outcome.ts";
import { isStillDue } from "../../providers/engine/model/read-back.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import { mapValues } from "../../providers/formats/collections.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import { newMachineRisk, smallClusterRisks } from "../../simulator/config.ts";
import { killAt } from "../harness/interruption.ts";
import type { Cluster } from "../../simulator/model/cluster.ts";
import {
  addMaster,
  authorityOf,
  editHaproxies,
  installCluster,
  reinstall,
  removeMemberOf,
  site,
} from "../../simulator/model/install.ts";
import { type Machine, textOf } from "../../simulator/model/machine.ts";
import { haproxyPath } from "../../simulator/model/texts.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import {
  afterEachKill,
  assertNoUpdate,
  kindsInOrder,
  masterName,
  nodeName,
  powerOff,
  quickUp,
  refusalOfUp,
  startedOn,
  filesOfSite,
} from "./support.ts";

const [m0, m1, m2, m3] = [masterName(0), masterName(1), masterName(2), masterName(3)];
const [lb0, node0] = [site.balancer(0).name, nodeName(0)];

/** Normalizes the files for comparison, because a master's position in NO_PROXY and in the inventory may differ. */
const textsWithout = (cluster: Cluster, ...except: string[]): Record<string, string> =>
  mapValues(filesOfSite(cluster, ...except), (text, key) =>
    key === "inventory" ? text.split("\n").sort().join("\n") : text.replace(",172.30.0.1", ""),
  );

describe("a master's machine is lost, and an empty machine has its name and address", () => {
  const replace = (stack: Stack, name: string): Stack =>
    stack.acknowledge(newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(name))));
  const lost = async (name = m2): Promise<Stack> => replace(await adoptedStack({ masters: 3 }), name);

  async function assertRestored(stack: Stack, name: string): Promise<void> {
    const { cluster } = stack;
    assert.deepEqual(textsWithout(cluster, name), textsWithout(installCluster({ masters: 3 }), name));
    assert.deepEqual(startedOn(cluster.machine(name)), ["apiserver.yaml", "controller.yaml", "etcd.yaml"]);
    assert.deepEqual([cluster.members.length, cluster.voters.length], [3, 3]);
    const next = await quickUp(stack);
    assert.deepEqual(next.steps, []);
    assert.doesNotMatch(next.notes.join("\n"), /different machine|has been replaced/);
    assert.match(next.notes.join("\n"), /Remove `machine-changed\S+ from \S+ It is not needed now/);
  }

  it("[slow] one run takes a snapshot, restores its files, replaces the dead member, and only then sends it clients", async () => {
    const stack = await lost();
    const dead = stack.cluster.members.find(({ name }) => name === m2)?.id;
    const { steps } = await stack.mustUp();
    assert.deepEqual(kindsInOrder(steps), [
      ...["backup", "snapshot", "restore-master", "edit", "start-node-service", "take-out", "remove-lost-member"],
      ...["join-member", "enable-manifest", "restore-node", "put-back", "prove-cluster"],
    ]);
    assert.equal(steps.find((step) => step.do === "remove-lost-member")?.member, dead);
    await assertRestored(stack, m2);
  });

  for (const name of [m2, m0])
    it(`[slow] ${name}: after a kill at any step, the next run finishes`, async () => {
      await afterEachKill(await lost(name), async (stack) => {
        await quickUp(stack);
        await assertRestored(stack, name);
      });
    });

  it("[slow] the next change can retire it, or replace its machine again", async () => {
    const stack = await lost();
    await quickUp(stack);
    const retired = await quickUp(
      stack
        .copy()
        .deleteLine(m2)
        .acknowledge(...smallClusterRisks),
    );
    assert.ok(kindsInOrder(retired.steps).includes("remove-member"));
    const kinds = kindsInOrder((await quickUp(replace(stack, m2))).steps);
    assert.deepEqual(kinds.slice(0, 3), ["backup", "snapshot", "restore-master"]);
    assert.ok(kinds.includes("remove-lost-member"));
  });

  it("[slow] if the replacement is abandoned at any step and the machine is off, it is retired as a dead master", async () => {
    await afterEachKill(await lost(), async (stack) => {
      powerOff(stack, m2);
      await quickUp(stack.deleteLine(m2).acknowledge(...smallClusterRisks, `host-gone:${m2}`));
      assert.equal(stack.cluster.members.length, 2);
      assert.doesNotMatch(JSON.stringify(filesOfSite(stack.cluster, m2)), /master-2|55\.13/);
    });
  });

  it("[slow] a master that was retired while it was dead comes back once the machine is acknowledged", async () => {
    const stack = await adoptedStack();
    powerOff(stack, m3);
    await quickUp(stack.deleteLine(m3).acknowledge(`host-gone:${m3}`));
    const risk = newMachineRisk(reinstall(stack.cluster, site.master(3)));
    assert.match(
      await refusalOfUp(stack.putLine(m3).acknowledge()),
      new RegExp(`is an empty machine.* acknowledge \`${risk}\``),
    );
    const { steps } = await quickUp(stack.acknowledge(risk));
    assert.deepEqual(kindsInOrder(steps).slice(2, 6), ["restore-master", "edit", "start-node-service", "join-member"]);
    assert.deepEqual(textsWithout(stack.cluster, m3), textsWithout(installCluster(), m3));
  });

  it("[slow] the first master that was retired while it was dead comes back in one run, and is first again", async () => {
    const stack = powerOff(await adoptedStack({ masters: 3 }), m0);
    const { cluster } = stack;
    await quickUp(stack.deleteLine(m0).acknowledge(...smallClusterRisks, `host-gone:${m0}`));
    assert.match(cluster.inventory.text, /\[masters\]\nmaster-1/);
    const risk = newMachineRisk(reinstall(cluster, site.master(0)));
    await stack.putLine(m0).acknowledge(risk).mustUp();
    for (const group of ["masters", "etcd"])
      assert.ok(cluster.inventory.text.includes(`[${group}]\n${m0}\n`), cluster.inventory.text);
    assert.deepEqual(cluster.machine(m0).pki.authority, [authorityOf("openshift", "1F"), authorityOf("etcd", "1F")]);
    await assertRestored(stack, m0);
  });

  it("the machine gets nothing unless its own id is acknowledged", async () => {
    const stack = await lost();
    const pattern = new RegExp(
      `master-2\\S+ is an empty machine.* at 192\\.168\\.55\\.13 .*on the console .* If that prints ${stack.cluster.machine(m2).id}`,
    );
    for (const risks of [[], [`machine-changed:${m2}`], [`machine-changed:${m2}:${"f".repeat(12)}`]])
      assert.match(await refusalOfUp(stack.acknowledge(...risks)), pattern);
  });

  it("a machine id that stays acknowledged has no effect on a working master", async () => {
    const stack = await adoptedStack({ masters: 3 });
    assert.deepEqual((await quickUp(stack.acknowledge(newMachineRisk(stack.cluster.machine(m2))))).steps, []);
  });

  const lacks = {
    packages: "yum install origin-node-3.11.0-1.x86_64",
    images: ["docker pull r/cp:v3.11"],
    optionalMissing: [],
  };
  const cases: [string, (machine: Machine, cluster: Cluster) => unknown, RegExp][] = [
    [
      "it has no archive",
      (_machine, cluster) => (cluster.archives = cluster.archives.filter(({ host }) => host !== m2)),
      /There is no intact backup archive of this host\. Fix the problem above if you can, and try again\. If no usable archive exists, you must reinstall the master\. Delete the entry of master-2.* with openshift-ansible/,
    ],
    [
      "packages and images are missing",
      (machine) => (machine.lacks = lacks),
      / yum install origin-node-3\.11\.0-1\.x86_64 .* docker pull r\/cp:v3\.11 /,
    ],
    [
      "a kubelet runs there",
      ({ services }, cluster) => (services["origin-node"] = { enabled: true, since: cluster.now }),
      /origin-node is running on the machine at 192\.168\.55\.13/,
    ],
    [
      "the archive is older than the cluster's CA",
      (_machine, { voters }) =>
        voters.map((peer) => (peer.pki = { ...peer.pki, trust: { ...peer.pki.trust, etcd: ["0".repeat(64)] } })),
      /etcd\/ca\.crt does not contain the CA/,
    ],
    [
      "its Node is still Ready after a minute, so the old machine may be running",
      (_machine, cluster) => (cluster.node(m2).ready = true),
      /Node master-2\S+ is still Ready/,
    ],
  ];
  for (const [what, change, pattern] of cases)
    it(`refused: ${what}`, async () => {
      const stack = await lost();
      change(stack.cluster.machine(m2), stack.cluster);
      assert.match(await refusalOfUp(stack), pattern);
    });

  it("[slow] refused: another member is unhealthy", async () => {
    const stack = replace(await adoptedStack({ masters: 5 }), m2);
    stack.cluster.machine(m1).etcdFault = "unhealthy";
    assert.match(await refusalOfUp(stack), /member on master-1\S+ is not healthy/);
  });
});

describe("a master was added by a scale-up that skipped the load balancers", () => {
  /** The new master works and is declared, but is missing from the pools and from flannel, NO_PROXY and etcd.conf. */
  async function scaledUp(masters = 3): Promise<Stack> {
    const stack = await adoptedStack({ masters }, masters < 3 ? { acknowledge: [...smallClusterRisks] } : {});
    return stack.putLine(addMaster(stack.cluster, site.master(masters)).name);
  }

  /** Returns the expected files: those of a four-master cluster after this master has been retired. */
  async function textsAfterRetiring(name: string): Promise<object> {
    const stack = await adoptedStack();
    await quickUp(stack.deleteLine(name));
    return textsWithout(stack.cluster, name);
  }

  const poolEdits = (steps: readonly Step[]): string[] =>
    steps.flatMap((step) => (step.do === "balance" && step.host === lb0 ? [step.title.replace(/, reload.*/, "")] : []));

  it("[slow] it is added wherever it is missing, and is only backed up if it is listed everywhere", async () => {
    const stack = await scaledUp();
    await stack.mustUp();
    assert.deepEqual(textsWithout(stack.cluster), textsWithout(installCluster()));
    await assertNoUpdate(stack);
    const whole = await adoptedStack({ masters: 3 });
    addMaster(whole.cluster, site.master(3), { everywhere: true });
    whole.cluster.edit(whole.cluster.machine(m0), masterPaths.masterConfig, (text) => text);
    assert.deepEqual(kindsInOrder((await quickUp(whole.putLine(m3))).steps), ["backup", "snapshot"]);
  });

  it("[slow] replacing a working master, it enters the pools first, and every API and flanneld restarts once", async () => {
    const stack = (await scaledUp()).deleteLine(m0);
    const { steps } = await stack.mustUp();
    assert.deepEqual(poolEdits(steps), [`add ${m3} to the pools`, `remove ${m0} from the pools`]);
    const hostsOf = (kind: Step["do"]): string[] => steps.flatMap((step) => (step.do === kind ? step.host : [])).sort();
    assert.deepEqual(hostsOf("restart-master"), [m1, m2, m3]);
    assert.deepEqual(hostsOf("restart-flannel"), [m1, m2, m3, node0]);
    assert.deepEqual(textsWithout(stack.cluster, m0), await textsAfterRetiring(m0));
  });

  it("[slow] both edits of haproxy's file are in the preview, and the second builds on the first", async () => {
    const { steps } = await quickUp((await scaledUp()).deleteLine(m2));
    const edits = steps.filter((step) => step.do === "balance").filter(({ host }) => host === lb0);
    const [first, second] = edits.flatMap((step) => step.edits);
    assert.equal(second?.before.sha256, sha256Hex(first?.after ?? ""));
    for (const step of edits) assert.equal(refusalOfUnshownEdit(step, { files: plannedFileHashes(edits) }), undefined);
    assert.deepEqual(
      edits.map((step) => isStillDue(step, edits.slice(1))),
      [false, true],
    );
  });

  it("[slow] replacing a dead master, the first reload removes the dead one from the pools", async () => {
    const stack = (await scaledUp()).deleteLine(m2).acknowledge(`host-gone:${m2}`);
    powerOff(stack, m2);
    assert.deepEqual(poolEdits((await quickUp(stack)).steps), [`add ${m3} to the pools and remove ${m2}`]);
    assert.deepEqual(textsWithout(stack.cluster, m2), await textsAfterRetiring(m2));
  });

  it("[slow] replacing a dead master, the next run finishes after a kill between the pool edit and the reload", async () => {
    const stack = powerOff(await scaledUp(), m1)
      .deleteLine(m1)
      .acknowledge(`host-gone:${m1}`);
    const undisturbed = stack.copy();
    await quickUp(undisturbed);
    const pools = ({ balancers }: Cluster): unknown => balancers.map(({ haproxy }) => haproxy);
    const before = structuredClone(pools(stack.cluster));
    await quickUp(stack, killAt("balance", "within"));
    assert.ok(textOf(stack.cluster.machine(lb0), haproxyPath).includes(site.master(3).address));
    assert.deepEqual(pools(stack.cluster), before);
    await quickUp(stack);
    assert.deepEqual(pools(stack.cluster), pools(undisturbed.cluster));
    assert.deepEqual(textsWithout(stack.cluster, m1), await textsAfterRetiring(m1));
    assert.deepEqual(
      stack.cluster.members.map(({ name }) => name),
      [m0, m2, m3],
    );
    await assertNoUpdate(stack);
  });

  it("[slow] replacing the only master, no pool or list is ever empty", async () => {
    const stack = (await scaledUp(1)).deleteLine(m0).acknowledge("below-three-masters", "one-master");
    await quickUp(stack);
    assert.match(
      textOf(stack.cluster.machine(lb0), haproxyPath),
      /mode tcp\n +server +master1 192\.168\.55\.12:8443 check\n$/,
    );
    assert.match(
      textOf(stack.cluster.machine(node0), masterPaths.flanneld),
      /ENDPOINTS=https:\/\/master-1\.example\.com:2379\n/,
    );
  });

  it("[slow] after a kill at any step, the next run finishes", async () => {
    const wanted = await textsAfterRetiring(m2);
    await afterEachKill((await scaledUp()).deleteLine(m2), async (stack) => {
      await quickUp(stack);
      assert.deepEqual(textsWithout(stack.cluster, m2), wanted);
      await assertNoUpdate(stack);
    });
  });

  it("[slow] an unreachable node gets the endpoint later, even if a master was retired earlier", async () => {
    const stack = await adoptedStack();
    await quickUp(stack.deleteLine(m3));
    const node = stack.cluster.machine(node0);
    stack.putLine(addMaster(stack.cluster, site.master(4)).name);
    node.ssh = false;
    await quickUp(stack);
    assert.deepEqual((await quickUp(stack)).steps, []);
    node.ssh = true;
    await quickUp(stack);
    assert.match(
      textOf(node, masterPaths.flanneld),
      /master-2\.example\.com:2379,https:..master-4\.example\.com:2379\n/,
    );
  });

  const cases: [string, (cluster: Cluster) => unknown, RegExp][] = [
    ["it has no Node", (cluster) => cluster.deleteNode(m3), /master-3\S+ has no Node object/],
    [
      "it has no member",
      (cluster) => removeMemberOf(cluster, cluster.machine(m3)),
      /master-3\S+ is in the stack configuration, but is not an etcd member/,
    ],
    [
      "the inventory lacks it",
      ({ inventory }) => (inventory.text = inventory.text.replaceAll(`${m3}\n`, "")),
      /master-3\S+ is missing from \[masters\]/,
    ],
    [
      "its server line would be a guess",
      (cluster) => editHaproxies(cluster, (text) => text.replaceAll(" check", " check cookie a")),
      /lb-0\S+ Cannot generate a haproxy server line for master-3.* Manually add a server line for master-3\S+ to /,
    ],
  ];
  for (const [what, change, pattern] of cases)
    it(`no master is retired for it if ${what}`, async () => {
      const stack = (await scaledUp()).deleteLine(m2);
      change(stack.cluster);
      assert.match(await refusalOfUp(stack), pattern);
    });
});
